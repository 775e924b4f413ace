-- SPDX-License-Identifier: MIT
--
-- Pausing, restarting, cancelling and clearing. The control version counts pauses, restarts and
-- cancel requests, so that workers notice them. The generation counts only restarts. A successor is
-- a job that waits for a reserved job to release its unique key.
--
-- `seq` is a job's primary key. A LIVE job is neither done nor dead. Names in braces are constants,
-- or fragments from common.sql.

-- name: get_control_version
SELECT {control_version};

-- name: get_control
-- Returns one row for each pause that is in force. The outer join yields a row with the two
-- counters even if there is no pause.
-- params: now
SELECT :now, {control_version}, (SELECT value FROM jobqueue_control WHERE name = 'generation'),
    p.queue, p.until, p.attribution
FROM (SELECT 1)
LEFT JOIN jobqueue_pause p ON p.until = 0 OR p.until > :now
ORDER BY p.queue;

-- name: increment_control_version
INSERT INTO jobqueue_control (name, value) VALUES ('version', 1)
ON CONFLICT DO UPDATE SET value = value + 1;

-- name: increment_generation
INSERT INTO jobqueue_control (name, value) VALUES ('generation', 1)
ON CONFLICT DO UPDATE SET value = value + 1;

-- name: pause
-- The name '' means all queues, and :until = 0 means until resumed. The attribution says who paused
-- the queue, and why.
-- params: queue_name, until, attribution
INSERT OR REPLACE INTO jobqueue_pause (queue, until, attribution)
VALUES (ifnull(:queue_name, ''), :until, :attribution);

-- name: resume
-- params: queue_name
DELETE FROM jobqueue_pause WHERE queue = ifnull(:queue_name, '');

-- name: find_live_job
-- params: id
SELECT j.seq, r.seq IS NOT NULL AS is_reserved, j.has_attachments
FROM jobqueue_job j
LEFT JOIN jobqueue_reserved r ON r.seq = j.seq
WHERE j.id = :id AND j.state = {LIVE};

-- name: request_cancel
-- Tells the worker of a reserved job to cancel it. :request is 1 to ask the handler to stop, or 2
-- to interrupt it. The stronger request wins.
-- params: seq, request
UPDATE jobqueue_job SET cancel = max(cancel, :request) WHERE seq = :seq;

-- name: withdraw_cancel
-- params: seq
UPDATE jobqueue_job SET cancel = 0 WHERE seq = :seq;

-- name: cancel_waiting_job
-- Makes the job dead, to be kept for :keep_ms (0: forever). has_detail says that the job has an
-- error, history or result in another table, and :adds_detail that the caller is adding one.
-- params: seq, now, reason, adds_detail, keep_ms
UPDATE jobqueue_job
SET state = {DEAD}, cancel = 0, rescued = 0, died_at = :now, reason = :reason,
    has_detail = max(has_detail, :adds_detail),
    keep_until = CASE WHEN :keep_ms > 0 THEN :now + :keep_ms END
WHERE seq = :seq;

-- name: first_waiting_job
-- Returns any one waiting job, for clearing the queue. That includes jobs recovered from dead
-- workers (rescued) and jobs that wait for a limit (blocked). has_attachments tells the caller that
-- the job has stored data, such as intermediate results.
-- params: queue
SELECT j.seq, j.has_attachments
FROM (
    SELECT seq FROM jobqueue_ready WHERE queue = :queue
    UNION ALL SELECT seq FROM jobqueue_rescued WHERE queue = :queue
    UNION ALL SELECT seq FROM jobqueue_delayed WHERE queue = :queue
    UNION ALL SELECT seq FROM jobqueue_blocked WHERE queue = :queue
    UNION ALL SELECT seq FROM jobqueue_job s WHERE queue = :queue AND {is_successor(s)}
) e
CROSS JOIN jobqueue_job j ON j.seq = e.seq
LIMIT 1;
