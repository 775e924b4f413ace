-- SPDX-License-Identifier: MIT
--
-- Counts a queue's unfinished jobs in pages, so that no call takes long even with millions of jobs.
--
-- Every query returns the number of jobs on its page and the sort key of the last one: group_name,
-- rank, time and seq. Parts of the key that a table lacks are '' or 0. The caller passes the key
-- back as :after_... to count the next page.
--
-- An empty page returns no row.

-- name: count_ready_page
-- params: queue, limit, after_time, after_seq, after_rank
WITH page AS (
    SELECT '' AS group_name, rank, available_at AS time, seq
    FROM jobqueue_ready
    WHERE queue = :queue
        AND (rank, available_at, seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY rank, available_at, seq
    LIMIT :limit
)
SELECT (SELECT count(*) FROM page) AS job_count, group_name, rank, time, seq
FROM page
ORDER BY group_name DESC, rank DESC, time DESC, seq DESC
LIMIT 1;

-- name: count_delayed_page
-- params: queue, limit, after_time, after_seq
WITH page AS (
    SELECT '' AS group_name, 0 AS rank, due AS time, seq
    FROM jobqueue_delayed
    WHERE queue = :queue
        AND (due, seq) > (:after_time, :after_seq)
    ORDER BY due, seq
    LIMIT :limit
)
SELECT (SELECT count(*) FROM page) AS job_count, group_name, rank, time, seq
FROM page
ORDER BY group_name DESC, rank DESC, time DESC, seq DESC
LIMIT 1;

-- name: count_blocked_page
-- params: queue, limit, after_time, after_seq, after_rank, after_group
WITH page AS (
    SELECT group_name, rank, available_at AS time, seq
    FROM jobqueue_blocked
    WHERE queue = :queue
        AND (group_name, rank, available_at, seq)
            > (:after_group, :after_rank, :after_time, :after_seq)
    ORDER BY group_name, rank, available_at, seq
    LIMIT :limit
)
SELECT (SELECT count(*) FROM page) AS job_count, group_name, rank, time, seq
FROM page
ORDER BY group_name DESC, rank DESC, time DESC, seq DESC
LIMIT 1;

-- name: count_other_page
-- The remaining jobs are few, so they form a single page.
-- params: queue
SELECT
    (SELECT count(*) FROM jobqueue_rescued WHERE queue = :queue)
    -- Reservations are indexed by worker.
    + (SELECT count(*) FROM jobqueue_worker w
       CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = :queue)
    + (SELECT count(*) FROM jobqueue_job j WHERE queue = :queue AND {is_successor(j)}) AS job_count,
    '' AS group_name,
    0 AS rank,
    0 AS time,
    0 AS seq;
