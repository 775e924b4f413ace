-- SPDX-License-Identifier: MIT
--
-- Moving jobs from the queue :source to the queue :target, for change_queue.c. `seq` is a job's
-- primary key. Names in braces are C constants, or fragments from common.sql.
--
-- Concurrency and rate limits count jobs by group, such as a customer. A job is "blocked" while it
-- waits for them, and "admitted" once it has passed them.

-- name: find_job_to_change
-- Returns the job's seq, its state, and 0 or the reason why it cannot be moved:
-- - EPENDING: it waits for another job's unique key, or another job waits for its key.
-- - EEXISTS: its unique key is in use in the target.
-- A job that neither holds nor awaits a unique key can always be moved. There is no row for a
-- reserved job. Nor is there one for a job that has saved intermediate results (attachments) and
-- has run again since the caller read its delivery count, :fence. The unary plus keeps SQLite from
-- searching by queue instead of by id.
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
-- Sets back the due time of a blocked or admitted job, so that it keeps its place in the target.
-- Jobs are ordered by that time, and waiting for a limit can have raised it.
-- params: seq, available_at, is_blocked
UPDATE jobqueue_job SET available_at = :available_at
WHERE seq = :seq AND available_at > :available_at
    AND (:is_blocked OR admission & {ADMISSION_ADMITTED});

-- name: set_job_queue
-- Assigns the job to the target, and removes the traces of the source queue:
-- - Limits may have appended a suffix to its group, or given it the placeholder group char(1).
-- - `rank`, the priority as a sort key, is even for an admitted job. `| 1` restores the normal
--   value.
-- - `rescued` marked it as recovered from a dead worker.
-- params: seq, target
UPDATE jobqueue_job
SET queue = :target, group_name = nullif({group_without_suffix}, char(1)), rank = rank | 1,
    rescued = 0
WHERE seq = :seq;

-- name: set_attachments_queue
-- params: seq, target, source
UPDATE jobqueue_attachment SET queue = :target WHERE queue = :source AND seq = :seq;
