-- SPDX-License-Identifier: MIT
--
-- Queries for `jobqueue doctor`.

-- name: begin_diagnosis
BEGIN;
SET LOCAL search_path = pg_catalog, pg_temp;

-- fragment: integer_setting(name)
-- Unlike current_setting(), this has no unit: 5000 instead of '5s'.
(SELECT setting::bigint FROM pg_settings WHERE name = {name})

-- name: get_server_status
SELECT
    current_setting('fsync') AS fsync,
    current_setting('full_page_writes') AS full_page_writes,
    current_setting('synchronous_commit') AS synchronous_commit,
    current_setting('autovacuum') AS autovacuum,
    current_setting('server_version') AS server_version,
    {integer_setting('idle_in_transaction_session_timeout')} AS idle_in_transaction_timeout_ms,
    {integer_setting('statement_timeout')} AS statement_timeout_ms,
    {integer_setting('max_connections')} AS max_connections,
    (SELECT count(*) FROM pg_stat_activity) AS sessions,
    (pg_notification_queue_usage() * 100)::bigint AS notification_queue_percent,
    -- An old transaction keeps vacuum from removing deleted rows.
    (
        SELECT max(extract(epoch FROM clock_timestamp() - xact_start))::bigint
        FROM pg_stat_activity
        WHERE datname = current_database()
            AND backend_type = 'client backend'
    ) AS oldest_transaction_seconds,
    -- The most such rows in any of the busy tables.
    (
        SELECT max(n_dead_tup)
        FROM pg_stat_all_tables
        WHERE relid = ANY (ARRAY[
            '@.job'::regclass, '@.ready'::regclass, '@.reserved'::regclass,
            '@.blocked'::regclass, '@.journal'::regclass, '@.kv'::regclass])
    ) AS dead_rows;
