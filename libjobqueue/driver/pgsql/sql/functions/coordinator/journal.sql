-- SPDX-License-Identifier: MIT
--
-- Writes and reads the journal.

-- include: reads.sql

-- ---- writing ------------------------------------------------------------------------------------

-- Writers only insert, so they never wait for each other or for a round.

-- Writes a change entry for each job that needs one, and returns whether there was any. It reads
-- the old flags from the jobs' rows, so the caller must update those afterwards.
--
-- For example, when three jobs complete:
--
--   has flags  in a flow  entry
--   no         no         none
--   yes        no         the flags become 0, which frees the job's share of the limits
--   no         yes        JOB_EVENT_DONE with the id and result, so that the flow can continue
--
--   seqs                     the jobs' primary keys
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
    INSERT INTO @.journal (
        queue, kind, group_name, old_admission, new_admission, event, reason, id, header, data
    )
    SELECT
        change.queue,
        {JOURNAL_CHANGE} AS kind,
        change.group_name,
        change.admission AS old_admission,
        change.new_admission,
        CASE WHEN change.has_event THEN job_event END AS event,
        CASE WHEN change.has_event THEN change.reason END AS reason,
        CASE WHEN change.has_event THEN change.id END AS id,
        CASE WHEN change.has_event THEN change.header END AS header,
        CASE WHEN change.has_event THEN given.result END AS data
    FROM unnest(seqs, results) AS given(seq, result),
        LATERAL (
            SELECT
                job.queue,
                job.group_name,
                job.admission,
                job.id,
                job.header,
                CASE
                    WHEN job_event = {JOB_EVENT_DEAD} AND job.cancel > 0 THEN {REASON_CANCELLED}
                    ELSE dead_reason
                END AS reason,
                job.journaled AND job_event <> {JOB_EVENT_NONE} AS has_event,
                CASE
                    WHEN job.admission = 0 THEN 0
                    ELSE (job.admission & kept_flags) | added_flags
                END AS new_admission
            FROM @.job AS job
            WHERE job.seq = given.seq
            OFFSET 0
        ) AS change
    WHERE change.has_event
        OR change.admission <> change.new_admission;
    RETURN FOUND;
END $$;

-- ---- reading ------------------------------------------------------------------------------------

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

-- Returns unprocessed entries in no particular order: only arrivals if `arrivals` is true, and
-- otherwise all other kinds. max_rows applies separately to each pending transaction and to the
-- entries from the floor onwards. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.scan_journal(
    queue_name text, arrivals boolean, floor_txid bigint, pending_txids bigint[], max_rows bigint
) RETURNS SETOF @.journal LANGUAGE sql STABLE AS $$
    (
        SELECT entry.*
        FROM @.journal AS entry
        WHERE entry.queue = queue_name
            AND entry.is_arrival = arrivals
            AND entry.txid >= floor_txid
        ORDER BY entry.txid
        LIMIT max_rows
    )
    UNION ALL
    SELECT entry.*
    FROM unnest(pending_txids) AS pending(txid),
        LATERAL (
            SELECT *
            FROM @.journal AS journal
            WHERE journal.queue = queue_name
                AND journal.is_arrival = arrivals
                AND journal.txid = pending.txid
            LIMIT max_rows
        ) AS entry
$$;

-- Returns up to max_rows entries for a round. If `arrivals` is true, these are the arrivals of the
-- groups after after_group, sorted by group. Otherwise they are the oldest entries of other kinds.
-- The function is STABLE so that its queries share a snapshot.
CREATE OR REPLACE FUNCTION @.read_journal(
    state @.coordinator, arrivals boolean, after_group bytea, max_rows bigint
) RETURNS SETOF @.journal LANGUAGE plpgsql STABLE SET enable_sort = off AS $$
DECLARE
    max_sorted CONSTANT int := 2000;
    total bigint;
    first_txid bigint;
BEGIN
    SELECT count(*) AS total, min(entry.txid) AS first_txid
    INTO total, first_txid
    FROM @.scan_journal(state.queue, arrivals, state.floor_txid, state.pending_txids, max_sorted)
        AS entry;

    IF total = 0 THEN
        RETURN;
    ELSIF total < max_sorted THEN
        -- The usual case: there are few entries, so read all of them and sort them.
        RETURN QUERY
        SELECT entry.*
        FROM @.scan_journal(state.queue, arrivals, state.floor_txid, state.pending_txids, total)
            AS entry
        WHERE NOT arrivals
            OR entry.group_name > after_group
        ORDER BY CASE WHEN arrivals THEN entry.group_name END, entry.seq
        LIMIT max_rows;
    ELSIF arrivals THEN
        -- There are too many to sort, so this query and the next read an index that has the right
        -- order. Testing `kind` instead of is_arrival, and `enable_sort = off`, select that index.
        -- The test of txid skips older, deleted entries without visiting the table.
        RETURN QUERY
        SELECT entry.*
        FROM @.journal AS entry
        WHERE entry.queue = state.queue
            AND entry.kind = {JOURNAL_ARRIVAL}
            AND entry.txid >= first_txid
            AND entry.group_name > after_group
        ORDER BY entry.group_name, entry.seq
        LIMIT max_rows;
    ELSE
        RETURN QUERY
        SELECT entry.*
        FROM @.journal AS entry
        WHERE entry.queue = state.queue
            AND entry.kind <> {JOURNAL_ARRIVAL}
            AND entry.txid >= first_txid
        ORDER BY entry.seq
        LIMIT max_rows;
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
    -- snapshot. Those below it become pending if they have entries or are running. For example, the
    -- floor 900 rises to 920, and only 910 is then pending:
    --
    --   850  was pending; has committed, and its entries are processed
    --   910  is still running
    --   920  has committed, and has an unprocessed entry
    WITH unfinished(txid) AS MATERIALIZED (
        SELECT entry.txid
        FROM (VALUES (false), (true)) AS part(arrivals),
            @.scan_journal(
                state.queue, part.arrivals, state.floor_txid, state.pending_txids, max_rows => 1
            ) AS entry
    ), new_floor(txid) AS MATERIALIZED (
        SELECT least(own_txid, txid_snapshot_xmax(txid_current_snapshot()), min(unfinished.txid))
        FROM unfinished
        WHERE unfinished.txid >= state.floor_txid
    )
    SELECT
        new_floor.txid AS floor_txid,
        ARRAY(
            SELECT candidate.txid
            FROM (
                SELECT * FROM unfinished UNION SELECT txid_snapshot_xip(txid_current_snapshot())
            ) AS candidate
            WHERE candidate.txid < new_floor.txid
        ) AS pending_txids
    INTO state.floor_txid, state.pending_txids
    FROM new_floor;
END $$;

CREATE OR REPLACE FUNCTION @.deferred_queues() RETURNS SETOF text
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY {deferred_queues};
END $$;
