-- SPDX-License-Identifier: MIT
--
-- jobq_tx_dialect describes these statements.

-- name: tx_capacity_get
-- params: queue
SELECT @.get_capacity(:queue::text);

-- name: tx_size_get
-- params: queue
SELECT @.count_jobs(:queue::text);

-- name: tx_key_get
-- params: queue, key
SELECT encode(value, 'hex')
FROM @.kv
WHERE queue = :queue::text
    AND key = :key::text::bytea;

-- name: tx_keys_add
-- This insert need not shrink the gaps of `kv`, because they never cover a new flow's keys.
INSERT INTO @.kv (queue, key, value) VALUES;

-- name: tx_keys_add_row
-- params: queue, key, value
(:queue::text, :key::text::bytea, :value::text::bytea);

-- name: tx_key_swap
-- Compare-and-swap: writes the key if it is missing or still has the expected value.
-- params: queue, key, value, expected
INSERT INTO @.kv AS existing (queue, key, value)
VALUES (:queue::text, :key::text::bytea, :value::text::bytea)
ON CONFLICT (queue, key) DO UPDATE SET value = excluded.value
WHERE existing.value = :expected::text::bytea;

-- name: tx_message_add
-- params: queue, id, data
SELECT result FROM @.add_message(:queue::text, :id::text, :data::text::bytea);

-- name: tx_job_queue_get
-- Finds the queue of a job that is not done. A unique job that was pushed in a transaction is only
-- a message in `journal` until a worker creates it. Both parameters are the job's id.
-- params: id, message_id
SELECT queue, CASE WHEN state = {DEAD} THEN 1 ELSE 0 END AS is_dead
FROM @.job
WHERE id = :id::text
    AND state <> {DONE}
UNION ALL
SELECT queue, 0 AS is_dead
FROM @.journal
WHERE kind = {JOURNAL_MESSAGE}
    AND id = :message_id::text
LIMIT 1;
