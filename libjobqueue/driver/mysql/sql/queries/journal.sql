-- SPDX-License-Identifier: MIT
--
-- Writes and reads the journal (journal.h), a table of job events. The coordinator, the code that
-- applies limits and advances chains and batches, reads the entries, acts on them and deletes them.
--
-- For example, the jobs of the group "acme" have a concurrency limit, so they start as "blocked". A
-- push adds the entry "3 jobs of acme have become blocked", which is called an "arrival". The
-- coordinator then makes as many of them ready as the limit allows. When one ends, another entry
-- tells the coordinator that the next may run.
--
-- common.sql explains the notation, and ../schema.sql the columns.

-- ---- writing entries ----------------------------------------------------------------------------

-- name: journal_add
-- Inserts entries. Each kind uses only some columns (see the C type jobq_journal_entry). An arrival
-- has its group in arrival_group, which is empty in all other entries. One index can thus sort
-- arrivals by group, and the others by age.
--
-- The journal is never written with INSERT ... SELECT, because MariaDB would then lock the table's
-- AUTO_INCREMENT counter for the whole statement, and all other writers would wait.
-- params: queue, kind, arrival_group, group, old_admission, new_admission, event, reason, count
-- params: mark, id, header, data
INSERT INTO jobqueue_journal (queue, kind, arrival_group, group_name, old_admission, new_admission,
    event, reason, job_count, mark, job_id, header, data)
VALUES [(:queue, :kind, :arrival_group, :group, :old_admission, :new_admission, :event, :reason,
    :count, :mark, :id, :header, :data),];

-- ---- reading the jobs that entries will describe ------------------------------------------------

-- name: journal_jobs_lock
-- Locks and reads jobs that are about to change, such as delayed jobs that have become due. :seqs
-- are their primary keys.
-- params: seqs
SELECT {journal_columns} FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) FOR UPDATE;

-- name: expired_dead_lock
-- Locks and reads dead jobs that are about to be deleted because their retention has ended.
-- params: seqs
SELECT {journal_columns} FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND state_or_worker = {STATE_DEAD} AND keep_until <= {now}
FOR UPDATE;

-- name: blocked_jobs_get
-- Reads those of the given jobs that are blocked now, so that the caller can report their arrival.
-- params: ids
SELECT {journal_columns} FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids) AND state_or_worker = {STATE_BLOCKED};

-- ---- keeping blocked jobs in order --------------------------------------------------------------

-- name: overtaking_jobs_get
-- Suppose that job A is blocked at 10:05, the server's clock steps back, and job B of the same
-- group is blocked at 10:00. B would overtake A. This query returns each such B with `latest`, here
-- 10:05, which the caller then gives it with available_at_set.
--
-- The subquery finds the last job of the same group (block_key) and priority (rank). It sorts by
-- the columns of the index, so it reads only one index entry.
-- params: ids
SELECT j.seq, (
    SELECT b.available_at FROM jobqueue_job b FORCE INDEX (jobqueue_job_state)
    WHERE b.state_or_worker = {STATE_BLOCKED} AND b.queue = j.queue AND b.block_key = j.block_key
        AND b.rank = j.rank
    ORDER BY b.state_or_worker DESC, b.queue DESC, b.block_key DESC, b.rank DESC,
        b.available_at DESC
    LIMIT 1) AS latest, j.available_at
FROM jobqueue_job j FORCE INDEX (jobqueue_job_id)
WHERE j.id IN (:ids) AND j.state_or_worker = {STATE_BLOCKED}
HAVING latest > GREATEST(available_at, {now})
ORDER BY latest;

-- name: available_at_set
-- params: seqs, available_at
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET available_at = :available_at WHERE seq IN (:seqs);

-- ---- reading and deleting entries ---------------------------------------------------------------

-- fragment: entry_details
-- small_data is NULL if an entry's data, such as a job's result, is large. The caller compares
-- data_size with the bytes that it may still read, and fetches what fits with journal_data_get.
old_admission, new_admission, event, reason, job_count, mark, job_id, header,
IF(OCTET_LENGTH(data) <= {MAX_INLINE_BYTES}, data, NULL) AS small_data,
OCTET_LENGTH(data) AS data_size

-- name: journal_get
-- Returns the oldest entries other than arrivals, and then the arrivals in the order of groups.
-- :after_group continues from an earlier page, so that one busy group cannot hide the others.
-- params: queue, max_entries, max_arrivals, after_group
(SELECT seq, kind, group_name AS entry_group, {entry_details}
 FROM jobqueue_journal FORCE INDEX (jobqueue_journal_queue)
 WHERE queue = :queue AND arrival_group = X'' ORDER BY seq LIMIT :max_entries)
UNION ALL
(SELECT seq, kind, arrival_group AS entry_group, {entry_details}
 FROM jobqueue_journal FORCE INDEX (jobqueue_journal_queue)
 WHERE queue = :queue AND arrival_group > :after_group
 ORDER BY arrival_group, seq LIMIT :max_arrivals);

-- name: journal_data_get
-- params: seqs
SELECT seq, data FROM jobqueue_journal FORCE INDEX (PRIMARY) WHERE seq IN (:seqs);

-- name: journal_delete
-- Deletes processed entries by a list of keys. A range would also cover entries that are not
-- committed yet, and would wait for them.
-- params: seqs
DELETE entry FROM jobqueue_journal entry FORCE INDEX (PRIMARY) WHERE seq IN (:seqs);
