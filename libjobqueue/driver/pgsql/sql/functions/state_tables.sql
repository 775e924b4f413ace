-- SPDX-License-Identifier: MIT
--
-- The key of a waiting job's entry is its sort order, and not `seq` alone. To find the entry, these
-- functions rebuild that key from the row in `job`.

-- Returns the rank before admission: 19 for both 18 and 19. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.unadmitted_rank(rank smallint) RETURNS int
LANGUAGE sql IMMUTABLE AS $$
    SELECT rank | 1
$$;

-- Makes a job delayed, blocked or ready. A successor is delayed even if it is due.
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

-- Finds a job's entry in `blocked`. Its `place` is normally its rank. Subtracting RANKS makes that
-- negative, which puts a job first in its group, so both are tried. The planner inlines this.
CREATE OR REPLACE FUNCTION @.blocked_entry(
    job_queue text, job_group bytea, job_rank smallint, due_at bigint, job_seq bigint
) RETURNS TABLE (row_id tid) LANGUAGE sql STABLE AS $$
    SELECT entry.row_id
    FROM (VALUES (job_rank), (job_rank - {RANKS})) candidate(place), LATERAL (
        SELECT ctid AS row_id
        FROM @.blocked
        WHERE (queue, group_name, place, available_at, seq)
            = (job_queue, job_group, candidate.place, due_at, job_seq)
        LIMIT 1
    ) entry
    LIMIT 1
$$;

-- Deletes the entries of waiting jobs, and returns those jobs. It leaves out a job that is reserved
-- or gone, or that moved between the tables concurrently.
CREATE OR REPLACE FUNCTION @.remove_entries(VARIADIC seqs bigint[], OUT removed bigint[])
LANGUAGE plpgsql AS $$
BEGIN
    -- A job's row does not say which table has its entry, so all four are tried. Each DELETE looks
    -- up the address (ctid) of every job's entry by its primary key, and deletes those rows. A join
    -- would be shorter, but with outdated statistics it might scan the whole table.
    WITH job AS (
        SELECT seq, queue, rank, available_at, predecessor, group_name
        FROM @.job
        WHERE seq = ANY (seqs)
    ), from_ready AS (
        DELETE FROM @.ready
        WHERE ctid = ANY (ARRAY(
            SELECT (
                SELECT ctid FROM @.ready
                WHERE (queue, rank, available_at, seq)
                    = (job.queue, job.rank, job.available_at, job.seq))
            FROM job))
        RETURNING seq
    ), from_rescued AS (
        DELETE FROM @.rescued
        WHERE ctid = ANY (ARRAY(
            SELECT (
                SELECT ctid FROM @.rescued
                WHERE (queue, rank, available_at, seq)
                    = (job.queue, job.rank, job.available_at, job.seq))
            FROM job))
        RETURNING seq
    ), from_delayed AS (
        DELETE FROM @.delayed
        WHERE ctid = ANY (ARRAY(
            SELECT (
                SELECT ctid FROM @.delayed
                WHERE (is_successor, due, seq)
                    = (@.is_successor(job.predecessor), job.available_at, job.seq))
            FROM job))
        RETURNING seq
    ), from_blocked AS (
        DELETE FROM @.blocked
        WHERE ctid = ANY (ARRAY(
            SELECT entry.row_id
            FROM job, @.blocked_entry(queue, group_name, rank, available_at, seq) entry
            WHERE job.group_name IS NOT NULL))
        RETURNING seq
    )
    SELECT ARRAY(SELECT seq FROM from_ready)
        || ARRAY(SELECT seq FROM from_rescued)
        || ARRAY(SELECT seq FROM from_delayed)
        || ARRAY(SELECT seq FROM from_blocked)
    INTO removed;
END $$;

-- Prepares the cancellation of jobs whose rows in `job` the caller has locked. Deletes the entries
-- of the waiting ones (`removed`), and finds the reserved ones. Workers move entries without
-- locking the job, so a job can be missed by both lookups. The loop then tries again.
CREATE OR REPLACE FUNCTION @.remove_waiting_entries(
    seqs bigint[], OUT removed bigint[], OUT reserved bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    missing bigint[] := seqs;
BEGIN
    FOR attempt IN 1 .. 100 LOOP
        removed := removed || @.remove_entries(VARIADIC missing);
        reserved := reserved || ARRAY(SELECT seq FROM @.reserved WHERE seq = ANY (missing));
        missing := ARRAY(SELECT unnest(missing) EXCEPT SELECT unnest(removed || reserved));
        IF missing = '{}' THEN
            RETURN;
        END IF;
    END LOOP;
    RAISE serialization_failure USING MESSAGE = format(
        'jobqueue: cannot cancel job %s: its state keeps changing',
        (SELECT id FROM @.job WHERE seq = missing[1]));
END $$;

-- The reservations of one queue. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.queue_reservations(queue_name text)
RETURNS TABLE (seq bigint, lease_expires_at bigint) LANGUAGE sql STABLE AS $$
    SELECT reservation.seq, holder.lease_expires_at
    FROM @.worker holder, LATERAL (
        SELECT seq
        FROM @.reserved
        WHERE worker = holder.key
            AND queue = queue_name
        OFFSET 0
    ) reservation
$$;
