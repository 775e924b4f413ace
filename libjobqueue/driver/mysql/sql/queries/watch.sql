-- SPDX-License-Identifier: MIT
--
-- Finds out which of many queues have work (watch.c, reserve.c). Work is a job to reserve, or a run
-- of the queue's "coordinator", the code that applies limits and advances batches and chains. That
-- must run if its timer (wake_at) is due, its limits let more jobs start (QUEUE_HAS_RUNNABLE), or
-- the "journal" has job events for it.
--
-- {listed_queues} turns the parameter :queue_list into the table `listed`, with each queue's
-- position (number) and name (hex_name).
--
-- A job's column state_or_worker holds its STATE_*, or the key of the worker that has reserved it.
-- If that worker's lease expires, the job is "rescued": it becomes ready again, in STATE_RESCUED.
--
-- {x} inserts a constant or a fragment of this file, an included file or common.sql, which explains
-- the notation.

-- include: status.sql

-- fragment: listed_has_jobs(state)
(SELECT 1 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {state} AND queue = UNHEX(listed.hex_name) LIMIT 1) IS NOT NULL

-- name: queues_with_jobs_get
-- Returns the position in the list, counted from 0, of each queue that has jobs to reserve.
-- params: queue_list, any_rescued
SELECT listed.number - 1 FROM {listed_queues}
WHERE {listed_has_jobs({STATE_READY})} OR :any_rescued AND {listed_has_jobs({STATE_RESCUED})}
ORDER BY listed.number;

-- Where a row of work_page_get comes from. The first three are indexes that are read WORK_PAGE_ROWS
-- at a time. Rows with SOURCE_UNPAGED come all at once, and do not affect the next page.
-- constant: SOURCE_READY = 0
-- constant: SOURCE_RESCUED = 1
-- constant: SOURCE_JOURNAL = 2
-- constant: SOURCE_UNPAGED = 3
-- constant: WORK_PAGE_ROWS = 32

-- name: work_page_get
-- Finds the queues that have work, without a lookup for each idle queue. A page covers queues whose
-- names sort after :after. The first page, for which :after is empty, also has the queues whose
-- coordinator must run within :ahead ms. The columns are:
-- - the queue
-- - the ms until the work is due (0: now)
-- - the ms for which another process has locked that work (0, less or NULL: not locked)
-- - SOURCE_*
-- params: after, ahead
(SELECT queue, 0 AS due_in, 0 AS claimed_for, {SOURCE_READY}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {STATE_READY} AND queue > :after ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
(SELECT queue, 0, 0, {SOURCE_RESCUED}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {STATE_RESCUED} AND queue > :after ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
(SELECT queue, 0,
    (SELECT claimed_until - {now} FROM jobqueue_coordinator c WHERE c.queue = entry.queue),
    {SOURCE_JOURNAL}
 FROM jobqueue_journal entry FORCE INDEX (jobqueue_journal_queue)
 WHERE queue > :after ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
(SELECT queue, IF(flags & {QUEUE_HAS_RUNNABLE}, 0, wake_at - {now}), claimed_until - {now},
    {SOURCE_UNPAGED}
 FROM jobqueue_coordinator
 WHERE LENGTH(:after) = 0
    AND (flags & {QUEUE_HAS_RUNNABLE} OR wake_at BETWEEN 1 AND {now} + :ahead));

-- name: listed_work_get
-- Looks the listed queues up one by one, which is cheaper than paging if many queues have work.
-- Returns the same columns as work_page_get, but ignores the coordinators' timers.
-- params: queue_list
SELECT UNHEX(listed.hex_name), 0, 0, {SOURCE_UNPAGED} FROM {listed_queues}
WHERE {listed_has_jobs({STATE_READY})} OR {listed_has_jobs({STATE_RESCUED})}
UNION ALL
SELECT UNHEX(listed.hex_name), 0, c.claimed_until - {now}, {SOURCE_UNPAGED} FROM {coordinators}
WHERE {listed_has_journal};
