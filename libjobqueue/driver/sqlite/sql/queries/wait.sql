-- SPDX-License-Identifier: MIT
--
-- The checks of a client that waits for jobs.

-- name: get_data_version
-- Changes when another connection commits.
PRAGMA data_version;

-- name: poll_queue
-- Checks for work, the next due time, and the control version (a counter of pauses, restarts and
-- cancel requests). As one statement, it needs only one read transaction. Work is a ready job, or
-- with :include_rounds a reason to run the coordinator. next_round is the time of its next timer.
-- params: queue_name, include_rounds, now
SELECT (
        SELECT EXISTS (SELECT 1 FROM jobqueue_ready WHERE queue = q.id)
            OR EXISTS (SELECT 1 FROM jobqueue_rescued WHERE queue = q.id)
            OR CASE WHEN :include_rounds AND NOT {is_claimed(q)} THEN
                q.wake_at BETWEEN 1 AND :now OR q.flags & {QUEUE_HAS_RUNNABLE} OR {has_journal(q)}
            ELSE false END
        FROM jobqueue_queue q WHERE q.name = :queue_name
    ) AS has_work,
    (SELECT due FROM jobqueue_delayed ORDER BY due LIMIT 1) AS next_due,
    {control_version},
    (
        SELECT q.wake_at FROM jobqueue_queue q
        WHERE :include_rounds AND q.name = :queue_name AND q.wake_at > :now
    ) AS next_round;

-- name: is_job_live
-- Returns a row if the job is neither done nor dead.
-- params: id
SELECT 1 FROM jobqueue_job WHERE id = :id AND state = {LIVE};
