-- SPDX-License-Identifier: MIT
--
-- Wakes idle workers with NOTIFY, and lets them check for work (wait.c).
--
-- An idle worker is a listener: it has a row in the table `listener` for each of its queues, under
-- a random key. All listeners share one channel, and a notification's first character is its type:
-- - NOTIFY_READY: all listeners of the queue should fetch.
-- - NOTIFY_DELAYED: they should look up when the next delayed job is due.
-- - NOTIFY_WAKEUP: one chosen listener should fetch. The others do so after a short delay, in case
--   it is dead.
-- - NOTIFY_ACKNOWLEDGED: a listener has fetched for that wakeup, so the others need not.
--
-- `@.` stands for the schema, and {ENTRY_POINT} for planner settings. `OFFSET 0` is a planner hint.
-- See ../queries/common.sql.

-- ---- waking listeners ---------------------------------------------------------------------------

-- Sends a notification, unless the server's notification queue is at least half full. With a full
-- queue, NOTIFY would make the commit fail.
CREATE OR REPLACE FUNCTION @.notify(payload text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF pg_notification_queue_usage() < 0.5 THEN
        PERFORM pg_notify('{CHANNEL}', payload);
    END IF;
END $$;

-- Announces job_count new jobs that are due at due_at. Wakes one listener per job, or all listeners
-- if job_count is NULL or large.
--
-- `always` also notifies if there is no listener. An application's transaction needs this, because
-- a worker can become idle before the commit.
CREATE OR REPLACE FUNCTION @.notify_queue(
    queue_name text, due_at bigint, now_ms bigint, job_count bigint DEFAULT 1,
    always boolean DEFAULT false
) RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    max_wakeups CONSTANT int := 12;
    -- The keys of the queue's listeners, in the order in which to wake them. `busy` ones go last:
    -- their last fetch returned jobs, or they have missed a wakeup.
    listeners bigint[] := ARRAY(
        SELECT l.key FROM @.listener l WHERE l.queue = queue_name AND l.expires_at > now_ms
        ORDER BY l.busy, random());
BEGIN
    -- A worker with many queues would have to change many rows whenever it starts or stops waiting.
    -- It therefore lists its queues once, under the negative key ~key (register_watch), and
    -- switches them all on and off with one row for the queue ''. For the key 5, the rows
    -- (-6, 'mail') and (-6, 'sms') count only while the row (5, '') exists.
    --
    -- So replace -6 by 5 if that row exists, and drop it otherwise. Other keys stay as they are.
    IF 0 > ANY (listeners) THEN
        listeners := ARRAY(
            SELECT l.key FROM unnest(listeners) k, LATERAL (
                SELECT * FROM @.listener x
                WHERE x.key = greatest(k, ~k) AND x.expires_at > now_ms
                    AND x.queue = CASE WHEN k < 0 THEN '' ELSE queue_name END
                OFFSET 0) l
            ORDER BY l.busy, random());
    END IF;

    IF listeners = '{}' AND NOT always THEN
        RETURN;
    ELSIF due_at > now_ms THEN
        -- A delayed job needs a notification only if no other delayed job is due before it.
        -- Successors do not count: they wait for another job's unique key, and not just for a time.
        IF always
            OR NOT EXISTS (SELECT FROM @.delayed d
                WHERE NOT d.is_successor AND d.due > now_ms AND d.due < due_at)
        THEN
            PERFORM @.notify({NOTIFY_DELAYED} || queue_name);
        END IF;
    ELSIF job_count < least(cardinality(listeners), max_wakeups) THEN
        -- A wakeup is the text "CHOSEN_KEY TRANSACTION LISTENER_COUNT QUEUE" (wakeup.c).
        FOR i IN 1 .. job_count LOOP
            PERFORM @.notify({NOTIFY_WAKEUP} || concat_ws(
                ' ', listeners[i], txid_current(), cardinality(listeners), queue_name));
        END LOOP;
    ELSE
        PERFORM @.notify({NOTIFY_READY} || queue_name);
    END IF;
END $$;

-- Wakes the clients that wait for these jobs. Each is a listener of a pretended queue, whose name
-- is chr(2) followed by the job's id.
CREATE OR REPLACE FUNCTION @.notify_jobs_ended(ids text[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM @.notify({NOTIFY_READY} || l.queue) FROM @.listener l
    WHERE l.queue = ANY (ARRAY(SELECT chr(2) || unnest(ids))) AND l.expires_at > now_ms;
END $$;

-- Tells the other listeners that they need not act on these wakeups, because the listener with
-- listener_key has fetched.
CREATE OR REPLACE FUNCTION @.acknowledge_wakeups(wakeups text[], listener_key bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    wakeup text;
    chosen_key bigint;
BEGIN
    FOREACH wakeup IN ARRAY wakeups LOOP
        PERFORM @.notify({NOTIFY_ACKNOWLEDGED} || wakeup);
        chosen_key := split_part(wakeup, ' ', 1);
        IF chosen_key <> listener_key THEN
            -- The chosen listener did not respond in time and may be dead. Prefer the others.
            UPDATE @.listener l SET busy = true WHERE l.ctid = ANY (ARRAY(
                SELECT x.ctid FROM @.listener x WHERE x.key = chosen_key AND NOT x.busy
                FOR UPDATE SKIP LOCKED));
        END IF;
    END LOOP;
END $$;

-- ---- checking given queues for work -------------------------------------------------------------

-- Deleted rows stay in the index of `ready` until a vacuum. To skip them, a worker starts its scans
-- at a "mark": the (available_at, seq) of the last job that it took (scan_start.c). It has one mark
-- for each queue and rank (encoded priority), and sends them as two flat arrays.
--
-- Returns the part of such an array that belongs to one queue.
CREATE OR REPLACE FUNCTION @.queue_marks(marks bigint[], queue_index int) RETURNS bigint[]
LANGUAGE sql IMMUTABLE AS $$
    SELECT marks[(queue_index - 1) * {RANKS} + 1 : queue_index * {RANKS}]
$$;

-- Checks for a ready job, locked or not. The table `rescued` has those taken from dead workers.
--
-- A requeued job returns to its old position, which can lie before the marks. Requeuing therefore
-- increments a counter, the queue's epoch. If the caller's known_epoch is outdated, its marks are
-- discarded, and the scan starts at the beginning.
CREATE OR REPLACE FUNCTION @.has_ready(
    queue_name text, known_epoch bigint, mark_at bigint[], mark_seq bigint[]
) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    IF known_epoch
        <> (SELECT coalesce(sum(s.epoch), 0) FROM @.scan_epoch s WHERE s.queue = queue_name)
    THEN
        mark_at := NULL;
    END IF;
    RETURN EXISTS (SELECT FROM @.rescued e WHERE e.queue = queue_name) OR EXISTS (
        SELECT FROM @.ready_ranges(mark_at, mark_seq) r, LATERAL (
            SELECT FROM @.ready e
            WHERE e.queue = queue_name AND e.rank = r.rank
                AND (e.available_at, e.seq) > (r.after_at, r.after_seq)
            LIMIT 1) head);
END $$;

-- Checks the queues for work, and registers the caller as their listener unless listener_key is
-- NULL. The epochs and marks are for has_ready(). scan_modes is unused; the driver sends it with
-- the marks. Returns:
-- - ready: whether a queue has a ready job.
-- - next_delayed: when the next delayed job of any queue is due, or NULL. The search starts at the
--   time due_mark, up to which all delayed jobs have been handled.
-- - control_version: a counter of pauses, restarts and cancel requests.
-- - round_at: when a worker must next wake up for a "round" in one of the queues, or NULL. A round
--   is a run of the coordinator, the code that applies limits and advances chains and batches.
CREATE OR REPLACE FUNCTION @.poll(
    queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[],
    listener_key bigint, listener_ttl bigint, due_mark bigint,
    OUT now_ms bigint, OUT ready boolean, OUT next_delayed bigint, OUT elapsed_us bigint,
    OUT control_version bigint, OUT round_at bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    started timestamptz := clock_timestamp();
BEGIN
    now_ms := @.now_ms();
    IF listener_key IS NOT NULL THEN
        SET LOCAL synchronous_commit = off;
        DELETE FROM @.listener l WHERE l.key = listener_key;
        INSERT INTO @.listener (key, expires_at, queue)
        SELECT listener_key, now_ms + listener_ttl, q FROM unnest(queues) q
        ON CONFLICT DO NOTHING;
    END IF;
    ready := false;
    FOR i IN 1 .. cardinality(queues) LOOP
        ready := @.has_ready(
            queues[i], epochs[i], @.queue_marks(marks_at, i), @.queue_marks(marks_seq, i));
        EXIT WHEN ready;
        round_at := least(round_at, (SELECT s.round_at FROM @.queue_status(queues[i], now_ms) s));
    END LOOP;
    SELECT d.due INTO next_delayed FROM @.delayed d
    WHERE NOT d.is_successor AND d.due > due_mark ORDER BY d.due LIMIT 1;
    SELECT c.version INTO control_version FROM @.control c;
    elapsed_us := @.microseconds_since(started);
END $$;

-- ---- workers with many queues -------------------------------------------------------------------

-- Lists the queues of such a worker under its negative key, as notify_queue() explains.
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

-- Searches the whole store for work, so that the worker need not poll() each of its queues.
--
-- Returns the queues that have ready jobs, or that need a round now or within ahead_ms. A queue can
-- occur more than once. due_in is the time until the work is due, and claimed_for is how long
-- another process's round may still lock it. Both are milliseconds and can be negative.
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

-- ---- waiting for a job --------------------------------------------------------------------------

-- Whether the job is done, dead or deleted.
CREATE OR REPLACE FUNCTION @.has_ended(job_id text) RETURNS boolean
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM @.job j WHERE j.id = job_id AND j.state = {LIVE});
END $$;
