-- SPDX-License-Identifier: MIT
--
-- Chooses the jobs for one page of a listing.
--
-- This is keyset pagination. A query yields each job's primary key (seq) and its sort key
-- (sort_rank, sort_time, sort_seq), with 0 for a part that it does not sort by. The "cursor"
-- (:after_rank, :after_time, :after_seq) is the sort key of the previous page's last job. All
-- queries get the same parameters, and use those that they need.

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
