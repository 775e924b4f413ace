-- SPDX-License-Identifier: MIT
--
-- A job's history.

-- name: append_history
-- params: seq, entry
INSERT INTO jobqueue_history (seq, position, entry) VALUES (
    :seq,
    (SELECT ifnull(max(position), 0) + 1 FROM jobqueue_history WHERE seq = :seq),
    :entry
);

-- name: trim_history
-- params: seq
DELETE FROM jobqueue_history
WHERE seq = :seq
    AND position <= (SELECT max(position) FROM jobqueue_history WHERE seq = :seq) - {HISTORY_MAX};

-- name: get_history
-- params: seq
SELECT entry FROM jobqueue_history WHERE seq = :seq ORDER BY position LIMIT {HISTORY_MAX};
