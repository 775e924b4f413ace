-- SPDX-License-Identifier: MIT
--
-- Besides `ready` and `rescued`, a page has the jobs that maintenance is about to make ready: due
-- jobs other than successors, and reserved jobs whose lease has expired.

CREATE OR REPLACE FUNCTION @.list_ready(
    queue_name text, max_jobs bigint, after_rank bigint, after_time bigint, after_seq bigint,
    now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint) LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN QUERY
    (
        SELECT
            ready.rank::int AS key_rank,
            ready.available_at AS key_time,
            ready.seq AS key_seq
        FROM @.ready AS ready
        WHERE ready.queue = queue_name
            AND (ready.rank, ready.available_at, ready.seq) > (after_rank, after_time, after_seq)
        ORDER BY ready.rank, ready.available_at, ready.seq
        LIMIT max_jobs
    )
    UNION ALL
    (
        SELECT rescued.rank, rescued.available_at, rescued.seq
        FROM @.rescued AS rescued
        WHERE rescued.queue = queue_name
            AND (rescued.rank, rescued.available_at, rescued.seq)
                > (after_rank, after_time, after_seq)
        ORDER BY rescued.rank, rescued.available_at, rescued.seq
        LIMIT max_jobs
    )
    UNION ALL
    -- The due jobs of the cursor's own rank. `delayed` is indexed by time, so these can be read
    -- in order from the cursor on. The first page has a negative after_rank and skips this.
    (
        SELECT delayed.rank, delayed.due, delayed.seq
        FROM @.delayed AS delayed
        WHERE delayed.queue = queue_name
            AND (delayed.due, delayed.seq) > (after_time, after_seq)
            AND delayed.due <= now_ms
            AND delayed.is_successor IS NOT TRUE
            AND delayed.rank = after_rank
            AND after_rank >= 0
        ORDER BY delayed.due, delayed.seq
        LIMIT max_jobs
    )
    UNION ALL
    -- The due jobs of all later ranks, which have to be sorted.
    SELECT delayed.rank, delayed.due, delayed.seq
    FROM @.delayed AS delayed
    WHERE delayed.queue = queue_name
        AND delayed.due <= now_ms
        -- With `NOT is_successor`, the planner might scan the primary key, which covers
        -- all queues.
        AND delayed.is_successor IS NOT TRUE
        AND delayed.rank > after_rank
        -- Skip the scan if the cursor is at the last rank.
        AND after_rank < {RANKS} - 1
    UNION ALL
    -- The jobs whose lease has expired.
    SELECT job.rank, job.available_at, job.seq
    FROM @.queue_reservations(queue_name) AS reservation,
        LATERAL (SELECT * FROM @.job AS job WHERE job.seq = reservation.seq OFFSET 0) AS job
    WHERE reservation.lease_expires_at <= now_ms
        AND (job.rank, job.available_at, job.seq) > (after_rank, after_time, after_seq)
    -- Merge the five sources into one page.
    ORDER BY key_rank, key_time, key_seq
    LIMIT max_jobs;
END $$;
