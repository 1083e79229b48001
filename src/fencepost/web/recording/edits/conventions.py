"""What the frameworks do with the definitions of a project: which they call, and when.

All of this serves to narrow. A convention that is missing here makes an edit escape, which costs time but no finding.
"""

import ast
import re
from collections.abc import Sequence

from fencepost.web.recording.edits.definitions import (
    Definition,
    DefinitionKind,
    Function,
    last_name,
    only_returns,
    strings_in,
)
from fencepost.web.recording.edits.modules import Module, Modules, module_of
from fencepost.web.recording.edits.references import References

_WRAPPERS = frozenset(
    {"atomic", "cache", "cached_property", "classmethod", "dataclass", "lru_cache", "property", "staticmethod"}
    | {"asynccontextmanager", "contextmanager", "sync_to_async", "method_decorator", "deconstructible"}
    | {"setter", "deleter", "hybrid_property", "hybrid_method", "expression", "abstractmethod", "override"}
    | {"django_db", "override_settings", "skipif", "usefixtures"}
)
"""The decorators that are known to register nothing."""
_VIEW_DECORATORS = frozenset({"api_route", "delete", "get", "patch", "post", "put", "route"})
_TASK_DECORATORS = frozenset(
    {"actor", "command", "db_periodic_task", "db_task", "job", "periodic_task", "shared_task", "task"}
)
_TEMPLATE_REGISTRATIONS = (
    *("register.filter", "register.inclusion_tag", "register.simple_tag", "register.tag"),
    *("template_filter", "template_global"),
)
"""The ends of the names with which Django and Flask give a function to the templates."""
_VIEW_REGISTRATIONS = (
    {"add_api_route"},
    {"add_resource"},
    {"add_url_rule"},
    {"admin", "register"},
    {"router", "register"},
)
"""Each has the names in one way to register a view, as in ``router.register("orders", OrderViewSet)``."""
_SUBSCRIPTIONS = frozenset({"connect", "listen", "listens_for", "receiver"})
_MODEL_HOOKS = frozenset({"aclean", "adelete", "asave", "clean", "delete", "get_absolute_url", "save"})
"""The methods that Django calls on a model, and that need not call ``super``."""
_SAVING_METHODS = frozenset(
    {"acreate", "aget_or_create", "asave", "aupdate_or_create", "create", "get_or_create", "update_or_create"}
)
"""The methods of Django that call ``save``."""
_LOOKUPS = frozenset({"__import__", "get_model", "import_module", "import_string"})
_ANY_MODEL = frozenset({"__subclasses__", "GenericForeignKey", "content_object", "get_models", "model_class"})
_SETTINGS_LOADERS = ("config_from_object", "from_object", "from_pyfile")
"""The methods with which Flask and Celery read their settings from a module that a string names."""
_REVERSE_NAME_KEYWORDS = ("back_populates", "backref", "related_name")
_TABLE_NAMES = frozenset({"__tablename__", "db_table"})


def registering_decorators(definition: Definition) -> list[ast.expr]:
    """Return the decorators that may hand a definition to code which calls it without its name."""
    node = definition.node
    decorators = node.decorator_list if isinstance(node, Function | ast.ClassDef) else []
    return [each for each in decorators if last_name(each) not in _WRAPPERS]


def is_view(definition: Definition, users: Sequence[Definition]) -> bool:
    """Return whether a request is routed to a function or a class. That happens in a test as it does in a replay."""
    decorators = registering_decorators(definition)
    is_decorated = any(last_name(each) in _VIEW_DECORATORS or _registers_view(each) for each in decorators)
    return is_decorated or any(
        user.kind is DefinitionKind.ROUTE or is_view_registration(user) or routes_to(user, definition) for user in users
    )


def routes_to(user: Definition, definition: Definition) -> bool:
    """Return whether ``urlpatterns`` names a view other than in a plain list of routes, as in a comprehension."""
    if user.name != "urlpatterns" or any(isinstance(node, ast.Lambda) for node in user.nodes):
        return False
    return definition.kind is DefinitionKind.CLASS or _takes_request(definition)


def only_wraps(decorator: ast.expr, definition: Definition, references: References) -> bool:
    """Return whether a decorator keeps no reference to a function, other than in the wrapper that it returns.

    The source shows that for a decorator of the project. A library's ``@permission_required("pay")`` on a function that
    takes a request counts, too. Its ``@app.exception_handler(Conflict)`` does not, since ``app`` may be a registry.
    """
    if own := references.named(last_name(decorator)):
        functions = [node for each in own for _, node in each.functions()]
        is_harmless = [only_returns(each) or "wraps" in map(last_name, each.decorator_list) for each in functions]
        return bool(functions) and all(is_harmless)
    return _takes_request(definition) and "." not in _callee_of(decorator) and not senders_of(decorator)


def is_hook(function: Definition, references: References) -> bool:
    """Return whether a function may be registered to run for any request, as with ``@app.before_request``."""
    decorators = [each for each in registering_decorators(function) if not senders_of(each)]
    if all(only_wraps(each, function, references) for each in decorators):
        return False
    return not (is_task(function) or names_in_templates(function) or is_view(function, references.users_of(function)))


def hooks_in(statement: Definition, references: References) -> list[Definition]:
    """Return what a statement may register for any request, as ``app.add_middleware(Tenants)`` does."""
    if is_view_registration(statement) or names_in_templates(statement) or senders_of(statement.node):
        return []
    code = (DefinitionKind.FUNCTION, DefinitionKind.CLASS)
    return [each for each in references.used_by(statement) if each.kind in code]


def is_view_registration(definition: Definition) -> bool:
    return definition.kind is DefinitionKind.STATEMENT and _registers_view(definition.node)


def is_task(definition: Definition) -> bool:
    """Return whether this is a task or a command."""
    is_command = definition.kind is DefinitionKind.CLASS and definition.name == "Command"
    return is_command or any(last_name(each) in _TASK_DECORATORS for each in registering_decorators(definition))


def names_in_templates(definition: Definition) -> set[str]:
    """Return the names of the tags or filters that a function or a statement gives to the templates."""
    for call in (definition.node, *registering_decorators(definition)):  # such as `register.filter("money", price)`
        if _callee_of(call).endswith(_TEMPLATE_REGISTRATIONS):
            return strings_in(list(ast.walk(call))) | ({definition.name} if definition.name else definition.names)
    return set()


def is_sender(definition: Definition) -> bool:
    """Return whether this is a model or a signal. Whatever uses that may call its subscribers."""
    return definition.kind is DefinitionKind.MODEL or (
        definition.kind is DefinitionKind.VARIABLE and "Signal" in definition.names
    )


def senders_of(node: ast.AST) -> set[str]:
    """Return the names in a subscription, such as ``Order`` in ``receiver(post_save, sender="shop.Order")``."""
    if _callee_of(node).rpartition(".")[2] not in _SUBSCRIPTIONS:
        return set()
    nodes = list(ast.walk(node))
    return {*map(last_name, nodes), *(text.rpartition(".")[2] for text in strings_in(nodes))}


def is_model_hook(method: Definition) -> bool:
    """Return whether the ORM or a base class may call a method of a model, as ``create()`` calls ``save()``."""
    is_special = method.name.startswith("__") and method.name.endswith("__")
    is_override = method.name in _MODEL_HOOKS or "super" in method.names
    return is_special or is_override or bool(registering_decorators(method))


def hooks_called_by(attributes: set[str]) -> set[str]:
    """Return the methods of a model that Django calls for these, as ``create()`` calls ``save()``."""
    hooks = {"save"} if attributes & _SAVING_METHODS else set()
    return hooks | {"delete"} if "adelete" in attributes else hooks


def computes_names(definition: Definition) -> bool:
    """Return whether a definition may yield any model or module, as ``apps.get_model(label)`` does."""
    calls = [node for node in definition.nodes if isinstance(node, ast.Call) and last_name(node) in _LOOKUPS]
    is_computed = any(not isinstance(each, ast.Constant) for call in calls for each in call.args)
    return is_computed or bool(definition.names & _ANY_MODEL)


def yields_subclasses(definition: Definition) -> bool:
    """Return whether a part of a model lets its queries yield its subclasses, as ``polymorphic_on`` does."""
    return any(re.search("polymorphic|inheritance", each.lower()) for each in definition.names | definition.strings)


def is_user_model(model: Definition) -> bool:
    """Return whether a library may give instances of a model to any request, as for a subclass of ``AbstractUser``."""
    return model.name.endswith("User") or any("User" in name for name in model.names)


def stored_in_request(definition: Definition) -> set[str]:
    """Return the attributes that a definition sets for later code, as in ``request.shop = ...`` or ``g.shop = ...``."""
    stores = [node for node in definition.nodes if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)]
    return {node.attr for node in stores if last_name(node.value) in ("g", "request", "state")}


def reverse_names(model: Definition, members: Sequence[Definition]) -> set[str]:
    """Return the attributes through which other models yield instances of a model, such as ``order_set``."""
    keywords = [node for member in members for node in member.nodes if isinstance(node, ast.keyword)]
    given = [node for each in keywords if each.arg in _REVERSE_NAME_KEYWORDS for node in ast.walk(each)]
    implied = {f"{model.name.lower()}_set"}
    if any("OneToOneField" in member.names for member in members):
        implied.add(model.name.lower())
    return implied | strings_in(given)


def all_reverse_names(model: Definition, parts: Sequence[Definition]) -> set[str]:
    """Like ``reverse_names``, for the parts of a model and of its bases.

    That adds ``place.restaurant`` for a subclass, a ``default_related_name``, and a name such as ``%(class)ss``.
    """
    name = model.name.lower()
    given = reverse_names(model, parts)
    for node in (node for part in parts for node in part.nodes):
        if isinstance(node, ast.Assign) and last_name(node.targets[0]) == "default_related_name":
            given |= strings_in([node.value])
    label = module_of(model.file.partition("/models")[0]).name
    filled = {re.sub(r"%\((class|model_name)\)s", name, text).replace("%(app_label)s", label) for text in given}
    return {name, *filled}


def is_migration(definitions: Sequence[Definition]) -> bool:
    """Return whether a module is a migration of Django or of Alembic."""
    return any(each.name == "down_revision" or _is_django_migration(each) for each in definitions)


def words_of_migration(definitions: Sequence[Definition]) -> set[str]:
    """Return the words in the strings of a migration, in lower case. Its models and tables are among them."""
    return {word.lower() for each in definitions for text in each.strings for word in re.findall(r"\w+", text)}


def is_named_in_migration(model: Definition, members: Sequence[Definition], words: set[str]) -> bool:
    """Return whether a word may stand for a model, as ``orderline`` and ``shop_order_line`` do for ``OrderLine``."""
    given = {text.lower() for part in (model, *members) if part.names & _TABLE_NAMES for text in part.strings}
    endings = {"".join(word.split("_")[start:]) for word in words for start in range(word.count("_") + 1)}
    return bool(given & words) or model.name.lower() in endings


def settings_modules(references: References, modules: Modules) -> set[Module]:
    """Return the modules whose variables a framework reads, including those that are joined to one by ``import *``."""
    found = {
        module_of(each.file) for each in references.of_kind(DefinitionKind.VARIABLE) if each.name == "INSTALLED_APPS"
    }
    for loader in references.with_attribute(_SETTINGS_LOADERS):
        found.update(*(modules.named(text.removesuffix(".py").replace("/", ".")) for text in loader.strings))
    links = [{source, each} for source, importers in references.star_importers.items() for each in importers]
    while more := {module for link in links if link & found for module in link} - found:
        found |= more
    return found


def is_fixture(definition: Definition) -> bool:
    """Return whether this is a fixture that has the name of its function."""
    decorators = [each for each in registering_decorators(definition) if last_name(each) == "fixture"]
    keywords = [node.arg for each in decorators for node in ast.walk(each) if isinstance(node, ast.keyword)]
    return bool(decorators) and "name" not in keywords


def fixtures_of(definition: Definition) -> list[str]:
    """Return the parameters of a test or a fixture."""
    node = definition.node
    if not isinstance(node, Function) or not (definition.name.startswith("test") or is_fixture(definition)):
        return []
    return [each.arg for each in (*node.args.args, *node.args.kwonlyargs)]


def _takes_request(definition: Definition) -> bool:
    node = definition.node
    return isinstance(node, Function) and any(each.arg.endswith("request") for each in node.args.args[:1])


def _callee_of(node: ast.AST) -> str:
    """Return ``a.b`` for the statement or the decorator ``a.b(c)``, and for the decorator ``a.b``."""
    match node:
        case ast.Expr(value=ast.Call(func=callee)) | ast.Call(func=callee):
            return ast.unparse(callee)
        case ast.Attribute():
            return ast.unparse(node)
    return ""


def _registers_view(node: ast.AST) -> bool:
    callee = _callee_of(node).lower()
    return any(all(name in callee for name in names) for names in _VIEW_REGISTRATIONS)


def _is_django_migration(definition: Definition) -> bool:
    return isinstance(definition.node, ast.ClassDef) and "Migration" in map(last_name, definition.node.bases)
