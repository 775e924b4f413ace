-- SPDX-License-Identifier: MIT
--
-- Reads, locks and saves a queue's row in the table `coordinator`.
--
-- The coordinator is the code that applies concurrency and rate limits, fires schedules, and
-- advances chains and batches. Any worker can run it, and one run is a "round". The row, called
-- `state`, says when the next round is due and whether one is in progress.
--
-- Only kv_read() and kv_commit(), which begin and end a round, call the functions that lock and
-- save the state. They skip locked jobs when they apply limits, so other operations cannot deadlock
-- with that step, and an application's open transaction does not delay it.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Returns the queue's state, or initial values. The planner inlines this function.
--
-- floor_txid and pending_txids are transaction ids that say where the unprocessed job events start
-- (journal_read.sql). After a restore or logical replication into another cluster, they could hide
-- new events, because that cluster has its own ids. They are therefore reset in such a copy of the
-- row, which is recognized by an xmin that differs from the txid that was saved.
CREATE OR REPLACE FUNCTION @.get_coordinator(queue_name text) RETURNS SETOF @.coordinator
LANGUAGE sql STABLE AS $$
    SELECT coalesce(c.version, 0), c.txid, coalesce(c.claim, 0), coalesce(c.claimed_until, 0),
        coalesce(c.wake_at, 0), c.recount_at, CASE WHEN c.is_local THEN c.floor_txid ELSE 0 END,
        coalesce(c.flags, 0), queue_name, CASE WHEN c.is_local THEN c.pending_txids END,
        c.recount_groups, c.gap_starts, c.gap_ends
    FROM (SELECT) one_row LEFT JOIN (
        -- xmin has only the low 32 bits of a transaction id.
        SELECT x.*, x.xmin::text::bigint = x.txid % 4294967296 AS is_local
        FROM @.coordinator x WHERE x.queue = queue_name ORDER BY x.version DESC LIMIT 1
    ) c ON true
$$;

-- Takes the queue's advisory lock until the transaction ends, and returns the current state.
CREATE OR REPLACE FUNCTION @.lock_coordinator(queue_name text, OUT state @.coordinator)
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(hashtextextended('@.coordinator ' || queue_name, 0));
    SELECT * INTO state FROM @.get_coordinator(queue_name);
END $$;

-- Like lock_coordinator(), but returns NULL if the holder of the lock seems to be stuck. It may be
-- sending its reply to a frozen process, for example. That must not stop the other workers.
CREATE OR REPLACE FUNCTION @.try_lock_coordinator(queue_name text) RETURNS @.coordinator
LANGUAGE plpgsql SET lock_timeout = '250ms' AS $$
BEGIN
    RETURN @.lock_coordinator(queue_name);
EXCEPTION WHEN lock_not_available THEN
    RETURN NULL;
END $$;

-- Replaces the row that lock_coordinator() returned. Above READ COMMITTED that row may be out of
-- date. The statements then raise a serialization failure, and the driver repeats the call.
CREATE OR REPLACE FUNCTION @.save_coordinator(state @.coordinator) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM @.coordinator c WHERE c.queue = state.queue AND c.version = state.version;
    state.version := state.version + 1;
    state.txid := txid_current();
    INSERT INTO @.coordinator SELECT (state).* ON CONFLICT DO NOTHING;
END $$;

-- Tells a worker when a queue needs a round. Each time is NULL if there is none.
-- - flags: the QUEUE_* flags that the last round stored. HAS_RUNNABLE means that the limits would
--   let a waiting job run.
-- - due_at: the earliest of the coordinator's next timer (wake_at), the time at which it must count
--   waiting jobs again (recount_at), and now if there is an unprocessed event.
-- - claimed_until: when the lock of a round that is in progress expires.
-- - round_at: when to start a round. That is due_at, or now with HAS_RUNNABLE, but not before
--   claimed_until.
--
-- The planner inlines this function.
CREATE OR REPLACE FUNCTION @.queue_status(queue_name text, now_ms bigint)
RETURNS TABLE (flags int, due_at bigint, claimed_until bigint, round_at bigint)
LANGUAGE sql STABLE AS $$
    SELECT s.flags, s.due_at, s.claimed_until,
        CASE WHEN r.wanted_at < s.claimed_until THEN s.claimed_until ELSE r.wanted_at END
    FROM (
        SELECT c.flags,
            CASE WHEN c.claimed_until > now_ms THEN c.claimed_until END AS claimed_until,
            least(nullif(c.wake_at, 0), c.recount_at, (
                SELECT now_ms FROM (VALUES (false), (true)) v(arrivals),
                    @.scan_journal(queue_name, v.arrivals, c.floor_txid, c.pending_txids, 1) e
                LIMIT 1)) AS due_at
        -- `OFFSET 0` keeps the planner from repeating the subquery for each use of due_at.
        FROM @.get_coordinator(queue_name) c OFFSET 0
    ) s, LATERAL (
        SELECT least(s.due_at, CASE WHEN s.flags & {QUEUE_HAS_RUNNABLE} <> 0 THEN now_ms END)
    ) r(wanted_at)
$$;
