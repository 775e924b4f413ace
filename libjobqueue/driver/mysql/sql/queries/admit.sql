-- SPDX-License-Identifier: MIT
--
-- Makes jobs ready when their rate and concurrency limits allow it (admit.c).
--
-- Limits apply to groups of jobs, such as those of one customer. A job with a group is "blocked"
-- until it is "admitted". The caller knows how many jobs of each group may run, and uses these
-- queries to find, lock and admit them. `seq` is a job's primary key.
--
-- {x} inserts a constant or a fragment of SQL. common.sql explains the notation.

-- name: first_blocked_get
-- Returns the first :limit blocked jobs of each group. The section in [brackets] is repeated for
-- each group. The empty first SELECT lets every repetition start with UNION ALL.
--
-- This query locks nothing. A locked job must keep its turn, whereas one whose push is not
-- committed yet has no turn. A plain read sees only the former, but SKIP LOCKED would skip both.
-- params: queue, group_index, group, limit
SELECT 0 AS group_index, 0 AS seq FROM DUAL WHERE FALSE
[ UNION ALL (
    SELECT CAST(:group_index AS SIGNED) AS group_index, seq
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE state_or_worker = {STATE_BLOCKED}
        AND queue = :queue
        AND {is_in_group(:group)}
    -- Jobs that were put at the front of the group come first, and then priority and age decide.
    ORDER BY block_key, `rank`, available_at, seq
    LIMIT :limit
)];

-- name: blocked_lock
-- Locks those jobs from first_blocked_get that are still blocked and not locked elsewhere.
-- params: seqs, queue
SELECT seq
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND state_or_worker = {STATE_BLOCKED}
    AND queue = :queue
ORDER BY seq
FOR UPDATE SKIP LOCKED;

-- name: blocked_admit
-- params: seqs, admission
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_READY},
    block_key = X'',          -- only blocked jobs are indexed by group
    admission = :admission,   -- flags that say how the job counts against the limits
    `rank` = {admitted_rank}, -- it has waited already, so it precedes others of its priority
    available_at = {now}
WHERE seq IN (:seqs);

-- name: blocked_count
-- params: queue, group
SELECT COUNT(*)
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE state_or_worker = {STATE_BLOCKED}
    AND queue = :queue
    AND {is_in_group(:group)};
