-- SPDX-License-Identifier: MIT
--
-- Counting a queue's jobs by their reported state, and listing the queues.

-- fragment: count_jobs(condition)
(SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE queue = :queue
    AND {condition})

-- name: counts
-- The ready, the delayed and the reserved jobs are each scanned once, for their numbers and for the
-- time at which the longest-waiting job became ready. A job that is due, or whose lease has
-- expired, counts as ready.
-- params: server_start, queue
SELECT {now} AS now_ms,
    ready.total + delays.due + reserved.total - reserved.with_valid_lease AS ready_count,
    delays.total - delays.due + {count_jobs(state_or_worker = {STATE_SUCCESSOR})} AS delayed_count,
    reserved.with_valid_lease AS reserved_count,
    {count_jobs(state_or_worker = {STATE_DEAD})} AS dead_count,
    NULLIF(
        LEAST(
            IFNULL(ready.oldest, {MAX_BIGINT}),
            IF(delays.due > 0, delays.oldest, {MAX_BIGINT}),
            IFNULL(reserved.oldest_expired, {MAX_BIGINT})),
        {MAX_BIGINT}) AS oldest_ready_at,
    (SELECT capacity FROM jobqueue_capacity WHERE queue = :queue) AS queue_capacity,
    {count_jobs(state_or_worker = {STATE_BLOCKED})} AS blocked_count,
    {count_cancelled(:queue)} AS cancelled_count,
    (SELECT COUNT(*) FROM jobqueue_job j FORCE INDEX (jobqueue_job_queue)
     WHERE queue = :queue AND {is_retrying(j)}) AS retrying_count
FROM (
    SELECT COUNT(*) AS total, MIN(available_at) AS oldest
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE queue = :queue AND state_or_worker IN ({STATE_READY}, {STATE_RESCUED})
) ready, (
    SELECT COUNT(*) AS total,
        COUNT(IF(available_at <= {now}, 1, NULL)) AS due,
        MIN(available_at) AS oldest
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE queue = :queue AND state_or_worker = {STATE_DELAYED}
) delays, (
    SELECT COUNT(*) AS total,
        COUNT(IF({lease_expiry(w)} > {now}, 1, NULL)) AS with_valid_lease,
        MIN(IF({lease_expiry(w)} <= {now}, j.available_at, NULL)) AS oldest_expired
    FROM jobqueue_job j FORCE INDEX (jobqueue_job_state)
    LEFT JOIN jobqueue_worker w FORCE INDEX (PRIMARY) ON w.worker = j.state_or_worker
    WHERE j.queue = :queue AND j.state_or_worker >= {FIRST_WORKER}
) reserved;

-- ---- the backlog --------------------------------------------------------------------------------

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

-- ---- queue names --------------------------------------------------------------------------------

-- There is no table of queues: a queue exists as long as some other table mentions it.

-- fragment: queues_after_previous(all_or_distinct, limit)
-- Takes the next names from each table's index, and then the first of all those.
(SELECT {all_or_distinct} queue FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE queue > :previous
 ORDER BY queue LIMIT {limit})
UNION
(SELECT {all_or_distinct} queue FROM jobqueue_activity FORCE INDEX (PRIMARY)
 WHERE kind = {ACTIVITY_METRICS}
    AND queue > :previous
 ORDER BY queue LIMIT {limit})
UNION
(SELECT {all_or_distinct} queue FROM jobqueue_kv FORCE INDEX (PRIMARY)
 WHERE queue > :previous
 ORDER BY queue LIMIT {limit})
UNION
(SELECT {all_or_distinct} queue FROM jobqueue_journal FORCE INDEX (jobqueue_journal_queue)
 WHERE queue > :previous
 ORDER BY queue LIMIT {limit})
UNION
(SELECT queue FROM jobqueue_capacity
 WHERE queue > :previous
    AND capacity > 0
 ORDER BY queue LIMIT {limit})
ORDER BY queue LIMIT {limit}

-- name: next_queue
-- A single name needs no DISTINCT, and takes one lookup in each index.
-- params: previous
{queues_after_previous(ALL, 1)};

-- name: next_queues
-- Can be slow: with stale table statistics, DISTINCT reads the index entries of all jobs.
-- params: previous
{queues_after_previous(DISTINCT, 500)};

-- name: deferred_queues
-- The queues in which an application's transaction has left a push or signal that a worker has yet
-- to carry out. Such a request is stored as a journal message that names a job.
SELECT DISTINCT queue FROM jobqueue_journal FORCE INDEX (jobqueue_journal_job)
WHERE kind = {JOURNAL_MESSAGE}
    AND job_id IS NOT NULL;
