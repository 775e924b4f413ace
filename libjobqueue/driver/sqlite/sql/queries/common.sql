-- SPDX-License-Identifier: MIT
--
-- Constants and fragments (macros) for the other SQL files (see libjobqueue/embed-sql.sh).
--
-- An argument such as `job` or `worker` is the alias of that table in the calling query. Columns
-- without an alias belong to jobqueue_job.

-- ---- unique jobs -------------------------------------------------------------------------------

-- The values of jobqueue_job.key_state. A successor has KEY_AWAITED.
-- constant: KEY_OWNED = 0
-- constant: KEY_RELEASED = 1
-- constant: KEY_AWAITED = 2

-- The `state` of an unfinished job. The other stored states are DONE and DEAD.
-- constant: LIVE = 0

-- fragment: owns_or_awaits_key(job)
-- The condition of the partial index jobqueue_job_unique. SQLite uses that index only if a query
-- repeats it, as the next two fragments do.
{job}.unique_key IS NOT NULL
    AND {job}.state = {LIVE}
    AND {job}.key_state <> {KEY_RELEASED}

-- fragment: is_successor(job)
{owns_or_awaits_key({job})} AND {job}.key_state = {KEY_AWAITED}

-- fragment: key_owner(queue, unique_key)
SELECT owner.id
FROM jobqueue_job owner
WHERE owner.queue = {queue}
    AND owner.unique_key = {unique_key}
    AND {owns_or_awaits_key(owner)}
    AND owner.key_state = {KEY_OWNED}

-- fragment: ending_owner(queue, unique_key)
-- Selects a row if the key's owner is ending (JOBQ_DUPLICATE_KEEP).
{key_owner({queue}, {unique_key})}
    AND (owner.cancel <> 0 OR (owner.has_attachments AND EXISTS(
        SELECT 1 FROM jobqueue_attachment a
        WHERE a.queue = owner.queue AND a.seq = owner.seq AND a.key = CAST({ENDING_KEY} AS BLOB))))

-- fragment: key_successor(queue, unique_key)
SELECT successor.id
FROM jobqueue_job successor
WHERE successor.queue = {queue}
    AND successor.unique_key = {unique_key}
    AND {owns_or_awaits_key(successor)}
    AND successor.key_state = {KEY_AWAITED}

-- ---- concurrency and rate limits ---------------------------------------------------------------

-- fragment: is_admitted
(admission & {ADMISSION_ADMITTED})

-- Jobs run in ascending order of `rank`. The 10 priorities have two ranks each, so RANKS is 20:
--
--                    priority 9  priority 0
--   unadmitted_rank  1           19          as pushed
--   admitted_rank    0           18          goes first within its priority, having waited already
--   front_rank       -19         -1          only in jobqueue_blocked: ahead of its whole group

-- fragment: unadmitted_rank
(rank | 1)

-- fragment: admitted_rank
(rank & ~1)

-- fragment: front_rank(job)
({job}.rank - {RANKS})

-- fragment: is_blocked_entry(entry, job)
-- Whether `entry` is the job's row in jobqueue_blocked. That table has no index on `seq`, so this
-- compares its whole primary key.
{entry}.queue = {job}.queue
    AND {entry}.group_name = {job}.group_name
    AND {entry}.rank IN ({job}.rank, {front_rank({job})})
    AND {entry}.available_at = {job}.available_at
    AND {entry}.seq = {job}.seq

-- fragment: group_without_suffix
-- The group with which the job was pushed, without the suffix of its lane.
substr(group_name, 1, instr(group_name || char({LANE_SEPARATOR}), char({LANE_SEPARATOR})) - 1)

-- ---- a job's state and counters ----------------------------------------------------------------

-- fragment: unreserved_state(job)
-- The state that users see for a job that no worker has reserved.
CASE
    WHEN {job}.state <> {LIVE} THEN {job}.state
    WHEN {job}.key_state = {KEY_AWAITED} THEN {DELAYED}
    WHEN {job}.available_at > :now
        AND EXISTS (
            SELECT 1 FROM jobqueue_delayed WHERE due = {job}.available_at AND seq = {job}.seq)
        THEN {DELAYED}
    WHEN {job}.group_name IS NOT NULL
        AND EXISTS (SELECT 1 FROM jobqueue_blocked entry WHERE {is_blocked_entry(entry, {job})})
        THEN {BLOCKED}
    ELSE {READY}
END

-- fragment: may_be_retrying
-- The condition of the partial index jobqueue_job_retrying.
failures + crashes + suspensions > 0
    AND state = {LIVE}
    AND awaited IS NULL

-- fragment: set_never_run
-- Clears a job's record of earlier runs, when it is replaced or retried manually.
rescued = 0,
deliveries = 0,
failures = 0,
crashes = 0,
releases = 0,
stalls = 0,
snoozes = 0,
snoozed_since = 0,
snoozed_for = 0,
due_since = 0,
suspensions = 0,
awaited = NULL

-- 2^61 - 1. Limits a corrupt counter, so that arithmetic on it cannot overflow.
-- constant: MAX_COUNTER = 2305843009213693951

-- ---- workers -----------------------------------------------------------------------------------

-- Changing the wall clock (:now) must not affect a worker's lease. Leases therefore use :uptime,
-- the milliseconds since the machine booted. :boot is the id of that boot.

-- fragment: is_alive(worker)
({worker}.boot = :boot AND {worker}.lease_expires_at > :uptime)

-- fragment: has_reservations(worker)
EXISTS (SELECT 1 FROM jobqueue_reserved WHERE worker = {worker}.key)

-- fragment: control_version
(SELECT value FROM jobqueue_control WHERE name = 'version')

-- ---- the coordinator ---------------------------------------------------------------------------

-- fragment: has_journal(queue)
(EXISTS (SELECT 1 FROM jobqueue_journal WHERE queue = {queue}.id)
    OR EXISTS (SELECT 1 FROM jobqueue_arrival WHERE queue = {queue}.id))

-- fragment: is_claimed(queue)
-- If the clock is set back by an hour, a dead process would keep its claim for that hour. A claim
-- with more than twice claim_ms left therefore counts as expired.
({queue}.claimed_until - :now BETWEEN 1 AND 2 * {queue}.claim_ms)
