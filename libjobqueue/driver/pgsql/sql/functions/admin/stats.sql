-- SPDX-License-Identifier: MIT
--
-- Counts a queue's jobs by state. A job that is due or whose lease has expired counts as ready,
-- even before maintenance has moved it.

-- include: reads.sql

-- Two counts overlap with the others: `cancelled` is a part of `dead`, and `retrying` counts the
-- jobs that wait for another attempt after a failure.
CREATE OR REPLACE FUNCTION @.queue_counts(
    queue_name text,
    OUT now_ms bigint,
    OUT ready bigint,
    OUT delayed bigint,
    OUT reserved bigint,
    OUT dead bigint,
    OUT oldest_ready_at bigint,
    OUT capacity bigint,
    OUT blocked bigint,
    OUT cancelled bigint,
    OUT retrying bigint
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    now_ms := @.now_ms();
    SELECT *
    INTO now_ms, ready, delayed, reserved, dead, oldest_ready_at, capacity, blocked, cancelled,
        retrying
    FROM ({queue_counts}) counts;
END $$;

-- ---- counting in pages --------------------------------------------------------------------------

-- The caller counts one `part` after the other. The part 'other' has the reserved and rescued jobs.
-- These are few, and are counted at once.

-- Counts up to max_jobs rows after the cursor after_*. Returns their number and the cursor of the
-- last one, or NULLs if there are none. Each table has its own sort order, and thus its own cursor:
--
--     part       lane          rank        time            seq
--     ready      (unused)      rank        available_at    seq
--     delayed    (unused)      (unused)    due             seq
--     blocked    group_name    place       available_at    seq
CREATE OR REPLACE FUNCTION @.count_backlog(
    queue_name text, part text, max_jobs bigint,
    after_lane bytea, after_rank bigint, after_time bigint, after_seq bigint,
    OUT total bigint, OUT last_lane bytea, OUT last_rank bigint, OUT last_time bigint,
    OUT last_seq bigint
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    IF part = 'other' THEN
        total := (SELECT count(*) FROM @.rescued WHERE queue = queue_name)
            + (SELECT count(*) FROM @.queue_reservations(queue_name));
        RETURN;
    END IF;

    -- Only one branch of the UNION returns rows.
    WITH page(lane, rank, due_at, seq) AS (
        (
            SELECT ''::bytea AS lane, rank, available_at, seq
            FROM @.ready
            WHERE part = 'ready'
                AND queue = queue_name
                AND (rank, available_at, seq) > (after_rank, after_time, after_seq)
            ORDER BY rank, available_at, seq
            LIMIT max_jobs
        ) UNION ALL (
            SELECT ''::bytea AS lane, 0::smallint AS rank, due, seq
            FROM @.delayed
            WHERE part = 'delayed'
                AND queue = queue_name
                AND (due, seq) > (after_time, after_seq)
            ORDER BY due, seq
            LIMIT max_jobs
        ) UNION ALL (
            SELECT group_name AS lane, place AS rank, available_at, seq
            FROM @.blocked
            WHERE part = 'blocked'
                AND queue = queue_name
                AND (group_name, place, available_at, seq)
                    > (after_lane, after_rank, after_time, after_seq)
            ORDER BY group_name, place, available_at, seq
            LIMIT max_jobs
        )
    )
    -- Take the last row. The window function counts all rows, because it runs before the LIMIT.
    SELECT count(*) OVER (), lane, rank, due_at, seq
    INTO total, last_lane, last_rank, last_time, last_seq
    FROM page
    ORDER BY lane DESC, rank DESC, due_at DESC, seq DESC
    LIMIT 1;
END $$;

-- ---- queues -------------------------------------------------------------------------------------

-- There is no table of queues. One exists while it has jobs, unexpired metrics, keys, journal
-- entries or a capacity.

-- Each recursive query is a fast SELECT DISTINCT queue (a loose index scan). It repeatedly looks up
-- the next greater name: '', then 'mail', then 'sms'. The result excludes the initial ''.
CREATE OR REPLACE FUNCTION @.list_queues() RETURNS SETOF text
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    expired_at bigint := @.now_ms() - {ACTIVITY_RETENTION_MS};
BEGIN
    RETURN QUERY
    WITH RECURSIVE with_jobs(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM with_jobs previous, LATERAL (
            SELECT job.queue
            FROM @.job job
            WHERE job.enqueued_at >= 0 -- Always true, but required by the partial index job_queue.
                AND job.queue > previous.queue
            ORDER BY job.queue
            LIMIT 1
        ) following
    ), with_metrics(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM with_metrics previous, LATERAL (
            SELECT activity.queue
            FROM @.activity activity
            WHERE activity.kind = {ACTIVITY_METRICS}
                AND activity.queue > previous.queue
                -- `+ 0` rules out the index on `at`, which is not sorted by queue.
                AND activity.at + 0 > expired_at
            ORDER BY activity.queue
            LIMIT 1
        ) following
    ), with_keys(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM with_keys previous, LATERAL (
            SELECT kv.queue
            FROM @.kv kv
            WHERE kv.queue > previous.queue
            ORDER BY kv.queue
            LIMIT 1
        ) following
    ), with_events(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM with_events previous, LATERAL (
            SELECT journal.queue
            FROM @.journal journal
            WHERE journal.queue > previous.queue
            ORDER BY journal.queue
            LIMIT 1
        ) following
    )
    SELECT queue FROM with_jobs
    UNION SELECT queue FROM with_metrics
    UNION SELECT queue FROM with_keys
    UNION SELECT queue FROM with_events
    UNION SELECT queue FROM @.capacity WHERE value > 0
    EXCEPT SELECT ''
    ORDER BY queue;
END $$;
