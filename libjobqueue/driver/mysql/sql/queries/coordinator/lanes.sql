-- SPDX-License-Identifier: MIT
--
-- Peeking at jobs, and moving them between lanes. block_key sorts the blocked jobs:
--
--     job                          group_name      block_key
--     a retry that must run first  "acme"          "acme"
--     a normal job                 "acme"          "acme\0"
--     an export                    "acme<suffix>"  "acme<suffix>\0"

-- fragment: peeked_columns
id,
name,
header,
group_name,
admission,
(failures <> 0 OR crashes <> 0 OR releases <> 0 OR suspensions <> 0) AS was_attempted,
enqueued_at,
due_since,
{is_at_front_of_group} AS goes_first,
`rank`,
available_at,
seq

-- fragment: first_jobs_of_lanes(body)
-- Returns the first :limit blocked jobs of each :lane. The empty first SELECT lets every repetition
-- start with UNION ALL.
SELECT 0 AS lane_index, {peeked_columns}, {body} FROM jobqueue_job WHERE FALSE
[ UNION ALL (
    SELECT CAST(:lane_index AS SIGNED) AS lane_index, {peeked_columns}, {body}
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE state_or_worker = {STATE_BLOCKED}
        AND queue = :queue
        AND {is_in_group(:lane)}
    ORDER BY block_key, `rank`, available_at, seq
    LIMIT :limit
)]

-- name: blocked_peek
-- params: queue, lane_index, lane, limit
{first_jobs_of_lanes(NULL AS body)};

-- name: blocked_peek_with_bodies
-- A separate query, because the server reads a column that is mentioned even if it is not needed.
-- params: queue, lane_index, lane, limit
{first_jobs_of_lanes(body)};

-- name: admitted_peek
-- Returns admitted jobs that no worker has reserved yet, for each :admitted_rank in turn.
-- params: queue, admitted_rank, limit
SELECT 0 AS lane_index, {peeked_columns}, NULL AS body FROM jobqueue_job WHERE FALSE
[ UNION ALL (
    SELECT 0 AS lane_index, {peeked_columns}, NULL AS body
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE state_or_worker = {STATE_READY}
        AND {is_in_queue(:queue)}
        AND `rank` = :admitted_rank
        AND group_name IS NOT NULL
    LIMIT :limit
)]
LIMIT :limit;

-- name: movable_lock
-- params: seqs, queue
SELECT seq, available_at, {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND state_or_worker IN ({STATE_READY}, {STATE_BLOCKED})
    AND queue = :queue
FOR UPDATE SKIP LOCKED;

-- name: jobs_move
-- Blocks each job in its new lane, even if it was admitted.
-- params: seqs, lanes, due_times, admissions, go_first
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_BLOCKED},
    `rank` = {unadmitted_rank},
    group_name = {of_this_job(:lanes)},
    available_at = CAST({of_this_job(:due_times)} AS SIGNED),
    admission = {of_this_job(:admissions)},
    -- MySQL assigns from left to right, so this uses the new group_name.
    block_key = CONCAT(group_name, IF({of_this_job(:go_first)} = 1, X'', X'00'))
WHERE seq IN (:seqs);
