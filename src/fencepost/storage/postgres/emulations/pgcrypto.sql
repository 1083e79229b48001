CREATE FUNCTION "pgcrypto lacks"(feature text) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  RAISE feature_not_supported USING MESSAGE = format(
    'the bundled server lacks %s of pgcrypto; set FENCEPOST_DATABASE to a server that has the extension', feature
  );
END $$;

CREATE FUNCTION gen_random_uuid() RETURNS uuid RETURN pg_catalog.gen_random_uuid();

-- The first six bytes of a UUID are all random.
CREATE FUNCTION gen_random_bytes(count int) RETURNS bytea LANGUAGE plpgsql STRICT AS $$
DECLARE
  bytes bytea := '';
BEGIN
  IF count NOT BETWEEN 1 AND 1024 THEN
    RAISE external_routine_invocation_exception USING MESSAGE = 'Length not in range';
  END IF;
  WHILE length(bytes) < count LOOP
    bytes := bytes || substr(uuid_send(pg_catalog.gen_random_uuid()), 1, 6);
  END LOOP;
  RETURN substr(bytes, 1, count);
END $$;

CREATE FUNCTION digest(data bytea, type text) RETURNS bytea LANGUAGE plpgsql IMMUTABLE STRICT AS $$
BEGIN
  CASE regexp_replace(lower(type), '^sha-', 'sha')
    WHEN 'md5' THEN RETURN decode(md5(data), 'hex');
    WHEN 'sha1' THEN RETURN @extschema@.@sha1@(data);
    WHEN 'sha224' THEN RETURN sha224(data);
    WHEN 'sha256' THEN RETURN sha256(data);
    WHEN 'sha384' THEN RETURN sha384(data);
    WHEN 'sha512' THEN RETURN sha512(data);
    ELSE RETURN @extschema@."pgcrypto lacks"('the hash ' || type);
  END CASE;
END $$;

CREATE FUNCTION digest(data text, type text) RETURNS bytea IMMUTABLE STRICT
RETURN digest(convert_to(data, getdatabaseencoding()), type);

-- As in RFC 2104.
CREATE FUNCTION hmac(data bytea, key bytea, type text) RETURNS bytea LANGUAGE plpgsql IMMUTABLE STRICT AS $$
DECLARE
  block_size CONSTANT int := CASE WHEN type ~ '(384|512)$' THEN 128 ELSE 64 END;
  inner_key bytea := decode(repeat('36', block_size), 'hex');
  outer_key bytea := decode(repeat('5c', block_size), 'hex');
BEGIN
  IF length(key) > block_size THEN
    key := @extschema@.digest(key, type);
  END IF;
  FOR place IN 0 .. length(key) - 1 LOOP
    inner_key := set_byte(inner_key, place, get_byte(inner_key, place) # get_byte(key, place));
    outer_key := set_byte(outer_key, place, get_byte(outer_key, place) # get_byte(key, place));
  END LOOP;
  RETURN @extschema@.digest(outer_key || @extschema@.digest(inner_key || data, type), type);
END $$;

CREATE FUNCTION hmac(data text, key text, type text) RETURNS bytea IMMUTABLE STRICT
RETURN hmac(convert_to(data, getdatabaseencoding()), convert_to(key, getdatabaseencoding()), type);

-- The others exist, so that a default, a view or a trigger can name them. Only a call fails.
DO $$
DECLARE
  signature text;
BEGIN
  FOREACH signature IN ARRAY ARRAY[
    'crypt(text, text) RETURNS text IMMUTABLE',
    'gen_salt(text, int = 0) RETURNS text',
    'encrypt(bytea, bytea, text) RETURNS bytea IMMUTABLE',
    'decrypt(bytea, bytea, text) RETURNS bytea IMMUTABLE',
    'encrypt_iv(bytea, bytea, bytea, text) RETURNS bytea IMMUTABLE',
    'decrypt_iv(bytea, bytea, bytea, text) RETURNS bytea IMMUTABLE',
    'pgp_sym_encrypt(text, text, text = '''') RETURNS bytea',
    'pgp_sym_encrypt_bytea(bytea, text, text = '''') RETURNS bytea',
    'pgp_sym_decrypt(bytea, text, text = '''') RETURNS text IMMUTABLE',
    'pgp_sym_decrypt_bytea(bytea, text, text = '''') RETURNS bytea IMMUTABLE',
    'pgp_pub_encrypt(text, bytea, text = '''') RETURNS bytea',
    'pgp_pub_encrypt_bytea(bytea, bytea, text = '''') RETURNS bytea',
    'pgp_pub_decrypt(bytea, bytea, text = '''', text = '''') RETURNS text IMMUTABLE',
    'pgp_pub_decrypt_bytea(bytea, bytea, text = '''', text = '''') RETURNS bytea IMMUTABLE',
    'pgp_key_id(bytea) RETURNS text IMMUTABLE',
    'armor(bytea) RETURNS text IMMUTABLE',
    'dearmor(text) RETURNS bytea IMMUTABLE'
  ] LOOP
    EXECUTE format(
      'CREATE FUNCTION %s STRICT LANGUAGE plpgsql AS %L',
      signature,
      format('BEGIN RETURN @extschema@."pgcrypto lacks"(%L); END', split_part(signature, '(', 1) || '()')
    );
  END LOOP;
END $$;
