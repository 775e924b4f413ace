-- SPDX-License-Identifier: MIT
--
-- Lets a worker wait for jobs in many queues cheaply.
--
-- To be notified of new jobs, an idle worker normally inserts one row (key, queue) per queue into
-- the table `listener`, under a random key. With 1,000 queues, it would change 1,000 rows whenever
-- it starts or stops waiting. Such a worker instead registers a "watch": it lists its queues once,
-- under the negative key ~key, and switches them all on and off with one row for the queue ''.
--
-- For a worker with the key 5, whose bitwise complement ~5 is -6:
--
--   key   queue
--   -6    'mail'   registered once
--   -6    'sms'    registered once
--   5     ''       the switch: the other two rows count only while this one exists

-- Replaces the list of a worker's queues. The list expires after `ttl` milliseconds.
CREATE OR REPLACE FUNCTION @.register_watch(queues text[], listener_key bigint, ttl bigint)
RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
BEGIN
    SET LOCAL synchronous_commit = off;

    DELETE FROM @.listener WHERE key = ~listener_key;

    INSERT INTO @.listener (key, expires_at, queue)
    SELECT ~listener_key AS key, now_ms + ttl AS expires_at, queue
    FROM unnest(queues) queue
    ON CONFLICT DO NOTHING;
END $$;

-- Given the keys of a queue's rows in `listener`, returns those of the workers to notify, the busy
-- ones last. In the example, -6 becomes 5 if the row (5, '') exists, and is dropped otherwise. Keys
-- that are not negative stay as they are.
CREATE OR REPLACE FUNCTION @.resolve_watches(queue_name text, listeners bigint[], now_ms bigint)
RETURNS bigint[] LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT waiting.key
        FROM unnest(listeners) given_key, LATERAL (
            SELECT *
            FROM @.listener
            WHERE key = CASE WHEN given_key < 0 THEN ~given_key ELSE given_key END
                AND expires_at > now_ms
                AND queue = CASE WHEN given_key < 0 THEN '' ELSE queue_name END
            OFFSET 0
        ) waiting
        ORDER BY waiting.busy, waiting.key);
END $$;

-- ---- finding work -------------------------------------------------------------------------------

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
