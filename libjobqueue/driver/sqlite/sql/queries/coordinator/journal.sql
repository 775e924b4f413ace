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

-- ---- reporting a change -------------------------------------------------------------------------

-- fragment: new_admission
-- The job's flags after the change:
--
--                              admission  :kept_flags  :added_flags  new_admission
--   it starts                  ADMITTED   all          STARTED       ADMITTED | STARTED
--   it ends                    ADMITTED   0            0             0
--   no limit applies to it     0          any          any           0
CASE WHEN admission = 0 THEN 0 ELSE (admission & :kept_flags) | :added_flags END

-- fragment: has_event
(journaled AND :event <> {JOB_EVENT_NONE})

-- name: insert_change
-- Inserts nothing unless the job's admission flags change or a journaled job has an event.
-- params: seq, kept_flags, added_flags, event, result
INSERT INTO jobqueue_journal (
    queue, kind, group_name, old_admission, new_admission, event, reason, job_id, header, data
)
SELECT queue,
    {JOURNAL_CHANGE} AS kind,
    -- For the limits:
    group_name,
    admission AS old_admission,
    {new_admission} AS new_admission,
    -- For the flow:
    CASE WHEN journaled THEN :event ELSE {JOB_EVENT_NONE} END AS event,
    CASE WHEN journaled AND :event = {JOB_EVENT_DEAD} THEN reason ELSE 0 END AS reason,
    CASE WHEN {has_event} THEN id END AS job_id,
    CASE WHEN {has_event} THEN header END AS header, -- names the flow
    CASE WHEN {has_event} THEN :result END AS data
FROM jobqueue_job
WHERE seq = :seq
    AND state <> {DONE} -- a done job has already made its last report
    AND (admission <> {new_admission} OR {has_event});

-- name: set_admission
-- Makes the change of flags that insert_change has reported.
-- params: seq, kept_flags, added_flags
UPDATE jobqueue_job SET admission = {new_admission} WHERE seq = :seq AND admission <> 0;
