CREATE FUNCTION uuid_nil() RETURNS uuid IMMUTABLE RETURN '00000000-0000-0000-0000-000000000000'::uuid;
CREATE FUNCTION uuid_ns_dns() RETURNS uuid IMMUTABLE RETURN '6ba7b810-9dad-11d1-80b4-00c04fd430c8'::uuid;
CREATE FUNCTION uuid_ns_url() RETURNS uuid IMMUTABLE RETURN '6ba7b811-9dad-11d1-80b4-00c04fd430c8'::uuid;
CREATE FUNCTION uuid_ns_oid() RETURNS uuid IMMUTABLE RETURN '6ba7b812-9dad-11d1-80b4-00c04fd430c8'::uuid;
CREATE FUNCTION uuid_ns_x500() RETURNS uuid IMMUTABLE RETURN '6ba7b814-9dad-11d1-80b4-00c04fd430c8'::uuid;

-- Takes the first 16 bytes, and sets the version and the variant as in RFC 9562.
CREATE FUNCTION "uuid-ossp from bytes"(bytes bytea, version int) RETURNS uuid IMMUTABLE STRICT
RETURN encode(
  set_byte(set_byte(substr(bytes, 1, 16), 6, (get_byte(bytes, 6) & 0x0F) | (version << 4)),
    8, (get_byte(bytes, 8) & 0x3F) | 0x80),
  'hex'
)::uuid;

CREATE FUNCTION uuid_generate_v3(namespace uuid, name text) RETURNS uuid IMMUTABLE STRICT
RETURN "uuid-ossp from bytes"(decode(md5(uuid_send(namespace) || convert_to(name, getdatabaseencoding())), 'hex'), 3);

CREATE FUNCTION uuid_generate_v4() RETURNS uuid RETURN pg_catalog.gen_random_uuid();

CREATE FUNCTION uuid_generate_v5(namespace uuid, name text) RETURNS uuid IMMUTABLE STRICT
RETURN "uuid-ossp from bytes"(@sha1@(uuid_send(namespace) || convert_to(name, getdatabaseencoding())), 5);

-- The time is in steps of 100 ns since the Gregorian reform. The node is random, which its multicast bit says.
CREATE FUNCTION uuid_generate_v1mc() RETURNS uuid RETURN (
  SELECT "uuid-ossp from bytes"(
    substr(ticks, 5, 4) || substr(ticks, 3, 2) || substr(ticks, 1, 2) || set_byte(node, 2, get_byte(node, 2) | 1), 1
  )
  FROM int8send(((extract(epoch FROM clock_timestamp()) + 12219292800) * 10000000)::bigint) AS ticks,
       substr(uuid_send(pg_catalog.gen_random_uuid()), 9) AS node
);

CREATE FUNCTION uuid_generate_v1() RETURNS uuid RETURN uuid_generate_v1mc();
