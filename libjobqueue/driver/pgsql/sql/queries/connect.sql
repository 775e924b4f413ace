-- SPDX-License-Identifier: MIT
--
-- Session setup and transactions. Behind a pooler the search path is unknown and may contain
-- another role's objects, so these queries qualify every function and operator.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: init_session
-- Sets a safe search path, unless the backend is not the expected one and thus belongs to a pooler.
-- In binary format, backend_start is an integer of microseconds.
-- params: expected_pid
SELECT a.pid, a.backend_start,
    CASE WHEN a.pid OPERATOR(pg_catalog.=) :expected_pid
        THEN pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', false) END
FROM (
    SELECT pg_catalog.pg_backend_pid() AS pid,
        (SELECT backend_start FROM pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid()))
) a;

-- name: terminate_backend
-- Returns 0 once the backend is gone. The start time guards against a reused process id.
-- params: pid, started_us
SELECT pg_catalog.count(pg_catalog.pg_terminate_backend(a.pid))
FROM pg_catalog.pg_stat_get_activity(:pid::integer) a
WHERE pg_catalog.timestamptz_send(a.backend_start)
    OPERATOR(pg_catalog.=) pg_catalog.int8send(:started_us);

-- name: commit
COMMIT;

-- name: listen
LISTEN "{CHANNEL}";
