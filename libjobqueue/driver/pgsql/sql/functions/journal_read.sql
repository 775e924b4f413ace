-- SPDX-License-Identifier: MIT
--
-- Reads the journal, a table of events such as "this job has ended". One worker at a time reads a
-- queue's entries, applies them to limits, chains and batches, and deletes them. This is a "round".
-- Entries that say "jobs of this group now wait for a limit" are called arrivals, and are read
-- separately from the others.
--
-- Deleted entries stay in the indexes while an old snapshot is open, so reads need a way to skip
-- them. Remembering the last sequence number (`seq`) would lose entries, because a smaller one can
-- commit later. Instead, each entry has the id of the transaction that wrote it (txid). Each round
-- stores two values in `state`, the queue's row of the table `coordinator`:
--
--   floor_txid     entries from this transaction id onwards may be unprocessed
--   pending_txids  older transactions that are still open or have unprocessed entries
--
-- With the floor 900 and the pending transaction 850, reads look only at entries whose txid is 850
-- or at least 900.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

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
--
-- is_arrival and `kind = JOURNAL_ARRIVAL` mean the same, but select different indexes. A query with
-- is_arrival uses the index by txid, and one with `kind` uses an index in the order of processing.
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

-- Returns the queues in which an application's own transaction has left a push or signal, for a
-- worker to carry out after the commit. These are the only messages that have a job id.
CREATE OR REPLACE FUNCTION @.deferred_queues() RETURNS SETOF text
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY SELECT DISTINCT e.queue FROM @.journal e
    WHERE e.kind = {JOURNAL_MESSAGE} AND e.id IS NOT NULL;
END $$;
