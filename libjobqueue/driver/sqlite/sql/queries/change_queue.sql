-- SPDX-License-Identifier: MIT
--
-- Moving jobs from the queue :source to the queue :target, for change_queue.c. `seq` is a job's
-- primary key. Names in braces are C constants, or fragments from common.sql.
--
-- Concurrency and rate limits count jobs by group, such as a customer. A job is "blocked" while it
-- waits for them, and "admitted" once it has passed them.

-- name: find_job_to_change
-- Checks whether a job can be moved. Returns its seq, its state, and one of:
-- - 0: it can be moved.
-- - EPENDING: it would be separated from another job with the same unique key. One of the two, the
--   "successor", waits for the other to release that key.
-- - EEXISTS: its unique key is in use in the target.
--
-- There is no row for a job that a worker has reserved.
--
-- A running job can save intermediate results (attachments). If such a job has run again since the
-- caller examined it, the caller's view is out of date, so there is no row either. The column
-- `fence` counts the job's deliveries, and :fence is the count that the caller saw.
--
-- The unary plus keeps SQLite from searching by queue instead of by id.
-- params: id, now, source, target, state, fence
SELECT seq, {unreserved_state}, CASE
    WHEN NOT ({owns_or_awaits_key(j)}) THEN 0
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
-- Jobs run in the order of their due time, available_at. Waiting for a limit can have raised that
-- time, so a job that was first in its group could fall behind the others in the target. This sets
-- the time of a blocked or admitted job back to the one that the caller has chosen.
-- params: seq, available_at, is_blocked
UPDATE jobqueue_job SET available_at = :available_at
WHERE seq = :seq AND available_at > :available_at
    AND (:is_blocked OR admission & {ADMISSION_ADMITTED});

-- name: set_job_queue
-- Assigns the job to the target, and resets what applied only in the source:
-- - group_name returns to the group of the push. If a limit covers only some jobs of a group, these
--   get a suffix so that they wait separately. A job without a group waits in the group char(1).
-- - `rank` is the priority as a sort key. Each priority has two values: an even one that puts
--   admitted jobs first, and the next odd one for all others. `| 1` selects the odd one.
-- - `rescued` marked the job as recovered from a dead worker.
-- params: seq, target
UPDATE jobqueue_job
SET queue = :target, group_name = nullif({group_without_suffix}, char(1)), rank = rank | 1,
    rescued = 0
WHERE seq = :seq;

-- name: set_attachments_queue
-- params: seq, target, source
UPDATE jobqueue_attachment SET queue = :target WHERE queue = :source AND seq = :seq;
