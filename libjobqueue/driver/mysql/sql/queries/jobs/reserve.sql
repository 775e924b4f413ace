-- SPDX-License-Identifier: MIT
--
-- Reserves jobs for a worker. One transaction:
--
-- 1. locks and reads the first jobs of a queue (ready_lock, rescued_lock);
-- 2. reads the large bodies of those that the worker takes (bodies_get);
-- 3. assigns those jobs to the worker (reserve_list or reserve_range).

-- fragment: job_columns_before_body
-- In the order of JOB_* in exchange.h.
seq, `rank`, available_at, id, name, version, unique_key, {counter_columns}, cancel, group_name,
admission, journaled, tracked, dedup_ms, has_attachments, header

-- fragment: scan_queue(state, queue)
SELECT `rank` AS seen_rank, available_at AS seen_at, seq AS seen_seq, queue AS seen_queue
FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_state)
WHERE state_or_worker = {state}
    AND {is_in_queue({queue})}

-- fragment: lock_first_jobs(state)
-- Locks the first jobs of a queue that no other transaction has locked.
--
-- A locking scan of the index is slow when entries of deleted jobs pile up, as during a backup. So
-- the subquery, to which FOR UPDATE does not extend, scans without locks. The join then locks each
-- job by its primary key, and checks that it is still in that state and queue.
SELECT {job_columns_before_body},
    -- A large body is left out, because the worker may not take this job after all.
    IF(OCTET_LENGTH(body) <= 8192, body, NULL),
    OCTET_LENGTH(body)
FROM ({scan_queue({state}, :queue)}) seen
STRAIGHT_JOIN jobqueue_job FORCE INDEX (PRIMARY)
    ON seq = seen_seq
    AND state_or_worker = {state}
    AND queue = seen_queue
ORDER BY seen_rank, seen_at, seen_seq
LIMIT :limit
FOR UPDATE SKIP LOCKED

-- name: ready_lock
-- params: queue, limit
{lock_first_jobs({STATE_READY})};

-- name: rescued_lock
-- params: queue, limit
{lock_first_jobs({STATE_RESCUED})};

-- name: bodies_get
-- params: seqs
SELECT seq, body FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs);

-- fragment: set_reserved
state_or_worker = :worker,
nonce = :nonce_base + seq,
fence = {plus_one(fence)},
deliveries = {plus_one(deliveries)}

-- fragment: worker_exists
-- The shared lock keeps maintenance from deleting the worker's record before the commit, which
-- could happen if this process is suspended for a long time.
EXISTS (SELECT 1 FROM jobqueue_worker w WHERE w.worker = :worker LOCK IN SHARE MODE)

-- name: reserve_list
-- params: worker, nonce_base, seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_reserved}
WHERE seq IN (:seqs)
    AND {worker_exists};

-- name: reserve_range
-- For jobs with consecutive keys. Without the LIMIT, the server would also lock the next row.
-- params: worker, nonce_base, first, last, count
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_reserved}
WHERE seq BETWEEN :first AND :last
    AND {worker_exists}
ORDER BY seq
LIMIT :count;

-- name: running_list_set
-- params: worker, running
UPDATE jobqueue_worker SET running = :running WHERE worker = :worker AND rescued = 0;
