-- SPDX-License-Identifier: MIT
--
-- Handles a push whose unique key belongs to another job, the owner.
--
-- For example, an application pushes "reindex product 7" with on_duplicate=replace after each edit:
-- - While the first job waits, each push overwrites it.
-- - Once the job has begun its work, it must not change. The next push adds a second job, the
--   successor, which stays delayed until the owner (its predecessor) releases the key.
-- - Further pushes overwrite the successor.
--
-- A job has begun its work if it is reserved, or if it has attachments.

-- Applies a replacing push. `remaining` is the queue's free capacity, or NULL if it is unlimited.
-- push_one() in push.sql describes the other parameters. `result` is one of:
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
    target record;
BEGIN
    -- Find the owner, without locking it.
    SELECT seq, successor, available_at INTO key_owner
    FROM @.job
    WHERE queue = job_queue
        AND unique_key = key
        AND state = {LIVE}
        AND predecessor IS NULL;
    IF NOT FOUND THEN
        RETURN;
    END IF;

    target := @.lock_job_to_replace(
        job_queue, key_owner.seq, key_owner.successor, key_owner.available_at, now_ms);
    IF target.job_seq IS NULL THEN
        result := {PUSH_RETRY};
        RETURN;
    END IF;

    -- During the wait for that lock, another attempt of the same push may have committed.
    IF EXISTS (SELECT FROM @.job WHERE id = job_id) THEN
        result := {EEXISTS};
        RETURN;
    END IF;

    IF NOT target.has_saved_work THEN
        -- If the target has an entry to remove, it is still waiting.
        IF @.remove_entries(target.job_seq) <> '{}' THEN
            result := {PUSH_REPLACED};
            owner_id := @.overwrite(target.job_seq, job_name, job_version, job_rank, due_at,
                job_header, job_body, job_group, is_tracked, max_wait, now_ms);
            RETURN;
        END IF;
        -- If it is not reserved either, it is just moving between the tables.
        IF NOT EXISTS (SELECT FROM @.reserved WHERE seq = key_owner.seq) THEN
            result := {PUSH_RETRY};
            RETURN;
        END IF;
    END IF;

    -- The owner has begun its work, so the push becomes its successor.
    IF remaining <= 0 THEN
        result := {EFULL};
    ELSIF @.add_successor(key_owner.seq, job_queue, job_id, job_name, job_version, job_rank, due_at,
        key, job_header, job_body, job_group, is_tracked, job_dedup_ms, now_ms)
    THEN
        result := {PUSH_REPLACED};
        owner_id := job_id;
    ELSE
        result := {EEXISTS};
    END IF;
END $$;

-- Locks the owner's successor if there is one, or else the owner. The seen_ parameters are what the
-- caller has read from the owner's row. job_seq is the locked job, or NULL if the owner has since
-- ended, moved or gained a successor. has_saved_work says that it is an owner with attachments.
CREATE OR REPLACE FUNCTION @.lock_job_to_replace(
    job_queue text, owner_seq bigint, seen_successor bigint, seen_due_at bigint, now_ms bigint,
    OUT job_seq bigint, OUT has_saved_work boolean
) LANGUAGE plpgsql AS $$
DECLARE
    current_due_at bigint;
BEGIN
    -- An owner with a successor stays unlocked. A worker postpones the acknowledgement of a locked
    -- job, so a steady stream of pushes could otherwise keep the owner from ever finishing.
    SELECT seq INTO job_seq
    FROM @.job
    WHERE seq = seen_successor
        AND predecessor = owner_seq
        AND state = {LIVE}
    FOR NO KEY UPDATE;
    IF FOUND THEN
        has_saved_work := false;
        RETURN;
    END IF;

    SELECT seq, available_at, has_attachments
    INTO job_seq, current_due_at, has_saved_work
    FROM @.job
    WHERE seq = owner_seq
        AND state = {LIVE}
        AND predecessor IS NULL
        AND successor IS NOT DISTINCT FROM seen_successor
        AND queue IS NOT DISTINCT FROM job_queue -- `=` could make the planner scan by queue.
    FOR NO KEY UPDATE;

    -- If the due time has changed, another push has just overwritten the job. Each such push locks
    -- the job's entry, and workers skip locked entries, so a steady stream of pushes could starve
    -- the job. If it is due, give the workers 5 ms to reserve it, which needs only the entry.
    IF current_due_at <> seen_due_at AND current_due_at <= now_ms THEN
        PERFORM pg_sleep(0.005);
    END IF;
END $$;

-- ---- keeping ------------------------------------------------------------------------------------

-- Whether a job is ending, so that no push may be merged into it (JOBQ_DUPLICATE_KEEP).
CREATE OR REPLACE FUNCTION @.is_ending(
    job_queue text, job_seq bigint, cancel_request int, has_attachments boolean
) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF cancel_request > 0 THEN
        RETURN true;
    ELSIF has_attachments THEN
        RETURN EXISTS (
            SELECT FROM @.attachment
            WHERE queue = job_queue AND seq = job_seq AND key = {ENDING_KEY});
    END IF;
    RETURN false;
END $$;

-- Applies a push that does not replace. The parameters and results are those of replace(), except:
-- - PUSH_CONFLICT: owner_id is the owner, or its successor if it is ending.
-- - PUSH_STORED: the owner is ending, and the push has become its successor.
CREATE OR REPLACE FUNCTION @.keep_or_add_successor(
    job_queue text, job_id text, job_name text, job_version int, job_rank smallint, due_at bigint,
    key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean,
    job_dedup_ms bigint, remaining bigint, now_ms bigint,
    OUT result int, OUT owner_id text
) LANGUAGE plpgsql AS $$
DECLARE
    key_owner record;
BEGIN
    SELECT job.seq, job.successor,
        CASE
            WHEN NOT @.is_ending(job.queue, job.seq, job.cancel, job.has_attachments) THEN job.id
            ELSE (
                SELECT waiting.id FROM @.job AS waiting
                WHERE waiting.seq = job.successor
                    AND waiting.predecessor = job.seq
                    AND waiting.state = {LIVE})
        END AS duplicate_of
    INTO key_owner
    FROM @.job AS job
    WHERE job.queue = job_queue
        AND job.unique_key = key
        AND job.state = {LIVE}
        AND job.predecessor IS NULL;
    IF NOT FOUND THEN
        RETURN;
    ELSIF key_owner.duplicate_of IS NOT NULL THEN
        result := {PUSH_CONFLICT};
        owner_id := key_owner.duplicate_of;
        RETURN;
    END IF;

    -- Lock the owner, unless it has since ended, moved or gained a successor.
    PERFORM FROM @.job
    WHERE seq = key_owner.seq
        AND state = {LIVE}
        AND predecessor IS NULL
        AND successor IS NOT DISTINCT FROM key_owner.successor
        AND queue IS NOT DISTINCT FROM job_queue -- `=` could make the planner scan by queue.
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        result := {PUSH_RETRY};
    ELSIF remaining <= 0 THEN
        result := {EFULL};
    ELSIF @.add_successor(key_owner.seq, job_queue, job_id, job_name, job_version, job_rank, due_at,
        key, job_header, job_body, job_group, is_tracked, job_dedup_ms, now_ms)
    THEN
        result := {PUSH_STORED};
    ELSE
        result := {EEXISTS};
    END IF;
END $$;

-- ---- overwriting --------------------------------------------------------------------------------

-- An overwritten job keeps its id, enqueue time and history, and otherwise starts afresh. The
-- caller has locked it and removed its entry, so no worker can reserve it until it gets a new one.

-- Returns the job's id. The job_ parameters come from the new push.
--
-- Unless max_wait is 0, the job is not postponed beyond that long after its first push. If that was
-- at 10:00 and max_wait is five minutes, a push for 10:07 makes the job due at 10:05.
CREATE OR REPLACE FUNCTION @.overwrite(
    job_seq bigint, job_name text, job_version int, job_rank smallint, due_at bigint,
    job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, max_wait bigint,
    now_ms bigint
) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    -- Report the end of any admission before the UPDATE clears it.
    PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE});

    UPDATE @.job SET
        name = job_name,
        version = job_version,
        rank = job_rank,
        header = job_header,
        body = job_body,
        group_name = job_group,
        tracked = tracked OR is_tracked,
        available_at = CASE
            WHEN max_wait > 0 THEN least(due_at, greatest(enqueued_at + max_wait, now_ms))
            ELSE due_at
        END,
        deadline_base = @.now_ms(), -- Relative deadlines count from this time.
        -- Reset all that earlier attempts have left.
        admission = 0,
        rescued = false,
        cancel = NULL,
        deliveries = NULL,
        failures = NULL,
        crashes = NULL,
        releases = NULL,
        stalls = NULL,
        snoozes = NULL,
        suspensions = NULL,
        snoozed_since = NULL,
        snoozed_for = NULL,
        due_since = NULL,
        awaited = NULL
    WHERE seq = job_seq
    RETURNING id, queue, available_at, predecessor, group_name, has_attachments INTO job;

    -- Discard the old job's attachments and its progress (`result`).
    IF job.has_attachments THEN
        PERFORM @.delete_attachments(job.queue, job_seq);
        UPDATE @.job SET has_attachments = false WHERE seq = job_seq;
    END IF;
    UPDATE @.job_detail SET result = NULL WHERE seq = job_seq AND result IS NOT NULL;

    PERFORM @.add_entry(job_seq, job.queue, job_rank, job.available_at, length(job_body), now_ms,
        needs_admission => job.group_name IS NOT NULL,
        successor => @.is_successor(job.predecessor));
    RETURN job.id;
END $$;

-- ---- successors ---------------------------------------------------------------------------------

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
