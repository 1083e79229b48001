-- Describes the objects that were created in a database, one line each. PostgreSQL's own have OIDs below 16384.
SELECT coalesce(array_agg(line ORDER BY line COLLATE "C"), '{}') FROM (
    SELECT concat_ws(' ', 'schema', nspname) AS line FROM pg_namespace WHERE oid >= 16384
    UNION ALL SELECT concat_ws(' ', relkind, oid::regclass, relpersistence, CASE
        WHEN relkind IN ('i', 'I') THEN pg_get_indexdef(oid)
        WHEN relkind IN ('v', 'm') THEN pg_get_viewdef(oid) END)
        FROM pg_class WHERE oid >= 16384 AND relnamespace <> 'pg_toast'::regnamespace AND relpersistence <> 't'
    UNION ALL SELECT concat_ws(' ', attrelid::regclass, attname, format_type(atttypid, atttypmod), attnotnull,
        attidentity, attgenerated, pg_get_expr(adbin, adrelid))
        FROM pg_class AS relation JOIN pg_attribute ON attrelid = relation.oid
        LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
        WHERE relation.oid >= 16384 AND relkind IN ('r', 'p', 'c') AND attnum > 0 AND NOT attisdropped
    UNION ALL SELECT concat_ws(' ', conrelid::regclass, contypid::regtype, conname, pg_get_constraintdef(oid))
        FROM pg_constraint WHERE oid >= 16384
    UNION ALL SELECT concat_ws(' ', tgenabled, pg_get_triggerdef(oid)) FROM pg_trigger
        WHERE oid >= 16384 AND NOT tgisinternal
    UNION ALL SELECT concat_ws(' ', oid::regprocedure, prorettype::regtype, prosrc) FROM pg_proc
        WHERE oid >= 16384 AND pronamespace <> 'pg_catalog'::regnamespace  -- see roles.py
    UNION ALL SELECT concat_ws(' ', oid::regtype, typtype) FROM pg_type WHERE oid >= 16384
    UNION ALL SELECT concat_ws(' ', enumtypid::regtype, enumsortorder, enumlabel) FROM pg_enum
    UNION ALL SELECT concat_ws(' ', 'large object', loid, pageno, data) FROM pg_largeobject
) AS lines
