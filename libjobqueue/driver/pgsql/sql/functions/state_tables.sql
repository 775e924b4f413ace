-- SPDX-License-Identifier: MIT
--
-- Adds jobs to the tables that represent their states, and removes them.
--
-- Every job has a row in `job`, whose primary key is `seq`. Until it ends, it also has one "entry",
-- a small row in one of these tables:
--
--   ready     it can run; sorted by `rank`, which encodes the priority, and then by time
--   rescued   it can run again, because its worker's lease has expired
--   delayed   it waits for a time or, as a "successor", for another job to release a unique key
--   blocked   it waits for a concurrency or rate limit of its group, such as a customer
--   reserved  a worker has it
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Makes a job delayed, blocked or ready. needs_admission is set if the job has a group, and must
-- therefore stay blocked until the group's limits let it run. A successor is delayed even if it is
-- due.
CREATE OR REPLACE FUNCTION @.add_entry(
    job_seq bigint, job_queue text, job_rank smallint, due_at bigint, body_size int, now_ms bigint,
    needs_admission boolean, successor boolean DEFAULT false
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF successor OR due_at > now_ms THEN
        INSERT INTO @.delayed (queue, rank, due, seq, size, has_group, is_successor)
        VALUES (job_queue, job_rank, due_at, job_seq, coalesce(body_size, 0), needs_admission,
            successor)
        ON CONFLICT DO NOTHING;
    ELSIF needs_admission THEN
        PERFORM @.block_jobs(ARRAY[job_seq]);
    ELSE
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        VALUES (job_queue, job_rank, due_at, job_seq, coalesce(body_size, 0))
        ON CONFLICT DO NOTHING;
    END IF;
END $$;

-- Finds a job's row in `blocked`. The row's `place` is the job's rank, or the rank minus RANKS if
-- the job was put at the front of its group, so both are tried. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.blocked_entry(
    job_queue text, job_group bytea, job_rank smallint, due_at bigint, job_seq bigint
) RETURNS TABLE (row_id tid) LANGUAGE sql STABLE AS $$
    SELECT e.row_id FROM (VALUES (job_rank), (job_rank - {RANKS})) v(place), LATERAL (
        SELECT x.ctid AS row_id FROM @.blocked x
        WHERE (x.queue, x.group_name, x.place, x.available_at, x.seq)
            = (job_queue, job_group, v.place, due_at, job_seq)
        LIMIT 1) e
    LIMIT 1
$$;

-- Deletes the entries of waiting jobs, and returns those jobs. It leaves out a job that is reserved
-- or gone, or that moved between the tables concurrently.
CREATE OR REPLACE FUNCTION @.remove_entries(VARIADIC seqs bigint[], OUT removed bigint[])
LANGUAGE plpgsql AS $$
BEGIN
    -- Unlike joins, the subqueries stay one index lookup per job, whatever the statistics are.
    WITH j AS (
        SELECT x.seq, x.queue, x.rank, x.available_at, x.predecessor, x.group_name
        FROM @.job x WHERE x.seq = ANY (seqs)
    ), ready AS (
        DELETE FROM @.ready WHERE ctid = ANY (ARRAY(SELECT (SELECT ctid FROM @.ready
            WHERE (queue, rank, available_at, seq) = (j.queue, j.rank, j.available_at, j.seq)
        ) FROM j)) RETURNING seq
    ), rescued AS (
        DELETE FROM @.rescued WHERE ctid = ANY (ARRAY(SELECT (SELECT ctid FROM @.rescued
            WHERE (queue, rank, available_at, seq) = (j.queue, j.rank, j.available_at, j.seq)
        ) FROM j)) RETURNING seq
    ), delayed AS (
        DELETE FROM @.delayed WHERE ctid = ANY (ARRAY(SELECT (SELECT ctid FROM @.delayed
            WHERE (is_successor, due, seq) = (@.is_successor(j.predecessor), j.available_at, j.seq)
        ) FROM j)) RETURNING seq
    ), blocked AS (
        DELETE FROM @.blocked WHERE ctid = ANY (ARRAY(
            SELECT row_id FROM j, @.blocked_entry(queue, group_name, rank, available_at, seq)
            WHERE group_name IS NOT NULL))
        RETURNING seq)
    SELECT ARRAY(TABLE ready) || ARRAY(TABLE rescued) || ARRAY(TABLE delayed)
        || ARRAY(TABLE blocked) INTO removed;
END $$;

-- Divides locked jobs into the waiting ones, whose entries it deletes (`removed`), and the reserved
-- ones. Workers move entries without locking the job, so a job can be missed by both lookups. The
-- loop then tries again.
CREATE OR REPLACE FUNCTION @.remove_waiting_entries(
    seqs bigint[], OUT removed bigint[], OUT reserved bigint[]
) LANGUAGE plpgsql AS $$
BEGIN
    FOR attempt IN 1 .. 100 LOOP
        removed := removed || @.remove_entries(VARIADIC seqs);
        reserved := reserved || ARRAY(SELECT r.seq FROM @.reserved r WHERE r.seq = ANY (seqs));
        seqs := ARRAY(SELECT unnest(seqs) EXCEPT SELECT unnest(removed || reserved));
        IF seqs = '{}' THEN
            RETURN;
        END IF;
    END LOOP;
    RAISE serialization_failure USING MESSAGE = format(
        'jobqueue: cannot cancel job %s: its state keeps changing',
        (SELECT j.id FROM @.job j WHERE j.seq = seqs[1]));
END $$;

-- The reservations of one queue. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.queue_reservations(queue_name text)
RETURNS TABLE (seq bigint, lease_expires_at bigint) LANGUAGE sql STABLE AS $$
    SELECT r.seq, w.lease_expires_at
    FROM @.worker w, LATERAL (
        -- `OFFSET 0` keeps the planner from turning the subquery into a join, so it stays one index
        -- lookup per row.
        SELECT x.seq FROM @.reserved x WHERE x.worker = w.key AND x.queue = queue_name OFFSET 0
    ) r
$$;
