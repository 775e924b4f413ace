-- SPDX-License-Identifier: MIT
--
-- Promoting due jobs, and deleting expired jobs and unused queues.

-- name: next_due_times
SELECT (SELECT due FROM jobqueue_delayed ORDER BY due LIMIT 1) AS next_end_of_delay,
    (SELECT keep_until FROM jobqueue_job WHERE keep_until IS NOT NULL ORDER BY keep_until LIMIT 1)
        AS next_end_of_retention;

-- ---- promotion ----------------------------------------------------------------------------------

-- The three statements run in this order, and select the same rows of jobqueue_delayed.

-- fragment: has_group(entry)
EXISTS (SELECT 1 FROM jobqueue_job WHERE seq = {entry}.seq AND group_name IS NOT NULL)

-- name: due_jobs_with_group
-- The caller blocks these jobs one by one, and promote_due skips them.
-- params: now, limit
SELECT seq
FROM (
    SELECT seq FROM jobqueue_delayed WHERE due <= :now ORDER BY due, seq LIMIT :limit
) entry
WHERE {has_group(entry)};

-- name: promote_due
-- params: now, limit
INSERT OR IGNORE INTO jobqueue_ready (queue, rank, available_at, seq)
SELECT queue, rank, due AS available_at, seq
FROM (
    SELECT queue, rank, due, seq
    FROM jobqueue_delayed WHERE due <= :now ORDER BY due, seq LIMIT :limit
) entry
WHERE NOT {has_group(entry)};

-- name: delete_promoted
-- params: now, limit
DELETE FROM jobqueue_delayed
WHERE (due, seq) IN (
    SELECT due, seq FROM jobqueue_delayed WHERE due <= :now ORDER BY due, seq LIMIT :limit
);

-- ---- deleting finished jobs and unused queues ---------------------------------------------------

-- name: first_expired_job
-- params: now
SELECT seq FROM jobqueue_job WHERE keep_until <= :now ORDER BY keep_until LIMIT 1;

-- name: is_cleanup_due
-- params: now
SELECT 1 WHERE (SELECT min(check_at) FROM jobqueue_queue) <= :now;

-- The check_at of a queue that is about to be deleted.
-- constant: QUEUE_UNUSED = -1

-- fragment: is_in_use(queue)
({queue}.capacity IS NOT NULL
    OR EXISTS (SELECT 1 FROM jobqueue_job WHERE queue = {queue}.id)
    OR EXISTS (
        SELECT 1
        FROM jobqueue_activity
        WHERE kind = {ACTIVITY_METRICS}
            AND queue = {queue}.name
            AND at > :now - {ACTIVITY_RETENTION_MS}
    )
    OR EXISTS (SELECT 1 FROM jobqueue_kv WHERE queue = {queue}.id)
    OR {has_journal({queue})}
    OR {is_claimed({queue})}
    OR {queue}.wake_at <> 0
    OR {queue}.flags <> 0)

-- name: check_queues
-- Marks unused queues for deletion, and schedules the next check of the others.
-- params: now, next_check, limit
UPDATE jobqueue_queue AS q
SET check_at = CASE WHEN {is_in_use(q)} THEN :next_check ELSE {QUEUE_UNUSED} END
WHERE id IN (SELECT id FROM jobqueue_queue WHERE check_at <= :now ORDER BY check_at LIMIT :limit);

-- name: delete_unused_queues
DELETE FROM jobqueue_queue WHERE check_at = {QUEUE_UNUSED};
