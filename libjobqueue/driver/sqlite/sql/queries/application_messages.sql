-- SPDX-License-Identifier: MIT
--
-- Appending a message to the journal in the application's transaction.

-- name: tx_job_queue_get
-- Finds the queue to which a signal for a job must go: that of the job, unless it is done, or that
-- of an unprocessed message about the job.
-- params: job_id, same_job_id
SELECT (SELECT name FROM jobqueue_queue WHERE id = found.queue) AS name, is_dead
FROM (
    SELECT queue, state = {DEAD} AS is_dead
    FROM jobqueue_job
    WHERE id = CAST(:job_id AS TEXT) AND state <> {DONE}

    UNION ALL

    SELECT queue, 0 AS is_dead
    FROM jobqueue_journal
    WHERE kind = {JOURNAL_MESSAGE} AND job_id = CAST(:same_job_id AS TEXT)
) AS found;

-- name: tx_message_add
-- params: queue_name, job_id, data
INSERT INTO jobqueue_journal (queue, kind, mark, job_id, data) VALUES (
    (SELECT id FROM jobqueue_queue WHERE name = :queue_name),
    {JOURNAL_MESSAGE},
    (SELECT now FROM jobqueue_clock), -- the `mark` of a message is the time of sending
    CAST(:job_id AS TEXT),
    CAST(:data AS BLOB)
);
