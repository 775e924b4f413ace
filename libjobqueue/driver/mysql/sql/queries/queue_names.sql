-- SPDX-License-Identifier: MIT
--
-- There is no table of queues: a queue exists as long as some other table mentions it.

-- fragment: queues_after_previous(all_or_distinct, limit)
-- Takes the next names from each table's index, and then the first of all those.
(SELECT {all_or_distinct} queue FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE queue > :previous
 ORDER BY queue LIMIT {limit})
UNION
(SELECT {all_or_distinct} queue FROM jobqueue_activity FORCE INDEX (PRIMARY)
 WHERE kind = {ACTIVITY_METRICS}
    AND queue > :previous
 ORDER BY queue LIMIT {limit})
UNION
(SELECT {all_or_distinct} queue FROM jobqueue_kv FORCE INDEX (PRIMARY)
 WHERE queue > :previous
 ORDER BY queue LIMIT {limit})
UNION
(SELECT {all_or_distinct} queue FROM jobqueue_journal FORCE INDEX (jobqueue_journal_queue)
 WHERE queue > :previous
 ORDER BY queue LIMIT {limit})
UNION
(SELECT queue FROM jobqueue_capacity
 WHERE queue > :previous
    AND capacity > 0
 ORDER BY queue LIMIT {limit})
ORDER BY queue LIMIT {limit}

-- name: next_queue
-- A single name needs no DISTINCT, and takes one lookup in each index.
-- params: previous
{queues_after_previous(ALL, 1)};

-- name: next_queues
-- Can be slow: with stale table statistics, DISTINCT reads the index entries of all jobs.
-- params: previous
{queues_after_previous(DISTINCT, 500)};

-- name: deferred_queues
-- The queues in which an application's transaction has left a push or signal that a worker has yet
-- to carry out. Such a request is stored as a journal message that names a job.
SELECT DISTINCT queue FROM jobqueue_journal FORCE INDEX (jobqueue_journal_job)
WHERE kind = {JOURNAL_MESSAGE}
    AND job_id IS NOT NULL;
