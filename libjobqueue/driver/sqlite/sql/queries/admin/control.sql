-- SPDX-License-Identifier: MIT
--
-- Pausing queues and restarting workers.

-- name: pause
-- A NULL :queue_name pauses all queues, and is stored as ''. :until = 0 means until resumed.
-- params: queue_name, until, attribution
INSERT OR REPLACE INTO jobqueue_pause (queue, until, attribution)
VALUES (ifnull(:queue_name, ''), :until, :attribution);

-- name: resume
-- params: queue_name
DELETE FROM jobqueue_pause WHERE queue = ifnull(:queue_name, '');

-- name: increment_generation
INSERT INTO jobqueue_control (name, value) VALUES ('generation', 1)
ON CONFLICT DO UPDATE SET value = value + 1;

-- name: increment_control_version
INSERT INTO jobqueue_control (name, value) VALUES ('version', 1)
ON CONFLICT DO UPDATE SET value = value + 1;

-- name: get_control_version
SELECT {control_version};

-- name: get_control
-- Returns one row for each pause that is in force. The outer join yields a row with the two
-- counters even if there is no pause.
-- params: now
SELECT :now AS now,
    {control_version} AS version,
    (SELECT value FROM jobqueue_control WHERE name = 'generation') AS generation,
    pause.queue,
    pause.until,
    pause.attribution
FROM (SELECT 1)
LEFT JOIN jobqueue_pause pause ON pause.until = 0 OR pause.until > :now
ORDER BY pause.queue;
