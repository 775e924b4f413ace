-- SPDX-License-Identifier: MIT
--
-- The statements that the application executes on its own connection, to push or complete a job in
-- its own transaction (tx_statement.c). The casts are for clients that send every value as a
-- string. Bytes are cast through text, so that clients which ask the server for the parameter
-- types, such as asyncpg, accept a string. common.sql explains the notation.

-- fragment: database_id
-- A number that tells whether the application is connected to the store's database. If it is not, a
-- push returns no row. The start time identifies the server. A restored copy would have the same
-- system identifier.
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
-- params: id, worker_id, seq, nonce, keep_ms, drop_body, result, history_entry
SELECT @.done(
    :id::text, :worker_id::text, :seq::bigint, :nonce::bigint, :keep_ms::bigint, :drop_body::bigint,
    :result::text::bytea, :history_entry::text::bytea
) AS done;

-- The remaining statements are those of jobq_tx_dialect, which describes them.

-- name: tx_database_get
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
-- params: queue, id, data
SELECT result FROM @.add_message(:queue::text, :id::text, :data::text::bytea);

-- name: tx_job_queue_get
-- params: id, message_id
SELECT queue, (state = {DEAD})::int AS is_dead FROM @.job WHERE id = :id::text AND state <> {DONE}
UNION ALL
SELECT queue, 0 FROM @.journal WHERE kind = {JOURNAL_MESSAGE} AND id = :message_id::text
LIMIT 1;
