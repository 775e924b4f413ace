-- SPDX-License-Identifier: MIT
--
-- Reads the version of the store's tables, and prepares their migration (schema.c).

-- fragment: default_of_version_column(number)
-- The table schema_version is empty. It stores the versions as the defaults of its columns, so that
-- a schema-only dump has them. This is NULL if the table does not exist.
-- With matching types, a new session need not load every operator named "=".
(
    SELECT pg_catalog.pg_get_expr(adbin, adrelid)::int
    FROM pg_catalog.pg_attrdef
    WHERE adrelid OPERATOR(pg_catalog.=) pg_catalog.to_regclass('@.schema_version')::pg_catalog.oid
        AND adnum OPERATOR(pg_catalog.=) {number}
)

-- name: get_schema_state
-- Every function and operator is qualified, because the search path is unknown behind a pooler.
SELECT
    {default_of_version_column(1)} AS version,
    {default_of_version_column(2)} AS compatible_version,
    pg_catalog.to_regnamespace('{SCHEMA}') IS NOT NULL AS schema_exists;

-- name: begin_migration
-- If this client is frozen or cut off, the timeout releases its locks before the clients that wait
-- for them reach the default read_timeout.
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL standard_conforming_strings = on;
SET LOCAL idle_in_transaction_session_timeout = '3s';

-- name: lock_migration
-- params: lock_key
SELECT pg_advisory_xact_lock(:lock_key);

-- name: create_schema
CREATE SCHEMA {SCHEMA};

-- name: list_missing_routines
-- Lists the store's functions and view that the database lacks. :function_names has a name once per
-- overload, so a function is missing if the array has its name more often than the catalog.
-- params: function_names
SELECT 'function' AS kind, 'jobqueue_' || function_name AS name
FROM unnest(:function_names) function_name
GROUP BY function_name
HAVING count(*) > (
    SELECT count(*)
    FROM pg_proc
    WHERE pronamespace = to_regnamespace('{SCHEMA}')
        AND proname = ('jobqueue_' || function_name)::name)
UNION ALL
SELECT 'view' AS kind, 'jobqueue_jobs' AS name
WHERE to_regclass('{SCHEMA}.jobqueue_jobs') IS NULL
ORDER BY kind, name;

-- name: save_grantees
-- Remembers which roles can execute the store's functions, so that ../privileges.sql can grant them
-- the new functions too. That script takes no parameters, so its input goes into two settings that
-- last until the transaction ends.
-- params: function_names
WITH grantees AS (
    SELECT CASE acl.grantee WHEN 0 THEN 'PUBLIC' ELSE acl.grantee::regrole::text END AS role_name
    FROM pg_proc, aclexplode(proacl) acl
    WHERE pronamespace = to_regnamespace('{SCHEMA}')
        -- The grants on three main functions stand for all of them.
        AND proname IN ('jobqueue_push_single', 'jobqueue_exchange', 'jobqueue_maintain')
)
SELECT
    set_config('jobqueue.functions', :function_names::text, true),
    set_config('jobqueue.grantees', coalesce(string_agg(DISTINCT role_name, ', '), ''), true)
FROM grantees;

-- name: limit_lock_wait
-- While a migration waits for a table lock, all other clients wait behind it. It gives up before
-- they reach the default read_timeout.
SET LOCAL lock_timeout = '3s';

-- name: check_push
-- Pushes a job and rolls it back. Nobody else uses its id or queue, so it waits for no row lock.
BEGIN;
SELECT @.push_message(
    message_id => pg_catalog.concat('jobqueue-check-', pg_catalog.pg_backend_pid()),
    queue => 'jobqueue-check', name => 'check', version => 1, priority => 0, due => 0,
    header => '', body => '', job_group => NULL, is_journaled => 0, is_tracked => 0, dedup_ms => 0);
ROLLBACK;
