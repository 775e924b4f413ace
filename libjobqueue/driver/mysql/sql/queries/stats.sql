-- SPDX-License-Identifier: MIT
--
-- Counting a queue's jobs by their reported state, and listing the queues.

-- fragment: count_jobs(condition)
(SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE queue = :queue
    AND {condition})

-- fragment: count_delayed_but_due
(SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE queue = :queue
    AND state_or_worker = {STATE_DELAYED}
    AND available_at <= {now})

-- fragment: count_still_delayed
(SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE queue = :queue
    AND (state_or_worker = {STATE_SUCCESSOR}
        OR (state_or_worker = {STATE_DELAYED} AND available_at > {now})))

-- name: counts
-- params: server_start, queue
SELECT {now} AS now_ms,
    {count_jobs(state_or_worker IN ({STATE_READY}, {STATE_RESCUED}))}
        + {count_delayed_but_due}
        -- The jobs whose lease has expired:
        + {count_jobs(state_or_worker >= {FIRST_WORKER})} - with_valid_lease.total
        AS ready_count,
    {count_still_delayed} AS delayed_count,
    with_valid_lease.total AS reserved_count,
    {count_jobs(state_or_worker = {STATE_DEAD})} AS dead_count,
    NULL AS oldest_ready_at, -- the caller runs oldest_ready if any job is ready
    (SELECT capacity FROM jobqueue_capacity WHERE queue = :queue) AS queue_capacity,
    {count_jobs(state_or_worker = {STATE_BLOCKED})} AS blocked_count,
    {count_cancelled(:queue)} AS cancelled_count,
    (SELECT COUNT(*) FROM jobqueue_job j FORCE INDEX (jobqueue_job_queue)
     WHERE queue = :queue AND {is_retrying(j)}) AS retrying_count
FROM (
    SELECT COUNT(*) AS total
    FROM jobqueue_worker w
    STRAIGHT_JOIN jobqueue_job j FORCE INDEX (jobqueue_job_state)
        ON j.state_or_worker = w.worker AND j.queue = :queue
    WHERE {lease_expiry(w)} > {now}
) with_valid_lease;

-- fragment: oldest_in_state(state, rank)
-- The index is (state_or_worker, queue, block_key, rank, available_at). MIN(available_at) is a
-- single lookup only if the first four are fixed, so oldest_ready asks for each state and rank.
SELECT MIN(available_at) AS ready_at
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE queue = :queue
    AND block_key = X'' -- only blocked jobs have one
    AND `rank` = {rank}
    AND state_or_worker = {state}

-- fragment: oldest_delayed_but_due(rank)
SELECT MIN(available_at) AS ready_at
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE queue = :queue
    AND block_key = X''
    AND `rank` = {rank}
    AND state_or_worker = {STATE_DELAYED}
    AND available_at <= {now}

-- fragment: oldest_of_ranks(admitted_rank, normal_rank)
{oldest_in_state({STATE_READY}, {admitted_rank})}
UNION ALL {oldest_in_state({STATE_READY}, {normal_rank})}
UNION ALL {oldest_in_state({STATE_RESCUED}, {admitted_rank})}
UNION ALL {oldest_in_state({STATE_RESCUED}, {normal_rank})}
UNION ALL {oldest_delayed_but_due({normal_rank})}

-- name: oldest_ready
-- Returns when the longest-waiting job became ready.
-- params: server_start, queue
SELECT MIN(ready_at) FROM (
    {oldest_of_ranks(0, 1)} -- priority 9
    UNION ALL {oldest_of_ranks(2, 3)}
    UNION ALL {oldest_of_ranks(4, 5)}
    UNION ALL {oldest_of_ranks(6, 7)}
    UNION ALL {oldest_of_ranks(8, 9)}
    UNION ALL {oldest_of_ranks(10, 11)}
    UNION ALL {oldest_of_ranks(12, 13)}
    UNION ALL {oldest_of_ranks(14, 15)}
    UNION ALL {oldest_of_ranks(16, 17)}
    UNION ALL {oldest_of_ranks(18, 19)} -- priority 0
    UNION ALL
    -- The jobs whose lease has expired:
    SELECT MIN(j.available_at)
    FROM jobqueue_worker w
    STRAIGHT_JOIN jobqueue_job j FORCE INDEX (jobqueue_job_state)
        ON j.state_or_worker = w.worker AND j.queue = :queue
    WHERE {lease_expiry(w)} <= {now}
) candidates;
