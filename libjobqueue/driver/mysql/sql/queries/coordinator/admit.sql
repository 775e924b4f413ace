-- SPDX-License-Identifier: MIT
--
-- Finding, locking and admitting the first blocked jobs of groups.

-- name: first_blocked_get
-- Returns the first :limit blocked jobs of each group. The empty first SELECT lets every repetition
-- start with UNION ALL.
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
    ORDER BY block_key, `rank`, available_at, seq
    LIMIT :limit
)];

-- name: blocked_lock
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
    block_key = X'',
    admission = :admission,
    `rank` = {admitted_rank},
    due_since = IF(due_since = 0, available_at, due_since), -- before available_at is assigned
    available_at = {now}
WHERE seq IN (:seqs);

-- name: blocked_count
-- params: queue, group
SELECT COUNT(*)
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE state_or_worker = {STATE_BLOCKED}
    AND queue = :queue
    AND {is_in_group(:group)};
