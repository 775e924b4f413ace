-- SPDX-License-Identifier: MIT
--
-- Lets a job wait for the unique key of another.
--
-- Suppose that job 7 owns a key and is running when a push wants to replace it (unique.sql). The
-- push becomes job 8, the "successor". It stays in the table `delayed`, even if it is due, until
-- job 7 ends or releases the key. Their rows in `job` point to each other by primary key:
--
--   seq   predecessor   successor
--   7     NULL          8
--   8     7             NULL
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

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

    -- Insert the row of `delayed`. A job with a group will then also wait for the group's limits.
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
        -- Queue the job like any other: as ready, delayed or blocked (waiting for a limit).
        DELETE FROM @.delayed
        WHERE is_successor
            AND due = job.available_at
            AND seq = job.seq;
        PERFORM @.add_entry(job.seq, job.queue, job.rank, job.available_at, job.size, now_ms,
            needs_admission => job.has_group);

        -- Workers read `ready` in order of due time, and resume after the last job that they took.
        -- A successor that was due a minute ago lands before that point, so make them scan from the
        -- start. A job with a group goes to `blocked` instead.
        IF job.available_at < now_ms - {LATE_MS} AND NOT job.has_group THEN
            PERFORM @.advance_scan_epoch(ARRAY[job.queue]);
        END IF;
        PERFORM @.notify_queue(job.queue, job.available_at, now_ms);
    END LOOP;
END $$;
