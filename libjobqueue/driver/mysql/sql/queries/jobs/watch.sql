-- SPDX-License-Identifier: MIT
--
-- Finds out which of many queues have a job to reserve or need a round.
--
-- reserve.c wants only jobs, and uses the first query. watch.c wants all work. It repeats
-- work_page_get, and switches to listed_work_get if there are too many pages. Both return rows like
-- these, and may repeat a queue:
--
--   queue   due_in_ms  locked_for_ms
--   mail            0              0  a job can be reserved now
--   video           0            800  there are events, but a worker has the lock for 800 ms more
--   report        300      0 or less  the coordinator's timer is due in 300 ms

-- include: jobs/status.sql

-- fragment: listed_has_jobs(state)
(SELECT 1 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {state}
    AND queue = UNHEX(listed.hex_name)
 LIMIT 1) IS NOT NULL

-- name: queues_with_jobs_get
-- Returns the position in the list, counted from 0, of each queue that has jobs to reserve.
-- params: queue_list, any_rescued
SELECT listed.number - 1
FROM {listed_queues}
WHERE {listed_has_jobs({STATE_READY})}
    OR :any_rescued AND {listed_has_jobs({STATE_RESCUED})}
ORDER BY listed.number;

-- The fourth column, `source`, names the index that a row comes from. An index that has returned
-- WORK_PAGE_ROWS rows needs another page. SOURCE_UNPAGED rows are returned all at once.
-- constant: SOURCE_READY = 0
-- constant: SOURCE_RESCUED = 1
-- constant: SOURCE_JOURNAL = 2
-- constant: SOURCE_UNPAGED = 3
-- constant: WORK_PAGE_ROWS = 32

-- name: work_page_get
-- Finds the queues that have work without a lookup for each idle queue, by reading the next few
-- entries of three indexes.
-- params: after_queue, lookahead_ms
(SELECT queue, 0 AS due_in_ms, 0 AS locked_for_ms, {SOURCE_READY} AS source
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {STATE_READY}
    AND queue > :after_queue
 ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
(SELECT queue, 0 AS due_in_ms, 0 AS locked_for_ms, {SOURCE_RESCUED} AS source
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {STATE_RESCUED}
    AND queue > :after_queue
 ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
(SELECT queue,
    0 AS due_in_ms,
    (SELECT claimed_until - {now} FROM jobqueue_coordinator c WHERE c.queue = entry.queue)
        AS locked_for_ms,
    {SOURCE_JOURNAL} AS source
 FROM jobqueue_journal entry FORCE INDEX (jobqueue_journal_queue)
 WHERE queue > :after_queue
 ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
-- The coordinators that must run even without an event.
(SELECT queue,
    IF(flags & {QUEUE_HAS_RUNNABLE}, 0, wake_at - {now}) AS due_in_ms,
    claimed_until - {now} AS locked_for_ms,
    {SOURCE_UNPAGED} AS source
 FROM jobqueue_coordinator
 WHERE LENGTH(:after_queue) = 0                        -- only on the first page
    AND (
        flags & {QUEUE_HAS_RUNNABLE}
        OR wake_at BETWEEN 1 AND {now} + :lookahead_ms
    ));

-- name: listed_work_get
-- Looks the listed queues up one by one, which is cheaper than paging if many queues have work.
-- Unlike work_page_get, it ignores the coordinators' timers.
-- params: queue_list
SELECT UNHEX(listed.hex_name) AS queue,
    0 AS due_in_ms,
    0 AS locked_for_ms,
    {SOURCE_UNPAGED} AS source
FROM {listed_queues}
WHERE {listed_has_jobs({STATE_READY})}
    OR {listed_has_jobs({STATE_RESCUED})}
UNION ALL
SELECT UNHEX(listed.hex_name) AS queue,
    0 AS due_in_ms,
    c.claimed_until - {now} AS locked_for_ms,
    {SOURCE_UNPAGED} AS source
FROM {listed_queues}
LEFT JOIN jobqueue_coordinator c FORCE INDEX (PRIMARY) ON c.queue = UNHEX(listed.hex_name)
WHERE {has_journal(UNHEX(listed.hex_name))};
