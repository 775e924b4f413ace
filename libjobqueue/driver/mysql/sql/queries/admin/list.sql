-- SPDX-License-Identifier: MIT
--
-- Chooses the jobs for one page of a listing.
--
-- This is keyset pagination. A query yields each job's primary key (seq) and its sort key
-- (sort_rank, sort_time, sort_seq), with 0 for a part that it does not sort by. The "cursor"
-- (:after_rank, :after_time, :after_seq) is the sort key of the previous page's last job. All
-- queries get the same parameters, and use those that they need.
-- include: admin/find.sql

-- ---- the page -----------------------------------------------------------------------------------

-- The clauses that all job listings share. list.c puts them together like this:
--
--     <page_select*> FROM (<*_keys>) page <page_join> <page_order*>
--
-- All parts share one list of parameters, so they may declare unused ones.

-- name: page_select
-- params: server_start
SELECT {all_columns}, sort_rank, sort_time, sort_seq

-- name: page_select_without_large
-- params: server_start
SELECT {columns_without_large}, sort_rank, sort_time, sort_seq

-- name: page_select_without_payload
-- params: server_start
SELECT {columns_without_payload}, sort_rank, sort_time, sort_seq

-- name: page_join
-- params: server_start
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = page.seq
LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker AND {lease_expiry(w)} > {now}

-- name: page_order
-- A subquery with UNION ALL yields up to :limit jobs from each branch, so the limit applies again.
-- params: server_start, queue, limit
ORDER BY sort_rank, sort_time, sort_seq LIMIT :limit

-- name: page_order_by_group
-- For blocked jobs. Their subquery has no UNION.
ORDER BY j.group_name, sort_rank, sort_time, sort_seq

-- ---- jobs by state ------------------------------------------------------------------------------

-- name: retrying_keys
-- params: server_start, queue, limit, after_rank, after_time, after_seq
SELECT seq, 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq
FROM jobqueue_job j FORCE INDEX (jobqueue_job_queue)
WHERE queue = :queue
    AND {is_retrying(j)}
    AND seq > :after_seq
ORDER BY seq LIMIT :limit;

-- name: reserved_keys
-- params: server_start, queue, limit, after_rank, after_time, after_seq
SELECT seq, 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq
FROM jobqueue_worker w
STRAIGHT_JOIN jobqueue_job FORCE INDEX (jobqueue_job_state) ON state_or_worker = w.worker
WHERE {lease_expiry(w)} > {now}
    AND queue = :queue
    AND seq > :after_seq
ORDER BY seq LIMIT :limit;

-- fragment: is_after_cursor_by_time
(available_at > :after_time OR (available_at = :after_time AND seq > :after_seq))

-- fragment: is_after_cursor
(`rank` > :after_rank OR (`rank` = :after_rank AND {is_after_cursor_by_time}))

-- fragment: keys_in_state(state)
SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE {is_in_queue(:queue)}
    AND state_or_worker = {state}
    AND {is_after_cursor}
ORDER BY `rank`, available_at, seq LIMIT :limit

-- name: done_keys
-- params: server_start, queue, limit, after_rank, after_time, after_seq
{keys_in_state({STATE_DONE})};

-- name: ready_keys
-- params: server_start, queue, limit, after_rank, after_time, after_seq
({keys_in_state({STATE_READY})})
UNION ALL
({keys_in_state({STATE_RESCUED})})
UNION ALL
-- Delayed jobs that are due. They have only odd ranks. Naming every one lets the server seek to the
-- due jobs of each, instead of reading all delayed jobs.
(SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE {is_in_queue(:queue)}
    AND state_or_worker = {STATE_DELAYED}
    AND `rank` IN (1, 3, 5, 7, 9, 11, 13, 15, 17, 19)
    AND available_at <= {now}
    AND {is_after_cursor}
 ORDER BY `rank`, available_at, seq LIMIT :limit)
UNION ALL
-- Reserved jobs whose lease has expired.
(SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
 FROM jobqueue_worker w
 STRAIGHT_JOIN jobqueue_job FORCE INDEX (jobqueue_job_state) ON state_or_worker = w.worker
 WHERE {is_in_queue(:queue)}
    AND {lease_expiry(w)} <= {now}
    AND {is_after_cursor}
 ORDER BY `rank`, available_at, seq LIMIT :limit);

-- fragment: delayed_of_rank(rank)
(SELECT seq, 0 AS sort_rank, available_at AS sort_time, seq AS sort_seq
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE {is_in_queue(:queue)}
    AND `rank` = {rank}
    AND state_or_worker = {STATE_DELAYED}
    AND available_at > {now}
    AND {is_after_cursor_by_time}
 ORDER BY available_at, seq LIMIT :limit)

-- name: delayed_keys
-- Delayed jobs are listed by due time. The index has that order only within a rank, so each rank is
-- read separately.
-- params: server_start, queue, limit, after_rank, after_time, after_seq
{delayed_of_rank(1)} UNION ALL {delayed_of_rank(3)} UNION ALL
{delayed_of_rank(5)} UNION ALL {delayed_of_rank(7)} UNION ALL
{delayed_of_rank(9)} UNION ALL {delayed_of_rank(11)} UNION ALL
{delayed_of_rank(13)} UNION ALL {delayed_of_rank(15)} UNION ALL
{delayed_of_rank(17)} UNION ALL {delayed_of_rank(19)} UNION ALL
-- Successors also count as delayed.
(SELECT seq, 0 AS sort_rank, available_at AS sort_time, seq AS sort_seq
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE {is_in_queue(:queue)}
    AND state_or_worker = {STATE_SUCCESSOR}
    AND {is_after_cursor_by_time}
 ORDER BY available_at, seq LIMIT :limit);

-- ---- blocked jobs -------------------------------------------------------------------------------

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

-- fragment: is_after_blocked_cursor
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
    AND {is_after_blocked_cursor}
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

-- ---- dead jobs ----------------------------------------------------------------------------------

-- Every listing is sorted by ascending sort_* values. To put the newest job first, these queries
-- negate its time of death and its primary key (seq):
--
--     seq  died_at  sort_time  sort_seq
--     8    2000     -2000      -8
--     5    1000     -1000      -5

-- :reason is one cause of death, REASON_ANY_FAILURE, or this for no filter.
-- constant: ALL_REASONS = 0

-- fragment: wants_failed
:reason <> {REASON_CANCELLED}

-- fragment: wants_cancelled
:reason IN ({ALL_REASONS}, {REASON_CANCELLED})

-- fragment: has_wanted_reason
CASE :reason
    WHEN {ALL_REASONS} THEN TRUE
    WHEN {REASON_ANY_FAILURE} THEN reason <> {REASON_CANCELLED}
    ELSE reason = :reason
END

-- fragment: is_older_than_cursor(time)
({time} < -:after_time OR ({time} = -:after_time AND seq < -:after_seq))

-- fragment: belongs_on_page(time_of_death)
{has_wanted_reason}
AND {is_older_than_cursor({time_of_death})}
AND (:min_age = 0 OR {time_of_death} <= {now} - :min_age)

-- fragment: key_columns
seq, 0 AS sort_rank, -died_at AS sort_time, -seq AS sort_seq

-- name: dead_keys
-- Failed and cancelled jobs are in separate ranges of the index on (queue, category, died_at).
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
(SELECT {key_columns}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE {wants_failed}
    AND queue = :queue
    AND category = {CATEGORY_OTHER}
    AND died_at > 0 -- this category also has jobs that are not dead
    AND {belongs_on_page(died_at)}
 ORDER BY died_at DESC, seq DESC LIMIT :limit)
UNION ALL
(SELECT {key_columns}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE {wants_cancelled}
    AND queue = :queue
    AND category = {CATEGORY_CANCELLED}
    AND {belongs_on_page(died_at)}
 ORDER BY died_at DESC, seq DESC LIMIT :limit);

-- name: dead_keys_in_all_queues
-- The same with the index on (due_state, due), which spans all queues. A dead job's `due` equals
-- its died_at.
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
(SELECT {key_columns}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_due)
 WHERE {wants_failed}
    AND due_state = {STATE_DEAD}
    AND {belongs_on_page(due)}
 ORDER BY due DESC, seq DESC LIMIT :limit)
UNION ALL
(SELECT {key_columns}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_due)
 WHERE {wants_cancelled}
    AND due_state = {DUE_CANCELLED}
    AND {belongs_on_page(due)}
 ORDER BY due DESC, seq DESC LIMIT :limit);
