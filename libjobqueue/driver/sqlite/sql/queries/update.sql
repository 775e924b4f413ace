-- SPDX-License-Identifier: MIT
--
-- An operator's actions on a job: retry it, run it now, or delete it. update.c first checks the
-- action with find_job_to_update. For a retry, it then runs the other queries in order.
--
-- `seq` is the job's primary key. A LIVE job is unfinished, and a DEAD one has failed permanently.
-- Names in braces are C constants, or fragments from common.sql.

-- name: find_job_to_update
-- Finds the job :id, unless a worker has reserved it. error_code is 0 if :action is allowed.
-- params: id, now, action, state_mask, only_plain, seen_fence
SELECT seq,
    state,
    CASE
        -- With :only_plain, the caller handles two kinds of jobs separately: members of a batch or
        -- chain (`journaled`), and jobs with saved intermediate results (attachments).
        WHEN :only_plain AND (journaled OR has_attachments) THEN {EPENDING}
        WHEN :action = {UPDATE_DELETE} THEN 0
        -- The job's retention has ended, so it only awaits its deletion.
        WHEN keep_until BETWEEN 1 AND :now THEN {ELIMIT}
        -- Another job owns the unique key. Either it took the key after this job died, or this job
        -- is its "successor", which was pushed to run after it.
        WHEN id <> ({key_owner(j.queue, j.unique_key)})
            AND (state = {DEAD} OR {is_successor(j)}) THEN {EEXISTS}
        -- The job waits for a message or child job, so it cannot simply run now.
        WHEN state = {LIVE} AND awaited IS NOT NULL THEN {EINVAL}
        ELSE 0
    END AS error_code
FROM jobqueue_job j
WHERE id = :id
    -- The mask has a bit for each state that the caller accepts, such as DELAYED or DEAD.
    AND :state_mask & (1 << {unreserved_state(j)})
    -- The job has not run since the caller read it: `fence` grows with each delivery.
    AND CAST(fence AS INTEGER) <= :seen_fence
    AND NOT EXISTS (SELECT 1 FROM jobqueue_reserved r WHERE r.seq = j.seq);

-- name: edit_job
-- Replaces the payload, if the operator has edited it.
-- params: seq, header, body
UPDATE jobqueue_job
SET header = :header,
    body = :body,
    has_detail = 1 -- the job has rows in other tables: the caller adds the edit to its history
WHERE seq = :seq;

-- name: use_capacity
-- A queue can have a capacity, a maximum number of jobs, of which `remaining` are free. A dead job
-- keeps its place unless it was cancelled. Only the retry of a cancelled job thus takes a new one.
-- params: seq
UPDATE jobqueue_queue
SET remaining = remaining - 1
WHERE id = (SELECT queue FROM jobqueue_job WHERE seq = :seq AND reason = {REASON_CANCELLED})
    AND remaining > 0;

-- name: retry_dead_job
-- Makes the job look as if it had just been pushed.
-- params: seq, now
UPDATE jobqueue_job
SET state = {LIVE},
    available_at = :now,
    deadline_base = :now, -- relative deadlines, such as the expiry, start again
    key_state = {KEY_OWNED}, -- it takes its unique key back
    reason = 0,
    died_at = NULL,
    keep_until = NULL,
    -- The job must pass its concurrency and rate limits again. They may have moved it from its
    -- group ("customer-7") to a subgroup (that customer's exports), by appending a suffix.
    group_name = {group_without_suffix},
    -- They may also have moved it ahead of the other jobs of its priority.
    rank = {unadmitted_rank},
    {set_never_run}
WHERE seq = :seq;
