-- SPDX-License-Identifier: MIT
--
-- Stores the two simplest outcomes of reserved jobs, with one statement for many jobs (settle.c):
-- a completed job is deleted, and a job that the worker gives back becomes ready again. The other
-- outcomes are in settle_each.sql.
--
-- {x} inserts a constant or a fragment of this file or common.sql, which explains the notation.

-- fragment: is_still_reserved
-- An outcome counts only if the worker still has the job. While a job is reserved, state_or_worker
-- is its worker's key, and `nonce` is a random number that identifies the reservation. Nonces are
-- unique, so they need not be paired with the primary keys in :seqs.
seq IN (:seqs)
AND nonce IN (:nonces)
AND state_or_worker = :worker

-- fragment: needs_no_cleanup
-- Other jobs are left for settle_each.sql.
has_successor = 0       -- no job waits for its unique key
AND has_attachments = 0 -- it has no saved progress to delete

-- name: complete_list
-- params: worker, seqs, nonces
DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_still_reserved}
    AND {needs_no_cleanup};

-- name: complete_range
-- Like complete_list, for consecutive jobs that were reserved together. If jobs 7 and 8 were
-- reserved with the random :nonce_base 5000, their nonces are 5007 and 5008.
-- params: worker, first, last, nonce_base, count
DELETE FROM jobqueue_job
WHERE seq BETWEEN :first AND :last
    AND nonce = seq + :nonce_base
    AND state_or_worker = :worker
    AND {needs_no_cleanup}
-- Without the LIMIT, the server would also lock the next row, which may belong to another worker.
ORDER BY seq LIMIT :count;

-- fragment: state_before_reservation
-- A job that was taken back from a dead worker (`rescued`) has a ready state of its own.
IF(rescued, {STATE_RESCUED}, {STATE_READY})

-- name: requeue_list
-- Returns jobs to their old positions in the queue.
-- params: worker, seqs, nonces
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {state_before_reservation},
    nonce = 0
WHERE {is_still_reserved};

-- fragment: seqs_locked_nowait
-- The two variants below fail at once if another transaction has locked a job. DELETE and UPDATE
-- have no NOWAIT, so this subquery takes the locks first.
(SELECT seq AS locked_seq
 FROM jobqueue_job FORCE INDEX (PRIMARY)
 WHERE {is_still_reserved}
 LIMIT 1000000 -- never reached; keeps the server from merging the subquery into the statement
 FOR UPDATE NOWAIT)

-- name: complete_list_nowait
-- params: worker, seqs, nonces
DELETE j FROM {seqs_locked_nowait} locked
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = locked_seq
WHERE {needs_no_cleanup};

-- name: requeue_list_nowait
-- params: worker, seqs, nonces
UPDATE {seqs_locked_nowait} locked
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = locked_seq
SET state_or_worker = {state_before_reservation},
    nonce = 0;
