-- SPDX-License-Identifier: MIT
--
-- Support for SQL that the application supplies. A guard is a query that must be true for a push to
-- proceed. A fenced statement is executed only while the worker still owns its job.
--
-- tx_push and tx_done are the statements that the application executes in its own transaction.
-- Their casts are for clients that send every value as a string. Bytes are cast through text, so
-- that clients which ask the server for the parameter types, such as asyncpg, accept a string.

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
    :unique_key::text::bytea, :header::text::bytea, :body::text::bytea, :max_wait::bigint,
    :idempotent::bigint, :group::text::bytea, :journaled::bigint);

-- name: tx_done
-- params: id, worker_id, seq, nonce, keep_ms, drop_body, result, history_entry
SELECT @.done(
    :id::text, :worker_id::text, :seq::bigint, :nonce::bigint, :keep_ms::bigint, :drop_body::bigint,
    :result::text::bytea, :history_entry::text::bytea
) AS done;

-- The remaining statements are those of jobq_tx_dialect, which describes them.

-- name: tx_capacity_get
-- params: queue
SELECT @.get_capacity(:queue::text);

-- name: tx_size_get
-- params: queue
SELECT @.count_jobs(:queue::text);

-- name: tx_key_get
-- params: queue, key
SELECT encode(value, 'hex') FROM @.kv WHERE queue = :queue::text AND key = :key::text::bytea;

-- name: tx_keys_add
-- The keys of a new flow cannot be in a gap (../functions/gaps.sql). Gaps exist only in the ranges
-- that are read together with a claim, such as those of timers.
INSERT INTO @.kv (queue, key, value) VALUES;

-- name: tx_keys_add_row
-- params: queue, key, value
(:queue::text, :key::text::bytea, :value::text::bytea);

-- name: tx_key_swap
-- params: queue, key, value, expected
INSERT INTO @.kv AS k (queue, key, value)
VALUES (:queue::text, :key::text::bytea, :value::text::bytea)
ON CONFLICT (queue, key) DO UPDATE SET value = excluded.value
WHERE k.value = :expected::text::bytea;

-- name: tx_message_add
-- params: queue, data
WITH added AS (
    INSERT INTO @.journal (queue, kind, data)
    VALUES (:queue::text, {JOURNAL_MESSAGE}, :data::text::bytea) RETURNING queue)
SELECT @.notify_queue(queue, 0, @.now_ms(), 1, true)::text FROM added;
