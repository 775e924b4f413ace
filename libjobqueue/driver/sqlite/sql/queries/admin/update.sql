-- SPDX-License-Identifier: MIT
--
-- Retrying a job, running it now or deleting it. find_job_to_update checks the action. For a retry,
-- the other queries then run in order.

-- name: find_job_to_update
-- Finds the job :id, unless a worker has reserved it. error_code is 0 if :action is allowed.
-- params: id, now, action, state_mask, only_plain, seen_fence
SELECT seq,
    state,
    CASE
        WHEN :only_plain AND (journaled OR has_attachments) THEN {EPENDING}
        WHEN :action = {UPDATE_DELETE} THEN 0
        -- The job's retention has ended, so it only awaits its deletion.
        WHEN keep_until BETWEEN 1 AND :now THEN {ELIMIT}
        -- Another job took the unique key after this job died, or this job is its successor.
        WHEN id <> ({key_owner(j.queue, j.unique_key)})
            AND (state = {DEAD} OR {is_successor(j)}) THEN {EEXISTS}
        -- The job waits for a message or child job, so it cannot simply run now.
        WHEN state = {LIVE} AND awaited IS NOT NULL THEN {EINVAL}
        ELSE 0
    END AS error_code
FROM jobqueue_job j
WHERE id = :id
    AND :state_mask & (1 << {unreserved_state(j)})
    -- The job has not run since the caller read it.
    AND CAST(fence AS INTEGER) <= :seen_fence
    AND NOT EXISTS (SELECT 1 FROM jobqueue_reserved r WHERE r.seq = j.seq);

-- name: edit_job
-- params: seq, header, body
UPDATE jobqueue_job
SET header = :header,
    body = :body,
    has_detail = 1 -- the caller adds the edit to its history
WHERE seq = :seq;

-- name: use_capacity
-- A dead job still counts against the capacity, unless it was cancelled.
-- params: seq
UPDATE jobqueue_queue
SET remaining = remaining - 1
WHERE id = (SELECT queue FROM jobqueue_job WHERE seq = :seq AND reason = {REASON_CANCELLED})
    AND remaining > 0;

-- name: retry_dead_job
-- Makes the job look as if it had just been pushed. A job that was cancelled before it started
-- keeps a due time that is still ahead.
-- params: seq, now
UPDATE jobqueue_job
SET state = {LIVE},
    available_at = CASE
        WHEN reason = {REASON_CANCELLED} AND failures + crashes + releases + suspensions = 0
            THEN max(available_at, :now)
        ELSE :now
    END,
    deadline_base = :now,
    key_state = {KEY_OWNED}, -- it takes its unique key back
    reason = 0,
    died_at = NULL,
    keep_until = NULL,
    group_name = {group_without_suffix},
    rank = {unadmitted_rank},
    {set_never_run}
WHERE seq = :seq;
