-- SPDX-License-Identifier: MIT
--
-- Counts a queue's unfinished jobs a page at a time, so that no query takes long on a large queue
-- (stats.c). The caller pages through the ready, delayed and blocked jobs, and adds backlog_other.
--
-- Names in braces are constants of common.sql, which explains the notation.

-- name: backlog_page
-- Counts up to :limit jobs in one state. Returns the count and the last job's position in the
-- index, which the caller passes as :after_* for the next page. Returns no row after the last job.
--
-- The index sorts the jobs by block_key (the group of a job that waits for a limit), rank (the
-- priority), available_at and seq (the primary key).
-- params: queue, state, limit, after_block_key, after_rank, after_time, after_seq
SELECT COUNT(*) OVER () AS job_count, block_key, `rank`, available_at, seq
FROM (
    SELECT block_key, `rank`, available_at, seq
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE queue = :queue
        AND state_or_worker = :state
        -- (block_key, rank, available_at, seq) > (:after_*), in a form that can use the index.
        AND (block_key > :after_block_key
            OR (block_key = :after_block_key AND `rank` > :after_rank)
            OR (block_key = :after_block_key AND `rank` = :after_rank
                AND available_at > :after_time)
            OR (block_key = :after_block_key AND `rank` = :after_rank
                AND available_at = :after_time AND seq > :after_seq))
    ORDER BY block_key, `rank`, available_at, seq
    LIMIT :limit
) page
ORDER BY block_key DESC, `rank` DESC, available_at DESC, seq DESC
LIMIT 1;

-- name: backlog_other
-- Counts the few unfinished jobs in all other states at once. The row has the same shape as that of
-- backlog_page, but its position is unused.
-- params: queue
SELECT COUNT(*) AS job_count, '' AS block_key, 0 AS `rank`, 0 AS available_at, 0 AS seq
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE queue = :queue
    AND (
        state_or_worker IN (
            {STATE_RESCUED},  -- ready again after its worker died
            {STATE_SUCCESSOR} -- waits for another job's unique key
        )
        OR state_or_worker >= {FIRST_WORKER} -- reserved: the value is a worker's key
    );
