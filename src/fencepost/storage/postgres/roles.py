"""The role as which the code under test logs in. It owns the run's databases, so the server itself refuses the rest.

Only a superuser can create most extensions, such as PostGIS. So each database gets two event triggers, which make the
role one just before such a ``CREATE EXTENSION``, and undo that just after it. Both changes are part of that statement's
transaction, so no other session ever sees them, and an error rolls the first one back.
"""

from fencepost.base.errors import ConfigError
from fencepost.storage.postgres.connection import INSUFFICIENT_PRIVILEGE, Client, QueryFailed, literal
from fencepost.storage.sql.quoting import identifier

# ruff: noqa: S608 - all names are quoted

_ROLE_EXISTS = ("42710", "23505")  # the latter if another process of the run creates it at the same time

# All that migrations and fixtures usually do, but no access to the files and programs of the machine. A dump has
# "OWNER TO postgres", and what needs more can SET ROLE to that.
_ON_OWN_SERVER = """ BYPASSRLS CREATEDB CREATEROLE IN ROLE CURRENT_USER;
GRANT pg_checkpoint, pg_monitor, pg_read_all_data, pg_signal_backend, pg_write_all_data TO {role} WITH ADMIN OPTION;
GRANT SET ON PARAMETER deadlock_timeout, session_replication_role TO {role};
ALTER ROLE {role} SET createrole_self_grant = 'inherit, set'"""

# In pg_catalog, the function is no part of the application's schema, and outlasts a DROP SCHEMA public CASCADE.
_EXTENSIONS = """
CREATE FUNCTION pg_catalog.fencepost_allow_extensions() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog AS $$
BEGIN
  IF session_user <> {name} THEN
    RETURN;
  ELSIF tg_event = 'ddl_command_start' AND EXISTS (
    -- Two sessions cannot alter the role at once, so leave it alone unless the statement may need that.
    SELECT FROM pg_available_extension_versions
    WHERE superuser AND NOT trusted AND name NOT IN (SELECT extname FROM pg_extension)
      AND (strpos(lower(current_query()), name) > 0 OR current_query() !~* 'extension')
  ) THEN
    ALTER ROLE {role} SUPERUSER;
  ELSIF (SELECT rolsuper FROM pg_roles WHERE rolname = {name}) THEN
    ALTER ROLE {role} NOSUPERUSER;
  END IF;
END $$;
CREATE EVENT TRIGGER fencepost_before_extension ON ddl_command_start WHEN TAG IN ('CREATE EXTENSION')
EXECUTE FUNCTION pg_catalog.fencepost_allow_extensions();
CREATE EVENT TRIGGER fencepost_after_extension ON ddl_command_end WHEN TAG IN ('CREATE EXTENSION')
EXECUTE FUNCTION pg_catalog.fencepost_allow_extensions();
ALTER EVENT TRIGGER fencepost_before_extension ENABLE ALWAYS;
ALTER EVENT TRIGGER fencepost_after_extension ENABLE ALWAYS"""

# A reproducer has only this role's URL. It may need to set the planner's statistics; see `EXPECT_ONE_ROW`.
_STATISTICS = "GRANT UPDATE (reltuples, relpages) ON pg_class TO {role}"


def create_role(client: Client, name: str, password: str, *, owns_server: bool) -> None:
    """Create the role unless it exists. ``owns_server`` says that the whole server belongs to the run."""
    if _exists(client, name):
        return
    role = identifier(name)
    statement = f"CREATE ROLE {role} LOGIN PASSWORD {literal(password)}"
    if owns_server:
        statement += _ON_OWN_SERVER.format(role=role)
    elif _is_superuser(client):
        statement += " BYPASSRLS"
    else:
        statement += f"; GRANT {role} TO CURRENT_USER"  # to create its databases, and to restore its rows
    try:
        client.query(statement)
    except QueryFailed as error:
        if error.sqlstate == INSUFFICIENT_PRIVILEGE:
            raise ConfigError(
                f"cannot create a role for the run: {error}; use a superuser in the server's URL"
            ) from None
        if error.sqlstate not in _ROLE_EXISTS:
            raise


def equip_database(client: Client, name: str, *, owns_server: bool, owns_public: bool) -> None:
    """Give the role what it needs in a new database of its own, as far as the client's user can."""
    if _is_superuser(client):
        statements = [_EXTENSIONS, _STATISTICS]
        if owns_server:  # or a table could not be given to another role
            statements.append("GRANT CREATE ON SCHEMA public TO PUBLIC")
        if not owns_public:
            statements.append("ALTER SCHEMA public OWNER TO {role}")
        client.query("; ".join(statements).format(name=literal(name), role=identifier(name)))


def drop_role(client: Client, name: str) -> None:
    """Drop the role if it exists. Its databases must be gone."""
    if _exists(client, name):
        client.query(f"DROP OWNED BY {identifier(name)}; DROP ROLE {identifier(name)}")


def _is_superuser(client: Client) -> bool:
    return client.query("SHOW is_superuser") == [("on",)]


def _exists(client: Client, name: str) -> bool:
    return bool(client.query(f"SELECT 1 FROM pg_roles WHERE rolname = {literal(name)}"))
