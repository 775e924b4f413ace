-- SPDX-License-Identifier: MIT
--
-- Creating a flow or signalling a job in the application's transaction.

-- name: tx_capacity_get
SELECT capacity FROM ~.jobqueue_capacity WHERE queue = ?;

-- name: tx_size_get
-- Counts the jobs that occupy a queue's capacity: those that are not done, minus cancelled ones.
SELECT not_done.total - (
    SELECT COUNT(*) FROM ~.jobqueue_job FORCE INDEX (jobqueue_job_queue)
    WHERE queue = not_done.queue_name
        AND died_at > 0
        AND reason = {REASON_CANCELLED}
) AS size
FROM (
    SELECT COUNT(*) AS total,
        MIN(queue) AS queue_name -- for the subquery above, because the name is bound only once
    FROM ~.jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE queue = ?
        AND (state_or_worker >= {FIRST_WORKER}
            OR state_or_worker IN ({STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED}, {STATE_DEAD},
                {STATE_SUCCESSOR}, {STATE_BLOCKED}))
) not_done;

-- fragment: binary_parameter
-- Binary values arrive as text of the form \x0a1b.
UNHEX(SUBSTRING(?, 3))

-- name: tx_key_get
SELECT HEX(value) FROM ~.jobqueue_kv WHERE queue = ? AND name = {binary_parameter};

-- name: tx_keys_add
-- The caller appends one tx_keys_add_row for each key.
INSERT INTO ~.jobqueue_kv (queue, name, value) VALUES;

-- name: tx_keys_add_row
(?, {binary_parameter}, {binary_parameter});

-- name: tx_key_swap
-- Compare and swap: writes the value if the key is new, or if its value equals the last parameter.
INSERT INTO ~.jobqueue_kv (queue, name, value)
VALUES (?, {binary_parameter}, {binary_parameter})
ON DUPLICATE KEY UPDATE value = IF(value = {binary_parameter}, VALUES(value), value);

-- name: tx_key_get_latest
-- Shows whether tx_key_swap has written its value. A locking read sees the current row instead of
-- the transaction's snapshot. The key exists by then, so InnoDB locks only that row, and no gap.
SELECT HEX(value) FROM ~.jobqueue_kv WHERE queue = ? AND name = {binary_parameter}
LOCK IN SHARE MODE;

-- name: tx_message_add
-- For a message, `mark` is the time at which it was written.
INSERT INTO ~.jobqueue_journal (queue, kind, mark, job_id, data)
VALUES (?, {JOURNAL_MESSAGE}, {now}, ?, {binary_parameter});

-- name: tx_job_queue_get
-- Finds the queue of a job that is not done. If tx_message_add has requested the job's push and no
-- worker has carried it out yet, the job is found in the journal instead.
SELECT CONVERT(queue USING utf8mb4) AS queue, state_or_worker = {STATE_DEAD} AS is_dead
FROM ~.jobqueue_job
WHERE id = ?
    AND state_or_worker <> {STATE_DONE}
UNION ALL
SELECT CONVERT(queue USING utf8mb4) AS queue, 0 AS is_dead
FROM ~.jobqueue_journal FORCE INDEX (jobqueue_journal_job)
WHERE kind = {JOURNAL_MESSAGE}
    AND job_id = ?
LIMIT 1;
