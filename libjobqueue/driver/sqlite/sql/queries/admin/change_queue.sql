-- SPDX-License-Identifier: MIT
--
-- Moving a waiting or dead job to another queue. The statements run in this order.

-- name: find_job_to_change
-- Checks whether a job can be moved, in which case error_code is 0.
-- params: id, now, source, target, state, seen_fence
SELECT seq,
    {unreserved_state(job)} AS reported_state,
    CASE
        -- Only a unique key can prevent the move.
        WHEN NOT ({owns_or_awaits_key(job)}) THEN 0
        -- This job or another one waits for the key, and must stay in the queue of the key's owner.
        WHEN EXISTS (
            SELECT 1
            FROM jobqueue_job waiter
            WHERE waiter.queue = job.queue
                AND waiter.unique_key = job.unique_key
                AND {is_successor(waiter)}
        ) THEN {EPENDING}
        WHEN EXISTS ({key_owner(:target, job.unique_key)}) THEN {EEXISTS}
        ELSE 0
    END AS error_code
FROM jobqueue_job job
WHERE id = :id
    AND +queue = :source -- the plus makes SQLite search by id instead of by queue
    AND state = :state
    -- A job that has run since the caller examined it may have changed its attachments.
    AND NOT (has_attachments AND CAST(fence AS INTEGER) > :seen_fence)
    AND NOT EXISTS (SELECT 1 FROM jobqueue_reserved WHERE seq = job.seq);

-- name: lower_available_at
-- Preserves the order of a group. Jobs run in the order of available_at, which waiting for a limit
-- can have raised:
--
--   job  pushed  available_at
--   A    10:00   10:05, when it was admitted
--   B    10:01   10:01, and still blocked
--
-- B would overtake A in the target, so the caller passes an :earlier_time that keeps A first.
-- params: seq, earlier_time, is_blocked
UPDATE jobqueue_job
SET available_at = :earlier_time
WHERE seq = :seq
    AND available_at > :earlier_time
    AND (:is_blocked OR {is_admitted});

-- fragment: placeholder_group
-- The coordinator's default group.
char(1)

-- name: set_job_queue
-- Assigns the job to the target, and undoes what the limits of the source have done to it.
-- params: seq, target
UPDATE jobqueue_job
SET queue = :target,
    group_name = nullif({group_without_suffix}, {placeholder_group}),
    rank = {unadmitted_rank},
    rescued = 0
WHERE seq = :seq;

-- name: set_attachments_queue
-- params: seq, target, source
UPDATE jobqueue_attachment SET queue = :target WHERE queue = :source AND seq = :seq;
