-- SPDX-License-Identifier: MIT
--
-- push(), the documented function for pushing in the application's own transaction.

-- Rejects payloads that a worker could not decode. The checks are expensive, so each runs only if a
-- quick test of the JSON text shows that it could fail.
CREATE OR REPLACE FUNCTION @.check_json(value jsonb)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    serialized text := value::text;
    number numeric;
    tag text;
    tagged jsonb;
BEGIN
    IF serialized ~ '[0-9]{19}' THEN
        FOR number IN SELECT (x #>> '{}')::numeric
            FROM jsonb_path_query(value, 'strict $.** ? ((@).type() == "number")') x
        LOOP
            IF scale(number) = 0
                AND (number < -9223372036854775808 OR number > 18446744073709551615) THEN
                PERFORM @.reject('payload', 'free of integers wider than 64 bits');
            ELSIF abs(number) >= 1.797693134862315808e308 THEN
                PERFORM @.reject('payload', 'free of numbers outside the range of a double');
            END IF;
        END LOOP;
    END IF;
    IF length(serialized) > 128 AND jsonb_path_exists(value,
        'strict $.**{64 to last} ? ((@).type() == "object" || (@).type() == "array")') THEN
        PERFORM @.reject('payload', 'nested at most 64 levels deep');
    END IF;
    -- An object whose only key is $bytes, $time, $double or $map stands for a value that JSON
    -- cannot express.
    IF strpos(serialized, '"$') > 0 THEN
        FOR tag, tagged IN SELECT e.key, e.value
            FROM jsonb_path_query(value, 'strict $.** ? ((@).type() == "object")') x,
                jsonb_each(x) e
            WHERE (SELECT count(*) FROM jsonb_object_keys(x)) = 1
                AND e.key IN ('$bytes', '$time', '$double', '$map')
        LOOP
            IF NOT (CASE tag
                WHEN '$bytes' THEN jsonb_typeof(tagged) = 'string'
                    AND tagged #>> '{}'
                        ~ '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'
                WHEN '$time' THEN @.parse_time(tagged) IS NOT NULL AND tagged #>> '{}' !~ '^@'
                WHEN '$double' THEN tagged IN ('"NaN"', '"Infinity"', '"-Infinity"')
                ELSE jsonb_typeof(tagged) = 'array' AND NOT jsonb_path_exists(tagged,
                    'strict $[*] ? ((@).type() != "array" || (@).size() != 2)')
            END) THEN
                PERFORM @.reject(
                    'the tagged value {"' || tag || '": ...} in payload', 'well-formed');
            END IF;
        END LOOP;
    END IF;
END $$;

-- Generates a UUIDv7.
CREATE OR REPLACE FUNCTION @.new_id()
RETURNS text LANGUAGE sql VOLATILE AS $$
    SELECT concat_ws('-', substr(time_hex, 1, 8), substr(time_hex, 9, 4),
        '7' || substr(random_hex, 1, 3),
        substr('89ab', 1 + get_byte(decode(substr(random_hex, 4, 2), 'hex'), 0) % 4, 1)
            || substr(random_hex, 6, 3),
        substr(random_hex, 9, 12))
    FROM (SELECT lpad(to_hex(@.now_ms()), 12, '0') AS time_hex,
        md5(random()::text || random()::text || clock_timestamp()::text || pg_backend_pid()::text ||
            pg_postmaster_start_time()::text) AS random_hex) parts
$$;

-- Validates the arguments of push() and stores the job.
CREATE OR REPLACE FUNCTION @.push_body(
    queue text, name text, is_json boolean, body bytea, raw_options jsonb,
    OUT id text, OUT result text
) LANGUAGE plpgsql AS $$
DECLARE
    options jsonb := jsonb_strip_nulls(coalesce(raw_options, '{}'));
    now_ms bigint := @.now_ms();
    due bigint := 0;
    unknown text;
    key text;
    pushed record;
BEGIN
    IF jsonb_typeof(options) <> 'object' THEN
        PERFORM @.reject('options', 'an object');
    END IF;
    SELECT option_name INTO unknown FROM jsonb_object_keys(raw_options) option_name
    WHERE option_name NOT IN ('delay', 'at', 'priority', 'id', 'version', 'unique', 'tries',
        'timeout', 'backoff', 'context', 'retry_until', 'expires', 'on_expire', 'track',
        'unique_scope', 'on_duplicate', 'max_wait', 'idempotent', 'idempotent_for', 'group',
        'tags')
    LIMIT 1;
    IF FOUND THEN
        RAISE EXCEPTION 'jobqueue: unknown option "%" (allowed: delay, at, priority, id, '
            'version, unique, tries, timeout, backoff, context, retry_until, expires, on_expire, '
            'track, unique_scope, on_duplicate, max_wait, idempotent, idempotent_for, group, '
            'tags)',
            unknown USING ERRCODE = 'invalid_parameter_value';
    END IF;
    PERFORM @.check_list_item('queue', queue);
    PERFORM @.check_label('name', name, 255);
    IF length(body) > 67108864 THEN
        PERFORM @.reject('payload', 'at most 67108864 bytes');
    END IF;
    id := coalesce(options->>'id', @.new_id());
    IF id !~ '^[A-Za-z0-9][A-Za-z0-9_.:-]{0,127}$' THEN
        PERFORM @.reject('id',
            '1 to 128 characters from A-Z a-z 0-9 _ . : - and begin with a letter or digit');
    END IF;
    key := options->>'unique';
    IF octet_length(convert_to(key, 'UTF8')) NOT BETWEEN 1 AND 255
        OR jsonb_typeof(options->'unique') NOT IN ('string', 'number') THEN
        PERFORM @.reject('unique', 'a string of 1 to 255 bytes');
    END IF;
    IF jsonb_typeof(options->'group') NOT IN ('string', 'number')
        OR strpos(options->>'group', '*') > 0 THEN
        PERFORM @.reject('group', 'a string without *');
    ELSIF options ? 'group' THEN
        PERFORM @.check_label('group', options->>'group', {GROUP_MAX});
    END IF;
    IF options ? 'delay' AND options ? 'at' THEN
        PERFORM @.reject('at', 'used without delay');
    END IF;
    IF options ? 'delay' THEN
        due := -@.parse_duration('delay', options->'delay', {MAX_SECONDS});
    ELSIF options ? 'at' THEN
        due := CASE WHEN jsonb_typeof(options->'at') = 'number'
            THEN CASE WHEN (options->>'at')::numeric BETWEEN 0 AND 99999999999
                THEN greatest(round((options->>'at')::numeric * 1000), 1) END
            ELSE @.parse_time(options->'at') END;
        IF due IS NULL OR due > now_ms + {MAX_SECONDS} * 1000::bigint THEN
            PERFORM @.reject('at',
                'an RFC 3339 time or @SECONDS since 1970, within ten years from now');
        END IF;
    END IF;
    SELECT * INTO pushed FROM @.push_message(id, queue, name,
        CASE WHEN options ? 'version'
            THEN @.parse_integer('version', options->'version', 1, 2147483647)
            ELSE 1 END,
        CASE WHEN options ? 'priority'
            THEN @.parse_integer('priority', options->'priority', 0, {TOP_PRIORITY}) ELSE 0 END,
        due, convert_to(key, 'UTF8'), @.pack_header(is_json, options), body,
        @.check_unique(options), @.parse_boolean('idempotent', options)::int::bigint,
        convert_to(options->>'group', 'UTF8'), is_journaled => 0);
    result := CASE
        WHEN pushed.result = 'conflict' AND pushed.id <> id AND options->>'on_duplicate' = 'error'
        THEN 'duplicate' ELSE pushed.result END;
    id := pushed.id;
END $$;

-- `result` is stored, conflict, replaced, full or duplicate. See doc/operations/postgresql.md.
CREATE OR REPLACE FUNCTION @.push(
    queue text, name text, payload jsonb, options jsonb DEFAULT '{}', OUT id text, OUT result text
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS $$
BEGIN
    PERFORM @.check_json(coalesce(payload, 'null'));
    SELECT p.id, p.result INTO id, result FROM @.push_body(queue, name, true,
        convert_to(coalesce(payload, 'null')::text, 'UTF8'), options) p;
END $$;

-- Takes JSON as text.
CREATE OR REPLACE FUNCTION @.push(
    queue text, name text, payload text, options jsonb DEFAULT '{}', OUT id text, OUT result text
) LANGUAGE sql SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS $$
    SELECT p.id, p.result FROM @.push(queue, name, payload::jsonb, options) p
$$;

-- Takes a MessagePack payload.
CREATE OR REPLACE FUNCTION @.push(
    queue text, name text, payload bytea, options jsonb DEFAULT '{}', OUT id text, OUT result text
) LANGUAGE sql SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS $$
    SELECT p.id, p.result
        FROM @.push_body(queue, name, false, coalesce(payload, '\xc0'), options) p
$$;
