-- SPDX-License-Identifier: MIT
--
-- Job counts, queue names and metrics (stats.c, metrics.c).
--
-- A rescued job is one that became ready again because its worker's lease expired. A successor is a
-- job that waits for a reserved job to release its unique key. The column state_or_worker holds a
-- job's state or, for a reserved job, the primary key of its worker's row (FIRST_WORKER or higher).
-- A rank is 9 minus the priority.

-- fragment: queue_jobs
jobqueue_job FORCE INDEX (jobqueue_job_state) WHERE queue = :queue

-- fragment: reserved_jobs
jobqueue_worker w STRAIGHT_JOIN jobqueue_job j FORCE INDEX (jobqueue_job_state)
    ON j.state_or_worker = w.worker AND j.queue = :queue

-- name: counts
-- Jobs that are due and jobs whose lease has expired count as ready.
-- params: server_start, queue
SELECT {now},
    (SELECT COUNT(*) FROM {queue_jobs} AND state_or_worker IN ({STATE_READY}, {STATE_RESCUED}))
        + (SELECT COUNT(*) FROM {queue_jobs}
           AND state_or_worker = {STATE_DELAYED} AND available_at <= {now})
        + (SELECT COUNT(*) FROM {queue_jobs} AND state_or_worker >= {FIRST_WORKER}) - leased.total,
    (SELECT COUNT(*) FROM {queue_jobs} AND (state_or_worker = {STATE_SUCCESSOR}
        OR state_or_worker = {STATE_DELAYED} AND available_at > {now})),
    leased.total,
    (SELECT COUNT(*) FROM {queue_jobs} AND state_or_worker = {STATE_DEAD}),
    NULL, -- filled in by oldest_ready
    (SELECT capacity FROM jobqueue_capacity WHERE queue = :queue),
    (SELECT COUNT(*) FROM {queue_jobs} AND state_or_worker = {STATE_BLOCKED})
FROM (SELECT COUNT(*) AS total FROM {reserved_jobs} WHERE {lease_expiry(w)} > {now}) leased;

-- fragment: oldest_of_rank(rank)
-- jobqueue_job_state is sorted by rank before available_at, so the earliest time takes one index
-- lookup for each state and rank. Admitted jobs, whose times are negative, need their own.
SELECT MIN(available_at) AS ready_at FROM {queue_jobs} AND block_key = X'' AND `rank` = {rank}
    AND state_or_worker = {STATE_READY} AND available_at < 0
UNION ALL
SELECT MIN(available_at) AS ready_at FROM {queue_jobs} AND block_key = X'' AND `rank` = {rank}
    AND state_or_worker = {STATE_READY} AND available_at >= 0
UNION ALL
SELECT MIN(available_at) AS ready_at FROM {queue_jobs} AND block_key = X'' AND `rank` = {rank}
    AND state_or_worker = {STATE_RESCUED} AND available_at < 0
UNION ALL
SELECT MIN(available_at) AS ready_at FROM {queue_jobs} AND block_key = X'' AND `rank` = {rank}
    AND state_or_worker = {STATE_RESCUED} AND available_at >= 0
UNION ALL
SELECT MIN(available_at) AS ready_at FROM {queue_jobs} AND block_key = X'' AND `rank` = {rank}
    AND state_or_worker = {STATE_DELAYED} AND available_at <= {now}

-- name: oldest_ready
-- params: server_start, queue
SELECT MIN({available_time(ready_at)}) FROM (
    {oldest_of_rank(0)} UNION ALL {oldest_of_rank(1)} UNION ALL
    {oldest_of_rank(2)} UNION ALL {oldest_of_rank(3)} UNION ALL
    {oldest_of_rank(4)} UNION ALL {oldest_of_rank(5)} UNION ALL
    {oldest_of_rank(6)} UNION ALL {oldest_of_rank(7)} UNION ALL
    {oldest_of_rank(8)} UNION ALL {oldest_of_rank(9)} UNION ALL
    SELECT MIN({available_time(j.available_at)}) FROM {reserved_jobs}
    WHERE {lease_expiry(w)} <= {now}
) candidates;

-- fragment: queues_after(distinct, limit)
-- The queues that have jobs, recent metrics, a capacity, or keys or journal entries of the
-- coordinator.
(SELECT {distinct} queue FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE queue > :previous ORDER BY queue LIMIT {limit})
UNION (SELECT {distinct} queue FROM jobqueue_metric FORCE INDEX (PRIMARY)
       WHERE queue > :previous ORDER BY queue LIMIT {limit})
UNION (SELECT {distinct} queue FROM jobqueue_kv FORCE INDEX (PRIMARY)
       WHERE queue > :previous ORDER BY queue LIMIT {limit})
UNION (SELECT {distinct} queue FROM jobqueue_journal FORCE INDEX (jobqueue_journal_queue)
       WHERE queue > :previous ORDER BY queue LIMIT {limit})
UNION (SELECT queue FROM jobqueue_capacity
       WHERE queue > :previous AND capacity > 0 ORDER BY queue LIMIT {limit})
ORDER BY queue LIMIT {limit}

-- name: next_queue
-- params: previous
{queues_after(ALL, 1)};

-- name: next_queues
-- Can be slow: with stale table statistics, DISTINCT reads the index entries of all jobs.
-- params: previous
{queues_after(DISTINCT, 500)};

-- name: metrics_add
-- params: queue, minute, counter, amount
INSERT INTO jobqueue_metric (queue, minute, counter, amount)
VALUES [(:queue, :minute, :counter, :amount),]
ON DUPLICATE KEY UPDATE amount = amount + VALUES(amount);

-- name: metrics_get
-- params: queue, first_minute
SELECT minute, counter, amount FROM jobqueue_metric
WHERE queue = :queue AND minute >= :first_minute ORDER BY minute, counter;

-- name: old_metrics_delete
-- params: first_minute
DELETE FROM jobqueue_metric WHERE minute < :first_minute LIMIT 10000;
