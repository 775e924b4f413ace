-- SPDX-License-Identifier: MIT
--
-- The backlog is counted a page at a time, so that no query takes long on a large queue.

-- name: backlog_page
-- Counts up to :limit jobs in one state. Returns the count and the last job's position in the
-- index, which the caller passes as :after_* for the next page. Returns no row after the last job.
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
            {STATE_RESCUED},
            {STATE_SUCCESSOR}
        )
        OR state_or_worker >= {FIRST_WORKER}
    );
