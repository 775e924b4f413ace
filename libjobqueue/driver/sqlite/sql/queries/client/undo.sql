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

-- ---- the triggers -------------------------------------------------------------------------------

-- For a table t(a, b), the triggers log these statements:
--
--     after inserting (1, 2)       DELETE FROM t WHERE (a,b) IS (1,2)
--     after changing it to (1, 3)  UPDATE OR IGNORE t SET (a,b) = (1,2) WHERE (a,b) IS (1,3)
--     after deleting that          INSERT OR IGNORE INTO t (a,b) VALUES (1,3)
--
-- A statement compares all columns, so it leaves a row alone that has changed again since. The
-- first trigger is shown below. It logs only while jobqueue_undo_label has a row.
--
--     CREATE TEMP TRIGGER t_INSERT AFTER INSERT ON main.t BEGIN
--         INSERT INTO jobqueue_undo SELECT label,
--             'DELETE FROM t WHERE (a,b) IS (' || quote(new.a) || ',' || quote(new.b) || ')'
--         FROM jobqueue_undo_label;
--     END

-- fragment: interpolated_values(row, column)
-- An aggregate over a table's columns. Its text interrupts a string literal to insert the values of
-- the row `old` or `new`. In the example: ' || quote(new.a) || ',' || quote(new.b) || '
group_concat(printf(''' || quote(%s.%s) || ''', {row}, {column}))

-- name: undo_triggers
-- Returns one script that creates all triggers. Rows that all producers share must survive an undo,
-- so jobqueue_queue is not logged, nor are values that are written for internal queues.
WITH logged_tables AS (
    SELECT t.name,
        group_concat(c.name) AS columns,
        {interpolated_values('old', c.name)} AS old_values,
        {interpolated_values('new', c.name)} AS new_values
    FROM sqlite_master t, pragma_table_info(t.name) c
    WHERE t.name IN (
        'jobqueue_job', 'jobqueue_ready', 'jobqueue_delayed', 'jobqueue_blocked', 'jobqueue_error',
        'jobqueue_history', 'jobqueue_result', 'jobqueue_attachment', 'jobqueue_kv',
        'jobqueue_journal')
    GROUP BY t.name
),
inverses AS (
    SELECT name,
        'INSERT' AS event,
        printf('DELETE FROM %s WHERE (%s) IS (%s)', name, columns, new_values) AS inverse
    FROM logged_tables
    UNION ALL
    SELECT name,
        'UPDATE' AS event,
        printf('UPDATE OR IGNORE %s SET (%s) = (%s)', name, columns, old_values)
            || printf(' WHERE (%s) IS (%s)', columns, new_values) AS inverse
    FROM logged_tables
    UNION ALL
    SELECT name,
        'DELETE' AS event,
        printf('INSERT OR IGNORE INTO %s (%s) VALUES (%s)', name, columns, old_values) AS inverse
    FROM logged_tables
),
triggers AS (
    SELECT
        printf('CREATE TEMP TRIGGER %s_%s AFTER %s ON main.%s ', name, event, event, name) AS head,
        -- The name of an internal queue starts with a control character, which is below a space.
        CASE WHEN name = 'jobqueue_kv' AND event <> 'DELETE'
            THEN 'WHEN new.queue IN (SELECT id FROM jobqueue_queue WHERE name >= '' '') '
            ELSE ''
        END AS condition,
        printf('INSERT INTO jobqueue_undo SELECT label, ''%s'' FROM jobqueue_undo_label;', inverse)
            AS body
    FROM inverses
)
SELECT group_concat(head || condition || 'BEGIN ' || body || ' END', ';') FROM triggers;
