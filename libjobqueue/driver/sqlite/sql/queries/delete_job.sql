-- SPDX-License-Identifier: MIT
--
-- Deleting a job, for job.c. Most jobs need only the first statement. A job with a unique key or
-- with rows in other tables needs the others, in this order. `seq` is the job's primary key.

-- name: delete_simple_job
-- A job's end must be reported if it counts against a limit (`admission` is not 0), or belongs to a
-- batch or chain (`journaled`). If this deletes nothing, the caller therefore writes that report
-- (report_change.sql), and tries again with :is_reported = 1.
-- params: seq, is_reported
DELETE FROM jobqueue_job
WHERE seq = :seq
    AND NOT has_detail      -- it has no error, history or result
    AND NOT has_attachments -- it has no saved intermediate results or signals
    AND unique_key IS NULL
    AND (:is_reported OR NOT (admission OR journaled));

-- name: release_key
-- Gives up the job's unique key, which keeps duplicates of the job out of the queue. If another job
-- waits for the key, the trigger jobqueue_key_released makes that job the owner.
-- params: seq
UPDATE jobqueue_job AS job
SET key_state = {KEY_RELEASED}
WHERE seq = :seq AND {owns_or_awaits_key(job)};

-- name: delete_error
-- params: seq
DELETE FROM jobqueue_error WHERE seq = :seq;

-- name: delete_history
-- params: seq
DELETE FROM jobqueue_history WHERE seq = :seq;

-- name: delete_result
-- params: seq
DELETE FROM jobqueue_result WHERE seq = :seq;

-- name: delete_job
-- Few jobs have attachments. If this leaves the job in place, the caller deletes its attachments,
-- clears the flag and runs the statement again.
-- params: seq
DELETE FROM jobqueue_job WHERE seq = :seq AND NOT has_attachments;
