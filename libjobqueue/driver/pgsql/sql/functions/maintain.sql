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
