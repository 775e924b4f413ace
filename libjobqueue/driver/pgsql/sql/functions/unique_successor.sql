-- SPDX-License-Identifier: MIT
--
-- The rows of the owner 7 and its successor 8 point to each other:
--
--   seq   predecessor   successor
--   7     NULL          8
--   8     7             NULL

-- Inserts the successor of the job owner_seq, which the caller has locked. Returns false if job_id
-- is taken.
CREATE OR REPLACE FUNCTION @.add_successor(
    owner_seq bigint, job_queue text, job_id text, job_name text, job_version int,
    job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea,
    is_tracked boolean, job_dedup_ms bigint, now_ms bigint
) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    new_seq bigint;
BEGIN
    INSERT INTO @.job (queue, rank, version, available_at, enqueued_at, id, name, unique_key,
        header, body, group_name, tracked, dedup_ms, predecessor)
    SELECT
        job_queue AS queue,
        job_rank AS rank,
        job_version AS version,
        due_at AS available_at,
        now_ms AS enqueued_at,
        job_id AS id,
        job_name AS name,
        key AS unique_key,
        job_header AS header,
        job_body AS body,
        job_group AS group_name,
        is_tracked AS tracked,
        job_dedup_ms AS dedup_ms,
        owner_seq AS predecessor
    ON CONFLICT DO NOTHING
    RETURNING seq INTO new_seq;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    -- A worker that completes the owner concurrently cannot miss the successor. It conflicts with
    -- this UPDATE, and then sees the new row version or fails with a serialization error.
    UPDATE @.job SET
        successor = new_seq,
        has_detail = true -- Makes the code that deletes the owner look for a successor.
    WHERE seq = owner_seq;

    PERFORM @.add_entry(new_seq, job_queue, job_rank, due_at, length(job_body), now_ms,
        needs_admission => job_group IS NOT NULL,
        successor => true);
    RETURN true;
END $$;

-- Passes unique keys to successors. Call it after the statement that ended the owners, so that it
-- sees successors that were committed while that statement waited.
--
-- Workers normally give up quickly on a lock. This function turns lock_timeout off, because only
-- the library's own short transactions lock a successor.
CREATE OR REPLACE FUNCTION @.promote_successors(owners bigint[], successors bigint[], now_ms bigint)
RETURNS void LANGUAGE plpgsql SET lock_timeout = 0 AS $$
DECLARE
    job record;
BEGIN
    FOR job IN
        UPDATE @.job SET predecessor = NULL
        WHERE seq = ANY (successors)
            AND predecessor = ANY (owners)
            AND state = {LIVE}
        RETURNING seq, queue, rank, available_at,
            length(body) AS size,
            group_name IS NOT NULL AS has_group
    LOOP
        DELETE FROM @.delayed
        WHERE is_successor
            AND due = job.available_at
            AND seq = job.seq;
        PERFORM @.add_entry(job.seq, job.queue, job.rank, job.available_at, job.size, now_ms,
            needs_admission => job.has_group);

        -- An overdue job could lie before the marks.
        IF job.available_at < now_ms - {LATE_MS} AND NOT job.has_group THEN
            PERFORM @.advance_scan_epoch(ARRAY[job.queue]);
        END IF;
        PERFORM @.notify_queue(job.queue, job.available_at, now_ms);
    END LOOP;
END $$;
