-- SPDX-License-Identifier: MIT
--
-- Lists blocked jobs, which wait for a rate or concurrency limit. Each query is a FROM clause,
-- which list.c appends to a SELECT clause of list.sql. It yields the next :limit jobs with their
-- sort keys (sort_*). The "cursor" (:after_*) is the sort key of the previous page's last job.
-- `seq` is a job's primary key, and `rank` encodes its priority.
--
-- Blocked jobs are listed by group, such as the tenant "acme". Some go ahead of the rest of their
-- group, for example a retry in a group that must run in order. block_key gives that order.
--
-- The cursor has the group's name (:after_group), but no field for "goes ahead". That is encoded in
-- its rank, with the constant RANKS, which is greater than any real rank:
--
--     job                      block_key               :after_group  :after_rank
--     goes ahead of its group  "acme"                  "acme"        rank
--     any other                "acme" and a zero byte  "acme"        rank + RANKS
--
-- {x} inserts a constant or a fragment of this file, an included file or common.sql, which explains
-- the notation.

-- include: find.sql
-- include: list.sql

-- fragment: cursor_block_key
-- The block_key of the cursor's job. Its real rank is :after_rank % RANKS.
CONCAT(:after_group, IF(:after_rank < {RANKS}, X'', X'00'))

-- fragment: page_from_blocked(condition)
-- Selects the jobs whose (block_key, rank, available_at, seq) is greater than the cursor's.
FROM (
    SELECT seq, `rank` + IF(RIGHT(block_key, 1) = X'00', {RANKS}, 0) AS sort_rank,
        available_at AS sort_time, seq AS sort_seq
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE state_or_worker = {STATE_BLOCKED} AND queue = :queue AND {condition}
        AND (block_key > {cursor_block_key} OR (block_key = {cursor_block_key}
            AND (`rank` > :after_rank % {RANKS}
                OR (`rank` = :after_rank % {RANKS} AND {is_after_cursor}))))
    ORDER BY block_key, `rank`, available_at, seq LIMIT :limit
) page
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = page.seq {join_live_worker}
ORDER BY j.group_name, sort_rank, sort_time, sort_seq

-- name: page_from_blocked
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
-- params: after_group
{page_from_blocked(TRUE)};

-- name: page_from_blocked_in_group
-- The cursor starts at the group, so only an upper bound is needed. If a limit applies to only
-- some jobs of "acme", their group is stored as "acme", the byte LANE_SEPARATOR and a suffix. The
-- bound includes these jobs.
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
-- params: after_group, group
{page_from_blocked(block_key < CONCAT(:group, CHAR({LANE_SEPARATOR} + 1)))};
