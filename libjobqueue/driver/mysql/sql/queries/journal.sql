-- SPDX-License-Identifier: MIT
--
-- Writes and reads the journal (journal.c). The journal is the table of job events for the
-- coordinator, the code that applies limits and advances flows. A job that has a group is blocked
-- until the coordinator admits it, that is, makes it ready. An arrival is an entry that says how
-- many jobs of a group have become blocked.
--
-- common.sql explains the notation, and ../schema.sql the columns.

-- name: journal_add
-- An arrival has its group in arrival_group, which is empty in all other entries.
--
-- The journal is never written with INSERT ... SELECT, because MariaDB would then lock the table's
-- AUTO_INCREMENT counter for the whole statement, and all other writers would wait.
-- params: queue, kind, arrival_group, group, old_admission, new_admission, event, reason, count
-- params: mark, id, header, data
INSERT INTO jobqueue_journal (queue, kind, arrival_group, group_name, old_admission, new_admission,
    event, reason, job_count, mark, job_id, header, data)
VALUES [(:queue, :kind, :arrival_group, :group, :old_admission, :new_admission, :event, :reason,
    :count, :mark, :id, :header, :data),];

-- name: journal_jobs_lock
-- This query and the next two read what is needed to write entries about the given jobs.
-- params: seqs
SELECT {journal_columns} FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) FOR UPDATE;

-- name: expired_dead_lock
-- params: seqs
SELECT {journal_columns} FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND state_or_worker = {STATE_DEAD} AND keep_until <= {now}
FOR UPDATE;

-- name: blocked_jobs_get
-- params: ids
SELECT {journal_columns} FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids) AND state_or_worker = {STATE_BLOCKED};

-- name: overtaking_jobs_get
-- After the server's clock has stepped back, a newly blocked job could sort before older jobs of
-- its group. This returns such jobs, each with the latest available_at of its group, which the
-- caller then gives it. The subquery reads one index entry.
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

-- fragment: entry_details
-- Large data is left out, because the entry may not fit into the caller's size limit.
-- journal_data_get fetches it if it does.
old_admission, new_admission, event, reason, job_count, mark, job_id, header,
IF(OCTET_LENGTH(data) <= {MAX_INLINE_BYTES}, data, NULL) AS small_data,
OCTET_LENGTH(data) AS data_size

-- name: journal_get
-- Returns the oldest entries other than arrivals, and then the arrivals in the order of groups.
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
