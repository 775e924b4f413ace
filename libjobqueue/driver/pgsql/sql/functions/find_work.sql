-- SPDX-License-Identifier: MIT
--
-- Searches the whole store for queues that have ready jobs or need a round.

-- Returns the queues that have work now or within ahead_ms. A queue can occur more than once.
-- due_in is the time until the work is due, and claimed_for is how long another process may still
-- hold the claim. Both are milliseconds and can be negative.
--
-- Each recursive query is a fast SELECT DISTINCT queue (a loose index scan). It repeatedly looks up
-- the next greater name: '', then 'mail', then 'sms'. The result excludes the initial ''.
CREATE OR REPLACE FUNCTION @.find_work(ahead_ms bigint)
RETURNS TABLE (queue_name text, due_in bigint, claimed_for bigint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
BEGIN
    RETURN QUERY
    WITH RECURSIVE in_ready(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM in_ready previous, LATERAL (
            SELECT ready.queue
            FROM @.ready ready
            WHERE ready.queue > previous.queue
            ORDER BY ready.queue
            LIMIT 1
        ) following
    ), in_rescued(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM in_rescued previous, LATERAL (
            SELECT rescued.queue
            FROM @.rescued rescued
            WHERE rescued.queue > previous.queue
            ORDER BY rescued.queue
            LIMIT 1
        ) following
    ), in_journal(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM in_journal previous, LATERAL (
            SELECT journal.queue
            FROM @.journal journal
            WHERE journal.queue > previous.queue
            ORDER BY journal.queue
            LIMIT 1
        ) following
    )
    SELECT queue, 0::bigint AS due_in, 0::bigint AS claimed_for
    FROM (SELECT queue FROM in_ready UNION ALL SELECT queue FROM in_rescued) with_jobs
    WHERE queue <> ''

    UNION ALL
    SELECT in_journal.queue, 0 AS due_in, coordinator.claimed_until - now_ms AS claimed_for
    FROM in_journal, @.get_coordinator(in_journal.queue) coordinator
    WHERE in_journal.queue <> ''

    UNION ALL
    -- Queues whose coordinator has asked to run again.
    SELECT queue, next_run.due_at - now_ms AS due_in, claimed_until - now_ms AS claimed_for
    FROM @.coordinator, LATERAL (
        SELECT least(
            nullif(wake_at, 0),
            recount_at,
            CASE WHEN (flags & {QUEUE_HAS_RUNNABLE}) <> 0 THEN now_ms END
        ) AS due_at
    ) next_run
    WHERE next_run.due_at <= now_ms + ahead_ms;
END $$;
