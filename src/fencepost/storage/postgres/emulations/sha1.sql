-- SHA-1 as in RFC 3174, which PostgreSQL has no function for. Each word of 32 bits is kept in a bigint.
CREATE FUNCTION @sha1@(message bytea) RETURNS bytea LANGUAGE plpgsql IMMUTABLE STRICT AS $$
DECLARE
  mask CONSTANT bigint := 0xFFFFFFFF;
  padded bytea := message || '\x80'::bytea || decode(repeat('00', (119 - length(message) % 64) % 64), 'hex')
    || int8send(length(message) * 8::bigint);
  h bigint[] := ARRAY[0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476, 0xC3D2E1F0];
  w bigint[];
  a bigint;
  b bigint;
  c bigint;
  d bigint;
  e bigint;
  word bigint;
BEGIN
  FOR block IN 0 .. length(padded) - 1 BY 64 LOOP
    SELECT h[1], h[2], h[3], h[4], h[5] INTO a, b, c, d, e;
    FOR t IN 0 .. 79 LOOP
      IF t < 16 THEN
        w[t] := ('x' || encode(substr(padded, block + 4 * t + 1, 4), 'hex'))::bit(32)::bigint;
      ELSE
        word := w[t - 3] # w[t - 8] # w[t - 14] # w[t - 16];
        w[t] := ((word << 1) | (word >> 31)) & mask;
      END IF;
      word := ((a << 5) | (a >> 27)) + e + w[t] + CASE t / 20
        WHEN 0 THEN ((b & c) | ((~b) & d)) + 0x5A827999
        WHEN 1 THEN (b # c # d) + 0x6ED9EBA1
        WHEN 2 THEN ((b & c) | (b & d) | (c & d)) + 0x8F1BBCDC
        ELSE (b # c # d) + 0xCA62C1D6
      END;
      e := d;
      d := c;
      c := ((b << 30) | (b >> 2)) & mask;
      b := a;
      a := word & mask;
    END LOOP;
    h := ARRAY[(h[1] + a) & mask, (h[2] + b) & mask, (h[3] + c) & mask, (h[4] + d) & mask, (h[5] + e) & mask];
  END LOOP;
  RETURN (SELECT string_agg(substr(int8send(part), 5), '' ORDER BY n) FROM unnest(h) WITH ORDINALITY AS parts (part, n));
END $$;

