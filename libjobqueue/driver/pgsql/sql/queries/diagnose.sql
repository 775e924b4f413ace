-- SPDX-License-Identifier: MIT
--
-- Queries for `jobqueue doctor`.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: begin_diagnosis
BEGIN;
SET LOCAL search_path = pg_catalog, pg_temp;

-- fragment: setting(name)
(SELECT s.setting::bigint FROM pg_settings s WHERE s.name = {name})

-- name: get_server_status
SELECT current_setting('fsync'), current_setting('full_page_writes'),
    current_setting('synchronous_commit'), current_setting('autovacuum'),
    current_setting('server_version'), {setting('idle_in_transaction_session_timeout')},
    {setting('statement_timeout')}, {setting('max_connections')},
    (SELECT count(*) FROM pg_stat_activity) AS sessions,
    (pg_notification_queue_usage() * 100)::bigint AS notification_queue_percent,
    (SELECT max(extract(epoch FROM clock_timestamp() - a.xact_start))::bigint
        FROM pg_stat_activity a
        WHERE a.datname = current_database() AND a.backend_type = 'client backend'
    ) AS oldest_transaction_seconds,
    (SELECT max(s.n_dead_tup) FROM pg_stat_all_tables s
        WHERE s.relid = ANY (ARRAY['@.job'::regclass, '@.ready'::regclass, '@.reserved'::regclass,
            '@.blocked'::regclass, '@.journal'::regclass, '@.kv'::regclass])
    ) AS dead_rows;
