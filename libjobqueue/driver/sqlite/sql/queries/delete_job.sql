-- SPDX-License-Identifier: MIT
--
-- Deleting a job. Most jobs need only the first statement. A job with a unique key or with rows in
-- other tables needs the others, in this order.

-- name: delete_simple_job
-- If this deletes nothing, the caller writes the journal entry and tries again with :is_reported.
-- params: seq, is_reported
DELETE FROM jobqueue_job
WHERE seq = :seq
    AND NOT has_detail
    AND NOT has_attachments
    AND unique_key IS NULL
    AND (:is_reported OR NOT (admission OR journaled));

-- name: release_key
-- The trigger jobqueue_key_released passes the key on to a successor.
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
