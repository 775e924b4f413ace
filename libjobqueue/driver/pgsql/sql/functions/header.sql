-- SPDX-License-Identifier: MIT
--
-- Validating the options of push() and encoding them as a job header (doc/reference/payload.md).

-- The subset of MessagePack that headers use.
CREATE OR REPLACE FUNCTION @.pack_int(n bigint)
RETURNS bytea LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE
        WHEN n < 128 THEN substr(int8send(n), 8)
        WHEN n < 256 THEN '\xcc'::bytea || substr(int8send(n), 8)
        WHEN n < 65536 THEN '\xcd'::bytea || substr(int8send(n), 7)
        WHEN n < 4294967296 THEN '\xce'::bytea || substr(int8send(n), 5)
        ELSE '\xcf'::bytea || int8send(n) END
$$;

CREATE OR REPLACE FUNCTION @.pack_text(s text)
RETURNS bytea LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    b bytea := convert_to(s, 'UTF8');
    n bigint := length(b);
BEGIN
    RETURN CASE WHEN n < 32 THEN substr(int8send(160 + n), 8)
        WHEN n < 256 THEN '\xd9'::bytea || substr(int8send(n), 8)
        ELSE '\xda'::bytea || substr(int8send(n), 7) END || b;
END $$;

-- Starts a map or an array. `small` and `large` are the type bytes of its short and long form.
CREATE OR REPLACE FUNCTION @.pack_count(n bigint, small int, large bytea)
RETURNS bytea LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN n < 16 THEN substr(int8send(small + n), 8)
        ELSE large || substr(int8send(n), 7) END
$$;

CREATE OR REPLACE FUNCTION @.reject(name text, allowed text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    RAISE EXCEPTION 'jobqueue: % must be %', name, allowed USING ERRCODE = '22023';
END $$;

-- Converts seconds, given as a number or a string, to milliseconds.
CREATE OR REPLACE FUNCTION @.parse_duration(name text, value jsonb, max_value numeric)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    s numeric;
BEGIN
    IF jsonb_typeof(value) IN ('number', 'string') AND value #>> '{}' ~ '^[0-9]+(\.[0-9]+)?$' THEN
        s := (value #>> '{}')::numeric;
    END IF;
    IF s IS NULL OR s > max_value THEN
        PERFORM @.reject(name, 'seconds from 0 to ' || max_value);
    END IF;
    RETURN CASE WHEN s > 0 THEN greatest(round(s * 1000), 1) ELSE 0 END;
END $$;

CREATE OR REPLACE FUNCTION @.parse_integer(
    name text, value jsonb, min_value bigint, max_value bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    s numeric;
BEGIN
    IF jsonb_typeof(value) IN ('number', 'string') AND value #>> '{}' ~ '^-?[0-9]+$' THEN
        s := (value #>> '{}')::numeric;
    END IF;
    IF s IS NULL OR s < min_value OR s > max_value THEN
        PERFORM @.reject(name, 'an integer from ' || min_value || ' to ' || max_value);
    END IF;
    RETURN s;
END $$;

CREATE OR REPLACE FUNCTION @.parse_boolean(name text, options jsonb)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    IF options ? name AND jsonb_typeof(options->name) <> 'boolean' THEN
        PERFORM @.reject(name, 'true or false');
    END IF;
    RETURN coalesce((options->name)::boolean, false);
END $$;

-- Validates the deduplication options. Returns the max_wait argument of push_one().
CREATE OR REPLACE FUNCTION @.check_unique(options jsonb)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    k text;
BEGIN
    FOREACH k IN ARRAY ARRAY['unique_scope', 'on_duplicate', 'max_wait'] LOOP
        IF options ? k AND NOT options ? 'unique' THEN
            PERFORM @.reject(k, 'given along with unique');
        END IF;
    END LOOP;
    IF options ? 'unique_scope' AND (jsonb_typeof(options->'unique_scope') <> 'string'
            OR options->>'unique_scope' NOT IN ('until_done', 'until_started')) THEN
        PERFORM @.reject('unique_scope', 'until_done or until_started');
    END IF;
    IF options ? 'on_duplicate' AND (jsonb_typeof(options->'on_duplicate') <> 'string'
            OR options->>'on_duplicate' NOT IN ('keep', 'replace', 'error')) THEN
        PERFORM @.reject('on_duplicate', 'keep, replace or error');
    END IF;
    IF options ? 'max_wait' AND options->>'on_duplicate' IS DISTINCT FROM 'replace' THEN
        PERFORM @.reject('max_wait', 'given along with on_duplicate replace');
    END IF;
    IF @.parse_boolean('idempotent', options) AND NOT options ? 'id' THEN
        PERFORM @.reject('idempotent', 'given along with id');
    ELSIF options ? 'idempotent_for' AND NOT @.parse_boolean('idempotent', options) THEN
        PERFORM @.reject('idempotent_for', 'given along with idempotent');
    ELSIF options->>'on_duplicate' IS DISTINCT FROM 'replace' THEN
        RETURN NULL;
    END IF;
    RETURN CASE WHEN options ? 'max_wait' THEN
        @.parse_duration('max_wait', options->'max_wait', {MAX_SECONDS}) ELSE 0 END;
END $$;

-- Converts an RFC 3339 time or @SECONDS to milliseconds. Returns NULL for any other value.
CREATE OR REPLACE FUNCTION @.parse_time(value jsonb)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    s text := value #>> '{}';
BEGIN
    IF jsonb_typeof(value) <> 'string' THEN
        RETURN NULL;
    ELSIF s ~ '^@[0-9]{1,11}(\.[0-9]+)?$' THEN
        RETURN greatest(round(substr(s, 2)::numeric * 1000), 1);
    ELSIF s ~* '^\d{4}-\d\d-\d\d[t ]\d\d:\d\d:\d\d(\.\d+)?(z|[+-]\d\d:\d\d)$' THEN
        RETURN greatest(trunc(extract(epoch FROM s::timestamptz) * 1000), 1);
    END IF;
    RETURN NULL;
EXCEPTION WHEN data_exception THEN
    RETURN NULL;
END $$;

-- Encodes a header field whose key differs for times and durations.
CREATE OR REPLACE FUNCTION @.pack_deadline(name text, value jsonb, absolute text, relative text)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    at bigint := @.parse_time(value);
BEGIN
    IF at IS NOT NULL THEN
        RETURN @.pack_text(absolute) || @.pack_int(at);
    END IF;
    at := @.parse_duration(name, value, {MAX_SECONDS});
    IF at = 0 THEN
        PERFORM @.reject(name, 'seconds above 0, an RFC 3339 time or @SECONDS since 1970');
    END IF;
    RETURN @.pack_text(relative) || @.pack_int(at);
END $$;

CREATE OR REPLACE FUNCTION @.pack_backoff(value jsonb)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    list jsonb := value;
    letter text := 'b';
    s text := value #>> '{}';
    packed bytea := '';
    entry jsonb;
BEGIN
    IF jsonb_typeof(value) = 'string' THEN
        IF s LIKE 'exponential:%' THEN
            letter := 'e';
            s := substr(s, 13);
        END IF;
        list := to_jsonb(string_to_array(replace(s, ' ', ''), ','));
    ELSIF jsonb_typeof(value) = 'number' THEN
        list := jsonb_build_array(value);
    END IF;
    IF jsonb_typeof(list) <> 'array' OR jsonb_array_length(list) NOT BETWEEN 1 AND 16
        OR (letter = 'e' AND jsonb_array_length(list) <> 2) THEN
        PERFORM @.reject('backoff', 'seconds, a list of up to 16, or exponential:BASE,CAP');
    END IF;
    IF letter = 'e' AND @.parse_duration('backoff', list->0, {MAX_SECONDS})
        > @.parse_duration('backoff', list->1, {MAX_SECONDS}) THEN
        PERFORM @.reject('backoff', 'exponential:BASE,CAP with a CAP that is not below BASE');
    END IF;
    FOR entry IN SELECT * FROM jsonb_array_elements(list) LOOP
        packed := packed || @.pack_int(@.parse_duration('backoff', entry, {MAX_SECONDS}));
    END LOOP;
    RETURN @.pack_text(letter) || @.pack_count(jsonb_array_length(list), 144, '\xdc') || packed;
END $$;

CREATE OR REPLACE FUNCTION @.pack_context(value jsonb)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    k text;
    v jsonb;
    n int := 0;
    bytes int := 0;
    packed bytea := '';
BEGIN
    IF jsonb_typeof(value) <> 'object' THEN
        PERFORM @.reject('context', 'an object of strings');
    END IF;
    FOR k, v IN SELECT * FROM jsonb_each(value) LOOP
        IF jsonb_typeof(v) <> 'string' OR k = '' THEN
            PERFORM @.reject('context', 'an object of strings');
        END IF;
        n := n + 1;
        bytes := bytes + octet_length(convert_to(k, 'UTF8')) + octet_length(convert_to(v #>> '{}',
            'UTF8'));
        IF bytes > 8192 THEN
            PERFORM @.reject('context', 'at max_value 8192 bytes together');
        END IF;
        packed := packed || @.pack_text(k) || @.pack_text(v #>> '{}');
    END LOOP;
    RETURN CASE WHEN n = 0 THEN NULL
        ELSE @.pack_text('c') || @.pack_count(n, 128, '\xde') || packed END;
END $$;

-- Encodes the protocol version, the body format and the options. NULL is the default header.
-- With a unique key, the retention flags come first and have a fixed size (driver/retention_flags.h).
CREATE OR REPLACE FUNCTION @.pack_header(is_json boolean, options jsonb)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    parts bytea[] := '{}';
    packed bytea := '';
    part bytea;
    deduplicate_ms bigint;
    n int := 0;
BEGIN
    IF options ? 'tries' THEN
        parts := parts || (@.pack_text('t')
            || @.pack_int(@.parse_integer('tries', options->'tries', 0, 1000000)));
    END IF;
    IF options ? 'timeout' THEN
        parts := parts ||
            (@.pack_text('o')
                || @.pack_int(@.parse_duration('timeout', options->'timeout', 31536000)));
    END IF;
    IF options ? 'backoff' THEN
        parts := parts || @.pack_backoff(options->'backoff');
    END IF;
    IF options ? 'retry_until' THEN
        parts := parts || @.pack_deadline('retry_until', options->'retry_until', 'r', 'R');
    END IF;
    IF options ? 'expires' THEN
        parts := parts || @.pack_deadline('expires', options->'expires', 'x', 'X');
    END IF;
    IF options ? 'on_expire' THEN
        IF options->>'on_expire' IS NULL OR options->>'on_expire' NOT IN ('dead', 'drop') THEN
            PERFORM @.reject('on_expire', 'dead or drop');
        END IF;
        IF options->>'on_expire' = 'drop' THEN
            parts := parts || (@.pack_text('d') || '\xc3'::bytea);
        END IF;
    END IF;
    IF @.parse_boolean('track', options) AND NOT options ? 'unique' THEN
        parts := parts || (@.pack_text('k') || '\xc3'::bytea);
    END IF;
    IF options->>'unique_scope' = 'until_started' THEN
        parts := parts || (@.pack_text('s') || '\xc3'::bytea);
    END IF;
    deduplicate_ms := CASE WHEN options ? 'idempotent_for' THEN
        @.parse_duration('idempotent_for', options->'idempotent_for', {MAX_SECONDS})
        WHEN @.parse_boolean('idempotent', options) THEN 3600000 ELSE 0 END;
    IF options ? 'unique' THEN
        parts := ARRAY[@.pack_text('i') || '\xd3'::bytea || int8send(deduplicate_ms),
            @.pack_text('k') ||
            CASE WHEN @.parse_boolean('track', options) THEN '\xc3'::bytea ELSE '\xc2' END]
                || parts;
    ELSIF deduplicate_ms > 0 THEN
        parts := parts || (@.pack_text('i') || @.pack_int(deduplicate_ms));
    END IF;
    IF options ? 'context' THEN
        parts := parts || @.pack_context(options->'context');
    END IF;
    FOREACH part IN ARRAY parts LOOP
        IF part IS NOT NULL THEN
            packed := packed || part;
            n := n + 1;
        END IF;
    END LOOP;
    IF n = 0 THEN
        RETURN CASE WHEN is_json THEN '\x016a'::bytea END;
    END IF;
    RETURN CASE WHEN is_json THEN '\x016a'::bytea ELSE '\x016d'::bytea END
        || @.pack_count(n, 128, '\xde') || packed;
END $$;
