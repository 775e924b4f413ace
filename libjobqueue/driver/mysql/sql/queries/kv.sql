-- SPDX-License-Identifier: MIT
--
-- The storage of a queue's coordinator (kv.c, kv_commit.c). The coordinator is the code that
-- applies limits, fires schedules and advances flows (doc/internals/coordination.md). Each time it
-- runs, it:
-- 1. takes the queue's claim, a lock that expires;
-- 2. reads its state from the key-value table jobqueue_kv;
-- 3. in one transaction, releases the claim, writes the changed keys, and admits (makes ready) the
--    blocked jobs that the limits now allow.
--
-- Braces insert a constant or a fragment of SQL, mostly from common.sql. A section in square
-- brackets is repeated for each key, range or group. ../schema.sql describes the columns.

-- ---- the claim ----------------------------------------------------------------------------------

-- name: claim_take
-- Stores :claim, a number that identifies the caller's claim, if the previous one has expired or
-- :force is set. The second assignment sees the result of the first. The caller learns from
-- keys_get whether it succeeded. The row lock makes this statement wait for a commit that is in
-- progress.
-- params: queue, claim, duration, force
INSERT INTO jobqueue_coordinator (queue, claim, claimed_until)
VALUES (:queue, :claim, {now} + :duration)
ON DUPLICATE KEY UPDATE claim = IF(:force OR claimed_until <= {now}, :claim, claim),
    claimed_until = IF(claim = :claim, {now} + :duration, claimed_until);

-- name: claim_release
-- Also stores when the coordinator must next run, and the JOBQ_QUEUE_* flags, which tell workers
-- for example that blocked jobs could be admitted. Matches no row if the claim was lost.
-- params: queue, claim, wake_at, flags
UPDATE jobqueue_coordinator SET claim = 0, claimed_until = 0, wake_at = :wake_at, flags = :flags
WHERE queue = :queue AND claim = :claim;

-- name: commit_status
-- Returns the time, and whether the queue has job events that the coordinator has yet to process.
-- params: queue
SELECT {now}, {has_journal(:queue)};

-- ---- keys and values ----------------------------------------------------------------------------

-- The first column of keys_get is the index of a range, or one of these.
-- constant: PART_STATUS = -2
-- constant: PART_KEY = -1

-- name: keys_get
-- Reads three things in one round trip. The column `part` says which of them a row belongs to:
-- - PART_STATUS: one row whose last four columns have the time and the coordinator's state.
-- - PART_KEY: the name and value of a key in :names.
-- - 0, 1, ...: the name, value and size of a key in the range with that index. A large value is
--   returned as NULL, because it may not fit into the number of bytes that the caller wants.
-- params: queue, names, range_indexes, range_starts, range_ends, range_limits
SELECT {PART_STATUS} AS part, NULL AS name, NULL AS value, NULL AS value_size,
    {now}, c.claim, c.wake_at, c.flags
FROM (SELECT 1 AS one) single_row LEFT JOIN jobqueue_coordinator c ON c.queue = :queue
UNION ALL
SELECT {PART_KEY}, name, value, NULL, NULL, NULL, NULL, NULL
FROM jobqueue_kv FORCE INDEX (PRIMARY) WHERE queue = :queue AND name IN (:names)
[ UNION ALL (
    SELECT CAST(:range_indexes AS SIGNED), name,
        IF(OCTET_LENGTH(value) <= {MAX_INLINE_BYTES}, value, NULL), OCTET_LENGTH(value),
        NULL, NULL, NULL, NULL
    FROM jobqueue_kv FORCE INDEX (PRIMARY)
    WHERE queue = :queue AND name >= :range_starts AND name < :range_ends
    ORDER BY name LIMIT :range_limits
)];

-- name: keys_set
-- params: queue, name, value
INSERT INTO jobqueue_kv (queue, name, value) VALUES [(:queue, :name, :value),]
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- name: key_lock
-- An application's transaction can write a key without the claim. A commit that depends on such a
-- key therefore locks it, and then checks with key_has_value that it is unchanged. Unlike a SELECT,
-- this INSERT locks the key whether or not it exists, at every isolation level.
-- params: queue, name, value
INSERT INTO jobqueue_kv (queue, name, value) VALUES (:queue, :name, :value)
ON DUPLICATE KEY UPDATE value = value;

-- name: key_has_value
-- params: queue, name, value
SELECT 1 FROM jobqueue_kv WHERE queue = :queue AND name = :name AND value = :value FOR UPDATE;

-- name: keys_delete
-- params: queue, names
DELETE kv FROM jobqueue_kv kv FORCE INDEX (PRIMARY) WHERE queue = :queue AND name IN (:names);

-- ---- admitting blocked jobs ---------------------------------------------------------------------

-- Limits apply to groups of jobs, such as those of one customer. The next three queries find, lock
-- and admit the jobs whose turn it is. `seq` is a job's primary key.

-- name: first_blocked_get
-- Returns the group's :index and the job's seq for the first blocked jobs of each group. The empty
-- first SELECT lets every repetition start with UNION ALL.
--
-- This query locks nothing. A locked job must keep its turn, whereas one whose push is not
-- committed yet has no turn. A plain read sees only the former, but SKIP LOCKED would skip both.
-- params: queue, index, group, limit
SELECT 0, 0 FROM DUAL WHERE FALSE
[ UNION ALL (
    SELECT CAST(:index AS SIGNED), seq FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE state_or_worker = {STATE_BLOCKED} AND queue = :queue AND {in_group(:group)}
    ORDER BY block_key, `rank`, available_at, seq LIMIT :limit
)];

-- name: blocked_lock
-- Locks those jobs from first_blocked_get that are still blocked and not locked elsewhere.
-- params: seqs, queue
SELECT seq FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND state_or_worker = {STATE_BLOCKED} AND queue = :queue ORDER BY seq
FOR UPDATE SKIP LOCKED;

-- name: blocked_admit
-- Makes the jobs ready. :flags says how they count against the limits. Jobs are delivered in the
-- order of their rank, and clearing its lowest bit puts them ahead of others of the same priority.
-- params: seqs, flags
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_READY}, block_key = X'', admission = :flags,
    `rank` = `rank` & ~1, available_at = {now}
WHERE seq IN (:seqs);

-- name: blocked_count
-- params: queue, group
SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE state_or_worker = {STATE_BLOCKED} AND queue = :queue AND {in_group(:group)};
