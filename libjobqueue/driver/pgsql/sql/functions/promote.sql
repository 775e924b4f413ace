-- SPDX-License-Identifier: MIT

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
