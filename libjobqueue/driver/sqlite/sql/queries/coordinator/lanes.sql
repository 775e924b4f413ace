-- SPDX-License-Identifier: MIT
--
-- Peeking at jobs, and moving them between lanes. A lane is the rows of jobqueue_blocked with the
-- same group_name.

-- fragment: peeked_columns(job, entry, lane)
-- The fields of jobq_peeked_job. `entry` is the job's index entry.
:request_index AS request_index, -- which of the caller's peeks this row answers
{job}.id,
{job}.name,
{job}.header,
{lane} AS lane,
{job}.admission,
({job}.failures OR {job}.crashes OR {job}.releases OR {job}.suspensions) AS has_run_before,
{job}.enqueued_at,
{job}.due_since,
{entry}.rank < 0 AS goes_first,
{job}.rank,
{entry}.available_at,
{entry}.seq,
CASE WHEN :with_bodies THEN {job}.body END AS body

-- name: peek_blocked
-- params: queue, request_index, limit, with_bodies, lane
SELECT {peeked_columns(job, blocked, blocked.group_name)}
FROM jobqueue_blocked blocked
CROSS JOIN jobqueue_job job ON job.seq = blocked.seq
WHERE blocked.queue = :queue AND blocked.group_name = :lane
ORDER BY blocked.rank, blocked.available_at, blocked.seq
LIMIT :limit;

-- fragment: admitted_rank_of(priority)
-- Each priority has a rank that only admitted jobs get (see the table in common.sql).
2 * ({TOP_PRIORITY} - {priority})

-- name: peek_admitted
-- Looks up each priority in turn, lowest first, and so never reads the other ready jobs.
-- params: queue, request_index, limit, with_bodies, unused_lane, below_priority
WITH RECURSIVE priorities (priority) AS (
    SELECT 0
    UNION ALL
    SELECT priority + 1 FROM priorities WHERE priority < {TOP_PRIORITY}
)
SELECT {peeked_columns(job, ready, job.group_name)}
FROM priorities
CROSS JOIN jobqueue_ready ready
    ON ready.queue = :queue AND ready.rank = {admitted_rank_of(priority)}
CROSS JOIN jobqueue_job job ON job.seq = ready.seq
WHERE priority < :below_priority AND job.group_name IS NOT NULL
LIMIT :limit;

-- name: is_as_peeked
-- Runs before a move. Returns a row if the job has not changed since the peek, which took no lock.
-- params: seq, id, lane, available_at, queue
SELECT 1
FROM jobqueue_job
WHERE seq = :seq
    AND id = :id -- a new job can get the seq of a deleted one
    AND group_name = :lane
    AND available_at = :available_at
    AND queue = :queue;

-- name: move_job
-- Assigns the job to a lane. The caller then adds it to jobqueue_blocked.
-- params: seq, lane, available_at, admission
UPDATE jobqueue_job
SET group_name = :lane,
    available_at = :available_at,
    admission = :admission,
    rank = {unadmitted_rank}
WHERE seq = :seq;
