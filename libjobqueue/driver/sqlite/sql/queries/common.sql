-- SPDX-License-Identifier: MIT
--
-- Constants and fragments for the other SQL files, which refer to them as {NAME} and {name(...)}.
-- libjobqueue/embed-sql.sh replaces them at build time and describes the syntax. Constants that
-- are not defined here, such as DELAYED, come from the C headers (JOBQ_DELAYED).
--
-- Common parameters: :queue is an id from jobqueue_queue and :now is the wall clock. Leases use
-- :uptime, the milliseconds since the boot whose id is :boot. A CROSS JOIN fixes the join order.
--
-- `seq` is a job's primary key, and `rank` is its priority as a sort key. ../schema/ describes
-- the tables. The coordinator is the part of the library that applies limits and fires schedules.
-- Limits count jobs by group, such as a customer, and a job that waits for them is "blocked".
--
-- Some fragments expect the surrounding query to have jobqueue_job under the alias j.

-- jobqueue_job.state is LIVE, DONE or DEAD. A live job is reported as READY, DELAYED, RESERVED or
-- BLOCKED.
-- constant: LIVE = 0

-- jobqueue_job.key_state: the job owns its unique key, has released it, or waits for it. A job that
-- waits for the key is called the successor.
-- constant: KEY_OWNED = 0
-- constant: KEY_RELEASED = 1
-- constant: KEY_AWAITED = 2

-- 2^61 - 1. Limits a corrupt counter, so that arithmetic on it cannot overflow.
-- constant: MAX_COUNTER = 2305843009213693951

-- fragment: owns_or_awaits_key(job)
-- Whether the job owns its unique key or waits for it. SQLite uses the partial index
-- jobqueue_job_unique only if a query repeats its condition.
{job}.unique_key IS NOT NULL AND {job}.state = {LIVE} AND {job}.key_state <> {KEY_RELEASED}

-- fragment: is_successor(job)
{owns_or_awaits_key({job})} AND {job}.key_state = {KEY_AWAITED}

-- fragment: key_owner(queue, unique_key)
-- Selects the id of the job that owns a unique key.
SELECT owner.id FROM jobqueue_job owner
WHERE owner.queue = {queue} AND owner.unique_key = {unique_key}
    AND {owns_or_awaits_key(owner)} AND owner.key_state = {KEY_OWNED}

-- fragment: queue_reservations
-- The reservations r of a queue and their workers w. One index lookup per worker is cheaper than
-- maintaining a second index on every reservation.
jobqueue_worker w CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = :queue

-- fragment: is_alive(worker)
({worker}.boot = :boot AND {worker}.lease_expires_at > :uptime)

-- fragment: has_reservations(worker)
EXISTS (SELECT 1 FROM jobqueue_reserved r WHERE r.worker = {worker}.key)

-- fragment: has_delayed_entry
-- Whether the job j is in jobqueue_delayed.
EXISTS (SELECT 1 FROM jobqueue_delayed d WHERE d.due = j.available_at AND d.seq = j.seq)

-- fragment: is_blocked_entry(entry, job)
-- Whether a row of jobqueue_blocked is the entry of the job. To put a job ahead of its whole group,
-- RANKS (the number of possible ranks) is subtracted from the entry's rank, so both values must be
-- tried.
{entry}.queue = {job}.queue AND {entry}.group_name = {job}.group_name
    AND {entry}.rank IN ({job}.rank, {job}.rank - {RANKS})
    AND {entry}.available_at = {job}.available_at AND {entry}.seq = {job}.seq

-- fragment: has_blocked_entry
-- Whether the job j is in jobqueue_blocked.
EXISTS (SELECT 1 FROM jobqueue_blocked b WHERE {is_blocked_entry(b, j)})

-- fragment: unreserved_state
-- The state that is reported for the job j, unless it is reserved. A job that waits for its unique
-- key counts as delayed.
CASE WHEN j.state <> {LIVE} THEN j.state
    WHEN j.key_state = {KEY_AWAITED} OR j.available_at > :now AND {has_delayed_entry} THEN {DELAYED}
    WHEN j.group_name IS NOT NULL AND {has_blocked_entry} THEN {BLOCKED}
    ELSE {READY} END

-- fragment: may_be_retrying
-- Preselects the jobs for retrying_jobs, and is the condition of the index jobqueue_job_retrying. A
-- suspension is a run that ended in order to continue later. `awaited` is set while the job waits
-- for a message or a child job.
failures + crashes + suspensions > 0 AND state = {LIVE} AND awaited IS NULL

-- fragment: retrying_jobs
-- The FROM and WHERE clauses for the unreserved jobs j that wait for another try. There are two
-- cases:
-- - An attempt has failed or crashed.
-- - The handler is divided into steps with their own retries, and a step has failed. The job then
--   gets an error and is suspended for the backoff, but `failures` stays 0. A job that its handler
--   has ever released is left out, because the release may be what delays it.
jobqueue_job j INDEXED BY jobqueue_job_retrying
WHERE j.queue = :queue AND {may_be_retrying}
    AND (failures + crashes > 0 OR releases = 0 AND {unreserved_state} = {DELAYED}
        AND EXISTS (SELECT 1 FROM jobqueue_error WHERE seq = j.seq))
    AND j.seq NOT IN (SELECT r.seq FROM {queue_reservations} WHERE {is_alive(w)})

-- fragment: latest_future_time_in_group(job, now)
-- The latest future available_at among the blocked jobs with the job's group and rank. Blocked jobs
-- are already due, so this is normally NULL. But if a job was blocked at 10:05 and the clock is set
-- back to 10:00, it is 10:05. New jobs then get that time, and so cannot overtake the old job.
(SELECT max(b.available_at) FROM jobqueue_blocked b
WHERE b.queue = {job}.queue AND b.group_name = {job}.group_name AND b.rank = {job}.rank
    AND b.available_at > {now})

-- fragment: group_without_suffix
-- The group with which the job was pushed: group_name up to the first LANE_SEPARATOR character, if
-- any. The coordinator appends that character and a suffix when different limits apply to jobs of
-- one group, for example to its exports and its emails, so that they wait separately (lanes.sql).
substr(group_name, 1, instr(group_name || char({LANE_SEPARATOR}), char({LANE_SEPARATOR})) - 1)

-- fragment: has_journal(queue)
-- Whether the queue has job events that the coordinator has not processed yet.
(EXISTS (SELECT 1 FROM jobqueue_journal WHERE queue = {queue}.id)
    OR EXISTS (SELECT 1 FROM jobqueue_arrival WHERE queue = {queue}.id))

-- fragment: is_claimed(queue)
-- Whether a process holds the coordinator's lock on the queue, which expires after claim_ms. If the
-- clock is set back by an hour, a dead process would keep its lock for that hour. A lock with more
-- than twice claim_ms left therefore counts as expired.
({queue}.claimed_until - :now BETWEEN 1 AND 2 * {queue}.claim_ms)

-- fragment: reset_counters
-- Assignments that clear a job's record of earlier runs, when it is replaced or retried manually.
rescued = 0, deliveries = 0, failures = 0, crashes = 0, releases = 0, stalls = 0,
snoozes = 0, snoozed_since = 0, snoozed_for = 0, suspensions = 0, awaited = NULL

-- fragment: count_delivery
-- Assignments that count a delivery. They run when the reservation ends, not when it begins.
-- `fence`, the fencing token, must only grow, so reset_counters resets only `deliveries`.
fence = fence + 1, deliveries = deliveries + 1

-- fragment: control_version
-- A counter of pauses, restarts and cancel requests, which workers watch for changes.
(SELECT value FROM jobqueue_control WHERE name = 'version')
