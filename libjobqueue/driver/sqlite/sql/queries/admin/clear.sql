-- SPDX-License-Identifier: MIT
--
-- Clearing a queue.

-- name: first_waiting_job
-- Returns any one waiting job. The caller repeats this to clear the queue.
-- params: queue
SELECT job.seq, job.has_attachments
FROM (
    SELECT seq FROM jobqueue_ready WHERE queue = :queue
    UNION ALL
    SELECT seq FROM jobqueue_rescued WHERE queue = :queue
    UNION ALL
    SELECT seq FROM jobqueue_delayed WHERE queue = :queue
    UNION ALL
    SELECT seq FROM jobqueue_blocked WHERE queue = :queue
    UNION ALL
    SELECT seq FROM jobqueue_job WHERE queue = :queue AND {is_successor(jobqueue_job)}
) waiting
CROSS JOIN jobqueue_job job ON job.seq = waiting.seq
LIMIT 1;
