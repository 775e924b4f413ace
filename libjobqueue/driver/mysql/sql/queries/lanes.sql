-- SPDX-License-Identifier: MIT
--
-- Reads waiting jobs without locking them (peek), and moves them between lanes (lanes.c). A lane is
-- the waiting line of those jobs of a group to which the same limits and pauses apply. Its name,
-- stored in group_name, is the group's name with an optional suffix. The jobs of a lane are blocked
-- until the limits admit them, that is, make them ready.
--
-- A section in [brackets] is repeated for each element of its list parameters. The empty SELECT
-- before it lets every repetition start with UNION ALL. common.sql explains the notation, and
-- ../schema.sql the columns.

-- fragment: peeked_columns
-- A blocked job's block_key is its lane's name and a zero byte. Without that byte, the job sorts
-- ahead of the rest of the lane (goes_first).
id, name, header, group_name, admission,
failures OR crashes OR releases OR suspensions AS was_attempted, enqueued_at,
block_key = group_name AS goes_first, `rank`, available_at, seq

-- fragment: first_jobs_of_lanes(body)
-- Returns the first :limits blocked jobs of each of :lanes, labelled with its element of :indexes.
SELECT 0 AS lane_index, {peeked_columns}, {body} FROM jobqueue_job WHERE FALSE
[ UNION ALL (
    SELECT CAST(:indexes AS SIGNED), {peeked_columns}, {body}
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE state_or_worker = {STATE_BLOCKED} AND queue = :queue AND {in_group(:lanes)}
    ORDER BY block_key, `rank`, available_at, seq LIMIT :limits
)]

-- name: blocked_peek
-- params: queue, indexes, lanes, limits
{first_jobs_of_lanes(NULL)};

-- name: blocked_peek_with_bodies
-- A separate query, because the server reads a column that is mentioned even if it is not needed.
-- params: queue, indexes, lanes, limits
{first_jobs_of_lanes(body)};

-- name: admitted_peek
-- Returns jobs that are admitted but not reserved yet, for each of :ranks in turn. Each priority
-- has two ranks: an even one for admitted jobs, and an odd one for all others.
-- params: queue, ranks, limit
SELECT 0 AS lane_index, {peeked_columns}, NULL AS body FROM jobqueue_job WHERE FALSE
[ UNION ALL (
    SELECT 0, {peeked_columns}, NULL FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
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
-- Blocks each job in its new lane. The parameters are parallel lists. An odd rank means "not
-- admitted", and a block_key without the zero byte sorts ahead of the rest of the lane.
-- params: seqs, lanes, times, flags, go_first
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_BLOCKED}, `rank` = `rank` | 1, group_name = {of_this_job(:lanes)},
    available_at = CAST({of_this_job(:times)} AS SIGNED), admission = {of_this_job(:flags)},
    block_key = CONCAT(group_name, IF({of_this_job(:go_first)} = 1, X'', X'00'))
WHERE seq IN (:seqs);
