-- SPDX-License-Identifier: MIT
--
-- The undo log of the memory store, with which test helpers take back the pushes of a transaction
-- that the application has rolled back (see undo.c).
--
-- A label is a number that identifies the writes to undo together. While jobqueue_undo_label holds
-- one, triggers write the inverse of each change to jobqueue_undo. An inverse compares all columns,
-- so it leaves a row alone that has changed again since.

-- name: undo_has_log
SELECT count(*) FROM sqlite_temp_master WHERE name = 'jobqueue_undo';

-- name: undo_create_log
-- Without the pragma, INSERT OR REPLACE would not report the row that it deletes.
PRAGMA recursive_triggers = ON;
CREATE TEMP TABLE jobqueue_undo_label(label INTEGER NOT NULL);
CREATE TEMP TABLE jobqueue_undo(label INTEGER NOT NULL, statement TEXT NOT NULL);

-- name: undo_triggers
-- Returns a script that creates three triggers for each table. For a table t(a, b), one of them is:
--
--     CREATE TEMP TRIGGER t_INSERT AFTER INSERT ON main.t BEGIN
--         INSERT INTO jobqueue_undo SELECT label,
--             'DELETE FROM t WHERE (a,b) IS (' || quote(new.a) || ',' || quote(new.b) || ')'
--         FROM jobqueue_undo_label;
--     END
--
-- `logged` builds the lists of columns and values, `inverse` the statement in the third line, and
-- the last SELECT the trigger around it. The log omits the rows that all producers share: those of
-- jobqueue_queue, and the keys of internal queues, whose names start with a control character and
-- thus sort before a space.
WITH logged AS (
    SELECT t.name,
        group_concat(c.name) AS columns,
        group_concat('quote(old.' || c.name || ')', ' || '','' || ') AS old_values,
        group_concat('quote(new.' || c.name || ')', ' || '','' || ') AS new_values
    FROM sqlite_master t, pragma_table_info(t.name) c
    WHERE t.name IN (
        'jobqueue_job', 'jobqueue_ready', 'jobqueue_delayed', 'jobqueue_blocked', 'jobqueue_error',
        'jobqueue_history', 'jobqueue_result', 'jobqueue_attachment', 'jobqueue_kv',
        'jobqueue_journal')
    GROUP BY t.name
), inverse(name, event, statement) AS (
    SELECT name, 'INSERT',
        printf('DELETE FROM %s WHERE (%s) IS ('' || %s || '')', name, columns, new_values)
    FROM logged
    UNION ALL
    SELECT name, 'UPDATE',
        printf('UPDATE OR IGNORE %s SET (%s) = ('' || %s || '') WHERE (%s) IS ('' || %s || '')',
            name, columns, old_values, columns, new_values)
    FROM logged
    UNION ALL
    SELECT name, 'DELETE',
        printf('INSERT OR IGNORE INTO %s (%s) VALUES ('' || %s || '')', name, columns, old_values)
    FROM logged
)
SELECT group_concat(
    printf('CREATE TEMP TRIGGER %s_%s AFTER %s ON main.%s ', name, event, event, name)
    || iif(name = 'jobqueue_kv' AND event <> 'DELETE',
        'WHEN new.queue IN (SELECT id FROM jobqueue_queue WHERE name >= '' '') ', '')
    || printf('BEGIN INSERT INTO jobqueue_undo SELECT label, ''%s'' ', statement)
    || 'FROM jobqueue_undo_label; END', ';')
FROM inverse;

-- name: undo_clear_label
DELETE FROM jobqueue_undo_label;

-- name: undo_set_label
-- The label 0 inserts no row, so nothing is recorded.
-- params: label
INSERT INTO jobqueue_undo_label SELECT :label WHERE :label <> 0;

-- name: undo_take_last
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
