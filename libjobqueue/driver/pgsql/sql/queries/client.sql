-- SPDX-License-Identifier: MIT
--
-- Session setup and transactions. Behind a pooler the search path is unknown and may contain
-- another role's objects, so these queries qualify every function and operator.

-- name: init_session
-- Returns the process id and start time of the backend, for terminate_backend. Also gives the
-- session the settings of ENTRY_POINT (common.sql), which reads.sql needs, unless there is a pooler,
-- whose backends other clients share. A pooler shows in that :expected_pid, the id reported on
-- connecting, is not the backend's.
-- params: expected_pid
SELECT
    backend.pid,
    backend.backend_start,
    CASE WHEN backend.pid OPERATOR(pg_catalog.=) :expected_pid THEN ARRAY[
        pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', false),
        pg_catalog.set_config('jit', 'off', false),
        pg_catalog.set_config('enable_seqscan', 'off', false),
        pg_catalog.set_config('enable_bitmapscan', 'off', false),
        pg_catalog.set_config('max_parallel_workers_per_gather', '0', false),
        pg_catalog.set_config('plan_cache_mode', 'force_generic_plan', false)]
    END AS settings
FROM (
    SELECT
        pg_catalog.pg_backend_pid() AS pid,
        (SELECT backend_start FROM pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid()))
) backend;

-- name: terminate_backend
-- Ends the backend of an earlier connection, and returns 0 once it is gone. The start time guards
-- against a reused process id. The driver has read that time in binary format, as an integer of
-- microseconds, so the binary forms are compared.
-- params: pid, started_us
SELECT pg_catalog.count(pg_catalog.pg_terminate_backend(backend.pid))
FROM pg_catalog.pg_stat_get_activity(:pid::integer) backend
WHERE pg_catalog.timestamptz_send(backend.backend_start)
    OPERATOR(pg_catalog.=) pg_catalog.int8send(:started_us);

-- name: commit
COMMIT;

-- name: listen
LISTEN "{CHANNEL}";

-- name: unlisten
UNLISTEN "{CHANNEL}";
