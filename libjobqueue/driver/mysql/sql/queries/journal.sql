-- SPDX-License-Identifier: MIT
--
-- The journal, which tells a queue's coordinator what has happened to its jobs (journal.c). An
-- arrival is an entry that reports jobs that became blocked. ../schema.sql describes the columns,
-- and common.sql defines the other names in braces.

-- name: journal_add
-- The journal is never written with INSERT ... SELECT, because MariaDB would then lock the table's
-- AUTO_INCREMENT counter for the whole statement, and all other writers would wait.
-- params: queue, kind, arrival_group, group, old_admission, new_admission, event, reason, count
-- params: mark, id, header, data
INSERT INTO jobqueue_journal (queue, kind, arrival_group, group_name, old_admission, new_admission,
    event, reason, job_count, mark, job_id, header, data)
VALUES [(:queue, :kind, :arrival_group, :group, :old_admission, :new_admission, :event, :reason,
    :count, :mark, :id, :header, :data),];

-- name: journal_jobs_lock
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
-- Returns those of the new blocked jobs that sort before a job of their group whose available_at is
-- in the future, and that time. The subquery reads one index entry.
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

-- fragment: entries(group)
-- Large data is left out, because the entry may not fit into the caller's limit.
SELECT seq, kind, {group} AS entry_group, old_admission, new_admission, event, reason, job_count,
    mark, job_id, header, IF(OCTET_LENGTH(data) <= {MAX_INLINE_BYTES}, data, NULL) AS small_data,
    OCTET_LENGTH(data) AS data_size
FROM jobqueue_journal FORCE INDEX (jobqueue_journal_queue) WHERE queue = :queue

-- name: journal_get
-- params: queue, max_entries, max_arrivals, after_group
({entries(group_name)} AND arrival_group = X'' ORDER BY seq LIMIT :max_entries)
UNION ALL
({entries(arrival_group)} AND arrival_group > :after_group
 ORDER BY arrival_group, seq LIMIT :max_arrivals);

-- name: journal_data_get
-- params: seqs
SELECT seq, data FROM jobqueue_journal FORCE INDEX (PRIMARY) WHERE seq IN (:seqs);

-- name: journal_delete
-- A range would also cover entries that are not committed yet, and would wait for them.
-- params: seqs
DELETE entry FROM jobqueue_journal entry FORCE INDEX (PRIMARY) WHERE seq IN (:seqs);
