-- SPDX-License-Identifier: MIT
--
-- The public view jobqueue_jobs, which shows every job in readable form for users' own queries.
--
-- The column job.state only tells done and dead jobs from unfinished ones. For an unfinished job,
-- the view derives the state from other tables:
--
--   reserved  It has a row in `reserved`, and that worker's lease has not expired.
--   delayed   It has a row in `delayed`, and is either not yet due or a successor.
--   blocked   It has a group, and is not admitted.
--   ready     Any other job. That includes a due job that is still in `delayed`, and the job of a
--             dead worker that is still in `reserved`.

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
SELECT
    j.id,
    j.queue,
    j.name,
    CASE
        WHEN j.state = {DONE} THEN 'done'
        WHEN j.state = {DEAD} THEN 'dead'
        WHEN live_worker.key IS NOT NULL THEN 'reserved'
        WHEN delayed.is_successor OR delayed.due > clock.now_ms THEN 'delayed'
        WHEN j.group_name IS NOT NULL
            AND (j.admission & {ADMISSION_ADMITTED}) = 0
            AND delayed.seq IS NULL
            THEN 'blocked'
        ELSE 'ready'
    END AS state,
    live_worker.id AS reserved_by,
    to_timestamp(live_worker.lease_expires_at / 1000.0) AS reserved_until,
    -- The ranks 0 and 1 mean priority 9, the ranks 2 and 3 priority 8, and so on.
    {TOP_PRIORITY} - j.rank / 2 AS priority,
    j.version,
    -- MAX_COUNTER keeps a corrupt counter from overflowing, which would fail the whole query.
    least(coalesce(j.failures, 0), {MAX_COUNTER})
        + least(coalesce(j.crashes, 0), {MAX_COUNTER})
        + 1 AS attempt,
    -- The stored `deliveries` and `fence` do not count the current reservation yet.
    CASE
        WHEN reservation.seq IS NOT NULL THEN @.increment(j.deliveries)
        ELSE least(coalesce(j.deliveries, 0), {MAX_COUNTER})
    END AS deliveries,
    coalesce(j.failures, 0) AS failures,
    coalesce(j.crashes, 0) AS crashes,
    coalesce(j.releases, 0) AS releases,
    coalesce(j.stalls, 0) AS stalls,
    CASE
        WHEN reservation.seq IS NOT NULL THEN @.increment(j.fence)
        ELSE least(coalesce(j.fence, 0), {MAX_COUNTER})
    END AS fence,
    to_timestamp(j.enqueued_at / 1000.0) AS enqueued_at,
    to_timestamp(j.available_at / 1000.0) AS available_at,
    to_timestamp(j.died_at / 1000.0) AS died_at,
    CASE j.reason
        WHEN 0 THEN NULL
        -- One WHEN for each reason, which gives its name.
        {REASON_CASES}
        ELSE j.reason::text
    END AS reason,
    @.as_text(j.unique_key) AS unique_key,
    -- Hides the lane's suffix and the default group, chr(1).
    nullif(@.as_text({group_without_suffix}), chr(1)) AS group_name,
    @.as_json(j.body) AS payload
FROM @.job j
CROSS JOIN @.now_ms() clock(now_ms)
LEFT JOIN @.reserved reservation
    ON reservation.seq = j.seq
LEFT JOIN @.worker live_worker
    ON live_worker.key = reservation.worker
    AND live_worker.lease_expires_at > clock.now_ms
-- seq alone identifies the row. The other two conditions complete its primary key.
LEFT JOIN @.delayed delayed
    ON delayed.is_successor = @.is_successor(j.predecessor)
    AND delayed.due = j.available_at
    AND delayed.seq = j.seq
-- Hides the internal queues.
WHERE NOT starts_with(j.queue, chr(1))
    -- Always true, but lets the planner use the partial index job_queue.
    AND j.enqueued_at >= 0;
