-- SPDX-License-Identifier: MIT
--
-- Support for SQL that the application supplies. A guard is a query that must be true for a push to
-- proceed. A fenced statement is executed only while the worker still owns its job.
--
-- tx_push and tx_done are the statements that the application executes in its own transaction.
-- Their casts are for clients that send every value as a string.

-- name: before_guard
SAVEPOINT jobqueue_guard;

-- name: undo_guard
ROLLBACK TO SAVEPOINT jobqueue_guard;

-- name: id_exists
-- params: id
SELECT @.id_exists(:id);

-- name: lock_reservation
-- params: worker_id, seq, nonce
SELECT @.lock_reservation(:worker_id, :seq, :nonce);

-- name: tx_push
-- :own_id is the job's id if a key conflict with another job is an error, and otherwise NULL.
-- params: own_id, id, queue, name, version, priority, due, unique_key, header, body, max_wait
-- params: idempotent, group, journaled
SELECT id,
    CASE WHEN result = 'conflict' AND id <> :own_id::text THEN 'duplicate' ELSE result END AS result
FROM @.push_message(
    :id::text, :queue::text, :name::text, :version::bigint, :priority::bigint, :due::bigint,
    :unique_key::bytea, :header::bytea, :body::bytea, :max_wait::bigint, :idempotent::bigint,
    :group::bytea, :journaled::bigint);

-- name: tx_done
-- params: id, worker_id, seq, nonce, keep_ms, drop_body, result, history_entry
SELECT @.done(
    :id::text, :worker_id::text, :seq::bigint, :nonce::bigint, :keep_ms::bigint, :drop_body::bigint,
    :result::bytea, :history_entry::bytea
) AS done;
