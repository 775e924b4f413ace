-- SPDX-License-Identifier: MIT
--
-- Maintenance in bounded steps: makes due jobs ready (promotion), makes the jobs of workers whose
-- lease has expired ready again (rescue), and deletes jobs whose retention has ended. Workers call
-- maintain(). The three steps are in promote.sql, rescue.sql and purge.sql.
--
-- Earlier calls have handled everything that was due up to the time `due_mark`. Scans start there,
-- to skip the deleted rows that vacuum has not removed yet.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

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

-- Returns when maintenance has work next, or NULL. That is the first expiry of a lease (with
-- include_leases), due time of a delayed job, or end of a retention. A job that waits for a unique
-- key (is_successor) does not count.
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
