-- SPDX-License-Identifier: MIT
--
-- The coordinator's keys, and the claim and status of a queue (doc/internals/coordination.md). The
-- claim is a lock with an expiry.

-- name: get_status
-- params: queue, now
SELECT claim, iif({is_claimed(q)}, claimed_until, 0), wake_at, flags, {has_journal(q)}
FROM jobqueue_queue q WHERE id = :queue;

-- name: take_claim
-- params: queue, claim, claim_ms, now
UPDATE jobqueue_queue SET claim = :claim, claim_ms = :claim_ms, claimed_until = :now + :claim_ms
WHERE id = :queue;

-- name: release_claim
-- params: queue, wake_at, flags
UPDATE jobqueue_queue SET claim = 0, claimed_until = 0, wake_at = :wake_at, flags = :flags
WHERE id = :queue;

-- name: get_key
-- params: queue, key
SELECT value FROM jobqueue_kv WHERE queue = :queue AND key = :key;

-- name: key_has_changed
-- params: queue, key, value
SELECT count(*) FROM jobqueue_kv WHERE queue = :queue AND key = :key AND value <> :value;

-- name: get_key_range
-- params: queue, from, to
SELECT key, value FROM jobqueue_kv WHERE queue = :queue AND key >= :from AND key < :to
ORDER BY key;

-- name: set_key
-- params: queue, key, value
INSERT INTO jobqueue_kv (queue, key, value) VALUES (:queue, :key, :value)
ON CONFLICT DO UPDATE SET value = excluded.value;

-- name: delete_key
-- params: queue, key
DELETE FROM jobqueue_kv WHERE queue = :queue AND key = :key;
