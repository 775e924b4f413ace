-- SPDX-License-Identifier: MIT
--
-- Cancelling a job. For a reserved job, only a request is stored, on which its worker acts.

-- name: find_live_job
-- params: id
SELECT job.seq,
    reservation.seq IS NOT NULL AS is_reserved,
    job.has_attachments
FROM jobqueue_job job
LEFT JOIN jobqueue_reserved reservation ON reservation.seq = job.seq
WHERE job.id = :id AND job.state = {LIVE};

-- name: cancel_waiting_job
-- params: seq, now, reason, adds_detail, keep_ms
UPDATE jobqueue_job
SET state = {DEAD},
    cancel = 0,
    rescued = 0,
    died_at = :now,
    reason = :reason,
    has_detail = has_detail OR :adds_detail,
    keep_until = CASE WHEN :keep_ms > 0 THEN :now + :keep_ms END -- NULL keeps it forever
WHERE seq = :seq;

-- name: request_cancel
-- The stronger request wins.
-- params: seq, request
UPDATE jobqueue_job SET cancel = max(cancel, :request) WHERE seq = :seq;

-- name: withdraw_cancel
-- params: seq
UPDATE jobqueue_job SET cancel = 0 WHERE seq = :seq;
