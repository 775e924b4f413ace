-- SPDX-License-Identifier: MIT
--
-- Looks up a job by id, and lists the jobs of one state a page at a time (list.c).
--
-- The file has three parts: the columns of a job, the lookup, and the listings.
--
-- {UPPER_CASE} is a constant, and {lower_case} inserts a fragment of this file or common.sql. These
-- columns decide what is listed (../schema.sql describes all):
--
--     seq              the primary key
--     state_or_worker  a STATE_* constant, or the key of the worker that has reserved the job
--     block_key        empty unless the job is "blocked": it waits for a rate or concurrency limit
--     rank             the priority as a sort key: 1, 3, ... 19 for the priorities 9 to 0. A job
--                      that a limit has let through goes first, with the even number below.
--
-- Most listings use the index jobqueue_job_state: (state_or_worker, queue, block_key, rank,
-- available_at, seq). The fragment in_queue fixes its second and third column.

-- ---- the columns of a job -----------------------------------------------------------------------

-- fragment: job_columns(header, body, error, history, result, omitted_bytes)
-- The columns that jobq__sql_read_job() reads. Jobs that are due and jobs whose lease has expired
-- are reported as ready, even before maintenance has moved them.
j.queue,
IF(w.worker IS NULL, {unreserved_state}, {RESERVED}), -- the state; `w` is from join_live_worker
j.rank, j.available_at, j.id, j.name, j.version, j.unique_key, {counter_columns}, j.died_at,
j.reason, j.rescued, w.id, {lease_expiry(w)}, j.cancel,
{header}, {body}, {error}, {history}, {result},
-- When a finished job will be deleted.
CASE j.state_or_worker WHEN {STATE_DONE} THEN j.due
                       WHEN {STATE_DEAD} THEN j.keep_until END,
j.group_name, j.admission, j.journaled, j.tracked, j.dedup_ms,
-- Whether the job owns its unique key, or is the "successor" that waits for it.
CASE j.key_state WHEN {KEY_OWNER} THEN {UNIQUE_OWNER}
                 WHEN {KEY_SUCCESSOR} THEN {UNIQUE_SUCCESSOR} END,
j.block_key = j.group_name, -- whether it goes ahead of its group (see "blocked jobs" below)
j.has_attachments, j.awaited, j.seq, {omitted_bytes}

-- fragment: columns_without_large
-- Leaves out a large body or result, and reports the size of the omitted body.
{job_columns(j.header, IF(LENGTH(j.body) > {LARGE_BYTES}, NULL, j.body), j.error, j.history,
    IF(j.state_or_worker = {STATE_DONE} AND LENGTH(j.result) > {LARGE_BYTES}, NULL, j.result),
    IF(LENGTH(j.body) > {LARGE_BYTES}, LENGTH(j.body), 0))}

-- fragment: join_live_worker
-- `w` is NULL unless a worker with a valid lease has reserved the job. lease_expiry uses
-- :server_start, because every worker gets time to reconnect after the server restarts.
LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker AND {lease_expiry(w)} > {now}

-- ---- looking up one job -------------------------------------------------------------------------

-- name: job_find
-- params: server_start, id, queue
SELECT {job_columns(j.header, j.body, j.error, j.history, j.result, 0)}
FROM jobqueue_job j {join_live_worker}
WHERE j.id = :id AND (:queue IS NULL OR j.queue = :queue);

-- name: job_find_without_large
-- params: server_start, id, queue
SELECT {columns_without_large}
FROM jobqueue_job j {join_live_worker}
WHERE j.id = :id AND (:queue IS NULL OR j.queue = :queue);

-- ---- the parts of every listing -----------------------------------------------------------------

-- list.c builds a listing from a page_select* clause and the page_from_* clause of a state:
--
--     SELECT <job columns>, <sort key>
--     FROM (<the next :limit sort keys, from an index>) page JOIN <the rows of those jobs>
--
-- This is keyset pagination. The sort key is (sort_rank, sort_time, sort_seq), with 0 for a part
-- that a listing does not sort by. The "cursor" (:after_rank, :after_time, :after_seq) is the key
-- of the previous page's last job.
--
-- list.c passes parameters by position, so a clause may declare some that it does not use.

-- name: page_select
-- params: server_start
SELECT {job_columns(j.header, j.body, j.error, j.history, j.result, 0)},
    sort_rank, sort_time, sort_seq

-- name: page_select_without_large
-- params: server_start
SELECT {columns_without_large}, sort_rank, sort_time, sort_seq

-- name: page_select_without_payload
-- params: server_start
SELECT {job_columns(NULL, NULL, NULL, NULL, NULL, 0)}, sort_rank, sort_time, sort_seq

-- fragment: join_page_jobs
-- Follows the derived table `page`, which has the sort keys.
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = page.seq {join_live_worker}
ORDER BY sort_rank, sort_time, sort_seq LIMIT :limit

-- fragment: is_after_cursor
(available_at > :after_time OR (available_at = :after_time AND seq > :after_seq))

-- fragment: next_in_delivery_order
-- Ends a WHERE clause, and selects the next page in the order in which workers would get the jobs.
(`rank` > :after_rank OR (`rank` = :after_rank AND {is_after_cursor}))
ORDER BY `rank`, available_at, seq LIMIT :limit

-- ---- ready and delayed jobs ---------------------------------------------------------------------

-- name: page_from_ready
-- Four kinds of job count as ready: ready jobs, those rescued from a dead worker, delayed jobs that
-- are due, and reserved jobs whose lease has expired.
--
-- The condition `rank IN (1, 3, ...)` is true for every delayed job. The index is sorted by rank
-- before available_at, and naming each rank lets the server seek to the due jobs instead of reading
-- all delayed jobs.
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    (SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
     WHERE {in_queue(:queue)} AND state_or_worker = {STATE_READY} AND {next_in_delivery_order})
    UNION ALL
    (SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
     WHERE {in_queue(:queue)} AND state_or_worker = {STATE_RESCUED} AND {next_in_delivery_order})
    UNION ALL
    (SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
     WHERE {in_queue(:queue)} AND state_or_worker = {STATE_DELAYED}
        AND `rank` IN (1, 3, 5, 7, 9, 11, 13, 15, 17, 19) AND available_at <= {now}
        AND {next_in_delivery_order})
    UNION ALL
    (SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_worker w
     STRAIGHT_JOIN jobqueue_job FORCE INDEX (jobqueue_job_state) ON state_or_worker = w.worker
     WHERE {in_queue(:queue)} AND {lease_expiry(w)} <= {now} AND {next_in_delivery_order})
) page {join_page_jobs};

-- fragment: delayed_of_rank(rank)
-- jobqueue_job_state is in order of time only within a rank, so each rank is read separately.
(SELECT seq, 0 AS sort_rank, available_at AS sort_time, seq AS sort_seq
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE {in_queue(:queue)} AND `rank` = {rank} AND state_or_worker = {STATE_DELAYED}
    AND available_at > {now} AND {is_after_cursor}
 ORDER BY available_at, seq LIMIT :limit)

-- name: page_from_delayed
-- Lists delayed jobs by due time, including those that wait for a unique key (successors).
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    {delayed_of_rank(1)} UNION ALL {delayed_of_rank(3)} UNION ALL
    {delayed_of_rank(5)} UNION ALL {delayed_of_rank(7)} UNION ALL
    {delayed_of_rank(9)} UNION ALL {delayed_of_rank(11)} UNION ALL
    {delayed_of_rank(13)} UNION ALL {delayed_of_rank(15)} UNION ALL
    {delayed_of_rank(17)} UNION ALL {delayed_of_rank(19)} UNION ALL
    (SELECT seq, 0 AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
     WHERE {in_queue(:queue)} AND state_or_worker = {STATE_SUCCESSOR} AND {is_after_cursor}
     ORDER BY available_at, seq LIMIT :limit)
) page {join_page_jobs};

-- ---- blocked jobs -------------------------------------------------------------------------------

-- Blocked jobs are listed by group, such as the tenant "acme". Some go ahead of the rest of their
-- group, for example a retry in a group that must run in order. block_key gives that order.
--
-- The cursor has the group's name (:after_group), but no field for "goes ahead". That is encoded in
-- its rank, with the constant RANKS, which is greater than any real rank:
--
--     job                      block_key               :after_group  :after_rank
--     goes ahead of its group  "acme"                  "acme"        rank
--     any other                "acme" and a zero byte  "acme"        rank + RANKS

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

-- ---- reserved, retrying and done jobs -----------------------------------------------------------

-- name: page_from_reserved
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    SELECT seq, 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq
    FROM jobqueue_worker w
    STRAIGHT_JOIN jobqueue_job FORCE INDEX (jobqueue_job_state) ON state_or_worker = w.worker
    WHERE {lease_expiry(w)} > {now} AND queue = :queue AND seq > :after_seq
    ORDER BY seq LIMIT :limit
) page {join_page_jobs};

-- name: page_from_retrying
-- retrying_jobs is a table and a WHERE clause, for the jobs that wait for another try.
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    SELECT seq, 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq
    FROM {retrying_jobs} AND seq > :after_seq ORDER BY seq LIMIT :limit
) page {join_page_jobs};

-- name: page_from_done
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE {in_queue(:queue)} AND state_or_worker = {STATE_DONE} AND {next_in_delivery_order}
) page {join_page_jobs};

-- ---- dead jobs, which have failed for good or were cancelled ------------------------------------

-- fragment: dead(index, condition, time)
-- Selects a page of dead jobs. `time` is the column by which `index` sorts dead jobs. The sort key
-- is negated to list the newest job first.
--
-- The filter :reason is one reason, 0 for all jobs, or REASON_ANY_FAILURE for all but the cancelled
-- ones. The IN list has the values of that filter which select the row.
(SELECT seq, 0 AS sort_rank, -died_at AS sort_time, -seq AS sort_seq
 FROM jobqueue_job FORCE INDEX ({index})
 WHERE {condition}
    AND :reason IN (0, reason, IF(reason = {REASON_CANCELLED}, 0, {REASON_ANY_FAILURE}))
    AND ({time} < -:after_time OR ({time} = -:after_time AND seq < -:after_seq))
    AND (:min_age = 0 OR {time} <= {now} - :min_age)
 ORDER BY {time} DESC, seq DESC LIMIT :limit)

-- name: page_from_dead
-- The index begins with (queue, category, died_at). The first branch reads failed jobs, which share
-- CATEGORY_OTHER with live jobs (died_at = 0). The second reads cancelled jobs. The conditions on
-- :reason skip a branch that cannot match.
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
FROM (
    {dead(jobqueue_job_queue, :reason <> {REASON_CANCELLED}
        AND queue = :queue AND category = {CATEGORY_OTHER} AND died_at > 0, died_at)}
    UNION ALL
    {dead(jobqueue_job_queue, :reason IN (0, {REASON_CANCELLED})
        AND queue = :queue AND category = {CATEGORY_CANCELLED}, died_at)}
) page {join_page_jobs};

-- name: page_from_dead_in_all_queues
-- The same two branches on an index that spans all queues: (due_state, due). For a dead job, `due`
-- is when it died, and due_state tells failed from cancelled jobs.
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
FROM (
    {dead(jobqueue_job_due, :reason <> {REASON_CANCELLED} AND due_state = {STATE_DEAD}, due)}
    UNION ALL
    {dead(jobqueue_job_due, :reason IN (0, {REASON_CANCELLED}) AND due_state = {DUE_CANCELLED},
        due)}
) page {join_page_jobs};
