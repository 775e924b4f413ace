-- SPDX-License-Identifier: MIT
--
-- Lets the code that applies concurrency and rate limits read waiting jobs without locking them
-- (peek), and move them between lanes. lanes.c runs these queries.
--
-- Jobs that share limits, such as those of the customer "acme", form a group. They are "blocked"
-- until the limits "admit" them, which makes them ready. If acme's exports have a limit of their
-- own, they move to a separate waiting line, a "lane", so that they do not hold up its other jobs.
-- Three columns give a job's place:
--
--   group_name  the lane: "acme", or "acme" with a suffix for the exports
--   block_key   sorts the blocked jobs by lane. It is normally "acme\0". A job that must go ahead
--               of the rest of its lane has "acme", which sorts first.
--   rank        the priority, as an even number if the job is admitted, and otherwise an odd one
--
-- A section in [brackets] is repeated for each element of its list parameters. The empty SELECT
-- before it lets every repetition start with UNION ALL. common.sql explains the notation, and
-- ../schema.sql the columns.

-- fragment: peeked_columns
-- What a peek returns for each job. `admission` has flags that say how the job counts against
-- limits, and `seq` is its primary key.
id, name, header, group_name, admission,
failures OR crashes OR releases OR suspensions AS was_attempted, enqueued_at,
block_key = group_name AS goes_first, `rank`, available_at, seq

-- fragment: first_jobs_of_lanes(body)
-- For each i, returns the first limits[i] blocked jobs of lanes[i]. Their lane_index is indexes[i],
-- which tells the caller which of its requests a row answers.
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
-- Returns admitted jobs that no worker has reserved yet, for each of :ranks in turn. The caller may
-- block them again, because a limit has changed or more urgent jobs have arrived.
-- params: queue, ranks, limit
SELECT 0 AS lane_index, {peeked_columns}, NULL AS body FROM jobqueue_job WHERE FALSE
[ UNION ALL (
    SELECT 0, {peeked_columns}, NULL FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE state_or_worker = {STATE_READY} AND {in_queue(:queue)} AND `rank` = :ranks
        AND group_name IS NOT NULL
    LIMIT :limit
)] LIMIT :limit;

-- name: movable_lock
-- Locks the jobs for jobs_move. The caller uses the columns to skip a job that has changed since
-- the peek, and to report the move in the journal of job events.
-- params: seqs, queue
SELECT seq, available_at, {journal_columns} FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND state_or_worker IN ({STATE_READY}, {STATE_BLOCKED}) AND queue = :queue
FOR UPDATE SKIP LOCKED;

-- name: jobs_move
-- Blocks each job in its new lane, even if it was admitted, so its rank becomes odd. Each parameter
-- is a list with one element per job, which of_this_job picks. MySQL assigns from left to right, so
-- block_key is built from the new group_name.
-- params: seqs, lanes, times, flags, go_first
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_BLOCKED}, `rank` = `rank` | 1, group_name = {of_this_job(:lanes)},
    available_at = CAST({of_this_job(:times)} AS SIGNED), admission = {of_this_job(:flags)},
    block_key = CONCAT(group_name, IF({of_this_job(:go_first)} = 1, X'', X'00'))
WHERE seq IN (:seqs);
