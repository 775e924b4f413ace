-- SPDX-License-Identifier: MIT
--
-- Moving jobs to another queue (jobq_queue_change in driver/interface.h).

-- name: find_job_to_change
-- The last column is the job's result.
-- params: id, now, source, target, state, fence
SELECT seq, {unreserved_state}, CASE
    WHEN NOT ({claims_key(j)}) THEN 0
    WHEN EXISTS (SELECT 1 FROM jobqueue_job s
        WHERE s.queue = j.queue AND s.unique_key = j.unique_key AND {is_successor(s)})
        THEN {EPENDING}
    WHEN EXISTS ({key_owner(:target, j.unique_key)}) THEN {EEXISTS}
    ELSE 0 END
FROM jobqueue_job j
WHERE id = :id AND +queue = :source AND state = :state
    AND NOT (has_attachments AND CAST(fence AS INTEGER) > :fence)
    AND NOT EXISTS (SELECT 1 FROM jobqueue_reserved r WHERE r.seq = j.seq);

-- name: lower_available_at
-- params: seq, available_at, is_blocked
UPDATE jobqueue_job SET available_at = :available_at
WHERE seq = :seq AND available_at > :available_at
    AND (:is_blocked OR admission & {ADMISSION_ADMITTED});

-- name: set_job_queue
-- char(1) is the internal group in which jobs without a group wait for a limit.
-- params: seq, target
UPDATE jobqueue_job
SET queue = :target, group_name = nullif({group_without_suffix}, char(1)), rank = rank | 1,
    rescued = 0
WHERE seq = :seq;

-- name: set_attachments_queue
-- params: seq, target, source
UPDATE jobqueue_attachment SET queue = :target WHERE queue = :source AND seq = :seq;
