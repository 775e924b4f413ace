-- SPDX-License-Identifier: MIT
--
-- The queries with which an idle worker polls for work, and a client for the end of a job.

-- name: get_data_version
-- Changes when another connection commits. While it stays the same, most polls stop here.
PRAGMA data_version;

-- fragment: is_coordinator_due(queue)
{queue}.wake_at BETWEEN 1 AND :now -- its timer has expired (0 means no timer)
OR {queue}.flags & {QUEUE_HAS_RUNNABLE}
OR {has_journal({queue})}

-- name: poll_queue
-- Reads everything that can wake a worker. As one statement, it needs only one read transaction.
-- params: queue_name, include_coordinator, now
SELECT
    (
        SELECT EXISTS (SELECT 1 FROM jobqueue_ready WHERE queue = q.id)
            OR EXISTS (SELECT 1 FROM jobqueue_rescued WHERE queue = q.id)
            OR CASE
                WHEN :include_coordinator AND NOT {is_claimed(q)} THEN {is_coordinator_due(q)}
                ELSE false
            END
        FROM jobqueue_queue q
        WHERE q.name = :queue_name
    ) AS has_work,

    -- When the next delayed job of any queue is due.
    (SELECT due FROM jobqueue_delayed ORDER BY due LIMIT 1) AS next_due,

    (SELECT value FROM jobqueue_control WHERE name = 'version') AS control_version,

    (
        SELECT q.wake_at
        FROM jobqueue_queue q
        WHERE :include_coordinator
            AND q.name = :queue_name
            AND q.wake_at > :now
    ) AS next_coordinator_run;

-- name: is_job_live
-- params: id
SELECT 1 FROM jobqueue_job WHERE id = :id AND state = {LIVE};
