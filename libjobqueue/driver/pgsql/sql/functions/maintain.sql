-- SPDX-License-Identifier: MIT
--
-- Maintenance in bounded steps: makes due jobs ready (promotion), makes the jobs of workers whose
-- lease has expired ready again (rescue), and deletes jobs whose retention has ended. Workers call
-- maintain(), at the end of this file.
--
-- Each job has a row in `job`, with the primary key `seq`. Until it ends, it also has an entry in
-- one of the tables `delayed`, `ready`, `rescued`, `blocked` and `reserved`. Promotion and rescue
-- move that entry.
--
-- Earlier calls have handled everything that was due up to the time `due_mark`. Scans start there,
-- to skip the deleted rows that vacuum has not removed yet.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Returns when a worker's jobs may be rescued. Workers could not renew while the server was down,
-- so nothing is rescued for one lease period after the server starts.
CREATE OR REPLACE FUNCTION @.rescue_time(lease_expires_at bigint, lease bigint) RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT greatest(lease_expires_at,
        (date_part('epoch', pg_postmaster_start_time()) * 1000)::bigint + lease)
$$;

-- Returns when maintenance has work next, or NULL. That is the first expiry of a lease (with
-- include_leases), due time of a delayed job, or end of a retention. A job that waits for a unique
-- key (is_successor) does not count.
CREATE OR REPLACE FUNCTION @.next_due(
    include_leases boolean, except_worker text, due_mark bigint, now_ms bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    RETURN least(
        (SELECT min(@.rescue_time(w.lease_expires_at, w.lease)) FROM @.worker w
            WHERE include_leases AND w.id IS DISTINCT FROM except_worker
                AND (w.lease_expires_at > now_ms
                    -- `OFFSET 0`, here and below, keeps the planner from turning the subquery into
                    -- a join, so it stays one index lookup per row.
                    OR EXISTS (SELECT FROM @.reserved r WHERE r.worker = w.key OFFSET 0))),
        (SELECT d.due FROM @.delayed d WHERE NOT d.is_successor AND d.due > due_mark
            ORDER BY d.due LIMIT 1),
        (SELECT j.keep_until FROM @.job j WHERE j.keep_until > due_mark
            ORDER BY j.keep_until LIMIT 1));
END $$;

-- Makes due jobs ready, and returns their number. A job that has a group, such as a customer, moves
-- to `blocked` instead, until the group's concurrency and rate limits let it run.
CREATE OR REPLACE FUNCTION @.promote_delayed(max_jobs bigint, due_mark bigint, now_ms bigint)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    promoted record;
    total bigint := 0;
BEGIN
    FOR promoted IN
        WITH moved AS (
            DELETE FROM @.delayed d WHERE d.ctid = ANY (ARRAY(
                SELECT x.ctid FROM @.delayed x
                WHERE NOT x.is_successor AND x.due > due_mark AND x.due <= now_ms
                    -- Take the entry if it has no group, if its job can be locked at once, or if
                    -- its job was deleted manually. block_jobs() needs the lock below. Waiting for
                    -- it there could deadlock with a cancellation that has locked the job and waits
                    -- for this entry.
                    AND (NOT x.has_group OR (
                        SELECT true FROM @.job j WHERE j.seq = x.seq FOR NO KEY UPDATE SKIP LOCKED
                    ) OR NOT EXISTS (SELECT FROM @.job j WHERE j.seq = x.seq OFFSET 0))
                ORDER BY x.due, x.seq LIMIT max_jobs FOR UPDATE SKIP LOCKED))
            RETURNING d.queue, d.rank, d.due, d.seq, d.size, d.has_group
        ), inserted AS (
            INSERT INTO @.ready (queue, rank, available_at, seq, size)
            SELECT m.queue, m.rank, m.due, m.seq, m.size FROM moved m WHERE NOT m.has_group
            ON CONFLICT DO NOTHING
        )
        SELECT m.queue, count(*) AS job_count,
            min(m.due) FILTER (WHERE NOT m.has_group) AS earliest,
            array_agg(m.seq) FILTER (WHERE m.has_group) AS grouped
        FROM moved m GROUP BY m.queue ORDER BY m.queue
    LOOP
        IF promoted.grouped IS NOT NULL THEN
            PERFORM @.block_jobs(promoted.grouped);
        END IF;
        -- `ready` is sorted by due time, and workers resume scanning after the last job that they
        -- took. A worker that has reached 10:05 would miss a job that was due at 10:00 and is only
        -- promoted now. A new scan epoch makes the workers scan from the start.
        IF promoted.earliest < now_ms - {LATE_MS} THEN
            PERFORM @.advance_scan_epoch(ARRAY[promoted.queue]);
        END IF;
        PERFORM @.notify_queue(promoted.queue, now_ms, now_ms, promoted.job_count);
        total := total + promoted.job_count;
    END LOOP;
    RETURN total;
END $$;

-- Makes a worker's jobs ready again and returns their number. Each job counts as one of:
-- - crashed, if the worker had listed it as running. crash_entry is added to the job's history.
-- - stalled otherwise, which uses no try. After max_stalls stalls in a row (0 for no limit), the
--   job counts as crashed instead.
CREATE OR REPLACE FUNCTION @.rescue(
    worker_key int, max_jobs bigint, max_stalls bigint, crash_entry bytea, now_ms bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    worker record;
    reservation record;
    job record;
    crashed boolean;
    total bigint := 0;
BEGIN
    SELECT w.running_seq, w.running_nonce INTO worker FROM @.worker w WHERE w.key = worker_key;
    FOR reservation IN
        -- Take a reservation if its job can be locked at once, or was deleted manually. A job thus
        -- stays with its worker while the handler has an open transaction that depends on the
        -- reservation (lock_reservation() and done() in transaction.sql).
        DELETE FROM @.reserved r WHERE r.ctid = ANY (ARRAY(
            SELECT x.ctid FROM @.reserved x WHERE x.worker = worker_key
                AND ((SELECT true FROM @.job j WHERE j.seq = x.seq FOR NO KEY UPDATE SKIP LOCKED)
                    OR NOT EXISTS (SELECT FROM @.job j WHERE j.seq = x.seq OFFSET 0))
            -- `+ 0` keeps the planner from reading the reservations of all workers in primary key
            -- order instead of using the index reserved_worker.
            ORDER BY x.seq + 0 LIMIT max_jobs FOR UPDATE SKIP LOCKED))
        RETURNING r.seq, r.nonce
    LOOP
        -- The nonce tells this delivery of the job from earlier ones. increment() adds 1 to a
        -- counter that may be NULL.
        SELECT (max_stalls > 0 AND @.increment(j.stalls) >= max_stalls) OR EXISTS (
            SELECT FROM unnest(worker.running_seq, worker.running_nonce) running(seq, nonce)
            WHERE running.seq = reservation.seq AND running.nonce = reservation.nonce)
        INTO crashed FROM @.job j WHERE j.seq = reservation.seq AND j.state = {LIVE};
        CONTINUE WHEN NOT FOUND;

        -- A delivery is added to `deliveries` and to the fencing token when it ends. has_detail
        -- says that the job has a row in job_detail, where the history is kept.
        UPDATE @.job j SET
            rescued = true, fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            crashes = CASE WHEN crashed THEN @.increment(j.crashes) ELSE j.crashes END,
            stalls = CASE WHEN crashed THEN 0 ELSE @.increment(j.stalls) END,
            has_detail = j.has_detail OR (crashed AND crash_entry IS NOT NULL)
        WHERE j.seq = reservation.seq
        RETURNING j.queue, j.rank, j.available_at, coalesce(length(j.body), 0) AS size INTO job;
        INSERT INTO @.rescued (queue, rank, available_at, seq, size)
        VALUES (job.queue, job.rank, job.available_at, reservation.seq, job.size)
        ON CONFLICT DO NOTHING;
        IF crashed THEN
            PERFORM @.append_history(ARRAY[reservation.seq], ARRAY[crash_entry]);
        END IF;
        -- Not every worker accepts rescued jobs at all times, so wake all of them.
        PERFORM @.notify_queue(job.queue, now_ms, now_ms, job_count => NULL);
        total := total + 1;
    END LOOP;
    -- If the worker is still alive, this flag tells it that it has lost jobs.
    UPDATE @.worker w SET rescued = true WHERE w.key = worker_key AND NOT w.rescued AND total > 0;
    RETURN total;
END $$;

-- Rescues the jobs of workers whose record was deleted manually, and returns their number.
-- Also deletes worker records and listeners that expired long ago.
CREATE OR REPLACE FUNCTION @.rescue_orphans(max_jobs bigint, now_ms bigint) RETURNS bigint
LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    worker_retention_ms CONSTANT int := 3600000;
    listener_retention_ms CONSTANT int := 60000;
    worker_key int := -1;
    has_record boolean;
    total bigint := 0;
BEGIN
    SET LOCAL synchronous_commit = off;
    -- Visit each worker that has reservations, with one index lookup per worker.
    WHILE total < max_jobs LOOP
        SELECT r.worker, EXISTS (SELECT FROM @.worker w WHERE w.key = r.worker OFFSET 0)
        INTO worker_key, has_record
        FROM @.reserved r WHERE r.worker > worker_key ORDER BY r.worker LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF NOT has_record THEN
            total := total + @.rescue(worker_key, max_jobs - total, 0, NULL, now_ms);
        END IF;
    END LOOP;
    DELETE FROM @.worker w WHERE w.key = ANY (ARRAY(
        SELECT x.key FROM @.worker x
        WHERE x.lease_expires_at < now_ms - worker_retention_ms - x.lease
            AND NOT EXISTS (SELECT FROM @.reserved r WHERE r.worker = x.key OFFSET 0)
        FOR UPDATE SKIP LOCKED));
    DELETE FROM @.listener l WHERE l.expires_at < now_ms - listener_retention_ms;
    RETURN total;
END $$;

-- Deletes the given jobs if their retention has ended. That is checked again here, because a dead
-- job may have been retried since the caller selected it.
CREATE OR REPLACE FUNCTION @.purge_expired(seqs bigint[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    dead_job_queues text[];
    journaled_queues text[];
    attached_queues text[];
    attached_seqs bigint[];
BEGIN
    WITH deleted AS (
        DELETE FROM @.job j WHERE j.seq = ANY (seqs) AND coalesce(j.keep_until <= now_ms, false)
        RETURNING j.seq, j.queue, j.state, j.journaled, j.group_name, j.id, j.header,
            j.has_attachments, j.reason
    ), reported AS (
        -- A `journaled` job belongs to a chain, batch or graph. The table `journal` tells the code
        -- that advances those that the dead job is gone.
        INSERT INTO @.journal (queue, kind, event, group_name, id, header)
        SELECT d.queue, {JOURNAL_CHANGE}, {JOB_EVENT_DEAD_DELETED}, d.group_name, d.id, d.header
        FROM deleted d WHERE d.journaled AND d.state = {DEAD}
        RETURNING queue
    )
    -- From here on, `seqs` has only the jobs that were really deleted.
    SELECT array_agg(d.seq),
        array_agg(d.queue) FILTER (WHERE d.state = {DEAD} AND d.reason <> {REASON_CANCELLED}),
        ARRAY(SELECT DISTINCT r.queue FROM reported r),
        array_agg(d.queue) FILTER (WHERE d.has_attachments),
        array_agg(d.seq) FILTER (WHERE d.has_attachments)
    INTO seqs, dead_job_queues, journaled_queues, attached_queues, attached_seqs FROM deleted d;
    -- Attachments are the saved results of a job's steps, and the signals sent to it.
    FOR i IN 1 .. coalesce(cardinality(attached_seqs), 0) LOOP
        PERFORM @.delete_attachments(attached_queues[i], attached_seqs[i]);
    END LOOP;
    -- Wake a worker to read the new rows of `journal`.
    PERFORM @.notify_queue(q, now_ms, now_ms) FROM unnest(journaled_queues) q;
    DELETE FROM @.job_detail d WHERE d.seq = ANY (seqs);
    -- Dead jobs count towards a queue's maximum size, unless they were cancelled.
    PERFORM @.free_capacity(q, count(*)) FROM unnest(dead_job_queues) q GROUP BY q;
END $$;

-- Promotes due jobs, rescues the jobs of expired workers and purges expired jobs, up to max_jobs in
-- total.
--
-- The caller encodes the history entry for a crash, but cannot know which worker has died. It
-- passes the bytes before and after the worker's id as entry_head and entry_tail.
--
-- elapsed_us is how long the search for work took. The caller sometimes resets due_mark, to find
-- jobs that were committed late. The slower that search is, the less often it does so.
CREATE OR REPLACE FUNCTION @.maintain(
    max_jobs bigint, max_stalls bigint, may_rescue boolean, entry_head bytea, entry_tail bytea,
    due_mark bigint,
    OUT now_ms bigint, OUT handled bigint, OUT next_due bigint, OUT elapsed_us bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    started timestamptz := clock_timestamp();
    worker record;
    expired bigint[];
BEGIN
    now_ms := @.now_ms();
    handled := 0;
    next_due := @.next_due(may_rescue, NULL, due_mark, now_ms);
    elapsed_us := @.microseconds_since(started);
    IF next_due IS NULL OR next_due > now_ms THEN
        RETURN;
    END IF;
    -- If a server crash undoes this work, the next call repeats it. The synchronous commit of any
    -- later reservation makes it durable.
    SET LOCAL synchronous_commit = off;

    handled := @.promote_delayed(max_jobs, due_mark, now_ms);
    FOR worker IN
        SELECT w.key, convert_to(w.id, 'UTF8') AS id FROM @.worker w
        WHERE may_rescue AND @.rescue_time(w.lease_expires_at, w.lease) <= now_ms
            AND EXISTS (SELECT FROM @.reserved r WHERE r.worker = w.key OFFSET 0)
        ORDER BY w.key FOR UPDATE SKIP LOCKED
    LOOP
        EXIT WHEN handled >= max_jobs;
        handled := handled + @.rescue(worker.key, max_jobs - handled, max_stalls,
            -- The id is preceded by its length as one byte.
            entry_head || substr(int4send(length(worker.id)), 4) || worker.id
                || coalesce(entry_tail, ''),
            now_ms);
    END LOOP;
    expired := ARRAY(
        SELECT j.seq FROM @.job j
        WHERE j.keep_until > due_mark AND j.keep_until <= now_ms AND j.state <> {LIVE}
        ORDER BY j.keep_until LIMIT max_jobs - handled FOR UPDATE SKIP LOCKED);
    PERFORM @.purge_expired(expired, now_ms);
    handled := handled + cardinality(expired);
    next_due := @.next_due(may_rescue, NULL, due_mark, now_ms);
END $$;
