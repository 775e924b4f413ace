-- SPDX-License-Identifier: MIT
--
-- The statements that the application executes on its own connection, to push or complete a job in
-- its own transaction (tx_statement.c). The casts are for clients that send every value as a
-- string. Bytes are cast through text, so that clients which ask the server for the parameter
-- types, such as asyncpg, accept a string.

-- fragment: connected_database_id
-- A text that identifies the database: the server's start time and the database's name. A push
-- compares it with the store's, and returns no row if the application is connected elsewhere. The
-- server's system identifier would not do, because a restored copy has the same one.
concat((date_part('epoch'::text, pg_postmaster_start_time()) * '1000000')::bigint, ' ',
    current_database())

-- name: tx_push
-- Inserts a job. The result is 'stored', 'duplicate' or 'full'. :due is 0 for now, a time in
-- milliseconds if positive, or a negated delay. A :store_database_id of NULL skips the comparison
-- of the databases.
-- params: id, queue, name, version, priority, due, header, body, group, journaled, tracked
-- params: dedup_ms, store_database_id
SELECT id, result FROM @.push_message(
    :id::text, :queue::text, :name::text, :version::bigint, :priority::bigint, :due::bigint,
    :header::text::bytea, :body::text::bytea, :group::text::bytea, :journaled::bigint,
    :tracked::bigint, :dedup_ms::bigint)
WHERE coalesce(:store_database_id::text = {connected_database_id}, true);

-- name: tx_push_deferred
-- Replaces tx_push for a job with a unique key, which would stay locked until the application
-- commits. This only adds a message to `journal`, from which a worker later creates the job.
-- params: queue, id, data, store_database_id
SELECT id, result FROM @.add_message(:queue::text, :id::text, :data::text::bytea)
WHERE coalesce(:store_database_id::text = {connected_database_id}, true);

-- name: tx_done
-- Completes a job. Raises an error if the worker has lost the reservation. The done job is kept for
-- :keep_ms, and without its payload if :drop_body is 1.
-- params: id, worker_id, seq, nonce, keep_ms, drop_body, result, history_entry
SELECT @.done(
    :id::text, :worker_id::text, :seq::bigint, :nonce::bigint, :keep_ms::bigint, :drop_body::bigint,
    :result::text::bytea, :history_entry::text::bytea
) AS done;

-- name: tx_database_get
-- Identifies the connection's database, to check that it is the store's. The schema version is the
-- default of the first column of schema_version. Reading it from the catalog cannot abort the
-- application's transaction if that table is missing.
SELECT
    {connected_database_id} AS id,
    (
        SELECT pg_get_expr(adbin, adrelid)::bigint
        FROM pg_attrdef
        WHERE adrelid = to_regclass('@.schema_version')
            AND adnum = 1
    ) AS version,
    -- For error messages: "shop on 10.0.0.5:5432".
    concat(current_database(), ' on ', coalesce(host(inet_server_addr()), 'localhost'), ':',
        current_setting('port')) AS name;
