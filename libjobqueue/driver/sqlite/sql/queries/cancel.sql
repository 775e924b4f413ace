-- SPDX-License-Identifier: MIT
--
-- Cancelling a job and clearing a queue, for control.c. A waiting job is cancelled at once. For a
-- reserved job, a request is stored in the column `cancel`, and its worker acts on it.
--
-- `seq` is a job's primary key, and a LIVE job is neither done nor dead. has_attachments tells the
-- caller that a job has stored data, such as intermediate results. Names in braces are constants,
-- or fragments from common.sql.

-- name: find_live_job
-- params: id
SELECT job.seq,
    reservation.seq IS NOT NULL AS is_reserved,
    job.has_attachments
FROM jobqueue_job job
LEFT JOIN jobqueue_reserved reservation ON reservation.seq = job.seq
WHERE job.id = :id AND job.state = {LIVE};

-- name: cancel_waiting_job
-- has_detail says that the job has an error, history or result in another table, and :adds_detail
-- that the caller is adding one.
-- params: seq, now, reason, adds_detail, keep_ms
UPDATE jobqueue_job
SET state = {DEAD},
    cancel = 0,
    rescued = 0, -- it no longer counts as recovered from a dead worker
    died_at = :now,
    reason = :reason,
    has_detail = has_detail OR :adds_detail,
    keep_until = CASE WHEN :keep_ms > 0 THEN :now + :keep_ms END -- NULL keeps it forever
WHERE seq = :seq;

-- name: request_cancel
-- Tells the worker of a reserved job to cancel it. :request is 1 to ask the handler to stop, or 2
-- to interrupt it. The stronger request wins.
-- params: seq, request
UPDATE jobqueue_job SET cancel = max(cancel, :request) WHERE seq = :seq;

-- name: withdraw_cancel
-- params: seq
UPDATE jobqueue_job SET cancel = 0 WHERE seq = :seq;

-- name: first_waiting_job
-- Returns any one waiting job. The caller repeats this to clear the queue.
-- params: queue
SELECT job.seq, job.has_attachments
FROM (
    SELECT seq FROM jobqueue_ready WHERE queue = :queue
    UNION ALL
    SELECT seq FROM jobqueue_rescued WHERE queue = :queue -- recovered from a dead worker
    UNION ALL
    SELECT seq FROM jobqueue_delayed WHERE queue = :queue
    UNION ALL
    SELECT seq FROM jobqueue_blocked WHERE queue = :queue -- waiting for a limit
    UNION ALL
    -- A successor waits for another job to release its unique key.
    SELECT seq FROM jobqueue_job WHERE queue = :queue AND {is_successor(jobqueue_job)}
) waiting
CROSS JOIN jobqueue_job job ON job.seq = waiting.seq
LIMIT 1;
