-- SPDX-License-Identifier: MIT
--
-- Maintenance promotes due jobs, rescues the jobs of expired leases, and purges jobs whose
-- retention has ended. Promoting and purging scan an index by time. Its start is full of deleted
-- rows until vacuum runs, so they skip everything up to due_mark, a time that the caller keeps
-- (scan_start.c):
--
--   12:00:05  A call handles all due work. The caller sets due_mark a second back, to 12:00:04.
--   12:00:06  A slow transaction commits job A, due at 12:00:03. Scans from due_mark miss it.
--   12:00:07  The caller passes -1 for a periodic full scan, which finds A.

-- Handles up to max_jobs jobs in total. jobq_maintenance describes the parameters.
--
-- elapsed_us is how long the search for work took. The caller makes slow full scans less often.
CREATE OR REPLACE FUNCTION @.maintain(
    max_jobs bigint, max_stalls bigint, may_rescue boolean, entry_head bytea, entry_tail bytea,
    due_mark bigint,
    OUT now_ms bigint, OUT handled bigint, OUT next_due bigint, OUT elapsed_us bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    started timestamptz := clock_timestamp();
    dead_worker record;
    expired bigint[];
BEGIN
    now_ms := @.now_ms();
    handled := 0;
    next_due := @.next_due(
        include_leases => may_rescue, except_worker => NULL, due_mark => due_mark, now_ms => now_ms
    );
    elapsed_us := @.microseconds_since(started);
    IF next_due IS NULL OR next_due > now_ms THEN
        RETURN;
    END IF;
    -- If a server crash undoes this work, the next call repeats it. The synchronous commit of any
    -- later reservation makes it durable.
    SET LOCAL synchronous_commit = off;

    handled := @.promote_delayed(max_jobs, due_mark, now_ms);

    FOR dead_worker IN
        SELECT worker.key, convert_to(worker.id, 'UTF8') AS id
        FROM @.worker AS worker
        WHERE may_rescue
            AND @.rescue_time(worker.lease_expires_at, worker.lease) <= now_ms
            AND EXISTS (
                SELECT FROM @.reserved AS reservation WHERE reservation.worker = worker.key OFFSET 0
            )
        ORDER BY worker.key
        FOR UPDATE SKIP LOCKED
    LOOP
        EXIT WHEN handled >= max_jobs;
        handled := handled + @.rescue(dead_worker.key, max_jobs - handled, max_stalls,
            -- The id is preceded by its length as one byte.
            entry_head || substr(int4send(length(dead_worker.id)), 4) || dead_worker.id
                || coalesce(entry_tail, ''),
            now_ms);
    END LOOP;

    expired := ARRAY(
        SELECT job.seq
        FROM @.job AS job
        WHERE job.keep_until > due_mark
            AND job.keep_until <= now_ms
            AND job.state <> {LIVE}
        ORDER BY job.keep_until
        LIMIT max_jobs - handled
        FOR UPDATE SKIP LOCKED
    );
    PERFORM @.purge_expired(expired, now_ms);
    handled := handled + cardinality(expired);
    next_due := @.next_due(
        include_leases => may_rescue, except_worker => NULL, due_mark => due_mark, now_ms => now_ms
    );
END $$;

-- Returns the earliest time at which one of the three steps has work, or NULL. An idle worker also
-- asks this, and passes its id as except_worker to leave out its own lease.
CREATE OR REPLACE FUNCTION @.next_due(
    include_leases boolean, except_worker text, due_mark bigint, now_ms bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    RETURN least(
        (
            SELECT min(@.rescue_time(worker.lease_expires_at, worker.lease))
            FROM @.worker AS worker
            WHERE include_leases
                AND worker.id IS DISTINCT FROM except_worker
                -- A lease that has already expired counts only while there are jobs to rescue.
                AND (
                    worker.lease_expires_at > now_ms
                    OR EXISTS (
                        SELECT FROM @.reserved AS reservation
                        WHERE reservation.worker = worker.key
                        OFFSET 0
                    )
                )
        ),
        (
            SELECT delayed.due
            FROM @.delayed AS delayed
            WHERE NOT delayed.is_successor
                AND delayed.due > due_mark
            ORDER BY delayed.due
            LIMIT 1
        ),
        (
            SELECT job.keep_until
            FROM @.job AS job
            WHERE job.keep_until > due_mark
            ORDER BY job.keep_until
            LIMIT 1
        )
    );
END $$;

-- Makes due jobs ready, or blocked if they have a group, and returns their number.
CREATE OR REPLACE FUNCTION @.promote_delayed(max_jobs bigint, due_mark bigint, now_ms bigint)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    promoted record;
    total bigint := 0;
BEGIN
    FOR promoted IN
        WITH moved AS (
            DELETE FROM @.delayed AS delayed
            WHERE delayed.ctid = ANY (ARRAY(
                SELECT candidate.ctid
                FROM @.delayed AS candidate
                WHERE NOT candidate.is_successor
                    AND candidate.due > due_mark
                    AND candidate.due <= now_ms
                    -- Take the entry if it has no group, if its job can be locked at once, or if
                    -- its job was deleted manually. block_jobs() needs the lock below. Waiting for
                    -- it there could deadlock with a cancellation that has locked the job and waits
                    -- for this entry.
                    AND (
                        NOT candidate.has_group
                        OR (
                            SELECT true
                            FROM @.job AS job
                            WHERE job.seq = candidate.seq
                            FOR NO KEY UPDATE SKIP LOCKED
                        )
                        OR NOT EXISTS (
                            SELECT FROM @.job AS job WHERE job.seq = candidate.seq OFFSET 0
                        )
                    )
                ORDER BY candidate.due, candidate.seq
                LIMIT max_jobs
                FOR UPDATE SKIP LOCKED
            ))
            RETURNING
                delayed.queue,
                delayed.rank,
                delayed.due,
                delayed.seq,
                delayed.size,
                delayed.has_group
        ), inserted AS (
            INSERT INTO @.ready (queue, rank, available_at, seq, size)
            SELECT moved.queue, moved.rank, moved.due AS available_at, moved.seq, moved.size
            FROM moved
            WHERE NOT moved.has_group
            ON CONFLICT DO NOTHING
        )
        SELECT
            moved.queue,
            count(*) AS job_count,
            min(moved.due) FILTER (WHERE NOT moved.has_group) AS earliest,
            array_agg(moved.seq) FILTER (WHERE moved.has_group) AS grouped
        FROM moved
        GROUP BY moved.queue
        ORDER BY moved.queue
    LOOP
        IF promoted.grouped IS NOT NULL THEN
            PERFORM @.block_jobs(promoted.grouped);
        END IF;
        -- An overdue job could lie before the marks.
        IF promoted.earliest < now_ms - {LATE_MS} THEN
            PERFORM @.advance_scan_epoch(ARRAY[promoted.queue]);
        END IF;
        PERFORM @.notify_queue(promoted.queue, now_ms, now_ms, promoted.job_count);
        total := total + promoted.job_count;
    END LOOP;
    RETURN total;
END $$;

-- Deletes the given jobs if their retention has ended. That is checked again here, because a dead
-- job may have been retried since the caller selected it.
CREATE OR REPLACE FUNCTION @.purge_expired(seqs bigint[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    deleted_seqs bigint[];
    dead_job_queues text[];
    journaled_queues text[];
    attached_queues text[];
    attached_seqs bigint[];
BEGIN
    WITH deleted AS (
        DELETE FROM @.job AS job
        WHERE job.seq = ANY (seqs)
            AND coalesce(job.keep_until <= now_ms, false)
        RETURNING
            job.seq,
            job.queue,
            job.state,
            job.journaled,
            job.group_name,
            job.id,
            job.header,
            job.has_attachments,
            job.reason
    ), reported AS (
        INSERT INTO @.journal (queue, kind, event, group_name, id, header)
        SELECT
            deleted.queue,
            {JOURNAL_CHANGE} AS kind,
            {JOB_EVENT_DEAD_DELETED} AS event,
            deleted.group_name,
            deleted.id,
            deleted.header
        FROM deleted
        WHERE deleted.journaled
            AND deleted.state = {DEAD}
        RETURNING queue
    )
    SELECT
        array_agg(deleted.seq) AS deleted_seqs,
        array_agg(deleted.queue) FILTER (
            WHERE deleted.state = {DEAD}
            AND deleted.reason <> {REASON_CANCELLED}
        ) AS dead_job_queues,
        ARRAY(SELECT DISTINCT reported.queue FROM reported) AS journaled_queues,
        array_agg(deleted.queue) FILTER (WHERE deleted.has_attachments) AS attached_queues,
        array_agg(deleted.seq) FILTER (WHERE deleted.has_attachments) AS attached_seqs
    INTO deleted_seqs, dead_job_queues, journaled_queues, attached_queues, attached_seqs
    FROM deleted;

    FOR i IN 1 .. coalesce(cardinality(attached_seqs), 0) LOOP
        PERFORM @.delete_attachments(attached_queues[i], attached_seqs[i]);
    END LOOP;
    -- Wake a worker to read the new rows of `journal`.
    PERFORM @.notify_queue(queue_name, now_ms, now_ms) FROM unnest(journaled_queues) AS queue_name;
    DELETE FROM @.job_detail AS detail WHERE detail.seq = ANY (deleted_seqs);
    -- Dead jobs occupy capacity, unless they were cancelled.
    PERFORM @.free_capacity(queue_name, count(*))
    FROM unnest(dead_job_queues) AS queue_name
    GROUP BY queue_name;
END $$;
