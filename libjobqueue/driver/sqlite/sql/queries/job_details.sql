-- SPDX-License-Identifier: MIT
--
-- Stores a job's last error and its result. Most jobs have neither, so they are kept in tables of
-- their own. `seq` is the job's primary key.

-- name: set_error
-- params: seq, error
INSERT OR REPLACE INTO jobqueue_error (seq, error) VALUES (:seq, :error);

-- name: set_result
-- params: seq, result
INSERT OR REPLACE INTO jobqueue_result (seq, result) VALUES (:seq, :result);

-- name: set_has_detail
-- Notes that the job has an error, result or history, which must be deleted along with it.
-- params: seq
UPDATE jobqueue_job SET has_detail = 1 WHERE seq = :seq AND NOT has_detail;
