-- SPDX-License-Identifier: MIT
--
-- Inspecting the schema and preparing a migration.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: get_schema_state
-- Reads only the catalog, so it also works if the schema does not exist. It can run under any
-- search path. The versions are the defaults of the first two columns of schema_version.
SELECT (
        SELECT pg_catalog.pg_get_expr(d.adbin, d.adrelid)::int FROM pg_catalog.pg_attrdef d
        WHERE d.adrelid OPERATOR(pg_catalog.=) pg_catalog.to_regclass('@.schema_version')
            AND d.adnum OPERATOR(pg_catalog.=) 1::smallint
    ) AS version,
    (
        SELECT pg_catalog.pg_get_expr(d.adbin, d.adrelid)::int FROM pg_catalog.pg_attrdef d
        WHERE d.adrelid OPERATOR(pg_catalog.=) pg_catalog.to_regclass('@.schema_version')
            AND d.adnum OPERATOR(pg_catalog.=) 2::smallint
    ) AS compatible_version,
    pg_catalog.to_regnamespace('{SCHEMA}') IS NOT NULL AS schema_exists;

-- name: begin_migration
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL standard_conforming_strings = on;

-- name: lock_migration
-- params: lock_key
SELECT pg_advisory_xact_lock(:lock_key);

-- name: limit_lock_wait
-- While a migration waits for a table lock, all other clients wait behind it. It gives up before
-- they reach the default read_timeout.
SET LOCAL lock_timeout = '3s';

-- name: create_schema
CREATE SCHEMA {SCHEMA};

-- name: save_grantees
-- Stores the input of ../privileges.sql: the functions, and the roles that can execute them now.
-- The grants on three main functions stand for all of them.
-- params: function_names
SELECT set_config('jobqueue.functions', :function_names::text, true),
    set_config('jobqueue.grantees', coalesce(string_agg(
        DISTINCT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END, ', '
    ), ''), true)
FROM pg_proc p, aclexplode(p.proacl) a
WHERE p.pronamespace = to_regnamespace('{SCHEMA}')
    AND p.proname IN ('jobqueue_push_single', 'jobqueue_exchange', 'jobqueue_maintain');

-- name: list_missing_routines
-- The array contains the name of a function once per overload.
-- params: function_names
SELECT 'function', 'jobqueue_' || f FROM unnest(:function_names) f
GROUP BY f
HAVING count(*) > (
    SELECT count(*) FROM pg_proc p
    WHERE p.pronamespace = to_regnamespace('{SCHEMA}') AND p.proname = ('jobqueue_' || f)::name)
UNION ALL
SELECT 'view', 'jobqueue_jobs' WHERE to_regclass('{SCHEMA}.jobqueue_jobs') IS NULL
ORDER BY 1, 2;
