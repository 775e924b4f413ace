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
