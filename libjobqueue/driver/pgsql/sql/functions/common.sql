-- SPDX-License-Identifier: MIT
--
-- Small helpers for the other stored functions.
--
-- All functions run with the caller's privileges. A function that clients call is marked
-- ENTRY_POINT, which sets the search path and the planner options. Helpers inherit these settings.

-- The view jobqueue_jobs inlines the next three functions under its reader's search path, so they
-- qualify every name.
CREATE OR REPLACE FUNCTION @.now_ms() RETURNS bigint LANGUAGE sql VOLATILE AS $$
    SELECT pg_catalog.floor(
        pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) OPERATOR(pg_catalog.*) 1000
    )::bigint
$$;

-- Adds 1 to a counter, where NULL means 0. Saturates, because an overflow in one corrupt row would
-- fail the whole batch.
CREATE OR REPLACE FUNCTION @.increment(counter bigint) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT least(coalesce(counter, 0), {MAX_COUNTER}) OPERATOR(pg_catalog.+) 1
$$;

CREATE OR REPLACE FUNCTION @.is_successor(predecessor bigint) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(predecessor OPERATOR(pg_catalog.<>) {KEY_RELEASED}, false)
$$;

CREATE OR REPLACE FUNCTION @.microseconds_since(started timestamptz) RETURNS bigint
LANGUAGE sql VOLATILE AS $$
    SELECT (date_part('epoch', clock_timestamp() - started) * 1000000)::bigint
$$;

-- Returns whether index scans took much longer than finding one row should. The allowance is
-- 250 microseconds for the statement and 30 for each scan.
CREATE OR REPLACE FUNCTION @.were_scans_slow(started timestamptz, scan_count int) RETURNS boolean
LANGUAGE sql VOLATILE AS $$
    SELECT @.microseconds_since(started) > 250 + 30 * scan_count
$$;

-- Makes the commit wait for synchronous standbys even if the transaction changes nothing.
--
-- If the wait for the standbys is interrupted, a commit becomes visible before it is replicated.
-- Suppose that this happens to a push, and the client repeats the push. The second attempt finds
-- the job, writes nothing and would return at once, although a failover could still lose the job. A
-- dummy write makes the second commit wait. Standbys receive commits in order, so they then have
-- the first commit too.
CREATE OR REPLACE FUNCTION @.await_standbys() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    inserted tid;
BEGIN
    IF current_setting('synchronous_standby_names') <> '' THEN
        INSERT INTO @.commit_barrier VALUES (txid_current()) RETURNING ctid INTO inserted;
        DELETE FROM @.commit_barrier b WHERE b.ctid = inserted;
    END IF;
END $$;
