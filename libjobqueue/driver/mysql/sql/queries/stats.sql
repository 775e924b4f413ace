-- SPDX-License-Identifier: MIT
--
-- Job counts and queue names (stats.c).
--
-- The column state_or_worker holds a job's state or, for a reserved job, the primary key of its
-- worker's row (FIRST_WORKER or higher). The less obvious states are:
-- - RESCUED: ready again, because its worker's lease expired.
-- - SUCCESSOR: waits for a reserved job to release its unique key.
-- - BLOCKED: waits for a rate or concurrency limit.
--
-- Most queries use the index jobqueue_job_state, which is (state_or_worker, queue, block_key, rank,
-- available_at, seq). block_key is empty unless the job is blocked, rank encodes the priority, and
-- seq is the primary key.
--
-- {x} inserts a constant or fragment of this file or common.sql. {lease_expiry(w)} uses the
-- parameter :server_start, because workers get time to reconnect after a restart of the server.

-- fragment: queue_jobs
jobqueue_job FORCE INDEX (jobqueue_job_state) WHERE queue = :queue

-- fragment: reserved_jobs
jobqueue_worker w STRAIGHT_JOIN jobqueue_job j FORCE INDEX (jobqueue_job_state)
    ON j.state_or_worker = w.worker AND j.queue = :queue

-- name: counts
-- Counts a queue's jobs by state. ready_count includes the jobs that maintenance is about to make
-- ready: delayed jobs that are due, and jobs whose lease has expired. The latter are computed as
-- all reserved jobs minus those with a valid lease (`leased`).
-- params: server_start, queue
SELECT {now} AS now_ms,
    (SELECT COUNT(*) FROM {queue_jobs} AND state_or_worker IN ({STATE_READY}, {STATE_RESCUED}))
        + (SELECT COUNT(*) FROM {queue_jobs}
           AND state_or_worker = {STATE_DELAYED} AND available_at <= {now})
        + (SELECT COUNT(*) FROM {queue_jobs} AND state_or_worker >= {FIRST_WORKER})
        - leased.total AS ready_count,
    (SELECT COUNT(*) FROM {queue_jobs} AND (state_or_worker = {STATE_SUCCESSOR}
        OR (state_or_worker = {STATE_DELAYED} AND available_at > {now}))) AS delayed_count,
    leased.total AS reserved_count,
    (SELECT COUNT(*) FROM {queue_jobs} AND state_or_worker = {STATE_DEAD}) AS dead_count,
    NULL AS oldest_ready_at, -- filled in by oldest_ready
    (SELECT capacity FROM jobqueue_capacity WHERE queue = :queue) AS queue_capacity,
    (SELECT COUNT(*) FROM {queue_jobs} AND state_or_worker = {STATE_BLOCKED}) AS blocked_count,
    {count_cancelled(:queue)} AS cancelled_count,
    (SELECT COUNT(*) FROM {retrying_jobs}) AS retrying_count
FROM (SELECT COUNT(*) AS total FROM {reserved_jobs} WHERE {lease_expiry(w)} > {now}) leased;

-- name: backlog_page
-- Counts the ready, delayed or blocked jobs a page at a time, so that no query takes long on a
-- large queue. A page has up to :limit jobs that meet the condition
--
--     (block_key, rank, available_at, seq) > (:lane, :rank, :time, :seq)
--
-- which is written out, because this form would not use the index. Returns the count and those four
-- columns of the last job, where the next page starts.
-- params: queue, state, limit, lane, rank, time, seq
SELECT COUNT(*) OVER (), page.* FROM (
    SELECT block_key, `rank`, available_at, seq FROM {queue_jobs} AND state_or_worker = :state
        AND (block_key > :lane OR block_key = :lane AND (`rank` > :rank OR `rank` = :rank
            AND (available_at > :time OR available_at = :time AND seq > :seq)))
    ORDER BY block_key, `rank`, available_at, seq LIMIT :limit
) page ORDER BY block_key DESC, `rank` DESC, available_at DESC, seq DESC LIMIT 1;

-- name: backlog_other
-- Counts the few unfinished jobs in all other states at once. The four constants only give the row
-- the same shape as that of backlog_page.
-- params: queue
SELECT COUNT(*), '', 0, 0, 0 FROM {queue_jobs}
    AND (state_or_worker IN ({STATE_RESCUED}, {STATE_SUCCESSOR})
        OR state_or_worker >= {FIRST_WORKER});

-- fragment: oldest_of(state, rank)
SELECT MIN(available_at) AS ready_at FROM {queue_jobs} AND block_key = X'' AND `rank` = {rank}
    AND state_or_worker = {state}

-- fragment: oldest_of_priority(admitted, normal)
-- Each priority has two ranks: `admitted` for jobs that a limit has let through, and `normal` for
-- all others. The index is sorted by rank before available_at, so finding the earliest time takes
-- one lookup for each state and rank.
{oldest_of({STATE_READY}, {admitted})} UNION ALL {oldest_of({STATE_READY}, {normal})} UNION ALL
{oldest_of({STATE_RESCUED}, {admitted})} UNION ALL {oldest_of({STATE_RESCUED}, {normal})} UNION ALL
{oldest_of({STATE_DELAYED}, {normal})} AND available_at <= {now}

-- name: oldest_ready
-- Returns when the longest-waiting job became ready. It looks at each of the ten priorities, and at
-- the jobs whose lease has expired.
-- params: server_start, queue
SELECT MIN(ready_at) FROM (
    {oldest_of_priority(0, 1)} UNION ALL {oldest_of_priority(2, 3)} UNION ALL
    {oldest_of_priority(4, 5)} UNION ALL {oldest_of_priority(6, 7)} UNION ALL
    {oldest_of_priority(8, 9)} UNION ALL {oldest_of_priority(10, 11)} UNION ALL
    {oldest_of_priority(12, 13)} UNION ALL {oldest_of_priority(14, 15)} UNION ALL
    {oldest_of_priority(16, 17)} UNION ALL {oldest_of_priority(18, 19)} UNION ALL
    SELECT MIN(j.available_at) FROM {reserved_jobs}
    WHERE {lease_expiry(w)} <= {now}
) candidates;

-- fragment: queues_after(distinct, limit)
-- The next queue names after :previous. A queue exists if it has jobs, recent metrics, a capacity,
-- limits, schedules or workflows (jobqueue_kv), or unprocessed events (jobqueue_journal).
-- `distinct` is the keyword DISTINCT or ALL.
(SELECT {distinct} queue FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE queue > :previous ORDER BY queue LIMIT {limit})
UNION (SELECT {distinct} queue FROM jobqueue_activity FORCE INDEX (PRIMARY)
       WHERE kind = {ACTIVITY_METRICS} AND queue > :previous ORDER BY queue LIMIT {limit})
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

-- name: deferred_queues
-- The queues in which an application's transaction has left a push or signal that a worker has yet
-- to carry out. Such a request is stored as a journal message that names a job.
SELECT DISTINCT queue FROM jobqueue_journal FORCE INDEX (jobqueue_journal_job)
WHERE kind = {JOURNAL_MESSAGE} AND job_id IS NOT NULL;
