-- SPDX-License-Identifier: MIT
--
-- Converting a queue's name to its id.

-- name: find_queue
-- params: name
SELECT id FROM jobqueue_queue WHERE name = :name;

-- name: insert_queue
-- params: name
INSERT INTO jobqueue_queue (name) VALUES (:name);
