-- SPDX-License-Identifier: MIT
--
-- Validating the options of push() and encoding them as a job header (doc/reference/payload.md).
--
-- In a job header, each option has a one-letter key.

-- The pack_ functions encode the subset of MessagePack that headers use. Hexadecimal literals are
-- its type bytes.
CREATE OR REPLACE FUNCTION @.pack_int(n bigint)
RETURNS bytea LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE
        WHEN n < 128 THEN substr(int8send(n), 8)
        WHEN n < 256 THEN '\xcc'::bytea || substr(int8send(n), 8)
        WHEN n < 65536 THEN '\xcd'::bytea || substr(int8send(n), 7)
        WHEN n < 4294967296 THEN '\xce'::bytea || substr(int8send(n), 5)
        ELSE '\xcf'::bytea || int8send(n) END
$$;

CREATE OR REPLACE FUNCTION @.pack_text(string text)
RETURNS bytea LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    bytes bytea := convert_to(string, 'UTF8');
    size bigint := length(bytes);
BEGIN
    RETURN CASE WHEN size < 32 THEN substr(int8send(x'a0'::int + size), 8)
        WHEN size < 256 THEN '\xd9'::bytea || substr(int8send(size), 8)
        ELSE '\xda'::bytea || substr(int8send(size), 7) END || bytes;
END $$;

CREATE OR REPLACE FUNCTION @.pack_map_start(size int) RETURNS bytea LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN size < 16 THEN set_byte('\x00', 0, x'80'::int + size)
        ELSE '\xde'::bytea || int2send(size::smallint) END
$$;

CREATE OR REPLACE FUNCTION @.pack_array_start(size int) RETURNS bytea LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN size < 16 THEN set_byte('\x00', 0, x'90'::int + size)
        ELSE '\xdc'::bytea || int2send(size::smallint) END
$$;

-- Raises the error "NAME must be ALLOWED".
CREATE OR REPLACE FUNCTION @.reject(name text, allowed text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    RAISE EXCEPTION 'jobqueue: % must be %', name, allowed
        USING ERRCODE = 'invalid_parameter_value';
END $$;

CREATE OR REPLACE FUNCTION @.check_label(name text, value text, max_bytes int)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF value IS NULL OR octet_length(convert_to(value, 'UTF8')) NOT BETWEEN 1 AND max_bytes
        OR value ~ '[\u0001-\u001f\u007f-\u009f]' THEN
        PERFORM @.reject(name, '1 to ' || max_bytes || ' bytes without control characters');
    END IF;
END $$;

-- Validates a queue name or a tag. Both are written in comma-separated lists.
CREATE OR REPLACE FUNCTION @.check_list_item(name text, value text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM @.check_label(name, value, 128);
    IF value ~ '^[ \u00a0\u2003\u3000]|[ \u00a0\u2003\u3000]$' OR strpos(value, ',') > 0 THEN
        PERFORM @.reject(name, 'free of commas and of leading or trailing spaces');
    END IF;
END $$;

-- Converts seconds, given as a number or a string, to milliseconds.
CREATE OR REPLACE FUNCTION @.parse_duration(name text, value jsonb, max_value numeric)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    seconds numeric;
BEGIN
    IF jsonb_typeof(value) IN ('number', 'string') AND value #>> '{}' ~ '^[0-9]+(\.[0-9]+)?$' THEN
        seconds := (value #>> '{}')::numeric;
    END IF;
    IF seconds IS NULL OR seconds > max_value THEN
        PERFORM @.reject(name, 'seconds from 0 to ' || max_value);
    END IF;
    RETURN CASE WHEN seconds > 0 THEN greatest(round(seconds * 1000), 1) ELSE 0 END;
END $$;

CREATE OR REPLACE FUNCTION @.parse_integer(
    name text, value jsonb, min_value bigint, max_value bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    number numeric;
BEGIN
    IF jsonb_typeof(value) IN ('number', 'string') AND value #>> '{}' ~ '^-?[0-9]+$' THEN
        number := (value #>> '{}')::numeric;
    END IF;
    IF number IS NULL OR number < min_value OR number > max_value THEN
        PERFORM @.reject(name, 'an integer from ' || min_value || ' to ' || max_value);
    END IF;
    RETURN number;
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
    name text;
BEGIN
    FOREACH name IN ARRAY ARRAY['unique_scope', 'on_duplicate', 'max_wait'] LOOP
        IF options ? name AND NOT options ? 'unique' THEN
            PERFORM @.reject(name, 'used together with unique');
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
        PERFORM @.reject('max_wait', 'used together with on_duplicate=replace');
    END IF;
    IF @.parse_boolean('idempotent', options) AND NOT options ? 'id' THEN
        PERFORM @.reject('idempotent', 'used together with id');
    ELSIF options ? 'idempotent_for' AND NOT @.parse_boolean('idempotent', options) THEN
        PERFORM @.reject('idempotent_for', 'used together with idempotent');
    ELSIF options->>'on_duplicate' IS DISTINCT FROM 'replace' THEN
        RETURN NULL;
    ELSIF @.parse_boolean('idempotent', options) THEN
        PERFORM @.reject('idempotent', 'used without on_duplicate=replace');
    END IF;
    RETURN CASE WHEN options ? 'max_wait' THEN
        @.parse_duration('max_wait', options->'max_wait', {MAX_SECONDS}) ELSE 0 END;
END $$;

-- Converts an RFC 3339 time or @SECONDS to milliseconds. Returns NULL for any other value.
CREATE OR REPLACE FUNCTION @.parse_time(value jsonb)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    string text := value #>> '{}';
BEGIN
    IF jsonb_typeof(value) <> 'string' THEN
        RETURN NULL;
    ELSIF string ~ '^@[0-9]{1,11}(\.[0-9]+)?$' THEN
        RETURN greatest(round(substr(string, 2)::numeric * 1000), 1);
    ELSIF string ~* '^\d{4}-\d\d-\d\d[t ]\d\d:\d\d:\d\d(\.\d+)?(z|[+-]\d\d:\d\d)$' THEN
        RETURN greatest(trunc(extract(epoch FROM string::timestamptz) * 1000), 1);
    END IF;
    RETURN NULL;
EXCEPTION WHEN data_exception THEN
    RETURN NULL;
END $$;

-- Encodes a deadline under time_key if it is a point in time, or under duration_key if it is a
-- number of seconds.
CREATE OR REPLACE FUNCTION @.pack_deadline(name text, value jsonb, time_key text, duration_key text)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    milliseconds bigint := @.parse_time(value);
BEGIN
    IF milliseconds IS NOT NULL THEN
        RETURN @.pack_text(time_key) || @.pack_int(milliseconds);
    END IF;
    milliseconds := @.parse_duration(name, value, {MAX_SECONDS});
    IF milliseconds = 0 THEN
        PERFORM @.reject(name, 'seconds above 0, an RFC 3339 time or @SECONDS since 1970');
    END IF;
    RETURN @.pack_text(duration_key) || @.pack_int(milliseconds);
END $$;

-- The key is 'b' for a list of delays, or 'e' for the base and cap of an exponential backoff.
CREATE OR REPLACE FUNCTION @.pack_backoff(value jsonb)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    list jsonb := value;
    header_key text := 'b';
    string text := value #>> '{}';
    packed bytea := '';
    entry jsonb;
BEGIN
    IF jsonb_typeof(value) = 'string' THEN
        IF string LIKE 'exponential:%' THEN
            header_key := 'e';
            string := substr(string, length('exponential:') + 1);
        END IF;
        list := to_jsonb(string_to_array(replace(string, ' ', ''), ','));
    ELSIF jsonb_typeof(value) = 'number' THEN
        list := jsonb_build_array(value);
    END IF;
    IF jsonb_typeof(list) <> 'array' OR jsonb_array_length(list) NOT BETWEEN 1 AND 16
        OR (header_key = 'e' AND jsonb_array_length(list) <> 2) THEN
        PERFORM @.reject('backoff', 'seconds, a list of up to 16, or exponential:BASE,CAP');
    END IF;
    IF header_key = 'e' AND @.parse_duration('backoff', list->0, {MAX_SECONDS})
        > @.parse_duration('backoff', list->1, {MAX_SECONDS}) THEN
        PERFORM @.reject('backoff', 'exponential:BASE,CAP with CAP >= BASE');
    END IF;
    FOR entry IN SELECT * FROM jsonb_array_elements(list) LOOP
        packed := packed || @.pack_int(@.parse_duration('backoff', entry, {MAX_SECONDS}));
    END LOOP;
    RETURN @.pack_text(header_key) || @.pack_array_start(jsonb_array_length(list)) || packed;
END $$;

CREATE OR REPLACE FUNCTION @.pack_context(value jsonb)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    entry_key text;
    entry_value jsonb;
    entry_count int := 0;
    bytes int := 0;
    packed bytea := '';
BEGIN
    IF jsonb_typeof(value) <> 'object' THEN
        PERFORM @.reject('context', 'an object of strings');
    END IF;
    FOR entry_key, entry_value IN SELECT * FROM jsonb_each(value) LOOP
        IF jsonb_typeof(entry_value) <> 'string' OR entry_key = '' THEN
            PERFORM @.reject('context', 'an object of strings');
        END IF;
        entry_count := entry_count + 1;
        bytes := bytes + octet_length(convert_to(entry_key || (entry_value #>> '{}'), 'UTF8'));
        IF bytes > 8192 THEN
            PERFORM @.reject('context', 'at most 8192 bytes in total');
        END IF;
        packed := packed || @.pack_text(entry_key) || @.pack_text(entry_value #>> '{}');
    END LOOP;
    RETURN CASE WHEN entry_count = 0 THEN NULL
        ELSE @.pack_text('c') || @.pack_map_start(entry_count) || packed END;
END $$;

-- Returns NULL for an empty list.
CREATE OR REPLACE FUNCTION @.pack_tags(value jsonb)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    tags text[];
    tag jsonb;
BEGIN
    IF jsonb_typeof(value) <> 'array' OR jsonb_array_length(value) > 16 THEN
        PERFORM @.reject('tags', 'an array of at most 16 strings');
    END IF;
    FOR tag IN SELECT * FROM jsonb_array_elements(value) LOOP
        IF jsonb_typeof(tag) <> 'string' THEN
            PERFORM @.reject('tags', 'an array of at most 16 strings');
        END IF;
        PERFORM @.check_list_item('each tag', tag #>> '{}');
        tags := tags || (tag #>> '{}');
    END LOOP;
    RETURN @.pack_text('g') || @.pack_text(array_to_string(tags, ','));
END $$;

-- Encodes the protocol version, the body format and the options. Returns NULL for a MessagePack
-- body without options, which needs no header. With a unique key, the retention flags (the
-- deduplication window and `track`) come first and have a fixed size (see
-- driver/retention_flags.h). \xc2 is false and \xc3 is true.
CREATE OR REPLACE FUNCTION @.pack_header(is_json boolean, options jsonb)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE
    fields bytea[] := '{}';
    packed bytea := '';
    field bytea;
    deduplicate_ms bigint;
    field_count int := 0;
BEGIN
    IF options ? 'tries' THEN
        fields := fields || (@.pack_text('t')
            || @.pack_int(@.parse_integer('tries', options->'tries', 0, 1000000)));
    END IF;
    IF options ? 'timeout' THEN
        fields := fields || (@.pack_text('o')
            || @.pack_int(@.parse_duration('timeout', options->'timeout', 31536000)));
    END IF;
    IF options ? 'backoff' THEN
        fields := fields || @.pack_backoff(options->'backoff');
    END IF;
    IF options ? 'retry_until' THEN
        fields := fields || @.pack_deadline('retry_until', options->'retry_until', 'r', 'R');
    END IF;
    IF options ? 'expires' THEN
        fields := fields || @.pack_deadline('expires', options->'expires', 'x', 'X');
    END IF;
    IF options ? 'on_expire' THEN
        IF options->>'on_expire' IS NULL OR options->>'on_expire' NOT IN ('dead', 'drop') THEN
            PERFORM @.reject('on_expire', 'dead or drop');
        END IF;
        IF options->>'on_expire' = 'drop' THEN
            fields := fields || (@.pack_text('d') || '\xc3'::bytea);
        END IF;
    END IF;
    IF @.parse_boolean('track', options) AND NOT options ? 'unique' THEN
        fields := fields || (@.pack_text('k') || '\xc3'::bytea);
    END IF;
    IF options->>'unique_scope' = 'until_started' THEN
        fields := fields || (@.pack_text('s') || '\xc3'::bytea);
    END IF;
    deduplicate_ms := CASE WHEN options ? 'idempotent_for' THEN
        @.parse_duration('idempotent_for', options->'idempotent_for', {MAX_SECONDS})
        WHEN @.parse_boolean('idempotent', options) THEN 3600000 ELSE 0 END;
    IF options ? 'unique' THEN
        fields := ARRAY[@.pack_text('i') || '\xd3'::bytea || int8send(deduplicate_ms),
            @.pack_text('k') ||
            CASE WHEN @.parse_boolean('track', options) THEN '\xc3'::bytea ELSE '\xc2' END]
                || fields;
    ELSIF deduplicate_ms > 0 THEN
        fields := fields || (@.pack_text('i') || @.pack_int(deduplicate_ms));
    END IF;
    IF options ? 'tags' THEN
        fields := fields || @.pack_tags(options->'tags');
    END IF;
    IF options ? 'context' THEN
        fields := fields || @.pack_context(options->'context');
    END IF;
    FOREACH field IN ARRAY fields LOOP
        IF field IS NOT NULL THEN
            packed := packed || field;
            field_count := field_count + 1;
        END IF;
    END LOOP;
    -- A header starts with the version, 1, and the body format: "j" (JSON) or "m" (MessagePack).
    IF field_count = 0 THEN
        RETURN CASE WHEN is_json THEN '\x016a'::bytea END;
    END IF;
    RETURN CASE WHEN is_json THEN '\x016a'::bytea ELSE '\x016d'::bytea END
        || @.pack_map_start(field_count) || packed;
END $$;
