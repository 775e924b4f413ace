-- SPDX-License-Identifier: MIT
--
-- Writing and reading the journal.

-- ---- 1. reading the jobs that entries will describe ---------------------------------------------

-- The journal is never written with INSERT ... SELECT, because MariaDB would then lock the table's
-- AUTO_INCREMENT counter for the whole statement, and all other writers would wait.

-- name: journal_jobs_lock
-- params: seqs
SELECT {journal_columns} FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) FOR UPDATE;

-- name: expired_dead_lock
-- params: seqs
SELECT {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND state_or_worker = {STATE_DEAD}
    AND keep_until <= {now}
FOR UPDATE;

-- name: blocked_jobs_get
-- params: ids
SELECT {journal_columns} FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids) AND state_or_worker = {STATE_BLOCKED};

-- ---- 2. writing entries -------------------------------------------------------------------------

-- name: journal_add
-- params: queue, kind, arrival_group, group_name, old_admission, new_admission, event, reason
-- params: job_count, mark, job_id, header, data
INSERT INTO jobqueue_journal (
    queue, kind, arrival_group, group_name,
    old_admission, new_admission,
    event, reason,
    job_count,
    mark,
    job_id, header, data
) VALUES [(
    :queue, :kind, :arrival_group, :group_name,
    :old_admission, :new_admission,
    :event, :reason,
    :job_count,
    :mark,
    :job_id, :header, :data
),];

-- ---- 3. reading and deleting entries ------------------------------------------------------------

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

-- ---- the order of blocked jobs, after the clock was set back ------------------------------------

-- name: overtaking_jobs_get
-- :ids are the jobs that have just been blocked.
-- params: ids
SELECT j.seq,
    (
        SELECT other.available_at
        FROM jobqueue_job other FORCE INDEX (jobqueue_job_state)
        WHERE other.state_or_worker = {STATE_BLOCKED}
            AND other.queue = j.queue
            AND other.block_key = j.block_key
            AND other.rank = j.rank
        -- Sorting by the columns of the index makes the server read only one entry.
        ORDER BY other.state_or_worker DESC, other.queue DESC, other.block_key DESC,
            other.rank DESC, other.available_at DESC
        LIMIT 1
    ) AS latest_in_group,
    j.available_at
FROM jobqueue_job j FORCE INDEX (jobqueue_job_id)
WHERE j.id IN (:ids)
    AND j.state_or_worker = {STATE_BLOCKED}
-- A blocked job is already due, so a time in the future shows that the clock was set back.
HAVING latest_in_group > GREATEST(available_at, {now})
ORDER BY latest_in_group;

-- name: available_at_set
-- params: seqs, available_at
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET available_at = :available_at WHERE seq IN (:seqs);
