-- SPDX-License-Identifier: MIT
--
-- Constants and fragments for the driver's other SQL files, which use this notation:
--
-- - `@.job` is the table or function jobqueue_job in the store's schema. template.c replaces it at
--   run time, like {SCHEMA} and {CHANNEL}.
-- - Any other name in braces is a constant or fragment from this file, or a constant of a C header
--   without its prefix JOBQ_ or PG_. libjobqueue/embed-sql.sh replaces it at build time.
-- - In this directory, "name: x" starts a query that C knows as SQL_X, and :x is a parameter.
--
-- Statistics of queue tables are unreliable, so the queries contain planner hints:
--
-- - `OFFSET 0` keeps a subquery from becoming a join, so it stays one index lookup per row.
-- - `column + 0` rules out the indexes on that column.
-- - `ctid = ANY (ARRAY(SELECT ctid ...))` changes exactly the rows that the subquery has found.

-- job.state of a job that is neither done nor dead.
-- constant: LIVE = 0

-- job.predecessor of a job that has released its unique key.
-- constant: KEY_RELEASED = 0

-- Tells push_one() to try again after a concurrent change. Clients never see this result.
-- constant: PUSH_RETRY = 3

-- Limits a corrupt counter, so that arithmetic on it cannot overflow (2^61).
-- constant: MAX_COUNTER = 2305843009213693952

-- The longest delay: ten years.
-- constant: MAX_SECONDS = 315619200

-- Workers resume their scans at a position at least one second in the past (scan_start.c). They
-- could miss a job that becomes ready more than this long after its due time, and must then be told
-- to scan from the start.
-- constant: LATE_MS = 800

-- fragment: ENTRY_POINT
-- The settings of a function that clients call. The functions that it calls inherit them.
SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
SET enable_bitmapscan = off SET max_parallel_workers_per_gather = 0
SET plan_cache_mode = force_generic_plan

-- fragment: unreserved_state
-- The state that is reported for the job j at the time now_ms, unless it is reserved. A successor,
-- which waits for another job's unique key, counts as delayed. A blocked job waits for a limit.
CASE WHEN j.state <> {LIVE} THEN j.state
    WHEN @.is_successor(j.predecessor) OR j.available_at > now_ms AND (SELECT true FROM @.delayed e
        WHERE NOT e.is_successor AND e.due = j.available_at AND e.seq = j.seq)
    THEN {DELAYED}
    WHEN j.group_name IS NOT NULL AND EXISTS (
        SELECT FROM @.blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq) OFFSET 0)
    THEN {BLOCKED}
    ELSE {READY} END

-- fragment: may_be_retrying
-- The condition of the index jobqueue_job_retrying. A suspension is a run that ended in order to
-- continue later, and `awaited` is set while a job waits for a signal.
(failures > 0 OR crashes > 0 OR suspensions > 0) AND state = {LIVE} AND awaited IS NULL

-- fragment: is_retrying
-- Whether the job j of the queue queue_name waits for another try at the time now_ms. It does in
-- two cases:
-- - An attempt has failed or crashed, and no live worker has the job.
-- - One step of its handler has failed and will be repeated. That counts as a suspension, and is
--   recognized by a delay with a stored error and no release.
{may_be_retrying} AND CASE WHEN j.failures > 0 OR j.crashes > 0
    THEN j.seq NOT IN (
        SELECT r.seq FROM @.queue_reservations(queue_name) r WHERE r.lease_expires_at > now_ms)
    ELSE coalesce(j.releases, 0) = 0 AND j.available_at > now_ms
        AND (SELECT d.error IS NOT NULL FROM @.job_detail d WHERE d.seq = j.seq) END

-- fragment: lane_separator
-- The byte between a group's name and its suffix, as a bytea.
set_byte(' ', 0, {LANE_SEPARATOR})

-- fragment: group_without_suffix
-- The group with which the job j was pushed, without the suffix that limits may have added.
substr(j.group_name, 1, position({lane_separator} IN j.group_name || {lane_separator}) - 1)
