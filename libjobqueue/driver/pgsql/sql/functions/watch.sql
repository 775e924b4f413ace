-- SPDX-License-Identifier: MIT
--
-- Lets a worker wait for jobs in many queues cheaply.
--
-- To be notified of new jobs, an idle worker normally inserts one row (key, queue) per queue into
-- the table `listener`, under a random key. With 1,000 queues, it would change 1,000 rows whenever
-- it starts or stops waiting. Such a worker instead registers a "watch": it lists its queues once,
-- under the negative key ~key, and switches them all on and off with one row for the queue ''.
--
-- For the key 5, the rows (-6, 'mail') and (-6, 'sms') count only while the row (5, '') exists.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Replaces the list of a worker's queues. The list expires after `ttl` milliseconds.
CREATE OR REPLACE FUNCTION @.register_watch(queues text[], listener_key bigint, ttl bigint)
RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
BEGIN
    SET LOCAL synchronous_commit = off;
    DELETE FROM @.listener l WHERE l.key = ~listener_key;
    INSERT INTO @.listener (key, expires_at, queue)
    SELECT ~listener_key, now_ms + ttl, q FROM unnest(queues) q
    ON CONFLICT DO NOTHING;
END $$;

-- Given the keys of a queue's rows in `listener`, returns those of the workers to notify, the busy
-- ones last. In the example, -6 becomes 5 if the row (5, '') exists, and is dropped otherwise. Keys
-- that are not negative stay as they are.
CREATE OR REPLACE FUNCTION @.resolve_watches(queue_name text, listeners bigint[], now_ms bigint)
RETURNS bigint[] LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT l.key FROM unnest(listeners) k, LATERAL (
            SELECT * FROM @.listener x
            WHERE x.key = greatest(k, ~k) AND x.expires_at > now_ms
                AND x.queue = CASE WHEN k < 0 THEN '' ELSE queue_name END
            OFFSET 0) l
        ORDER BY l.busy, random());
END $$;

-- Searches the whole store for work, so that the worker need not poll() each of its queues.
--
-- Returns the queues that have ready jobs, or that need a "round" now or within ahead_ms. A round
-- applies a queue's limits and advances its chains and batches. A queue can occur more than once.
-- due_in is the time until the work is due, and claimed_for is how long another process's round may
-- still lock it. Both are milliseconds and can be negative.
--
-- Each recursive query is a SELECT DISTINCT queue that reads only one index entry per queue.
CREATE OR REPLACE FUNCTION @.find_work(ahead_ms bigint)
RETURNS TABLE (queue_name text, due_in bigint, claimed_for bigint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
BEGIN
    RETURN QUERY WITH RECURSIVE in_ready(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM in_ready previous, LATERAL (
            SELECT e.queue FROM @.ready e WHERE e.queue > previous.queue
            ORDER BY e.queue LIMIT 1) n
    ), in_rescued(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM in_rescued previous, LATERAL (
            SELECT e.queue FROM @.rescued e WHERE e.queue > previous.queue
            ORDER BY e.queue LIMIT 1) n
    ), in_journal(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM in_journal previous, LATERAL (
            SELECT e.queue FROM @.journal e WHERE e.queue > previous.queue
            ORDER BY e.queue LIMIT 1) n
    )
    -- Queues with ready jobs.
    SELECT q.queue, 0::bigint, 0::bigint FROM (TABLE in_ready UNION ALL TABLE in_rescued) q
    WHERE q.queue <> ''
    UNION ALL
    -- Queues whose journal (event log) has entries for a round to process.
    SELECT q.queue, 0, c.claimed_until - now_ms FROM in_journal q, @.get_coordinator(q.queue) c
    WHERE q.queue <> ''
    UNION ALL
    -- Queues whose last round has left work: a timer (wake_at), a recount of the jobs that wait for
    -- a limit (recount_at), or jobs that their limit would allow now (QUEUE_HAS_RUNNABLE).
    SELECT c.queue, r.due_at - now_ms, c.claimed_until - now_ms
    FROM @.coordinator c, LATERAL (
        SELECT least(nullif(c.wake_at, 0), c.recount_at,
            CASE WHEN c.flags & {QUEUE_HAS_RUNNABLE} <> 0 THEN now_ms END)) r(due_at)
    WHERE r.due_at <= now_ms + ahead_ms;
END $$;
