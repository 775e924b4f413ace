-- SPDX-License-Identifier: MIT
--
-- Finds and lists jobs. The list functions return the sort keys of a page (jobq__sql_sort_key), and
-- job_info() then reads those jobs.

-- Returns the first max_jobs sort keys after the cursor (after_rank, after_time, after_seq).
-- wanted_state is a state, or LIST_RETRYING for the jobs that wait for another try. reason_filter
-- and min_age apply only to dead jobs, for which queue_name may also be NULL.
--
-- Several queries have `(queue, ...) > (queue_name, ...) AND queue <= queue_name`. That implies
-- `queue = queue_name`, but makes the planner use an index that starts with the queue.
CREATE OR REPLACE FUNCTION @.list_jobs(
    wanted_state bigint, queue_name text, max_jobs bigint,
    after_rank bigint, after_time bigint, after_seq bigint,
    reason_filter bigint, min_age bigint, now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    IF wanted_state = {READY} THEN
        RETURN QUERY SELECT * FROM @.list_ready(
            queue_name, max_jobs, after_rank, after_time, after_seq, now_ms);
    ELSIF wanted_state = {DELAYED} THEN
        RETURN QUERY SELECT * FROM @.list_delayed(
            queue_name, max_jobs, after_time, after_seq, now_ms);
    ELSIF wanted_state = {LIST_RETRYING} THEN
        RETURN QUERY
        SELECT 0 AS key_rank, 0::bigint AS key_time, j.seq AS key_seq
        FROM @.job AS j
        WHERE (j.queue, j.seq) > (queue_name, after_seq)
            AND j.queue <= queue_name
            AND {is_retrying}
        ORDER BY j.queue, j.seq
        LIMIT max_jobs;
    ELSIF wanted_state = {RESERVED} THEN
        RETURN QUERY
        SELECT
            0 AS key_rank,
            0::bigint AS key_time,
            reservation.seq AS key_seq
        FROM @.queue_reservations(queue_name) AS reservation
        WHERE reservation.lease_expires_at > now_ms
            AND reservation.seq > after_seq
        ORDER BY reservation.seq
        LIMIT max_jobs;
    ELSIF wanted_state = {DONE} THEN
        RETURN QUERY
        SELECT 0 AS key_rank, 0::bigint AS key_time, job.seq AS key_seq
        FROM @.job AS job
        WHERE job.state = {DONE}
            AND (job.queue, job.seq) > (queue_name, after_seq)
            AND job.queue <= queue_name
        ORDER BY job.queue, job.seq
        LIMIT max_jobs;
    ELSE
        RETURN QUERY SELECT * FROM @.list_dead(
            queue_name, max_jobs, after_time, after_seq, reason_filter, min_age, now_ms);
    END IF;
END $$;

-- Lists the delayed jobs by due time.
CREATE OR REPLACE FUNCTION @.list_delayed(
    queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint) LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN QUERY
    -- The successors that are due.
    (
        SELECT
            0 AS key_rank,
            delayed.due AS key_time,
            delayed.seq AS key_seq
        FROM @.delayed AS delayed
        WHERE delayed.is_successor
            AND (delayed.due, delayed.seq) > (after_time, after_seq)
            AND delayed.due <= now_ms
            -- The primary key leads straight to them, so `|| ''` rules out the index on the queue.
            AND delayed.queue || '' = queue_name
        ORDER BY delayed.due, delayed.seq
        LIMIT max_jobs
    )
    UNION ALL
    -- The jobs that are not due yet.
    (
        SELECT 0, delayed.due, delayed.seq
        FROM @.delayed AS delayed
        -- Start at the cursor or just after now_ms, whichever is later.
        WHERE delayed.queue <= queue_name
            AND (delayed.queue, delayed.due, delayed.seq) > (
                queue_name,
                greatest(after_time, now_ms + 1),
                CASE WHEN after_time > now_ms THEN after_seq ELSE 0 END
            )
        ORDER BY delayed.queue, delayed.due, delayed.seq
        LIMIT max_jobs
    )
    ORDER BY key_time, key_seq
    LIMIT max_jobs;
END $$;
