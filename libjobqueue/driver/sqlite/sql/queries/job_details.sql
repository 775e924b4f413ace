-- SPDX-License-Identifier: MIT
--
-- A job's last error and its result.

-- name: set_error
-- params: seq, error
INSERT OR REPLACE INTO jobqueue_error (seq, error) VALUES (:seq, :error);

-- name: set_result
-- params: seq, result
INSERT OR REPLACE INTO jobqueue_result (seq, result) VALUES (:seq, :result);

-- name: set_has_detail
-- params: seq
UPDATE jobqueue_job SET has_detail = 1 WHERE seq = :seq AND NOT has_detail;
