-- SPDX-License-Identifier: MIT
--
-- Constants and fragments for the driver's other SQL files, which use this notation:
--
-- - `@.job` is the table or function jobqueue_job in the store's schema. The driver replaces it at
--   run time, like {SCHEMA}, {CHANNEL} and {LISTEN}.
-- - Any other name in braces is a constant or fragment from this file, or a constant of a C header
--   without its prefix JOBQ_ or PG_. libjobqueue/embed-sql.sh replaces it at build time.
-- - In this directory, "name: x" starts a query that C knows as SQL_X, and :x is a parameter.
--
-- Queue tables are empty one minute and full the next, so their statistics are unreliable. Each
-- query therefore leaves the planner only one useful plan:
--
-- - `OFFSET 0` keeps a subquery from becoming a join, so it stays one index lookup per row.
-- - `column + 0` rules out the indexes on that column. Row comparisons also exclude indexes.
-- - `ctid = ANY (ARRAY(SELECT ctid ...))` changes exactly the rows that the subquery has found.

-- job.state of a job that is neither done nor dead.
-- constant: LIVE = 0

-- A special value of job.predecessor: the job has released its unique key before finishing.
-- constant: KEY_RELEASED = 0

-- Tells push_one() to try again after a concurrent change. Clients never see this result.
-- constant: PUSH_RETRY = 3

-- Limits a corrupt counter, so that arithmetic on it cannot overflow (2^61).
-- constant: MAX_COUNTER = 2305843009213693952

-- The longest delay: ten years.
-- constant: MAX_SECONDS = 315619200

-- The marks stay a second behind the clock (scan_start.c). A job that becomes ready more than this
-- long after its due time could lie before them, and so increments the epoch.
-- constant: LATE_MS = 800

-- fragment: ENTRY_POINT
-- The settings of a function that clients call. The functions that it calls inherit them.
-- init_session (client.sql) repeats them.
SET search_path = pg_catalog, pg_temp
SET jit = off
SET enable_seqscan = off
SET enable_bitmapscan = off
SET max_parallel_workers_per_gather = 0
SET plan_cache_mode = force_generic_plan

-- fragment: unreserved_state
-- The state that is reported for the job j at the time now_ms, unless it is reserved.
CASE
    -- It is DONE or DEAD.
    WHEN j.state <> {LIVE} THEN j.state
    WHEN @.is_successor(j.predecessor) THEN {DELAYED}
    WHEN j.available_at > now_ms AND (
        SELECT true
        FROM @.delayed delayed_entry
        WHERE NOT delayed_entry.is_successor
            AND delayed_entry.due = j.available_at
            AND delayed_entry.seq = j.seq
    ) THEN {DELAYED}
    WHEN j.group_name IS NOT NULL AND EXISTS (
        SELECT FROM @.blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq) OFFSET 0
    ) THEN {BLOCKED}
    ELSE {READY}
END

-- fragment: may_be_retrying
-- "Retrying" is not a stored state, so it is derived from what the job's runs have left behind:
--
--   the handler                          which left                       retrying?
--   failed or crashed                    failures or crashes > 0          yes
--   will retry one of its steps          suspensions > 0, and an error    yes, until it is due
--   sleeps, or waits for a signal        a value in `awaited`             no
--
-- This fragment is the condition of the partial index jobqueue_job_retrying. is_retrying adds the
-- tests that need other tables or the time.
(failures > 0 OR crashes > 0 OR suspensions > 0)
    AND state = {LIVE}
    AND awaited IS NULL

-- fragment: is_retrying
-- Whether the job j of the queue queue_name waits for another try at the time now_ms.
{may_be_retrying} AND CASE
    -- An attempt has failed or crashed. The job waits unless a live worker has it.
    WHEN j.failures > 0 OR j.crashes > 0 THEN j.seq NOT IN (
        SELECT reservation.seq
        FROM @.queue_reservations(queue_name) reservation
        WHERE reservation.lease_expires_at > now_ms)
    -- A step has failed. A job that its handler has ever released is left out, because the release
    -- may be what delays it.
    ELSE coalesce(j.releases, 0) = 0
        AND j.available_at > now_ms
        AND (SELECT detail.error IS NOT NULL FROM @.job_detail detail WHERE detail.seq = j.seq)
END

-- fragment: lane_separator
-- As a bytea.
set_byte(' ', 0, {LANE_SEPARATOR})

-- fragment: group_without_suffix
-- The group with which the job j was pushed, without the suffix of its lane. If the separator were
-- "/", both "acme/reports" and "acme" would give "acme".
substr(j.group_name, 1, position({lane_separator} IN j.group_name || {lane_separator}) - 1)

-- fragment: latest_future_time
-- Detects that the server's clock has been set back. Suppose that a job was blocked at 10:05, and
-- now_ms says 10:00. A new job with the same queue_name, job_group and job_rank would overtake it.
-- The value is then 10:05, the latest time of such jobs. Normally it is NULL.
(
    SELECT blocked.available_at
    FROM @.blocked AS blocked
    WHERE blocked.queue = queue_name
        AND blocked.group_name = job_group
        AND blocked.place = job_rank
        AND blocked.available_at > now_ms
    ORDER BY blocked.available_at DESC
    LIMIT 1
)

-- fragment: may_read_blocked
-- In a serializable transaction, reading latest_future_time would make concurrent pushes fail.
current_setting('transaction_isolation') <> 'serializable'

-- fragment: try_notify_locks
-- A transaction that has sent NOTIFY holds a server-wide lock until its commit is durable. A push
-- therefore notifies only if it gets two locks, and otherwise leaves its job to be found by a
-- worker that another push wakes, or by polling:
--
-- - The queue's lock keeps the commits to one queue from waiting for each other. Queues share 1,024
--   of these, so that a push to very many cannot fill the server's lock table.
-- - Any of the store's three locks limits how many commits wait when there are many queues. If the
--   queue's hash chose this one, a long transaction would silence a third of the other queues. A
--   transaction notes that it has the second or third, or its later pushes would take the earlier
--   ones too. The first needs no note, which would cost a new connection 0.1 ms.
(
    pg_try_advisory_xact_lock(hashtext('{CHANNEL}'), hashtext(queue) & 1023)
    AND CASE
        WHEN current_setting('jobqueue.notifies', true) = '{CHANNEL}' THEN true
        WHEN pg_try_advisory_xact_lock(hashtext('{CHANNEL}'), -1) THEN true
        WHEN pg_try_advisory_xact_lock(hashtext('{CHANNEL}'), -2)
            OR pg_try_advisory_xact_lock(hashtext('{CHANNEL}'), -3)
            THEN set_config('jobqueue.notifies', '{CHANNEL}', true) IS NOT NULL
        ELSE false
    END
)
