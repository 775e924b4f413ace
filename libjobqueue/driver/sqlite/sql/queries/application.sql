-- SPDX-License-Identifier: MIT
--
-- The lease check before a fenced statement (application SQL that is executed only while the worker
-- still owns its job), and the statements that push or complete a job in the application's own
-- transaction. The latter insert into views (../views.sql). Their casts are for clients that bind
-- every value as a string. A lease token identifies one reservation by the job's primary key (seq)
-- and a random number (nonce).
-- With :tombstone, the done job is kept without its body, to detect a repeated push of its id.

-- name: check_lease
-- params: seq, nonce, worker_id
SELECT 1 FROM jobqueue_reserved r JOIN jobqueue_worker w ON w.key = r.worker
WHERE r.seq = :seq AND r.nonce = :nonce AND w.id = :worker_id;

-- name: tx_push
-- :own_id is the job's id if a key conflict with another job is an error, and otherwise NULL.
-- params: id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, replaces
-- params: max_wait_ms, deduplicate_ms, idempotent, own_id
INSERT INTO jobqueue_push (
    id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, on_duplicate,
    max_wait_ms, deduplicate_ms
) VALUES (
    CAST(:id AS TEXT), CAST(:queue AS TEXT), CAST(:name AS TEXT), CAST(:version AS INTEGER),
    CAST(:priority AS INTEGER), CAST(:delay_ms AS INTEGER), CAST(:at_ms AS INTEGER),
    CAST(:unique_key AS TEXT), CAST(:header AS BLOB), CAST(:body AS BLOB),
    CAST(:replaces AS INTEGER), CAST(:max_wait_ms AS INTEGER), CAST(:deduplicate_ms AS INTEGER)
)
RETURNING (SELECT job_id FROM jobqueue_push_result) AS id, (
    SELECT CASE
        WHEN CAST(:idempotent AS INTEGER) AND result = 'duplicate' THEN 'conflict'
        WHEN result = 'conflict' AND job_id <> CAST(:own_id AS TEXT) THEN 'duplicate'
        ELSE result
    END FROM jobqueue_push_result
) AS result;

-- name: tx_done
-- params: seq, nonce, keep_ms, result, history, tombstone
INSERT INTO jobqueue_done (seq, nonce, keep_ms, result, history, tombstone) VALUES (
    CAST(:seq AS INTEGER), CAST(:nonce AS INTEGER), CAST(:keep_ms AS INTEGER),
    CAST(:result AS BLOB), CAST(:history AS BLOB), CAST(:tombstone AS INTEGER));
