-- SPDX-License-Identifier: MIT
--
-- A queue's journal is the inbox of its "coordinator", the background work that applies limits and
-- advances batches (doc/internals/coordination.md). The coordinator reads the journal, acts on it,
-- and deletes what it has processed. The journal has two tables:
--
-- - jobqueue_journal has a row for each event, such as the end of a job, in the order of `seq`.
--   ../schema/coordinator.sql describes the kinds of rows and their columns.
-- - jobqueue_arrival has a row for each group, such as a customer. It counts the group's
--   "arrivals": the jobs that have begun to wait for a limit.

-- name: get_journal
-- params: queue, limit
SELECT seq, kind, group_name, old_admission, new_admission, event, reason, job_count, mark, job_id,
    header, data
FROM jobqueue_journal
WHERE queue = :queue
ORDER BY seq
LIMIT :limit;

-- name: get_arrivals
-- The rows are padded to the columns of get_journal, so that one C function reads both.
-- params: queue, limit, after_group
SELECT 0 AS seq,
    {JOURNAL_ARRIVAL} AS kind,
    group_name,
    0 AS old_admission,
    0 AS new_admission,
    0 AS event,
    0 AS reason,
    job_count,
    0 AS mark,
    NULL AS job_id,
    NULL AS header,
    NULL AS data
FROM jobqueue_arrival
WHERE queue = :queue AND group_name > ifnull(:after_group, '')
ORDER BY group_name
LIMIT :limit;

-- name: delete_journal_entry
-- params: queue, seq
DELETE FROM jobqueue_journal WHERE seq = :seq AND queue = :queue;

-- name: delete_arrival
-- If the coordinator has processed 3 arrivals but the row now counts 5, this deletes nothing. The
-- caller then runs reduce_arrival, which leaves 2.
-- params: queue, group_name, processed_count
DELETE FROM jobqueue_arrival
WHERE queue = :queue
    AND group_name = :group_name
    AND job_count <= :processed_count;

-- name: reduce_arrival
-- params: queue, group_name, processed_count
UPDATE jobqueue_arrival
SET job_count = job_count - :processed_count
WHERE queue = :queue AND group_name = :group_name;

-- name: insert_message
-- Appends opaque data for the coordinator's next run.
-- params: queue, data
INSERT INTO jobqueue_journal (queue, kind, data) VALUES (:queue, {JOURNAL_MESSAGE}, :data);
