-- SPDX-License-Identifier: MIT
--
-- Writes and reads the journal, the table through which the coordinator learns what has happened to
-- jobs. The coordinator is the code that applies concurrency and rate limits, fires schedules and
-- advances flows (chains, batches and graphs of jobs). Each run of it, a round, reads entries in
-- the order of their `seq` and deletes those that it has processed. Writers only insert, so they
-- never wait for each other or for a round.
--
-- A job that has a group (such as a customer) is blocked until the coordinator admits it, that is,
-- makes it ready. The flags in job.admission then record that it counts against the limits. This
-- file writes two kinds of entry:
-- - An arrival says how many jobs of a group have become blocked.
-- - A change says that a job's admission flags have changed, or that a member of a flow
--   (job.journaled) had an event, such as its completion.
--
-- In this file, a job is identified by its own `seq`, the primary key of the table `job`.
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- ---- writing ------------------------------------------------------------------------------------

-- Writes a change entry for each job that needs one, and returns whether there was any. It reads
-- the old flags from the jobs' rows, so the caller must update those afterwards.
--
-- For example, when a job completes, its flags become 0, which frees its share of the limits. If it
-- is in a flow, the entry also has the event and the result, so that the flow can continue. A job
-- with neither flags nor a flow needs no entry.
--
--   seqs                     the jobs
--   job_event                what has happened to them, as a JOB_EVENT_* value
--   dead_reason              why they have failed; a request to cancel (job.cancel) overrides it
--   results                  the handler's result for each job
--   kept_flags, added_flags  the new flags are (old flags & kept_flags) | added_flags, but a job
--                            without flags gains none
CREATE OR REPLACE FUNCTION @.journal_changes(
    seqs bigint[], job_event int, dead_reason bigint DEFAULT 0, results bytea[] DEFAULT NULL,
    kept_flags int DEFAULT 0, added_flags int DEFAULT 0
) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.journal
        (queue, kind, group_name, old_admission, new_admission, event, reason, id, header, data)
    SELECT j.queue, {JOURNAL_CHANGE}, j.group_name, j.admission, j.new_admission,
        CASE WHEN j.has_event THEN job_event END, CASE WHEN j.has_event THEN j.reason END,
        CASE WHEN j.has_event THEN j.id END, CASE WHEN j.has_event THEN j.header END,
        CASE WHEN j.has_event THEN u.result END
    FROM unnest(seqs, results) u(seq, result), LATERAL (
        SELECT x.queue, x.group_name, x.admission, x.id, x.header,
            CASE WHEN job_event = {JOB_EVENT_DEAD} AND x.cancel > 0 THEN {REASON_CANCELLED}
                ELSE dead_reason END AS reason,
            x.journaled AND job_event <> {JOB_EVENT_NONE} AS has_event,
            CASE WHEN x.admission = 0 THEN 0 ELSE (x.admission & kept_flags) | added_flags END
                AS new_admission
        -- `OFFSET 0` keeps the planner from turning the subquery into a join, so it stays one index
        -- lookup per row.
        FROM @.job x WHERE x.seq = u.seq OFFSET 0) j
    WHERE j.has_event OR j.admission <> j.new_admission;
    RETURN FOUND;
END $$;

-- Replaces the arrivals that this transaction has written for a queue by one per group, so that a
-- round has fewer entries to read.
CREATE OR REPLACE FUNCTION @.merge_arrivals(queue_name text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    WITH merged AS (
        DELETE FROM @.journal e WHERE e.queue = queue_name AND e.is_arrival = true
            AND e.txid = txid_current()
        RETURNING e.group_name, e.job_count, e.first_available_at)
    INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT queue_name, {JOURNAL_ARRIVAL}, true, m.group_name, sum(m.job_count),
        min(m.first_available_at)
    FROM merged m GROUP BY m.group_name;
END $$;

-- Detects that the server's clock has been set back. Suppose that a job was blocked at 10:05, and
-- the clock now says 10:00. A new job of the same group and rank (priority) would overtake it. This
-- function then returns 10:05, the latest time of such jobs. Normally it returns NULL.
CREATE OR REPLACE FUNCTION @.future_of_group(
    queue_name text, job_group bytea, job_rank smallint, now_ms bigint
) RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT e.available_at FROM @.blocked e
        WHERE e.queue = queue_name AND e.group_name = job_group AND e.place = job_rank
            AND e.available_at > now_ms
        ORDER BY e.available_at DESC LIMIT 1);
END $$;

-- Inserts jobs into the table `blocked`, and writes an arrival for each of their groups. The caller
-- has locked or inserted the jobs' rows, and has removed them from the table of their old state.
--
-- A group's jobs are admitted in the order of (place, available_at, seq), where `place` is normally
-- the job's rank. A job that was admitted before has already waited for its turn, so it goes to the
-- front. It also loses its admission flags, since it no longer counts against the limits.
CREATE OR REPLACE FUNCTION @.block_jobs(seqs bigint[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
    admitted bigint[];
BEGIN
    -- If the clock has been set back, raise the jobs' times so that they do not overtake those that
    -- were blocked earlier. In a serializable transaction this is skipped, because the read would
    -- make concurrent pushes fail.
    IF current_setting('transaction_isolation') <> 'serializable' THEN
        UPDATE @.job j SET available_at = @.future_of_group(j.queue, j.group_name, j.rank, now_ms)
        WHERE j.seq = ANY (seqs)
            AND j.available_at < @.future_of_group(j.queue, j.group_name, j.rank, now_ms);
    END IF;
    WITH jobs AS MATERIALIZED (
        SELECT j.queue, j.group_name, j.rank, j.available_at, j.seq, j.admission
        FROM @.job j WHERE j.seq = ANY (seqs)
    ), entries AS (
        INSERT INTO @.blocked (queue, group_name, place, available_at, seq)
        -- Subtracting RANKS gives a negative place, which sorts before every rank.
        SELECT j.queue, j.group_name, j.rank - CASE WHEN j.admission = 0 THEN 0 ELSE {RANKS} END,
            j.available_at, j.seq
        FROM jobs j ON CONFLICT DO NOTHING
    ), arrivals AS (
        INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
        SELECT j.queue, {JOURNAL_ARRIVAL}, true, j.group_name, count(*), min(j.available_at)
        FROM jobs j GROUP BY j.queue, j.group_name
    )
    SELECT array_agg(j.seq) INTO admitted FROM jobs j WHERE j.admission <> 0;
    IF admitted IS NOT NULL THEN
        PERFORM @.journal_changes(admitted, {JOB_EVENT_NONE});
        UPDATE @.job j SET admission = 0 WHERE j.seq = ANY (admitted);
    END IF;
END $$;

-- ---- reading ------------------------------------------------------------------------------------

-- Deleted entries stay in the indexes while an old snapshot is open, so reads need a way to skip
-- them. Remembering the last `seq` would lose entries, because a smaller one can commit later.
-- Instead, each entry has the id of the transaction that wrote it (txid), and each round stores:
--
--   floor_txid     entries from this transaction id onwards may be unprocessed
--   pending_txids  older transactions that are still open or have unprocessed entries
--
-- With the floor 900 and the pending transaction 850, reads look only at entries whose txid is 850
-- or at least 900.
--
-- is_arrival and `kind = JOURNAL_ARRIVAL` mean the same, but select different indexes. A query with
-- is_arrival uses the index by txid, and one with `kind` uses an index in the order of processing.

-- Returns the queues that have deferred work. An application's own transaction can leave a push or
-- signal in the journal, for a worker to carry out after the commit. It is a third kind of entry, a
-- message, and differs from other messages by having a job id.
CREATE OR REPLACE FUNCTION @.deferred_queues() RETURNS SETOF text
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY SELECT DISTINCT e.queue FROM @.journal e
    WHERE e.kind = {JOURNAL_MESSAGE} AND e.id IS NOT NULL;
END $$;

-- Returns the state that the queue's last round has stored in the table `coordinator`, or initial
-- values. The table's definition explains the columns. The planner inlines this function.
--
-- After a restore or logical replication into another cluster, the stored floor could hide new
-- entries, because that cluster has its own transaction ids. Such a copy of the row is recognized
-- by its xmin, which differs from the txid that the round wrote. Its floor is replaced by 0.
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

-- Returns unprocessed entries in no particular order: only arrivals if `arrivals` is true, and
-- otherwise all other kinds. max_rows applies separately to each pending transaction and to the
-- entries from the floor onwards. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.scan_journal(
    queue_name text, arrivals boolean, floor_txid bigint, pending_txids bigint[], max_rows bigint
) RETURNS SETOF @.journal LANGUAGE sql STABLE AS $$
    (SELECT e.* FROM @.journal e
        WHERE e.queue = queue_name AND e.is_arrival = arrivals AND e.txid >= floor_txid
        ORDER BY e.txid LIMIT max_rows)
    UNION ALL
    SELECT e.* FROM unnest(pending_txids) pending(txid), LATERAL (
        SELECT * FROM @.journal x
        WHERE x.queue = queue_name AND x.is_arrival = arrivals AND x.txid = pending.txid
        LIMIT max_rows) e
$$;

-- Returns up to max_rows entries for a round. If `arrivals` is true, these are the arrivals of the
-- groups after after_group, sorted by group. Otherwise they are the oldest entries of other kinds.
-- The function is STABLE so that its queries share a snapshot.
--
-- It first counts the unprocessed entries, up to about max_sorted:
-- - Usually there are fewer. They are all read with scan_journal, and sorted.
-- - Otherwise sorting would be slow, so they are read from an index that has the requested order.
--   `enable_sort = off` makes the planner choose that index. The index also has txid, so
--   `txid >= first_txid` skips older, deleted entries without visiting the table.
CREATE OR REPLACE FUNCTION @.read_journal(
    state @.coordinator, arrivals boolean, after_group bytea, max_rows bigint
) RETURNS SETOF @.journal LANGUAGE plpgsql STABLE SET enable_sort = off AS $$
DECLARE
    max_sorted CONSTANT int := 2000;
    total bigint;
    first_txid bigint;
BEGIN
    SELECT count(*), min(e.txid) INTO total, first_txid
    FROM @.scan_journal(state.queue, arrivals, state.floor_txid, state.pending_txids, max_sorted) e;
    IF total = 0 THEN
        RETURN;
    ELSIF total < max_sorted THEN
        RETURN QUERY SELECT e.*
        FROM @.scan_journal(state.queue, arrivals, state.floor_txid, state.pending_txids, total) e
        WHERE NOT arrivals OR e.group_name > after_group
        ORDER BY CASE WHEN arrivals THEN e.group_name END, e.seq LIMIT max_rows;
    ELSIF arrivals THEN
        RETURN QUERY SELECT e.* FROM @.journal e
        WHERE e.queue = state.queue AND e.kind = {JOURNAL_ARRIVAL} AND e.txid >= first_txid
            AND e.group_name > after_group
        ORDER BY e.group_name, e.seq LIMIT max_rows;
    ELSE
        RETURN QUERY SELECT e.* FROM @.journal e
        WHERE e.queue = state.queue AND e.kind <> {JOURNAL_ARRIVAL} AND e.txid >= first_txid
        ORDER BY e.seq LIMIT max_rows;
    END IF;
END $$;

-- Returns the state with a floor and pending transactions that describe the journal as it is now.
-- One statement reads both the snapshot and the journal, so each other transaction is either
-- running according to the snapshot or has all of its entries visible.
CREATE OR REPLACE FUNCTION @.raise_floor(INOUT state @.coordinator) LANGUAGE plpgsql AS $$
DECLARE
    -- The floor must not exceed this id. A larger one may not be in the write-ahead log yet, and
    -- would then be assigned again after a crash.
    own_txid bigint := txid_current();
BEGIN
    -- The floor rises to the first transaction that still has entries or is newer than the
    -- snapshot. Those below it become pending if they have entries or are running.
    WITH unfinished(txid) AS MATERIALIZED (
        SELECT e.txid FROM (VALUES (false), (true)) v(arrivals),
            @.scan_journal(state.queue, v.arrivals, state.floor_txid, state.pending_txids, 1) e
    ), new_floor(txid) AS MATERIALIZED (
        SELECT least(own_txid, txid_snapshot_xmax(txid_current_snapshot()), min(u.txid))
        FROM unfinished u WHERE u.txid >= state.floor_txid
    )
    SELECT f.txid, ARRAY(
        SELECT p.txid
        FROM (TABLE unfinished UNION SELECT txid_snapshot_xip(txid_current_snapshot())) p
        WHERE p.txid < f.txid)
    INTO state.floor_txid, state.pending_txids FROM new_floor f;
END $$;

-- Tells a worker when a queue needs a round. Each time is NULL if there is none.
-- - flags: the QUEUE_* flags that the last round stored. HAS_RUNNABLE means that blocked jobs could
--   be admitted.
-- - due_at: the earliest of the coordinator's next timer (wake_at), the time at which it must count
--   some groups' blocked jobs again (recount_at), and now if the journal has an entry.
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
