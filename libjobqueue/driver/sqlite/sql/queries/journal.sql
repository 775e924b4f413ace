-- SPDX-License-Identifier: MIT
--
-- The journal: a row of jobqueue_journal for each entry, and a row of jobqueue_arrival that counts
-- the arrivals of each group.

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
-- params: queue, data
INSERT INTO jobqueue_journal (queue, kind, data) VALUES (:queue, {JOURNAL_MESSAGE}, :data);
