-- SPDX-License-Identifier: MIT
--
-- Queries for `jobqueue doctor`.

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

-- name: check_indexes
-- Returns a row for each index of ../schema.sql, with the statement that recreates it. Indexes are
-- matched by definition, so a condition must be written the way pg_get_expr prints it.
SELECT required.table_name, required.columns, t.oid IS NOT NULL AS table_exists,
    EXISTS (
        SELECT FROM pg_index i
        WHERE i.indrelid = t.oid AND i.indisvalid AND i.indisready
            AND (i.indisunique OR required.kind = 'INDEX')
            AND required.condition IS NOT DISTINCT FROM pg_get_expr(i.indpred, i.indrelid)
            AND required.columns = (
                SELECT string_agg(a.attname, ', ' ORDER BY k.position)
                FROM unnest(i.indkey) WITH ORDINALITY k(attnum, position)
                JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.attnum)
    ) AS index_exists,
    (has_table_privilege(t.oid, 'SELECT') AND has_table_privilege(t.oid, 'INSERT')
        AND has_table_privilege(t.oid, 'UPDATE') AND has_table_privilege(t.oid, 'DELETE')
    ) IS NOT FALSE AS has_privileges,
    CASE WHEN required.name IS NULL
        THEN 'ALTER TABLE @.' || required.table_name || ' ADD ' || required.kind
        ELSE 'CREATE ' || required.kind || ' {PREFIX}' || required.name || ' ON @.'
            || required.table_name
    END || ' (' || required.columns || ')' || coalesce(' WHERE ' || required.condition, '')
FROM (VALUES
    ('job', 'PRIMARY KEY', NULL, 'seq', NULL),
    ('job', 'UNIQUE INDEX', 'job_id', 'id', NULL),
    ('job', 'UNIQUE INDEX', 'job_unique', 'queue, unique_key',
        '((unique_key IS NOT NULL) AND (state = {LIVE}) AND (predecessor IS NULL))'),
    ('job', 'INDEX', 'job_expiry', 'keep_until', '(keep_until IS NOT NULL)'),
    ('job', 'INDEX', 'job_done_by_queue', 'queue, seq', '(state = {DONE})'),
    ('job', 'INDEX', 'job_queue_dead', 'queue, died_at, seq', '(died_at IS NOT NULL)'),
    ('job', 'INDEX', 'job_dead', 'died_at, seq', '((died_at IS NOT NULL) AND (state = {DEAD}))'),
    ('job', 'INDEX', 'job_queue', 'queue, seq', '(rank >= 0)'),
    ('job_detail', 'PRIMARY KEY', NULL, 'seq', NULL),
    ('attachment', 'PRIMARY KEY', NULL, 'queue, seq, key', NULL),
    ('ready', 'PRIMARY KEY', NULL, 'queue, rank, available_at, seq', NULL),
    ('rescued', 'PRIMARY KEY', NULL, 'queue, rank, available_at, seq', NULL),
    ('delayed', 'PRIMARY KEY', NULL, 'due, seq', NULL),
    ('delayed', 'INDEX', 'delayed_queue', 'queue, due, seq', '(queue IS NOT NULL)'),
    ('blocked', 'PRIMARY KEY', NULL, 'queue, group_name, place, available_at, seq', NULL),
    ('blocked_gap', 'PRIMARY KEY', NULL, 'queue, group_name', NULL),
    ('reserved', 'PRIMARY KEY', NULL, 'seq', NULL),
    ('reserved', 'INDEX', 'reserved_worker', 'worker, queue', NULL),
    ('worker', 'PRIMARY KEY', NULL, 'key', NULL),
    ('worker', 'UNIQUE', NULL, 'id', NULL),
    ('listener', 'PRIMARY KEY', NULL, 'queue, key', NULL),
    ('listener', 'INDEX', 'listener_key', 'key', NULL),
    ('scan_epoch', 'PRIMARY KEY', NULL, 'queue', NULL),
    ('control', 'PRIMARY KEY', NULL, 'id', NULL),
    ('pause', 'PRIMARY KEY', NULL, 'queue', NULL),
    ('capacity', 'PRIMARY KEY', NULL, 'queue', NULL),
    ('size_delta', 'INDEX', 'size_delta_queue', 'queue', NULL),
    ('metric', 'PRIMARY KEY', NULL, 'queue, minute', NULL),
    ('metric', 'INDEX', 'metric_minute', 'minute', NULL),
    ('activity', 'PRIMARY KEY', NULL, 'kind, queue, at, label', NULL),
    ('activity', 'INDEX', 'activity_at', 'kind, at', NULL),
    ('kv', 'PRIMARY KEY', NULL, 'queue, key', NULL),
    ('journal', 'PRIMARY KEY', NULL, 'queue, is_arrival, txid, seq', NULL),
    ('journal', 'INDEX', 'journal_order', 'queue, seq, txid', '(kind <> {JOURNAL_ARRIVAL})'),
    ('journal', 'INDEX', 'journal_arrival', 'queue, group_name, seq, txid',
        '(kind = {JOURNAL_ARRIVAL})'),
    ('coordinator', 'PRIMARY KEY', NULL, 'queue, version', NULL),
    ('commit_barrier', 'PRIMARY KEY', NULL, 'xid', NULL)
) required (table_name, kind, name, columns, condition),
    to_regclass('@.' || required.table_name) t (oid);
