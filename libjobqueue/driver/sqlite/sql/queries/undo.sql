-- SPDX-License-Identifier: MIT
--
-- The undo log of the memory store. While jobqueue_undo_label holds a label, triggers write the
-- inverse of each change to jobqueue_undo.

-- name: undo_has_log
SELECT count(*) FROM sqlite_temp_master WHERE name = 'jobqueue_undo';

-- name: undo_create_log
-- Without the pragma, INSERT OR REPLACE would not report the row that it deletes.
PRAGMA recursive_triggers = ON;
CREATE TEMP TABLE jobqueue_undo_label(label INTEGER NOT NULL);
CREATE TEMP TABLE jobqueue_undo(label INTEGER NOT NULL, statement TEXT NOT NULL);

-- name: undo_clear_label
DELETE FROM jobqueue_undo_label;

-- name: undo_set_label
-- The label 0 inserts no row, so nothing is recorded.
-- params: label
INSERT INTO jobqueue_undo_label SELECT :label WHERE :label <> 0;

-- name: undo_take_last
-- The caller runs the returned statement, and repeats this until there is none left.
-- params: label
DELETE FROM jobqueue_undo
WHERE rowid = (SELECT max(rowid) FROM jobqueue_undo WHERE label = :label)
RETURNING statement;

-- name: undo_delete_orphans
-- Deletes the rows that refer to jobs that are gone or finished. The log misses them if a job
-- became due or ran between its push and the undo, because those writes had no label.
DELETE FROM jobqueue_ready WHERE seq NOT IN (SELECT seq FROM jobqueue_job WHERE state = {LIVE});
DELETE FROM jobqueue_delayed WHERE seq NOT IN (SELECT seq FROM jobqueue_job WHERE state = {LIVE});
DELETE FROM jobqueue_blocked WHERE seq NOT IN (SELECT seq FROM jobqueue_job WHERE state = {LIVE});
DELETE FROM jobqueue_attachment WHERE seq NOT IN (SELECT seq FROM jobqueue_job);
