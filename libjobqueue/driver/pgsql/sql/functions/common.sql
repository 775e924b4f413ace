-- SPDX-License-Identifier: MIT
--
-- Helpers shared by the other files.
--
-- A waiting job has a row in `job`, whose primary key is `seq`, and an entry: a row in the table of
-- its state, which is ready, delayed, blocked (waiting for a limit) or rescued (ready again after
-- its worker's lease expired). `rank` is the sort key that encodes its priority. A successor is a
-- job that waits for another job, its predecessor, to release a unique key.
--
-- All functions run with the caller's privileges. A function that clients call is marked
-- ENTRY_POINT, which sets the search path and the planner options. Helpers inherit these settings.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- The view jobqueue_jobs inlines the next three functions under its reader's search path, so they
-- qualify every name.
CREATE OR REPLACE FUNCTION @.now_ms() RETURNS bigint LANGUAGE sql VOLATILE AS $$
    SELECT pg_catalog.floor(
        pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) OPERATOR(pg_catalog.*) 1000
    )::bigint
$$;

-- Adds 1 to a counter, where NULL means 0. Saturates, because an overflow in one corrupt row would
-- fail the whole batch.
CREATE OR REPLACE FUNCTION @.increment(counter bigint) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT least(coalesce(counter, 0), {MAX_COUNTER}) OPERATOR(pg_catalog.+) 1
$$;

-- Returns whether a job with this job.predecessor waits for a unique key. It does not if the value
-- is NULL (it owns its key or has none) or KEY_RELEASED (it has given the key up).
CREATE OR REPLACE FUNCTION @.is_successor(predecessor bigint) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(predecessor OPERATOR(pg_catalog.<>) {KEY_RELEASED}, false)
$$;

CREATE OR REPLACE FUNCTION @.microseconds_since(started timestamptz) RETURNS bigint
LANGUAGE sql VOLATILE AS $$
    SELECT (date_part('epoch', clock_timestamp() - started) * 1000000)::bigint
$$;

-- Makes the commit wait for synchronous standbys even if the transaction changes nothing.
--
-- If the wait for the standbys is interrupted, a commit becomes visible before it is replicated.
-- Suppose that this happens to a push, and the client repeats the push. The second attempt finds
-- the job, writes nothing and would return at once, although a failover could still lose the job. A
-- dummy write makes the second commit wait. Standbys receive commits in order, so they then have
-- the first commit too.
CREATE OR REPLACE FUNCTION @.await_standbys() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    inserted tid;
BEGIN
    IF current_setting('synchronous_standby_names') <> '' THEN
        INSERT INTO @.commit_barrier VALUES (txid_current()) RETURNING ctid INTO inserted;
        DELETE FROM @.commit_barrier b WHERE b.ctid = inserted;
    END IF;
END $$;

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

-- Returns, for each rank (priority) in delivery order, the position after which a scan of `ready`
-- starts. The worker remembers these positions to skip deleted rows (scan_start.c). mark_at is NULL
-- to start at the beginning. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.ready_ranges(mark_at bigint[], mark_seq bigint[])
RETURNS TABLE (rank int, after_at bigint, after_seq bigint) LANGUAGE sql IMMUTABLE AS $$
    SELECT n - 1, coalesce(mark_at[n], -1), coalesce(mark_seq[n], -1)
    FROM generate_series(1, {RANKS}) n
$$;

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

-- Locks jobs by id, and returns the seq of each, or NULL if it is missing or reserved. Reserved
-- jobs are left out because an application's transaction can keep them locked for a long time.
CREATE OR REPLACE FUNCTION @.lock_unreserved_jobs(ids text[]) RETURNS bigint[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT (
            SELECT j.seq FROM @.job j
            WHERE j.id = u.id AND NOT EXISTS (SELECT FROM @.reserved r WHERE r.seq = j.seq OFFSET 0)
            FOR UPDATE)
        FROM unnest(ids) u(id));
END $$;

-- Returns whether a job of the queue owns the unique key, or NULL if the key is NULL.
CREATE OR REPLACE FUNCTION @.key_has_owner(queue_name text, key bytea) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM @.job j
        WHERE j.queue = queue_name AND j.unique_key = key
            AND j.state = {LIVE} AND j.predecessor IS NULL);
END $$;

-- Makes workers scan these queues from the start instead of from their remembered position
-- (scan_start.c). They do so when the queue's epoch, the sum of its rows in scan_epoch, changes.
--
-- An application's open transaction may have locked such a row. To avoid waiting, this increments
-- any row that is not locked, or else inserts one under its own transaction id.
CREATE OR REPLACE FUNCTION @.advance_scan_epoch(queues text[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.scan_epoch AS s (queue, txid, epoch)
    SELECT q, coalesce(
        (SELECT x.txid FROM @.scan_epoch x WHERE x.queue = q LIMIT 1 FOR UPDATE SKIP LOCKED),
        txid_current()), 1
    FROM (SELECT DISTINCT unnest(queues) AS q) names
    ON CONFLICT (queue, txid) DO UPDATE SET epoch = s.epoch + 1;
END $$;

-- Appends a history entry to each job and stores its error and result. A NULL changes nothing.
-- Only the last HISTORY_MAX history entries are kept. No job may occur twice.
-- The caller sets job.has_detail.
CREATE OR REPLACE FUNCTION @.append_history(
    seqs bigint[], entries bytea[], errors bytea[] DEFAULT NULL, results bytea[] DEFAULT NULL
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.job_detail AS d (seq, error, history, result)
    SELECT u.seq, u.error, array_remove(ARRAY[u.entry], NULL), u.result
    FROM (SELECT unnest(seqs) AS seq, unnest(entries) AS entry, unnest(errors) AS error,
        unnest(results) AS result) u
    WHERE num_nonnulls(u.entry, u.error, u.result) > 0
    ON CONFLICT (seq) DO UPDATE SET
        error = coalesce(excluded.error, d.error),
        result = coalesce(excluded.result, d.result),
        history = (d.history || excluded.history)[greatest(
            1, cardinality(d.history) + cardinality(excluded.history) - {HISTORY_MAX} + 1):];
END $$;

-- Deletes the named values that are stored with a job. Call this after the statement that locked or
-- deleted the job, so that it sees attachments that were committed while that statement waited.
CREATE OR REPLACE FUNCTION @.delete_attachments(queue_name text, job_seq bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM @.attachment a WHERE a.queue = queue_name AND a.seq = job_seq;
END $$;

-- Deletes jobs whose entries are already deleted, and passes their unique keys on.
CREATE OR REPLACE FUNCTION @.delete_jobs(seqs bigint[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    successors bigint[];
    job record;
BEGIN
    FOR job IN
        WITH deleted AS (
            DELETE FROM @.job j WHERE j.seq = ANY (seqs)
            RETURNING j.queue, j.seq, j.successor, j.has_attachments)
        SELECT * FROM deleted d WHERE d.successor IS NOT NULL OR d.has_attachments
    LOOP
        IF job.successor IS NOT NULL THEN
            successors := successors || job.successor;
        END IF;
        IF job.has_attachments THEN
            PERFORM @.delete_attachments(job.queue, job.seq);
        END IF;
    END LOOP;
    DELETE FROM @.job_detail d WHERE d.seq = ANY (seqs);
    IF successors IS NOT NULL THEN
        PERFORM @.promote_successors(seqs, successors, now_ms);
    END IF;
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
