-- SPDX-License-Identifier: MIT
--
-- The statements that the application executes on its own connection, to push or complete a job in
-- its own transaction (tx_statement.c). The casts are for clients that send every value as a
-- string. Bytes are cast through text, so that clients which ask the server for the parameter
-- types, such as asyncpg, accept a string.
--
-- `@.` stands for the store's schema, and a name in braces for a constant or fragment (common.sql).

-- fragment: database_id
-- A number that identifies the database: the server's start time XOR the database's OID. A push
-- compares it with the store's, and returns no row if the application is connected elsewhere. The
-- server's system identifier would not do, because a restored copy has the same one.
((extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint
    # ((SELECT oid::bigint FROM pg_database WHERE datname = current_database()) << 31))

-- name: tx_push
-- Inserts a job. The result is 'stored', 'duplicate' or 'full'.
--   :due           0 for now, a time in milliseconds if positive, or a negated delay
--   :header, :body the encoded options and payload
--   :group         the name, such as a customer, under which limits count the job
--   :journaled     1 to log the job's end in the table `journal`, as a chain or batch needs
--   :tracked       1 to keep its result
--   :dedup_ms      how long its id stays in use after it ends
--   :database_id   that of the store, or NULL to skip the comparison
-- params: id, queue, name, version, priority, due, header, body, group, journaled, tracked
-- params: dedup_ms, database_id
SELECT id, result FROM @.push_message(
    :id::text, :queue::text, :name::text, :version::bigint, :priority::bigint, :due::bigint,
    :header::text::bytea, :body::text::bytea, :group::text::bytea, :journaled::bigint,
    :tracked::bigint, :dedup_ms::bigint)
WHERE coalesce(:database_id::bigint = {database_id}, true);

-- name: tx_push_deferred
-- Replaces tx_push for a job with a unique key, which would stay locked until the application
-- commits. This only adds a message to `journal`, from which a worker later creates the job.
-- params: queue, id, data, database_id
SELECT id, result FROM @.add_message(:queue::text, :id::text, :data::text::bytea)
WHERE coalesce(:database_id::bigint = {database_id}, true);

-- name: tx_done
-- Completes a job. Raises an error if the worker has lost the reservation, which :seq and :nonce
-- identify. The done job is kept for :keep_ms, and without its payload if :drop_body is 1.
-- params: id, worker_id, seq, nonce, keep_ms, drop_body, result, history_entry
SELECT @.done(
    :id::text, :worker_id::text, :seq::bigint, :nonce::bigint, :keep_ms::bigint, :drop_body::bigint,
    :result::text::bytea, :history_entry::text::bytea
) AS done;

-- The library runs the remaining statements on the application's connection (jobq_tx_dialect), to
-- create a flow (a chain, batch or graph of jobs) or to send a signal (a value that a job waits
-- for). Flows are stored in the key-value table `kv`.

-- name: tx_database_get
-- Identifies the connection's database, to check that it is the store's. The schema version is the
-- default of the first column of schema_version. Reading it from the catalog cannot abort the
-- application's transaction if that table is missing.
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
-- Inserts the keys of a new flow. The caller appends one tx_keys_add_row per key.
--
-- Scans of `kv` skip ranges that are recorded as empty (key_gaps.sql), so an insert must
-- normally update those records. This one need not, because they never cover a new flow's keys.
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
-- Leaves a message, such as a signal, for a worker to process after the commit.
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
