-- SPDX-License-Identifier: MIT
--
-- Blocked jobs are listed by group, and then by rank, due time and seq. Some jobs are at the front
-- of their group whatever their rank, for example a retry in a group that must run in order.
-- block_key gives that order:
--
--     job                     block_key  rank  sort_rank
--     at the front of "acme"  "acme"     19    19
--     normal in "acme"        "acme\0"   1     21
--     normal in "zeta"        "zeta\0"   19    39
--
-- The "cursor" (:after_*) has the group and the sort_* values of the previous page's last job. It
-- has no field for "at the front", so sort_rank adds RANKS (20) for a normal job.

-- fragment: is_normal_job
RIGHT(block_key, 1) = X'00'

-- fragment: cursor_block_key
CONCAT(:after_group, IF(:after_rank < {RANKS}, X'', X'00'))

-- fragment: cursor_rank
:after_rank % {RANKS}

-- fragment: is_after_cursor
-- Whether (block_key, rank, available_at, seq) is greater than the cursor's.
(block_key > {cursor_block_key} OR (block_key = {cursor_block_key} AND
    (`rank` > {cursor_rank} OR (`rank` = {cursor_rank} AND
        (available_at > :after_time OR (available_at = :after_time AND
            seq > :after_seq))))))

-- fragment: blocked_keys_where(condition)
SELECT seq,
    `rank` + IF({is_normal_job}, {RANKS}, 0) AS sort_rank,
    available_at AS sort_time,
    seq AS sort_seq
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE state_or_worker = {STATE_BLOCKED}
    AND queue = :queue
    AND {condition}
    AND {is_after_cursor}
ORDER BY block_key, `rank`, available_at, seq
LIMIT :limit

-- name: blocked_keys
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
-- params: after_group
{blocked_keys_where(TRUE)};

-- name: blocked_keys_in_group
-- The first page's cursor starts at :group, so only an upper bound is needed. The lanes of "acme"
-- are named "acme\2" and a suffix, where \2 is LANE_SEPARATOR. The bound "acme\3" includes them.
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
-- params: after_group, group
{blocked_keys_where(block_key < CONCAT(:group, CHAR({LANE_SEPARATOR} + 1)))};
