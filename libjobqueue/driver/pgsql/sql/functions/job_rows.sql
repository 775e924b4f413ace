-- SPDX-License-Identifier: MIT
--
-- Helpers for a job's entry and its other rows.

-- ---- entries ------------------------------------------------------------------------------------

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

-- Prepares to cancel or reschedule jobs whose rows in `job` the caller has locked. Deletes the
-- entries of the waiting ones (`removed`), and finds the reserved ones. Workers move entries without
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
        'jobqueue: cannot change job %s: its state keeps changing',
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

-- ---- rows ---------------------------------------------------------------------------------------

-- Locks, changes and deletes a job's rows in job, job_detail and attachment.

-- Locks jobs by id, and returns the seq of each, or NULL if it is missing or reserved. Reserved
-- jobs are left out because an application's transaction can keep them locked for a long time.
CREATE OR REPLACE FUNCTION @.lock_unreserved_jobs(ids text[]) RETURNS bigint[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT (
            SELECT job.seq
            FROM @.job AS job
            WHERE job.id = given.id
                AND NOT EXISTS (
                    SELECT FROM @.reserved AS reservation WHERE reservation.seq = job.seq OFFSET 0
                )
            FOR UPDATE
        )
        FROM unnest(ids) AS given(id)
    );
END $$;

-- Returns whether a job of the queue owns the unique key, or NULL if the key is NULL.
CREATE OR REPLACE FUNCTION @.key_has_owner(queue_name text, key bytea) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM @.job AS job
        WHERE job.queue = queue_name
            AND job.unique_key = key
            AND job.state = {LIVE}
            -- Otherwise the job still waits for the key, or has given it up.
            AND job.predecessor IS NULL
    );
END $$;

-- Appends a history entry to each job and stores its error and result. A NULL changes nothing.
-- No job may occur twice. The caller sets job.has_detail.
CREATE OR REPLACE FUNCTION @.append_history(
    seqs bigint[], entries bytea[], errors bytea[] DEFAULT NULL, results bytea[] DEFAULT NULL
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.job_detail AS stored (seq, error, history, result)
    SELECT given.seq, given.error, array_remove(ARRAY[given.entry], NULL) AS history, given.result
    FROM (
        SELECT
            unnest(seqs) AS seq,
            unnest(entries) AS entry,
            unnest(errors) AS error,
            unnest(results) AS result
    ) AS given
    WHERE num_nonnulls(given.entry, given.error, given.result) > 0
    ON CONFLICT (seq) DO UPDATE
    SET
        error = coalesce(excluded.error, stored.error),
        result = coalesce(excluded.result, stored.result),
        -- The slice [n:] keeps the last HISTORY_MAX entries.
        history = (stored.history || excluded.history)[greatest(
            1, cardinality(stored.history) + cardinality(excluded.history) - {HISTORY_MAX} + 1
        ):];
END $$;

-- Deletes jobs whose entries the caller has removed. Their unique keys pass to their successors.
CREATE OR REPLACE FUNCTION @.delete_jobs(seqs bigint[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    successors bigint[];
    deleted_job record;
BEGIN
    FOR deleted_job IN
        WITH deleted AS (
            DELETE FROM @.job AS job
            WHERE job.seq = ANY (seqs)
            RETURNING job.queue, job.seq, job.successor, job.has_attachments
        )
        SELECT *
        FROM deleted
        WHERE deleted.successor IS NOT NULL
            OR deleted.has_attachments
    LOOP
        IF deleted_job.successor IS NOT NULL THEN
            successors := successors || deleted_job.successor;
        END IF;
        IF deleted_job.has_attachments THEN
            PERFORM @.delete_attachments(deleted_job.queue, deleted_job.seq);
        END IF;
    END LOOP;
    DELETE FROM @.job_detail AS detail WHERE detail.seq = ANY (seqs);
    IF successors IS NOT NULL THEN
        PERFORM @.promote_successors(seqs, successors, now_ms);
    END IF;
END $$;

-- Call this after the statement that locked or deleted the job, so that it sees attachments that
-- were committed while that statement waited.
CREATE OR REPLACE FUNCTION @.delete_attachments(queue_name text, job_seq bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM @.attachment AS attachment
    WHERE attachment.queue = queue_name
        AND attachment.seq = job_seq;
END $$;
