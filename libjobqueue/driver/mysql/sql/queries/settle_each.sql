-- SPDX-License-Identifier: MIT
--
-- Stores what a worker reports about its reserved jobs, in the cases that need more than the one
-- statement of settle.sql. In a transaction, settle_each.c:
--
-- 1. locks the jobs, and checks that the worker still has them;
-- 2. makes the changes to single jobs that are in this file;
-- 3. stores the outcomes, such as a retry, with settle_statement.sql.
--
-- `seq` is a job's primary key.
--
-- {x} inserts a constant or a fragment of this file or common.sql, which explains the notation.

-- name: settled_jobs_lock
-- params: seqs
SELECT seq,
    state_or_worker, -- must still be the worker's key
    nonce,           -- must still be the random number of this reservation
    history,
    -- A successor is a job that waits for this job's unique key.
    IF(has_successor, unique_key, NULL) AS key_to_pass_on,
    cancel,          -- a pending cancel request
    has_attachments, -- saved progress or signals
    awaited IS NOT NULL AS awaits_signal_or_child,
    -- What is needed to report the outcome to the job's batch or limits.
    {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
ORDER BY seq
FOR UPDATE;

-- name: job_set_progress
-- params: seq, result
UPDATE jobqueue_job SET result = :result WHERE seq = :seq;

-- name: job_release_key
-- Gives up the job's unique key, so that another job can own it.
-- params: seq
UPDATE jobqueue_job
SET key_state = NULL,
    has_successor = 0
WHERE seq = :seq;

-- name: job_revise
-- Stores the new options (header), payload (body) and priority (rank) that a framework gives to a
-- retry. If :new_group is given, the job stops counting against the limits of its old group, which
-- is what `admission` records.
-- params: seq, header, body, rank, new_group
UPDATE jobqueue_job
SET header = :header,
    body = :body,
    `rank` = :rank,
    group_name = IFNULL(:new_group, group_name),
    admission = IF(:new_group IS NULL, admission, 0)
WHERE seq = :seq;
