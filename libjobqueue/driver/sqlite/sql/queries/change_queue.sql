-- SPDX-License-Identifier: MIT
--
-- Moving jobs from the queue :source to the queue :target, for change_queue.c. `seq` is a job's
-- primary key. Names in braces are C constants, or fragments from common.sql.

-- name: find_job_to_change
-- Returns the job's seq, its state, and 0 or the reason why it cannot be moved:
-- - EPENDING: it waits for another job's unique key, or another job waits for its key.
-- - EEXISTS: its unique key is in use in the target.
-- There is no row for a reserved job, or for a job with stored steps (attachments) that has run
-- since the caller read its delivery counter, the fence. The unary plus keeps SQLite from searching
-- by queue instead of by id.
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
-- Waiting for a limit can have raised available_at, by which jobs are ordered. The caller supplies
-- the time that keeps the job's place in the target.
-- params: seq, available_at, is_blocked
UPDATE jobqueue_job SET available_at = :available_at
WHERE seq = :seq AND available_at > :available_at
    AND (:is_blocked OR admission & {ADMISSION_ADMITTED});

-- name: set_job_queue
-- Also removes what the limits of the source have added to the job: the suffix of its group, the
-- internal group char(1) for jobs without one, and the even rank of a job that has passed a limit.
-- params: seq, target
UPDATE jobqueue_job
SET queue = :target, group_name = nullif({group_without_suffix}, char(1)), rank = rank | 1,
    rescued = 0
WHERE seq = :seq;

-- name: set_attachments_queue
-- params: seq, target, source
UPDATE jobqueue_attachment SET queue = :target WHERE queue = :source AND seq = :seq;
