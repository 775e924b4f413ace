-- SPDX-License-Identifier: MIT
--
-- Pausing queues and restarting workers.

-- name: pause_set
-- With a :ttl of 0, the pause lasts until it is deleted.
-- params: queue, ttl, attribution
INSERT INTO jobqueue_pause (queue, expires_at, attribution)
VALUES (:queue, IF(:ttl > 0, {now} + :ttl, 0), :attribution)
ON DUPLICATE KEY UPDATE
    expires_at = IF(:ttl > 0, {now} + :ttl, 0),
    attribution = :attribution;

-- name: pause_delete
-- params: queue
DELETE FROM jobqueue_pause WHERE queue = :queue;

-- name: control_version_increment
-- :restarts is 1 to restart the workers, and otherwise 0.
-- params: restarts
INSERT INTO jobqueue_control (id, control_version, generation)
VALUES (1, 1, :restarts)
ON DUPLICATE KEY UPDATE
    control_version = control_version + 1,
    generation = generation + :restarts;

-- name: control_get
-- Returns the counters with each active pause. The outer joins yield a row even without one.
SELECT {now} AS now_ms, c.control_version, c.generation, p.queue, p.expires_at, p.attribution
FROM (SELECT 1 AS one) single_row
LEFT JOIN jobqueue_control c ON c.id = 1
LEFT JOIN jobqueue_pause p ON p.expires_at = 0 OR p.expires_at > {now}
ORDER BY p.queue;
