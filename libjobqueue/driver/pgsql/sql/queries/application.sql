-- SPDX-License-Identifier: MIT
--
-- The statements that the application executes on its own connection, to push or complete a job in
-- its own transaction (tx_statement.c). The casts are for clients that send every value as a
-- string. Bytes are cast through text, so that clients which ask the server for the parameter
-- types, such as asyncpg, accept a string. common.sql explains the notation.

-- fragment: database_id
-- A number that identifies the database: the server's start time XOR the database's OID. A push
-- compares it with the store's, and returns no row if the application is connected elsewhere. The
-- server's system identifier would not do, because a restored copy has the same one.
((extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint
    # ((SELECT oid::bigint FROM pg_database WHERE datname = current_database()) << 31))

-- name: tx_push
-- params: id, queue, name, version, priority, due, header, body, group, journaled, tracked
-- params: dedup_ms, database_id
SELECT id, result FROM @.push_message(
    :id::text, :queue::text, :name::text, :version::bigint, :priority::bigint, :due::bigint,
    :header::text::bytea, :body::text::bytea, :group::text::bytea, :journaled::bigint,
    :tracked::bigint, :dedup_ms::bigint)
WHERE coalesce(:database_id::bigint = {database_id}, true);

-- name: tx_push_deferred
-- Stores a message from which a worker creates the job after the commit.
-- params: queue, id, data, database_id
SELECT id, result FROM @.add_message(:queue::text, :id::text, :data::text::bytea)
WHERE coalesce(:database_id::bigint = {database_id}, true);

-- name: tx_done
-- Completes a job. Raises an error if the worker has lost the reservation (seq, nonce).
-- params: id, worker_id, seq, nonce, keep_ms, drop_body, result, history_entry
SELECT @.done(
    :id::text, :worker_id::text, :seq::bigint, :nonce::bigint, :keep_ms::bigint, :drop_body::bigint,
    :result::text::bytea, :history_entry::text::bytea
) AS done;

-- The core uses the remaining statements (jobq_tx_dialect) to create a flow, that is, a chain,
-- batch or graph, or to send a signal. Flows are stored in the key-value table `kv`.

-- name: tx_database_get
-- The schema version is stored as the default of the first column of schema_version.
SELECT {database_id} AS id,
    (SELECT pg_get_expr(adbin, adrelid)::bigint FROM pg_attrdef
     WHERE adrelid = to_regclass('@.schema_version') AND adnum = 1) AS version,
    concat(current_database(), ' on ', coalesce(host(inet_server_addr()), 'localhost'), ':',
        current_setting('port')) AS name;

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
-- The caller appends one tx_keys_add_row per key. Other writers of `kv` must update the ranges that
-- scans skip as empty (../functions/gaps.sql), but those never cover the keys of a new flow.
INSERT INTO @.kv (queue, key, value) VALUES;

-- name: tx_keys_add_row
-- params: queue, key, value
(:queue::text, :key::text::bytea, :value::text::bytea);

-- name: tx_key_swap
-- Compare-and-swap: writes the key if it is missing or still has the expected value.
-- params: queue, key, value, expected
INSERT INTO @.kv AS k (queue, key, value)
VALUES (:queue::text, :key::text::bytea, :value::text::bytea)
ON CONFLICT (queue, key) DO UPDATE SET value = excluded.value
WHERE k.value = :expected::text::bytea;

-- name: tx_message_add
-- params: queue, id, data
SELECT result FROM @.add_message(:queue::text, :id::text, :data::text::bytea);

-- name: tx_job_queue_get
-- Finds the queue of a job that is not done, or that so far exists only as the message of
-- tx_push_deferred. Both parameters are the job's id.
-- params: id, message_id
SELECT queue, (state = {DEAD})::int AS is_dead FROM @.job WHERE id = :id::text AND state <> {DONE}
UNION ALL
SELECT queue, 0 FROM @.journal WHERE kind = {JOURNAL_MESSAGE} AND id = :message_id::text
LIMIT 1;
