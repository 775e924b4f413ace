-- SPDX-License-Identifier: MIT
--
-- Handles a push with on_duplicate=replace whose unique key belongs to another job, the owner.
--
-- For example, an application pushes "reindex product 7" after every edit of that product:
-- - While the first job waits, each push overwrites it.
-- - Once the job has begun its work, it must not change. The next push adds a second job, the
--   successor, which stays delayed until the owner (its predecessor) releases the key.
-- - Further pushes overwrite the successor.
--
-- A job has begun its work if it is reserved, or if it has attachments: values that it has saved,
-- such as the results of its handler's steps.
--
-- A waiting job has a row in `job`, whose primary key is `seq`, and an entry: a row in the table of
-- its state, which is ready, delayed, blocked (waiting for a limit) or rescued (ready again after
-- its worker's lease expired).
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Overwrites a waiting job whose entry the caller has removed, adds a new entry, and returns the
-- job's id. The job keeps its id, enqueue time and history. Unless max_wait is 0, it is not
-- postponed beyond that long after its first push.
--
-- The job_ parameters come from the new push. job_rank encodes its priority, job_group names the
-- jobs with which it shares limits, and is_tracked says whether its result is kept.
CREATE OR REPLACE FUNCTION @.overwrite(
    job_seq bigint, job_name text, job_version int, job_rank smallint, due_at bigint,
    job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, max_wait bigint,
    now_ms bigint
) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    -- A ready job may hold a slot of a concurrency limit, as its column `admission` records. Report
    -- that the slot is free, before the UPDATE clears the column.
    PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE});
    UPDATE @.job j SET
        group_name = job_group, admission = 0,
        name = job_name, version = job_version, rank = job_rank, body = job_body,
        header = job_header, tracked = j.tracked OR is_tracked,
        available_at = CASE WHEN max_wait > 0
            THEN least(due_at, greatest(j.enqueued_at + max_wait, now_ms)) ELSE due_at END,
        -- The job starts afresh, so reset what earlier attempts have left.
        deadline_base = @.now_ms(), rescued = false, cancel = NULL,
        deliveries = NULL, failures = NULL, crashes = NULL, releases = NULL, stalls = NULL,
        snoozes = NULL, snoozed_since = NULL, snoozed_for = NULL, suspensions = NULL, awaited = NULL
    WHERE j.seq = job_seq
    RETURNING j.id, j.queue, j.available_at, j.predecessor, j.group_name, j.has_attachments
    INTO job;
    IF job.has_attachments THEN
        PERFORM @.delete_attachments(job.queue, job_seq);
        UPDATE @.job j SET has_attachments = false WHERE j.seq = job_seq;
    END IF;
    UPDATE @.job_detail d SET result = NULL WHERE d.seq = job_seq AND d.result IS NOT NULL;
    PERFORM @.add_entry(job_seq, job.queue, job_rank, job.available_at, length(job_body), now_ms,
        job.group_name IS NOT NULL, @.is_successor(job.predecessor));
    RETURN job.id;
END $$;

-- Applies a replacing push. `remaining` is the queue's free capacity, or NULL if it is unlimited.
-- `result` is one of:
-- - PUSH_REPLACED: owner_id is the overwritten job or the new successor.
-- - EEXISTS or EFULL: the id exists, or there is no room for a successor.
-- - PUSH_RETRY: the owner changed its state concurrently, and the caller should try again.
-- - NULL: the key has no owner.
CREATE OR REPLACE FUNCTION @.replace(
    job_queue text, job_id text, job_name text, job_version int, job_rank smallint, due_at bigint,
    key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean,
    job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint,
    OUT result int, OUT owner_id text
) LANGUAGE plpgsql AS $$
DECLARE
    key_owner record;
    target bigint;
    new_seq bigint;
    owner_due_at bigint;
    owner_has_attachments boolean := false;
    was_waiting boolean := false;
BEGIN
    -- Find the owner, without locking it. A successor has the same key, but has a predecessor.
    SELECT j.seq, j.successor, j.available_at INTO key_owner FROM @.job j
    WHERE j.queue = job_queue AND j.unique_key = key AND j.state = {LIVE} AND j.predecessor IS NULL;
    IF NOT FOUND THEN
        RETURN;
    END IF;

    -- Lock the target: the successor if there is one, or else the owner.
    -- An owner with a successor stays unlocked. A worker postpones the acknowledgement of a locked
    -- job, so a steady stream of pushes could otherwise keep the owner from ever finishing.
    SELECT j.seq INTO target FROM @.job j
    WHERE j.seq = key_owner.successor AND j.predecessor = key_owner.seq AND j.state = {LIVE}
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        -- This finds no row if the owner has meanwhile ended, moved or gained a successor.
        SELECT j.seq, j.available_at, j.has_attachments
        INTO target, owner_due_at, owner_has_attachments FROM @.job j
        WHERE j.seq = key_owner.seq AND j.state = {LIVE} AND j.predecessor IS NULL
            AND j.successor IS NOT DISTINCT FROM key_owner.successor
            AND j.queue IS NOT DISTINCT FROM job_queue -- `=` could make the planner scan by queue
        FOR NO KEY UPDATE;
        -- If the due time has changed since the first SELECT, another push has just overwritten the
        -- job. Each such push locks the job's entry, and workers skip locked entries, so a steady
        -- stream of pushes could starve the job. If it is due, give the workers 5 ms to reserve it.
        PERFORM pg_sleep(0.005)
        WHERE owner_due_at <> key_owner.available_at AND owner_due_at <= now_ms;
    END IF;
    IF target IS NULL THEN
        result := {PUSH_RETRY};
        RETURN;
    END IF;
    -- Check the id again. While a SELECT above waited for its lock, another attempt of the same
    -- push may have committed.
    IF EXISTS (SELECT FROM @.job j WHERE j.id = job_id) THEN
        result := {EEXISTS};
        RETURN;
    END IF;

    -- Overwrite the target if it is still waiting. Otherwise add a successor.
    IF NOT owner_has_attachments THEN
        was_waiting := @.remove_entries(target) <> '{}';
    END IF;
    IF was_waiting THEN
        result := {PUSH_REPLACED};
        owner_id := @.overwrite(target, job_name, job_version, job_rank, due_at,
            job_header, job_body, job_group, is_tracked, max_wait, now_ms);
    ELSIF NOT owner_has_attachments
        AND NOT EXISTS (SELECT FROM @.reserved r WHERE r.seq = key_owner.seq)
    THEN
        -- The job was seen neither waiting nor reserved, so it is moving between the tables.
        result := {PUSH_RETRY};
    ELSIF remaining <= 0 THEN
        result := {EFULL};
    ELSE
        INSERT INTO @.job (queue, rank, version, available_at, enqueued_at, id, name, unique_key,
            header, body, group_name, tracked, dedup_ms, predecessor)
        VALUES (job_queue, job_rank, job_version, due_at, now_ms, job_id, job_name, key,
            job_header, job_body, job_group, is_tracked, job_dedup_ms, key_owner.seq)
        ON CONFLICT DO NOTHING RETURNING seq INTO new_seq;
        IF NOT FOUND THEN
            result := {EEXISTS};
            RETURN;
        END IF;
        -- The flag has_detail makes the code that deletes the owner look for a successor. A worker
        -- that acknowledges the owner concurrently cannot miss it: the worker conflicts with this
        -- UPDATE, and then sees the new row version or fails with a serialization error.
        UPDATE @.job j SET successor = new_seq, has_detail = true WHERE j.seq = key_owner.seq;
        PERFORM @.add_entry(new_seq, job_queue, job_rank, due_at, length(job_body), now_ms,
            job_group IS NOT NULL, successor => true);
        result := {PUSH_REPLACED};
        owner_id := job_id;
    END IF;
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
        UPDATE @.job j SET predecessor = NULL
        WHERE j.seq = ANY (successors) AND j.predecessor = ANY (owners) AND j.state = {LIVE}
        RETURNING j.seq, j.queue, j.rank, j.available_at, length(j.body) AS size,
            j.group_name IS NOT NULL AS has_group
    LOOP
        DELETE FROM @.delayed d
        WHERE d.is_successor AND d.due = job.available_at AND d.seq = job.seq;
        PERFORM @.add_entry(
            job.seq, job.queue, job.rank, job.available_at, job.size, now_ms, job.has_group);
        -- Workers read `ready` in order of due time, and resume after the last job that they took.
        -- A successor that was due a minute ago lands before that point, so make them scan from the
        -- start. A job with a group goes to `blocked` instead.
        IF job.available_at < now_ms - {LATE_MS} AND NOT job.has_group THEN
            PERFORM @.advance_scan_epoch(ARRAY[job.queue]);
        END IF;
        PERFORM @.notify_queue(job.queue, job.available_at, now_ms);
    END LOOP;
END $$;
