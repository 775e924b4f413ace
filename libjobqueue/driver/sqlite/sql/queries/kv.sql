-- SPDX-License-Identifier: MIT
--
-- The storage of the coordinator, the part of the library that applies limits, fires schedules and
-- advances batches (kv_read.c, kv_commit.c). Its state is key-value pairs for each queue.
--
-- One process at a time may run it for a queue. That process holds the claim: a lock that has a
-- token (`claim`) and expires. On releasing it, the process stores when the coordinator must run
-- again (`wake_at`), and the JOBQ_QUEUE_* flags for the workers.

-- name: get_status
-- Returns the claim's token, its end (0 unless it is in force), the two values stored at its last
-- release, and whether the coordinator has job events to process.
-- params: queue, now
SELECT claim, iif({is_claimed(q)}, claimed_until, 0), wake_at, flags, {has_journal(q)}
FROM jobqueue_queue q WHERE id = :queue;

-- name: take_claim
-- The caller has already checked, in this transaction, that it may take the claim.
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
-- Returns 1 if the key exists with a value other than :value. A missing key counts as unchanged.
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
