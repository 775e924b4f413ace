-- SPDX-License-Identifier: MIT
--
-- Promotes delayed jobs that are due, as a step of maintain(). Each job's "entry", a small row with
-- its primary key `seq`, moves from the table `delayed` to `ready`. An entry with is_successor
-- stays, because its job also waits for another job's unique key.
--
-- Earlier calls have handled everything that was due up to the time due_mark. The scan starts
-- there, to skip the deleted rows that vacuum has not removed yet.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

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
