-- SPDX-License-Identifier: MIT
--
-- Peeking at waiting jobs and moving them between lanes (lanes.c). A job's lane is its group_name.
-- ../schema.sql describes the columns, and common.sql defines the other names in braces.

-- fragment: peeked_jobs(index, body)
SELECT CAST({index} AS SIGNED) AS range_index, id, name, header, group_name, admission,
    failures OR crashes OR releases OR suspensions AS was_attempted, enqueued_at,
    block_key = group_name AS goes_first, `rank`, available_at, seq, {body} AS body
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)

-- fragment: peeked_lanes(body)
{peeked_jobs(0, {body})} WHERE FALSE
[ UNION ALL (
    {peeked_jobs(:indexes, {body})}
    WHERE state_or_worker = {STATE_BLOCKED} AND queue = :queue AND {in_group(:lanes)}
    ORDER BY block_key, `rank`, available_at, seq LIMIT :limits
)]

-- name: blocked_peek
-- params: queue, indexes, lanes, limits
{peeked_lanes(NULL)};

-- name: blocked_peek_with_bodies
-- A separate query, because the server reads a column that is mentioned even if it is not needed.
-- params: queue, indexes, lanes, limits
{peeked_lanes(body)};

-- name: admitted_peek
-- params: queue, ranks, limit
{peeked_jobs(0, NULL)} WHERE FALSE
[ UNION ALL (
    {peeked_jobs(0, NULL)}
    WHERE state_or_worker = {STATE_READY} AND {in_queue(:queue)} AND `rank` = :ranks
        AND group_name IS NOT NULL
    LIMIT :limit
)] LIMIT :limit;

-- name: movable_lock
-- params: seqs, queue
SELECT seq, available_at, {journal_columns} FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND state_or_worker IN ({STATE_READY}, {STATE_BLOCKED}) AND queue = :queue
FOR UPDATE SKIP LOCKED;

-- name: jobs_move
-- params: seqs, lanes, times, flags, go_first
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_BLOCKED}, `rank` = `rank` | 1, group_name = {of_this_job(:lanes)},
    available_at = CAST({of_this_job(:times)} AS SIGNED), admission = {of_this_job(:flags)},
    block_key = CONCAT(group_name, IF({of_this_job(:go_first)} = 1, X'', X'00'))
WHERE seq IN (:seqs);
