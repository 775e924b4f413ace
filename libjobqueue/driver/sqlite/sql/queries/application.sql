-- SPDX-License-Identifier: MIT
--
-- Statements for work that involves the application's own SQL. check_lease runs before a fenced
-- statement, which is application SQL that is executed only while the worker still owns its job.
--
-- The application executes tx_push and tx_done in its own transaction, to push or complete a job.
-- They insert into views whose triggers do the work (../views.sql). The casts are for clients that
-- bind every value as a string.
--
-- A reservation is identified by the job's primary key (seq) and a random number (nonce).

-- name: check_lease
-- params: seq, nonce, worker_id
SELECT 1 FROM jobqueue_reserved r JOIN jobqueue_worker w ON w.key = r.worker
WHERE r.seq = :seq AND r.nonce = :nonce AND w.id = :worker_id;

-- name: tx_push
-- Returns the job's id and the result. The trigger reports 'duplicate' if the id exists, and
-- 'conflict' if the unique key is in use. To the application, 'duplicate' is an error and
-- 'conflict' is not, so RETURNING adjusts the result to the push options:
-- - With :idempotent, an existing id is not an error and becomes 'conflict'.
-- - With on_duplicate=error, a key that another job owns becomes 'duplicate'. :own_id is the pushed
--   job's id in that mode, and NULL otherwise.
-- params: id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, replaces
-- params: max_wait_ms, group_name, journaled, idempotent, own_id
INSERT INTO jobqueue_push (
    id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, on_duplicate,
    max_wait_ms, group_name, journaled
) VALUES (
    CAST(:id AS TEXT), CAST(:queue AS TEXT), CAST(:name AS TEXT), CAST(:version AS INTEGER),
    CAST(:priority AS INTEGER), CAST(:delay_ms AS INTEGER), CAST(:at_ms AS INTEGER),
    CAST(:unique_key AS TEXT), CAST(:header AS BLOB), CAST(:body AS BLOB),
    CAST(:replaces AS INTEGER), CAST(:max_wait_ms AS INTEGER),
    CAST(:group_name AS TEXT), CAST(:journaled AS INTEGER)
)
RETURNING (SELECT job_id FROM jobqueue_push_result) AS id, (
    SELECT CASE
        WHEN CAST(:idempotent AS INTEGER) AND result = 'duplicate' THEN 'conflict'
        WHEN result = 'conflict' AND job_id <> CAST(:own_id AS TEXT) THEN 'duplicate'
        ELSE result
    END FROM jobqueue_push_result
) AS result;

-- name: tx_done
-- With :tombstone, the done job is kept without its body, to detect a repeated push of its id.
-- params: seq, nonce, keep_ms, result, history, tombstone
INSERT INTO jobqueue_done (seq, nonce, keep_ms, result, history, tombstone) VALUES (
    CAST(:seq AS INTEGER), CAST(:nonce AS INTEGER), CAST(:keep_ms AS INTEGER),
    CAST(:result AS BLOB), CAST(:history AS BLOB), CAST(:tombstone AS INTEGER));
