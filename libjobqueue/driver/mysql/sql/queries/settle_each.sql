-- SPDX-License-Identifier: MIT
--
-- Locking the jobs to settle, and changing single ones.

-- name: settled_jobs_lock
-- params: seqs
SELECT seq,
    state_or_worker,
    nonce,
    history,
    IF(has_successor, unique_key, NULL) AS key_to_pass_on,
    cancel,
    has_attachments,
    awaited IS NOT NULL AS awaits_signal_or_child,
    {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
ORDER BY seq
FOR UPDATE;

-- name: job_set_progress
-- params: seq, result
UPDATE jobqueue_job SET result = :result WHERE seq = :seq;

-- name: job_release_key
-- params: seq
UPDATE jobqueue_job
SET key_state = NULL,
    has_successor = 0
WHERE seq = :seq;

-- name: job_revise
-- A job that gets a new group loses its admission.
-- params: seq, header, body, rank, new_group
UPDATE jobqueue_job
SET header = :header,
    body = :body,
    `rank` = :rank,
    group_name = IFNULL(:new_group, group_name),
    admission = IF(:new_group IS NULL, admission, 0)
WHERE seq = :seq;
