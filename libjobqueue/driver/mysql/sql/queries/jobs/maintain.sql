-- SPDX-License-Identifier: MIT
--
-- Each step of maintenance locks some rows with a *_lock query, and then changes them by their
-- primary key.

-- include: jobs/change_state.sql

-- fragment: try_lock_job(seq, condition)
-- Locks a job by its primary key. True if no other transaction had locked it, and its current
-- version, `latest`, meets the condition.
--
-- FOR UPDATE on the outer query would be simpler, but can be slow. While another client keeps a
-- snapshot open, as a backup does, the entries of deleted jobs pile up in the indexes. A locking
-- scan looks up the row of each such entry, whereas a plain scan skips hundreds of them per page.
(SELECT {condition}
 FROM jobqueue_job latest FORCE INDEX (PRIMARY)
 WHERE latest.seq = {seq}
 FOR UPDATE SKIP LOCKED)

-- ---- 1. delayed jobs ----------------------------------------------------------------------------

-- name: due_jobs_lock
-- params: now, limit
SELECT seq, group_name IS NOT NULL AS needs_journal_entry
FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_due)
WHERE due_state = {STATE_DELAYED}
    AND due BETWEEN 0 AND :now
    AND {try_lock_job(candidate.seq,
        latest.due_state = {STATE_DELAYED} AND latest.due = candidate.due)}
ORDER BY due, seq
LIMIT :limit;

-- name: due_jobs_promote
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {ready_or_blocked},
    {set_state_dependent_columns}
WHERE seq IN (:seqs);

-- ---- 2. done and dead jobs ----------------------------------------------------------------------

-- name: expired_done_lock
-- params: now, limit
SELECT seq, FALSE AS needs_journal_entry
FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_due)
WHERE due_state = {STATE_DONE}
    AND due BETWEEN 0 AND :now
    AND {try_lock_job(candidate.seq,
        latest.due_state = {STATE_DONE} AND latest.due = candidate.due)}
ORDER BY due, seq
LIMIT :limit;

-- name: expiries_lock
-- Locks the due rows together with their jobs.
-- params: now, limit
SELECT seq,
    (SELECT j.journaled FROM jobqueue_job j WHERE j.seq = candidate.seq) AS needs_journal_entry
FROM jobqueue_expiry candidate
WHERE keep_until <= :now
    AND (
        {try_lock_job(candidate.seq, TRUE)}
        -- A row whose job is gone must be deleted too.
        OR NOT EXISTS (SELECT 1 FROM jobqueue_job j WHERE j.seq = candidate.seq)
    )
ORDER BY keep_until, seq
LIMIT :limit
FOR UPDATE SKIP LOCKED;

-- name: expired_dead_delete
-- params: seqs
DELETE j, a
FROM jobqueue_job j FORCE INDEX (PRIMARY)
LEFT JOIN jobqueue_attachment a FORCE INDEX (PRIMARY) ON j.has_attachments AND a.job = j.seq
WHERE seq IN (:seqs)
    AND state_or_worker = {STATE_DEAD}
    AND keep_until <= {now};

-- name: expiries_delete
-- params: seqs, now, count
DELETE FROM jobqueue_expiry WHERE keep_until <= :now AND seq IN (:seqs)
ORDER BY keep_until, seq LIMIT :count;

-- ---- 3. old workers -----------------------------------------------------------------------------

-- How long a worker's record is kept after its lease has expired.
-- constant: WORKER_RETENTION_MS = 3600000

-- name: old_worker_exists
-- params: now
SELECT 1 FROM jobqueue_worker WHERE lease_expires_at + {WORKER_RETENTION_MS} < :now LIMIT 1;

-- name: old_workers_lock
-- params: now, limit
SELECT worker, FALSE AS needs_journal_entry
FROM jobqueue_worker
WHERE lease_expires_at + {WORKER_RETENTION_MS} < :now
LIMIT :limit
FOR UPDATE SKIP LOCKED;

-- name: old_workers_delete
-- Deletes the records that old_workers_lock has locked, unless the worker has reserved jobs. The
-- check for jobs must come after the lock. Suppose that an old worker comes back and reserves jobs,
-- which locks its record. Before that worker commits, old_workers_lock skips the record. After it
-- commits, this statement sees the jobs.
-- params: workers
DELETE FROM jobqueue_worker WHERE worker IN (:workers) AND NOT {has_jobs(jobqueue_worker)};
