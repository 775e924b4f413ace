-- SPDX-License-Identifier: MIT
--
-- Converts a queue's name to the id by which other tables refer to it. A queue is inserted when it
-- is first used.

-- name: find_queue
-- params: name
SELECT id FROM jobqueue_queue WHERE name = :name;

-- name: insert_queue
-- params: name
INSERT INTO jobqueue_queue (name) VALUES (:name);
