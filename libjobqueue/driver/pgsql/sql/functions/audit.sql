-- SPDX-License-Identifier: MIT
--
-- Checking that jobs and their entries agree. Manual edits and partial restores can break this. An
-- entry is a job's row in one of the tables that record its state: ready, rescued (ready again
-- after its worker's lease expired), delayed, blocked or reserved.
--
-- {ENTRY_POINT} sets the search path and planner options of a function that clients call. A {LIVE}
-- job is neither done nor dead.

-- Returns every state that the tables record for a job, which should be exactly one.
-- `predecessor` is the job whose unique key this job waits for, and `successor` is the reverse
-- link.
CREATE OR REPLACE FUNCTION @.recorded_states(job_seq bigint) RETURNS int[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT array_remove(ARRAY[
        nullif(j.state, {LIVE}),
        (SELECT {READY} FROM @.ready e
            WHERE (e.queue, e.rank, e.available_at, e.seq)
                = (j.queue, j.rank, j.available_at, j.seq)),
        (SELECT {READY} FROM @.rescued e
            WHERE (e.queue, e.rank, e.available_at, e.seq)
                = (j.queue, j.rank, j.available_at, j.seq)),
        (SELECT {DELAYED} FROM @.delayed e
            WHERE e.due = @.due_of(j.available_at, j.predecessor) AND e.seq = j.seq
                -- A job that waits for a unique key needs an owner that will pass the key on.
                AND (e.due = j.available_at OR (
                    SELECT p.state = {LIVE} AND p.predecessor IS NULL AND p.successor = j.seq
                    FROM @.job p WHERE p.seq = j.predecessor))),
        (SELECT {BLOCKED}
            FROM @.blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq)),
        (SELECT {RESERVED} FROM @.reserved r WHERE r.seq = j.seq)
    ], NULL) FROM @.job j WHERE j.seq = job_seq);
END $$;

-- Returns one page of a queue's rows from the table that an AUDIT_* phase checks. The rank
-- of a row of `blocked` is its place plus RANKS, because a cursor cannot hold a negative rank.
CREATE OR REPLACE FUNCTION @.audit_page(
    phase bigint, queue_name text, max_rows bigint,
    after_rank bigint, after_time bigint, after_seq bigint, after_group bytea
) RETURNS TABLE (rank smallint, due bigint, seq bigint, state int, group_name bytea)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    CASE phase
    WHEN {AUDIT_JOBS} THEN
        RETURN QUERY SELECT NULL::smallint, NULL::bigint, j.seq, NULL::int, NULL::bytea FROM @.job j
        -- `rank >= 0` is always true. It lets the planner use the partial index job_queue.
        WHERE j.rank >= 0 AND (j.queue, j.seq) > (queue_name, after_seq) AND j.queue <= queue_name
        ORDER BY j.queue, j.seq LIMIT max_rows;
    WHEN {AUDIT_READY} THEN
        RETURN QUERY SELECT e.rank, e.available_at, e.seq, {READY}, NULL::bytea FROM @.ready e
        WHERE e.queue = queue_name
            AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
        ORDER BY e.rank, e.available_at, e.seq LIMIT max_rows;
    WHEN {AUDIT_RESCUED} THEN
        RETURN QUERY SELECT e.rank, e.available_at, e.seq, {READY}, NULL::bytea FROM @.rescued e
        WHERE e.queue = queue_name
            AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
        ORDER BY e.rank, e.available_at, e.seq LIMIT max_rows;
    WHEN {AUDIT_DELAYED} THEN
        RETURN QUERY SELECT e.rank, e.due, e.seq, {DELAYED}, NULL::bytea FROM @.delayed e
        -- The two conditions on the queue together mean `queue = queue_name`. Written this way,
        -- they match only an index that starts with the queue.
        WHERE (e.queue, e.due, e.seq) > (queue_name, after_time, after_seq)
            AND e.queue <= queue_name
        ORDER BY e.queue, e.due, e.seq LIMIT max_rows;
    WHEN {AUDIT_RESERVED} THEN
        RETURN QUERY SELECT NULL::smallint, NULL::bigint, r.seq, {RESERVED}, NULL::bytea
        FROM @.queue_reservations(queue_name) r WHERE r.seq > after_seq
        ORDER BY r.seq LIMIT max_rows;
    WHEN {AUDIT_BLOCKED} THEN
        RETURN QUERY SELECT (b.key_rank + {RANKS})::smallint, b.key_time, b.key_seq, {BLOCKED},
            b.group_name
        FROM @.list_blocked(
            queue_name, max_rows, after_rank - {RANKS}, after_time, after_seq, after_group, NULL) b;
    WHEN {AUDIT_ATTACHMENTS} THEN
        -- One row per job, and one index lookup for each.
        FOR i IN 1 .. max_rows LOOP
            SELECT a.seq INTO seq FROM @.attachment a
            WHERE a.queue = queue_name AND a.seq > after_seq ORDER BY a.seq LIMIT 1;
            EXIT WHEN NOT FOUND;
            after_seq := seq;
            RETURN NEXT;
        END LOOP;
    END CASE;
END $$;

-- Checks one page. `state_mask` has a bit for each state of the job. `is_orphan` is set for an
-- ownerless job: a reserved job whose worker has no record.
CREATE OR REPLACE FUNCTION @.audit(
    phase bigint, queue_name text, max_rows bigint,
    after_rank bigint, after_time bigint, after_seq bigint, after_group bytea
) RETURNS TABLE (
    key_rank smallint, key_time bigint, job_seq bigint, job_id text, is_valid boolean,
    state_mask int, is_orphan boolean, key_group bytea
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    entry_state int;
    states int[];
    recorded int;
BEGIN
    FOR key_rank, key_time, job_seq, key_group, entry_state, job_id, is_valid, is_orphan IN
        SELECT e.rank, e.due, e.seq, e.group_name, e.state, j.id,
            j.state = {LIVE} AND j.queue = queue_name AND (e.state = {RESERVED} OR (
                j.rank = e.rank % {RANKS} AND @.due_of(j.available_at, j.predecessor) = e.due
                AND (e.state <> {BLOCKED} OR j.group_name = e.group_name))),
            phase = {AUDIT_JOBS} AND EXISTS (
                SELECT FROM @.reserved r WHERE r.seq = e.seq
                    -- `OFFSET 0`, here and below, keeps the planner from turning the subquery into
                    -- a join, so it stays one index lookup per row.
                    AND NOT EXISTS (SELECT FROM @.worker w WHERE w.key = r.worker OFFSET 0)
                OFFSET 0)
        FROM @.audit_page(
            phase, queue_name, max_rows, after_rank, after_time, after_seq, after_group
        ) WITH ORDINALITY e
        LEFT JOIN LATERAL (SELECT * FROM @.job x WHERE x.seq = e.seq OFFSET 0) j ON true
        ORDER BY e.ordinality
    LOOP
        IF phase = {AUDIT_JOBS} THEN
            states := @.recorded_states(job_seq);
            is_valid := cardinality(states) = 1 AND NOT is_orphan;
        ELSIF phase = {AUDIT_ATTACHMENTS} THEN
            states := '{}';
            is_valid := job_id IS NOT NULL;
        ELSIF is_valid THEN
            states := ARRAY[entry_state];
        ELSE
            states := @.recorded_states(job_seq) || entry_state;
        END IF;
        state_mask := 0;
        FOREACH recorded IN ARRAY states LOOP
            state_mask := state_mask | (1 << recorded);
        END LOOP;
        RETURN NEXT;
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION @.is_valid_entry(
    queue_name text, job_rank smallint, due_at bigint, job_seq bigint
) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM @.reserved r WHERE r.seq = job_seq) AND (
        SELECT (j.state, j.queue, j.rank, j.available_at) = ({LIVE}, queue_name, job_rank, due_at)
        FROM @.job j WHERE j.seq = job_seq) IS TRUE;
END $$;

-- Deletes surplus ready entries, which make reserve() fail with a unique violation.
CREATE OR REPLACE FUNCTION @.repair_entries(queues text[]) RETURNS void
LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    DELETE FROM @.rescued e
    WHERE e.queue = ANY (queues) AND NOT @.is_valid_entry(e.queue, e.rank, e.available_at, e.seq);
    DELETE FROM @.ready e
    WHERE e.queue = ANY (queues) AND (
        NOT @.is_valid_entry(e.queue, e.rank, e.available_at, e.seq) OR EXISTS (
            SELECT FROM @.rescued r
            WHERE (r.queue, r.rank, r.available_at, r.seq)
                = (e.queue, e.rank, e.available_at, e.seq)
            OFFSET 0));
END $$;
