-- SPDX-License-Identifier: MIT
--
-- A queue's claim, status and keys.

-- name: get_status
-- params: queue, now
SELECT claim,
    CASE WHEN {is_claimed(q)} THEN claimed_until ELSE 0 END AS claimed_until,
    wake_at,
    flags,
    {has_journal(q)} AS has_unprocessed_events
FROM jobqueue_queue q
WHERE id = :queue;

-- name: take_claim
-- The caller has already checked, in this transaction, that it may take the claim.
-- params: queue, token, duration_ms, now
UPDATE jobqueue_queue
SET claim = :token,
    claim_ms = :duration_ms,
    claimed_until = :now + :duration_ms
WHERE id = :queue;

-- name: get_key
-- params: queue, key
SELECT value FROM jobqueue_kv WHERE queue = :queue AND key = :key;

-- name: get_key_range
-- params: queue, from, to
SELECT key, value
FROM jobqueue_kv
WHERE queue = :queue
    AND key >= :from
    AND key < :to
ORDER BY key;

-- name: key_has_changed
-- Returns 1 if the key exists with a value other than :value. A missing key counts as unchanged.
-- params: queue, key, value
SELECT count(*) FROM jobqueue_kv WHERE queue = :queue AND key = :key AND value <> :value;

-- name: set_key
-- params: queue, key, value
INSERT INTO jobqueue_kv (queue, key, value) VALUES (:queue, :key, :value)
ON CONFLICT DO UPDATE SET value = excluded.value;

-- name: delete_key
-- params: queue, key
DELETE FROM jobqueue_kv WHERE queue = :queue AND key = :key;

-- name: release_claim
-- params: queue, wake_at, flags
UPDATE jobqueue_queue
SET claim = 0,
    claimed_until = 0,
    wake_at = :wake_at,
    flags = :flags
WHERE id = :queue;
