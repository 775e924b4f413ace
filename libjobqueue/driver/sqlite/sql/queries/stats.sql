-- SPDX-License-Identifier: MIT
--
-- Queue names, job counts and capacities. Rescued jobs were recovered from workers whose lease
-- expired. A successor is a job that waits for a reserved job to release its unique key. Blocked
-- jobs wait for the limits of their group, such as a customer.
--
-- `rank` is the priority as a sort key, from 0 to RANKS - 1, and `seq` is a job's primary key.
-- Names in braces are constants or fragments (common.sql). {is_alive(w)} checks a worker's lease
-- against :boot and :uptime.

-- name: list_queues
SELECT name FROM jobqueue_queue ORDER BY name;

-- name: deferred_queues
-- The queues with undelivered signals (messages to a job) that were sent in an application's
-- transaction.
SELECT name FROM jobqueue_queue WHERE id IN (
    SELECT queue FROM jobqueue_journal
    WHERE kind = {JOURNAL_MESSAGE} AND job_id IS NOT NULL);

-- name: count_jobs
-- A job that is due or whose lease has expired is ready, even before maintenance has moved it.
-- params: boot, uptime, now, queue
SELECT :now,
    (SELECT count(*) FROM jobqueue_ready WHERE queue = :queue)
        + (SELECT count(*) FROM jobqueue_rescued WHERE queue = :queue)
        + (SELECT count(*) FROM jobqueue_delayed WHERE queue = :queue AND due <= :now)
        + (SELECT count(*) FROM {queue_reservations} WHERE NOT {is_alive(w)}) AS ready,
    (SELECT count(*) FROM jobqueue_delayed WHERE queue = :queue AND due > :now)
        + (SELECT count(*) FROM jobqueue_job j WHERE queue = :queue AND {is_successor(j)})
        AS delayed,
    (SELECT count(*) FROM {queue_reservations} WHERE {is_alive(w)}) AS reserved,
    (SELECT count(*) FROM jobqueue_job WHERE queue = :queue AND state = {DEAD}) AS dead,
    (SELECT min(available_at) FROM (
        -- jobqueue_ready is sorted by rank, so take the first job of each.
        WITH RECURSIVE ranks (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM ranks LIMIT {RANKS})
        SELECT (
            SELECT min(available_at) FROM jobqueue_ready WHERE queue = :queue AND rank = ranks.n
        ) AS available_at
        FROM ranks
        UNION ALL
        SELECT available_at FROM jobqueue_rescued WHERE queue = :queue
        UNION ALL
        SELECT min(due) FROM jobqueue_delayed WHERE queue = :queue AND due <= :now
        UNION ALL
        SELECT j.available_at FROM {queue_reservations} CROSS JOIN jobqueue_job j ON j.seq = r.seq
        WHERE NOT {is_alive(w)}
    )) AS oldest_ready_at,
    (SELECT capacity FROM jobqueue_queue WHERE id = :queue) AS capacity,
    (SELECT count(*) FROM jobqueue_blocked WHERE queue = :queue) AS blocked,
    (SELECT count(*) FROM jobqueue_job
     WHERE queue = :queue AND state = {DEAD} AND reason = {REASON_CANCELLED}) AS cancelled,
    (SELECT count(*) FROM {retrying_jobs}) AS retrying;

-- fragment: page_summary
-- The next queries count a long queue in pages, so that no call takes long. Each returns the number
-- of jobs on its page, and the last job's sort key (group, rank, time, seq), after which the next
-- page starts. Parts of the key that a table lacks are '' or 0.
SELECT (SELECT count(*) FROM page), * FROM page ORDER BY 2 DESC, 3 DESC, 4 DESC, 5 DESC LIMIT 1

-- name: count_ready_page
-- params: queue, limit, time, seq, rank
WITH page AS (
    SELECT '', rank, available_at, seq FROM jobqueue_ready
    WHERE queue = :queue AND (rank, available_at, seq) > (:rank, :time, :seq)
    ORDER BY rank, available_at, seq LIMIT :limit)
{page_summary};

-- name: count_delayed_page
-- params: queue, limit, time, seq
WITH page AS (
    SELECT '', 0, due, seq FROM jobqueue_delayed
    WHERE queue = :queue AND (due, seq) > (:time, :seq) ORDER BY due, seq LIMIT :limit)
{page_summary};

-- name: count_blocked_page
-- :lane is the group_name of the previous page's last job.
-- params: queue, limit, time, seq, rank, lane
WITH page AS (
    SELECT group_name, rank, available_at, seq FROM jobqueue_blocked
    WHERE queue = :queue AND (group_name, rank, available_at, seq) > (:lane, :rank, :time, :seq)
    ORDER BY group_name, rank, available_at, seq LIMIT :limit)
{page_summary};

-- name: count_other_page
-- Counts rescued jobs, reserved jobs and successors. They are few, so they form a single page.
-- params: queue
SELECT (SELECT count(*) FROM jobqueue_rescued WHERE queue = :queue)
    + (SELECT count(*) FROM {queue_reservations})
    + (SELECT count(*) FROM jobqueue_job j WHERE queue = :queue AND {is_successor(j)}), '', 0, 0, 0;

-- name: get_capacity
-- `remaining` is a lower bound of the free capacity. The jobs are counted again when it is 0.
-- params: queue
SELECT capacity, remaining FROM jobqueue_queue WHERE id = :queue AND capacity IS NOT NULL;

-- name: set_capacity
-- params: queue, capacity
UPDATE jobqueue_queue SET capacity = :capacity, remaining = 0 WHERE id = :queue;

-- name: set_remaining_capacity
-- params: queue, remaining
UPDATE jobqueue_queue SET remaining = :remaining WHERE id = :queue;

-- name: get_queue_size
-- params: queue
SELECT size FROM jobqueue_size WHERE queue = :queue;
