-- SPDX-License-Identifier: MIT
--
-- Settling jobs on the slow path.

-- fragment: is_still_reserved
-- Nonces are unique, so they need not be paired with the primary keys in :seqs.
seq IN (:seqs)
AND nonce IN (:nonces)
AND state_or_worker = :worker

-- fragment: needs_no_cleanup
has_successor = 0
AND has_attachments = 0

-- name: complete_list
-- params: worker, seqs, nonces
DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_still_reserved}
    AND {needs_no_cleanup};

-- name: complete_range
-- Like complete_list, for consecutive jobs that were reserved together.
-- params: worker, first, last, nonce_base, count
DELETE FROM jobqueue_job
WHERE seq BETWEEN :first AND :last
    AND nonce = seq + :nonce_base
    AND state_or_worker = :worker
    AND {needs_no_cleanup}
-- Without the LIMIT, the server would also lock the next row, which may belong to another worker.
ORDER BY seq LIMIT :count;

-- fragment: state_before_reservation
IF(rescued, {STATE_RESCUED}, {STATE_READY})

-- name: requeue_list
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
