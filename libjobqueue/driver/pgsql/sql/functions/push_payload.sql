-- SPDX-License-Identifier: MIT
--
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
