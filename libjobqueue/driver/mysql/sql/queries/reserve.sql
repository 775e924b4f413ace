-- SPDX-License-Identifier: MIT
--
-- Reserves jobs for a worker (reserve.c). In one transaction, ready_lock and rescued_lock lock and
-- read the first jobs of a queue, and reserve_list or reserve_range assigns them to the worker.
-- `seq` is a job's primary key.
--
-- A reserved job gets a `nonce`: its seq plus the random :nonce_base. The worker must present the
-- nonce to settle the job, so a late outcome of an earlier reservation has no effect.
--
-- A job's column state_or_worker holds its STATE_*, or the key of the worker that has reserved it.
-- If that worker's lease expires, the job is "rescued": it becomes ready again, in STATE_RESCUED.
--
-- {x} inserts a constant or a fragment of this file or common.sql, which explains the notation.

-- fragment: job_columns(include_body)
-- The columns listed in exchange.h.
seq, `rank`, available_at, id, name, version, unique_key, {counter_columns}, cancel, group_name,
admission, journaled, tracked, dedup_ms, has_attachments, header, IF({include_body}, body, NULL),
OCTET_LENGTH(body)

-- fragment: first_jobs_locked(state, queue, limit)
-- Locks the first jobs of a queue, in delivery order, that no other transaction has locked.
--
-- A locking scan of the index is slow when entries of deleted jobs pile up, as during a backup. So
-- the subquery, to which FOR UPDATE does not extend, scans without locks. The join then locks each
-- job by its primary key, and checks that it is still in that state and queue.
(SELECT `rank` AS chosen_rank, available_at AS chosen_at, seq AS chosen_seq, queue AS chosen_queue
 FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {state} AND {in_queue({queue})}) chosen
STRAIGHT_JOIN jobqueue_job FORCE INDEX (PRIMARY) ON seq = chosen_seq AND state_or_worker = {state}
    AND queue = chosen_queue
ORDER BY chosen_rank, chosen_at, chosen_seq LIMIT {limit}
FOR UPDATE SKIP LOCKED

-- fragment: lock_jobs(state)
-- Large bodies are left out, because some of these jobs may not be reserved after all.
SELECT {job_columns(OCTET_LENGTH(body) <= 8192)}
FROM {first_jobs_locked({state}, :queue, :limit)}

-- name: ready_lock
-- params: queue, limit
{lock_jobs({STATE_READY})};

-- name: rescued_lock
-- params: queue, limit
{lock_jobs({STATE_RESCUED})};

-- name: bodies_get
-- params: seqs
SELECT seq, body FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs);

-- fragment: mark_reserved(condition)
-- Assigns jobs to :worker. The shared lock keeps maintenance from deleting the worker's record
-- before the commit, which could happen if this process is suspended for a long time.
-- `fence` counts like `deliveries`, but is never reset, so it can serve as a fencing token.
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = :worker, nonce = :nonce_base + seq, {increment(fence)},
    {increment(deliveries)}
WHERE {condition}
    AND EXISTS (SELECT 1 FROM jobqueue_worker w WHERE w.worker = :worker LOCK IN SHARE MODE)

-- name: reserve_list
-- params: worker, nonce_base, seqs
{mark_reserved(seq IN (:seqs))};

-- name: reserve_range
-- Without the LIMIT, the server would also read and lock the next row.
-- params: worker, nonce_base, first, last, count
{mark_reserved(seq BETWEEN :first AND :last)} ORDER BY seq LIMIT :count;

-- name: running_list_set
-- Records the jobs that the worker has started. They count as crashed if its lease expires.
-- `rescued` is 1 if the worker has lost jobs that way since it last renewed its lease.
-- params: worker, running
UPDATE jobqueue_worker SET running = :running WHERE worker = :worker AND rescued = 0;
