-- SPDX-License-Identifier: MIT
--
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
