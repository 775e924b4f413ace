-- SPDX-License-Identifier: MIT
--
-- Reads, locks and saves a queue's row in the table `coordinator`.
--
-- The row, called `state`, says whether a round is in progress and when the next one is due. For
-- example:
--
--                                     version   claim   claimed_until   wake_at
--   a schedule is due at 10:00        6         0                       10:00
--   kv_read() begins a round          7         4711    10:00:01        10:00
--   kv_commit() stores its decisions  8         0                       11:00
--
-- Those two calls are separate transactions. Each takes an advisory lock while it replaces the row.
-- Between them, other rounds are kept out by the claim.

-- Returns the queue's state, or initial values. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.get_coordinator(queue_name text) RETURNS SETOF @.coordinator
LANGUAGE sql STABLE AS $$
    SELECT
        coalesce(saved.version, 0) AS version,
        saved.txid,
        coalesce(saved.claim, 0) AS claim,
        coalesce(saved.claimed_until, 0) AS claimed_until,
        coalesce(saved.wake_at, 0) AS wake_at,
        saved.recount_at,
        -- Transaction ids from another cluster could hide new entries, so they are reset.
        CASE WHEN saved.is_local THEN saved.floor_txid ELSE 0 END AS floor_txid,
        coalesce(saved.flags, 0) AS flags,
        queue_name AS queue,
        CASE WHEN saved.is_local THEN saved.pending_txids END AS pending_txids,
        saved.recount_groups,
        saved.gap_starts,
        saved.gap_ends
    FROM (SELECT) AS one_row
    LEFT JOIN (
        SELECT
            coordinator.*,
            -- False if a restore or logical replication has copied the row here. Its writer (xmin,
            -- the low 32 bits of a transaction id) is then not the one that saved it (txid).
            coordinator.xmin::text::bigint = coordinator.txid % 4294967296 AS is_local
        FROM @.coordinator AS coordinator
        WHERE coordinator.queue = queue_name
        ORDER BY coordinator.version DESC
        LIMIT 1
    ) AS saved ON true
$$;

-- Takes the queue's advisory lock until the transaction ends, and returns the current state. The
-- holder skips locked jobs when it applies limits, so that step cannot deadlock or wait for an
-- application's open transaction.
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
    DELETE FROM @.coordinator AS coordinator
    WHERE coordinator.queue = state.queue
        AND coordinator.version = state.version;
    state.version := state.version + 1;
    state.txid := txid_current();
    INSERT INTO @.coordinator SELECT (state).* ON CONFLICT DO NOTHING;
END $$;

-- Tells a worker when a queue needs a round. Each time is NULL if there is none.
-- - flags: the QUEUE_* flags that the last round stored.
-- - due_at: the earliest of wake_at, recount_at, and now if the journal has an entry.
-- - claimed_until: when the claim of a round that is in progress expires.
-- - round_at: when to start a round. That is due_at, or now with HAS_RUNNABLE, but not before
--   claimed_until.
--
-- The planner inlines this function.
CREATE OR REPLACE FUNCTION @.queue_status(queue_name text, now_ms bigint)
RETURNS TABLE (flags int, due_at bigint, claimed_until bigint, round_at bigint)
LANGUAGE sql STABLE AS $$
    SELECT
        status.flags,
        status.due_at,
        status.claimed_until,
        CASE
            WHEN next_round.wanted_at < status.claimed_until THEN status.claimed_until
            ELSE next_round.wanted_at
        END AS round_at
    FROM
        (
            SELECT
                state.flags,
                CASE
                    WHEN state.claimed_until > now_ms THEN state.claimed_until
                END AS claimed_until,
                least(
                    nullif(state.wake_at, 0),
                    state.recount_at,
                    -- Arrivals and other entries are indexed separately.
                    (
                        SELECT now_ms
                        FROM (VALUES (false), (true)) AS part(arrivals),
                            @.scan_journal(
                                queue_name, part.arrivals, state.floor_txid, state.pending_txids,
                                max_rows => 1
                            ) AS entry
                        LIMIT 1
                    )
                ) AS due_at
            -- `OFFSET 0` keeps the planner from repeating the subquery for each use of due_at.
            FROM @.get_coordinator(queue_name) AS state
            OFFSET 0
        ) AS status,
        LATERAL (
            SELECT least(
                status.due_at, CASE WHEN status.flags & {QUEUE_HAS_RUNNABLE} <> 0 THEN now_ms END
            ) AS wanted_at
        ) AS next_round
$$;
