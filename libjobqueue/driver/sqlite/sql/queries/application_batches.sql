-- SPDX-License-Identifier: MIT
--
-- Creating a flow in the application's transaction.

-- fragment: queue_id
(SELECT id FROM jobqueue_queue WHERE name = :queue)

-- name: tx_queue_add
-- params: queue
INSERT INTO jobqueue_queue (name)
SELECT name
FROM (SELECT CAST(:queue AS TEXT) AS name) wanted
WHERE NOT EXISTS (SELECT 1 FROM jobqueue_queue q WHERE q.name = wanted.name);

-- name: tx_capacity_get
-- params: queue
SELECT capacity FROM jobqueue_queue WHERE name = :queue;

-- name: tx_size_get
-- params: queue
SELECT size FROM jobqueue_size WHERE queue = {queue_id};

-- name: tx_key_get
-- params: queue, key
SELECT hex(value) FROM jobqueue_kv WHERE queue = {queue_id} AND key = CAST(:key AS BLOB);

-- name: tx_keys_add
-- The start of a multi-row INSERT. The caller appends one tx_keys_add_row for each key.
INSERT INTO jobqueue_kv (queue, key, value) VALUES;

-- name: tx_keys_add_row
-- params: queue, key, value
({queue_id}, CAST(:key AS BLOB), CAST(:value AS BLOB));

-- name: tx_key_swap
-- Compare-and-swap: an existing key is changed only if it still has the :expected value.
-- params: queue, key, value, expected
INSERT INTO jobqueue_kv (queue, key, value)
VALUES ({queue_id}, CAST(:key AS BLOB), CAST(:value AS BLOB))
ON CONFLICT (queue, key) DO UPDATE
SET value = excluded.value
WHERE value = CAST(:expected AS BLOB);
