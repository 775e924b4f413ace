-- SPDX-License-Identifier: MIT
--
-- To put the newest first, the sort key of a dead job is (0, -died_at, -seq).
--
-- Dead jobs are indexed by reason, and then by time. A page is therefore merged from the newest
-- jobs of each reason.

-- Returns up to max_jobs keys of jobs that died at least min_age milliseconds ago.
CREATE OR REPLACE FUNCTION @.list_dead(
    queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, reason_filter bigint,
    min_age bigint, now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint) LANGUAGE plpgsql STABLE AS $$
DECLARE
    -- The cursor without its negation.
    before_time bigint := -after_time;
    before_seq bigint := -after_seq;
BEGIN
    -- Skip the jobs that died too recently. At 12:00 with a min_age of one hour, the page must
    -- start at 11:00 or earlier.
    IF min_age > 0 AND before_time > now_ms - min_age THEN
        before_time := now_ms - min_age + 1;
        before_seq := 0;
    END IF;

    IF queue_name IS NULL THEN
        RETURN QUERY
        SELECT
            0 AS key_rank,
            -newest.died_at AS key_time,
            -newest.seq AS key_seq
        FROM @.dead_reasons(reason_filter) AS code,
            LATERAL (
                -- The two conditions on the reason amount to `reason = code`. With that spelling,
                -- the planner would drop the reason from ORDER BY, and might not use the index
                -- job_dead.
                SELECT job.died_at, job.seq
                FROM @.job AS job
                WHERE job.state = {DEAD}
                    AND job.died_at IS NOT NULL
                    AND job.reason >= code
                    AND (job.reason, job.died_at, job.seq) < (code, before_time, before_seq)
                ORDER BY job.reason DESC, job.died_at DESC, job.seq DESC
                LIMIT max_jobs
            ) AS newest
        ORDER BY key_time, key_seq
        LIMIT max_jobs;
    ELSE
        RETURN QUERY
        SELECT
            0 AS key_rank,
            -newest.died_at AS key_time,
            -newest.seq AS key_seq
        FROM @.dead_reasons(reason_filter) AS code,
            LATERAL (
                SELECT job.died_at, job.seq
                FROM @.job AS job
                WHERE job.queue = queue_name
                    AND job.died_at IS NOT NULL
                    AND job.reason = code
                    AND (job.died_at, job.seq) < (before_time, before_seq)
                ORDER BY job.died_at DESC, job.seq DESC
                LIMIT max_jobs
            ) AS newest
        ORDER BY key_time, key_seq
        LIMIT max_jobs;
    END IF;
END $$;

-- Returns the distinct reasons of dead jobs. Unlike SELECT DISTINCT, the loop needs only one index
-- lookup per reason.
--
-- reason_filter is one code, 0 for all, or REASON_ANY_FAILURE for all but cancellation.
CREATE OR REPLACE FUNCTION @.dead_reasons(reason_filter bigint) RETURNS SETOF smallint
LANGUAGE plpgsql STABLE ROWS 1 AS $$
DECLARE
    -- The search starts at the lowest smallint.
    code smallint := -32768;
BEGIN
    LOOP
        SELECT job.reason
        INTO code
        FROM @.job AS job
        WHERE job.state = {DEAD}
            AND job.died_at IS NOT NULL
            AND job.reason > code
        ORDER BY job.reason
        LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF reason_filter IN (0, code)
            OR (reason_filter = {REASON_ANY_FAILURE} AND code <> {REASON_CANCELLED})
        THEN
            RETURN NEXT code;
        END IF;
    END LOOP;
END $$;
