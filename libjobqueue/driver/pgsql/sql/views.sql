-- SPDX-License-Identifier: MIT
--
-- The public view jobqueue_jobs, which shows every job in readable form for users' own queries.
--
-- `@.job` is jobqueue_job in the store's schema. queries/common.sql explains the names in braces,
-- and doc/reference/glossary.md the terms.

-- Returns UTF-8 as text and anything else in hexadecimal.
CREATE OR REPLACE FUNCTION @.as_text(bytes bytea) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN convert_from(bytes, 'UTF8');
EXCEPTION WHEN OTHERS THEN
    RETURN encode(bytes, 'hex');
END $$;

-- Returns a JSON body as it is and any other body as a hexadecimal string.
CREATE OR REPLACE FUNCTION @.as_json(body bytea) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    -- A body is JSON or MessagePack. In MessagePack, a first byte below 128 is a complete value, so
    -- a longer body that starts with one must be JSON.
    IF length(body) > 1 AND get_byte(body, 0) < 128 THEN
        RETURN convert_from(body, 'UTF8')::jsonb;
    END IF;
    RETURN to_jsonb(encode(body, 'hex'));
EXCEPTION WHEN OTHERS THEN
    RETURN to_jsonb(encode(body, 'hex'));
END $$;

CREATE OR REPLACE VIEW {SCHEMA}.jobqueue_jobs AS
SELECT j.id, j.queue, j.name,
    CASE WHEN j.state = {DONE} THEN 'done'
        WHEN j.state = {DEAD} THEN 'dead'
        WHEN w.key IS NOT NULL THEN 'reserved'
        -- A successor waits for another job to release its unique key.
        WHEN d.is_successor OR d.due > t.now_ms THEN 'delayed'
        -- A job with a group is blocked until the group's limits admit it.
        WHEN j.group_name IS NOT NULL AND j.admission & {ADMISSION_ADMITTED} = 0 AND d.seq IS NULL
            THEN 'blocked'
        ELSE 'ready' END AS state,
    w.id AS reserved_by,
    to_timestamp(w.lease_expires_at / 1000.0) AS reserved_until,
    -- `rank` is the sort key. It has two values per priority, and is lowest for the top one.
    {TOP_PRIORITY} - j.rank / 2 AS priority,
    j.version,
    -- increment() adds 1 and treats NULL as 0, so this is failures + crashes + 1.
    @.increment(j.failures) + @.increment(j.crashes) - 1 AS attempt,
    -- The stored `deliveries` and `fence` (a delivery count that is never reset) exclude the
    -- current reservation, so 1 is added if there is one.
    @.increment(j.deliveries) - (r.seq IS NULL)::int AS deliveries,
    coalesce(j.failures, 0) AS failures,
    coalesce(j.crashes, 0) AS crashes,
    coalesce(j.releases, 0) AS releases,
    coalesce(j.stalls, 0) AS stalls,
    @.increment(j.fence) - (r.seq IS NULL)::int AS fence,
    to_timestamp(j.enqueued_at / 1000.0) AS enqueued_at,
    to_timestamp(j.available_at / 1000.0) AS available_at,
    to_timestamp(j.died_at / 1000.0) AS died_at,
    CASE j.reason
        WHEN 0 THEN NULL
        {REASON_CASES}
        ELSE j.reason::text END AS reason,
    @.as_text(j.unique_key) AS unique_key,
    -- chr(1) is the internal group in which jobs without a group wait for a limit.
    nullif(@.as_text({group_without_suffix}), chr(1)) AS group_name,
    @.as_json(j.body) AS payload
FROM @.job j
CROSS JOIN @.now_ms() t(now_ms)
LEFT JOIN @.reserved r ON r.seq = j.seq
LEFT JOIN @.worker w ON w.key = r.worker AND w.lease_expires_at > t.now_ms
LEFT JOIN @.delayed d
    ON (d.is_successor, d.due, d.seq) = (@.is_successor(j.predecessor), j.available_at, j.seq)
-- Internal queues, which hold the jobs that run `failed` callbacks, start with chr(1). The second
-- condition is always true, and lets the planner use the partial index job_queue.
WHERE NOT starts_with(j.queue, chr(1)) AND j.enqueued_at >= 0;
