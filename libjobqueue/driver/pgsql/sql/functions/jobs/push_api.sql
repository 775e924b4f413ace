-- SPDX-License-Identifier: MIT
--
-- push(), the public function with which any SQL client can push a job in its own transaction, and
-- the helpers that validate its arguments. doc/operations/postgresql.md documents it.

-- Validates and pushes one job with a JSON payload. Returns its id, and as `result` 'stored',
-- 'full' (the queue is at its capacity) or 'duplicate' (the id exists). An invalid argument raises
-- an error.
CREATE OR REPLACE FUNCTION @.push(
    queue text, name text, payload jsonb, delay interval DEFAULT NULL, at timestamptz DEFAULT NULL,
    priority int DEFAULT NULL, version int DEFAULT NULL, group_name text DEFAULT NULL,
    INOUT id text DEFAULT NULL, OUT result text
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS $$
DECLARE
    json_header constant bytea := '\x016a'; -- the protocol version 1, and "j" for a JSON body
    body bytea := convert_to(coalesce(payload, 'null')::text, 'UTF8');
    delay_ms numeric := ceil(extract(epoch FROM delay) * 1000);
    at_ms numeric := ceil(extract(epoch FROM at) * 1000);
BEGIN
    id := coalesce(id, @.new_id());
    PERFORM @.check_label('queue', queue, 128);
    PERFORM @.check_label('name', name, 255);
    IF group_name IS NOT NULL THEN
        PERFORM @.check_label('group_name', group_name, {GROUP_MAX});
    END IF;
    PERFORM @.check_json(coalesce(payload, 'null'));
    IF queue ~ '^[ \u00a0\u2003\u3000]|[ \u00a0\u2003\u3000]$|,' THEN
        PERFORM @.reject('queue', 'free of commas and of leading or trailing spaces');
    ELSIF length(body) > 67108864 THEN
        PERFORM @.reject('payload', 'at most 67108864 bytes');
    ELSIF delay_ms NOT BETWEEN 0 AND {MAX_SECONDS} * 1000::bigint THEN
        PERFORM @.reject('delay', 'from 0 to ten years');
    ELSIF at IS NOT NULL AND delay IS NOT NULL THEN
        PERFORM @.reject('at', 'used without delay');
    ELSIF at_ms NOT BETWEEN 0 AND @.now_ms() + {MAX_SECONDS} * 1000::bigint THEN
        PERFORM @.reject('at', 'after 1970 and within ten years from now');
    ELSIF priority NOT BETWEEN 0 AND {TOP_PRIORITY} THEN
        PERFORM @.reject('priority', 'from 0 to ' || {TOP_PRIORITY});
    ELSIF version < 1 THEN
        PERFORM @.reject('version', 'at least 1');
    ELSIF strpos(group_name, '*') > 0 THEN
        PERFORM @.reject('group_name', 'free of *');
    ELSIF id !~ '^[A-Za-z0-9][A-Za-z0-9_.:-]{0,127}$' THEN
        PERFORM @.reject('id',
            '1 to 128 characters from A-Z a-z 0-9 _ . : - and begin with a letter or digit');
    END IF;

    -- push_message() takes the due time as one number: a time, a negated delay, or 0 for now.
    result := (@.push_message(id, queue, name, coalesce(version, 1), coalesce(priority, 0),
        coalesce(at_ms, -delay_ms, 0)::bigint, json_header, body, convert_to(group_name, 'UTF8'),
        is_journaled => 0, is_tracked => 0, dedup_ms => 0)).result;
END $$;

CREATE OR REPLACE FUNCTION @.check_label(name text, value text, max_bytes int)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF value IS NULL OR octet_length(convert_to(value, 'UTF8')) NOT BETWEEN 1 AND max_bytes
        OR value ~ '[\u0001-\u001f\u007f-\u009f]' THEN
        PERFORM @.reject(name, '1 to ' || max_bytes || ' bytes without control characters');
    END IF;
END $$;

-- Raises the error "NAME must be ALLOWED".
CREATE OR REPLACE FUNCTION @.reject(name text, allowed text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    RAISE EXCEPTION 'jobqueue: % must be %', name, allowed
        USING ERRCODE = 'invalid_parameter_value';
END $$;

-- Generates a UUIDv7: 48 bits of time, the version digit 7, and random digits, of which one is the
-- variant (8, 9, a or b).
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

-- ---- the payload --------------------------------------------------------------------------------

-- The payload is validated so that the client gets an error at once instead of a job that fails
-- later.
--
-- In the JSON paths, `$.**` visits every value at any depth, `? (...)` filters them, and `(@)` is
-- the value being tested. `#>> '{}'` converts a JSON scalar to text.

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
    -- A number that is out of range has at least 19 digits, because jsonb prints no exponents.
    IF serialized ~ '[0-9]{19}' THEN
        FOR number IN
            SELECT (node #>> '{}')::numeric
            FROM jsonb_path_query(value, 'strict $.** ? ((@).type() == "number")') AS node
        LOOP
            IF scale(number) = 0
                AND (number < -9223372036854775808 OR number > 18446744073709551615) THEN
                PERFORM @.reject('payload', 'free of integers wider than 64 bits');
            ELSIF abs(number) >= 1.797693134862315808e308 THEN
                PERFORM @.reject('payload', 'free of numbers outside the range of a double');
            END IF;
        END LOOP;
    END IF;

    -- More than 64 levels need more than 128 brackets.
    IF length(serialized) > 128 AND jsonb_path_exists(value,
        'strict $.**{64 to last} ? ((@).type() == "object" || (@).type() == "array")') THEN
        PERFORM @.reject('payload', 'nested at most 64 levels deep');
    END IF;

    -- An object whose only key is $bytes, $time, $double or $map stands for a value that JSON
    -- cannot express. They hold base64, a time, a non-finite number and a list of pairs.
    IF strpos(serialized, '"$') > 0 THEN
        FOR tag, tagged IN
            SELECT member.key, member.value
            FROM jsonb_path_query(value, 'strict $.** ? ((@).type() == "object")') AS node,
                jsonb_each(node) AS member
            WHERE (SELECT count(*) FROM jsonb_object_keys(node)) = 1
                AND member.key IN ('$bytes', '$time', '$double', '$map')
        LOOP
            IF NOT (CASE tag
                WHEN '$bytes' THEN jsonb_typeof(tagged) = 'string'
                    AND tagged #>> '{}'
                        ~ '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'
                WHEN '$time' THEN @.is_time(tagged #>> '{}')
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

-- Returns whether the string is an RFC 3339 time, with an optional zone in brackets.
CREATE OR REPLACE FUNCTION @.is_time(string text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    string := regexp_replace(string, '\[[A-Za-z0-9/_+=-]{1,64}\]$', '');
    RETURN string::timestamptz IS NOT NULL
        AND string ~* '^\d{4}-\d\d-\d\d[t ]\d\d:\d\d:\d\d(\.\d+)?(z|[+-]\d\d(:\d\d){1,2})$';
EXCEPTION WHEN data_exception THEN
    RETURN false;
END $$;
