-- SPDX-License-Identifier: MIT
--
-- A queue's claim, status and keys, in the order in which a round uses them.

-- ---- 1. taking the claim ------------------------------------------------------------------------

-- name: claim_take
-- The caller learns from keys_get whether it succeeded. The row lock makes this statement wait for
-- a commit that is in progress.
-- params: queue, claim, duration, force
INSERT INTO jobqueue_coordinator (queue, claim, claimed_until)
VALUES (:queue, :claim, {now} + :duration)
ON DUPLICATE KEY UPDATE
    claim = IF(:force OR claimed_until <= {now}, :claim, claim),
    -- Here, `claim` already has its new value.
    claimed_until = IF(claim = :claim, {now} + :duration, claimed_until);

-- ---- 2. reading ---------------------------------------------------------------------------------

-- The column `part` of keys_get is the index of a range (0, 1, ...), or one of these.
-- constant: PART_STATUS = -2
-- constant: PART_KEY = -1

-- name: keys_get
-- Reads three things in one round trip. `part` says which of them a row belongs to.
-- params: queue, names, range_index, range_start, range_end, range_limit
--
-- One row with the time and the coordinator's status, even if it has never run.
SELECT {PART_STATUS} AS part,
    NULL AS name, NULL AS value, NULL AS value_size,
    {now} AS now_ms, c.claim, c.wake_at, c.flags
FROM (SELECT 1 AS one) single_row
LEFT JOIN jobqueue_coordinator c ON c.queue = :queue

-- The keys in :names.
UNION ALL
SELECT {PART_KEY} AS part,
    name, value, NULL AS value_size,
    NULL AS now_ms, NULL AS claim, NULL AS wake_at, NULL AS flags
FROM jobqueue_kv FORCE INDEX (PRIMARY)
WHERE queue = :queue
    AND name IN (:names)

-- The keys in a range. A large value is left out, because it may not fit into the number of bytes
-- that the caller wants.
[ UNION ALL (
    SELECT CAST(:range_index AS SIGNED) AS part,
        name,
        IF(OCTET_LENGTH(value) <= {MAX_INLINE_BYTES}, value, NULL) AS small_value,
        OCTET_LENGTH(value) AS value_size,
        NULL AS now_ms, NULL AS claim, NULL AS wake_at, NULL AS flags
    FROM jobqueue_kv FORCE INDEX (PRIMARY)
    WHERE queue = :queue
        AND name >= :range_start
        AND name < :range_end
    ORDER BY name
    LIMIT :range_limit
)];

-- ---- 3. committing ------------------------------------------------------------------------------

-- name: claim_release
-- Matches no row if the claim was lost.
-- params: queue, claim, wake_at, flags
UPDATE jobqueue_coordinator
SET claim = 0,
    claimed_until = 0,
    wake_at = :wake_at,
    flags = :flags
WHERE queue = :queue AND claim = :claim;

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

-- name: keys_set
-- params: queue, name, value
INSERT INTO jobqueue_kv (queue, name, value) VALUES [(:queue, :name, :value),]
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- name: keys_delete
-- params: queue, names
DELETE kv FROM jobqueue_kv kv FORCE INDEX (PRIMARY) WHERE queue = :queue AND name IN (:names);

-- name: commit_status
-- params: queue
SELECT {now} AS now_ms, {has_journal(:queue)} AS has_more_work;
