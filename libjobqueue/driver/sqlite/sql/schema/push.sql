-- SPDX-License-Identifier: MIT
--
-- Lets an application push a job in its own transaction. SQLite has no stored procedures, so the
-- application inserts a row into the view jobqueue_push, whose trigger does the work.
--
-- Every job is a row of jobqueue_job, whose primary key is `seq`. An unfinished (LIVE) job also has
-- a row in the table of its state: jobqueue_ready, _delayed, _reserved, _blocked (waiting for a
-- concurrency or rate limit) or _rescued (ready again after its worker disappeared). The exception
-- is a job that waits for another job's unique key, which has the key_state KEY_AWAITED.
--
-- Names in braces are constants and SQL fragments that the build inserts. The seemingly redundant
-- `key_state <> {KEY_RELEASED}` lets SQLite use the partial index on the unique key.

-- The one row of this table holds the trigger's variables. Afterwards, the application reads the
-- outcome from job_id and result.
CREATE TABLE jobqueue_push_result(
    id INTEGER PRIMARY KEY,
    queue INTEGER,
    seq INTEGER,
    job_id TEXT,
    result TEXT,
    due INTEGER
);

-- The view has no rows, and only declares the arguments. The less obvious ones are:
-- - delay_ms, at_ms: the job is due at at_ms or, if that is 0, after delay_ms.
-- - on_duplicate: if another job owns unique_key, 1 replaces that job and 0 keeps it.
-- - max_wait_ms: for how long repeated replacements may postpone a job; 0 = without limit.
-- - journaled: the job belongs to a "flow" (a chain, batch or graph), which must learn how it ends.
-- - tracked, dedup_ms: the push options `track` and `idempotent_for`, which are only stored here.
-- - is_deferred: ignore the queue's capacity, and always report 'stored'. This imitates PostgreSQL
--   and MySQL, which apply some pushes only after the commit, and so cannot know their outcome.
DROP VIEW IF EXISTS jobqueue_push;
CREATE VIEW jobqueue_push AS
SELECT id, '' AS queue, name, version, 0 AS priority, 0 AS delay_ms, 0 AS at_ms, unique_key,
    header, body, 0 AS on_duplicate, 0 AS max_wait_ms, group_name, journaled, 0 AS is_deferred,
    tracked, dedup_ms
FROM jobqueue_job WHERE 0;

-- Performs the push. A trigger has neither variables nor IF, so the columns of the single row of
-- jobqueue_push_result serve as variables. Read
--
--     WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced')
--
-- as "if the result is 'replaced', do this to the job `seq`". An ordinary push has the result
-- 'stored', and only adds a row to jobqueue_job (step 4) and to jobqueue_ready (step 5).
--
-- 1. Delete. A finished job with the same id may still be stored although its retention has ended.
--    Delete it with its errors, history, result and attachments (saved intermediate results). Then
--    create the queue if necessary.
--
-- 2. Decide. The result is 'duplicate' if the id exists, 'full' if the queue has no room, and
--    normally 'stored'. If job A owns the unique key of the pushed job B, it is instead:
--
--      on_duplicate is 0                'conflict'   B is dropped
--      A has not started                'replaced'   B overwrites A
--      A has started                    'successor'  B waits for A to release the key
--      A already has the successor S    'replaced'   B overwrites S
--
--    In the query, `owner` is A and `successor` is S. `started` is A again if A has started, that
--    is, if it is reserved or has attachments.
--
-- 3. Replace, for 'replaced'. Remove the old job from the table of its state, and overwrite its row
--    in jobqueue_job. jobqueue_blocked is searched under two ranks, because a job that was put at
--    the front of its group is stored there with its rank minus RANKS.
--
-- 4. Store, for 'stored' and 'successor'. Insert the job, and decrement the queue's free capacity
--    (`remaining`).
--
-- 5. Schedule. Add the job to jobqueue_delayed if it is not due yet, or else to jobqueue_blocked if
--    it has a group, or else to jobqueue_ready. Blocked jobs are sorted by time. If one was blocked
--    at 10:05 and the clock was then set back to 10:00, the new job also gets 10:05.
--
-- The variable `seq` is the expired job in step 1, the old job in step 3, and the pushed job in
-- step 5.
--
-- jobqueue_journal is the event log of the "coordinator", the background work that advances flows
-- and applies limits. Step 1 tells it that a flow has lost a dead job, and step 3 that the old job
-- no longer counts against a limit.
CREATE TRIGGER jobqueue_push_insert INSTEAD OF INSERT ON jobqueue_push
BEGIN
    -- Delete a job with the same id if its retention has expired.
    INSERT OR REPLACE INTO jobqueue_push_result(id, seq) VALUES(1, (
        SELECT seq FROM jobqueue_job
        WHERE id = new.id AND keep_until <= (SELECT now FROM jobqueue_clock)));
    INSERT INTO jobqueue_journal(queue, kind, group_name, event, job_id, header)
    SELECT queue, {JOURNAL_CHANGE}, group_name, {JOB_EVENT_DEAD_DELETED}, id, header
        FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result) AND state = {DEAD} AND journaled;
    DELETE FROM jobqueue_error WHERE seq = (SELECT seq FROM jobqueue_push_result);
    DELETE FROM jobqueue_history WHERE seq = (SELECT seq FROM jobqueue_push_result);
    DELETE FROM jobqueue_result WHERE seq = (SELECT seq FROM jobqueue_push_result);
    DELETE FROM jobqueue_attachment WHERE (queue, seq) = (
        SELECT queue, seq FROM jobqueue_job WHERE seq = (SELECT seq FROM jobqueue_push_result));
    DELETE FROM jobqueue_job WHERE seq = (SELECT seq FROM jobqueue_push_result);

    INSERT INTO jobqueue_queue(name)
    SELECT new.queue WHERE NOT EXISTS(SELECT 1 FROM jobqueue_queue WHERE name = new.queue);

    -- Decide what to do, and store it in jobqueue_push_result for the statements below. The owner
    -- is the job that has the unique key, and the successor is the job that waits for a started
    -- owner to release it.
    -- - seq: the job to replace, which is the successor if there is one, and otherwise the owner
    -- - job_id: the id to report to the application
    -- - result: 'duplicate' (the id exists), 'conflict' (the key is in use), 'replaced', 'full',
    --   'successor' (store the new job as the successor) or 'stored'
    -- - due: when the job becomes ready; a replacement can postpone a job until at most max_wait_ms
    --   after its first push
    INSERT OR REPLACE INTO jobqueue_push_result(id, queue, seq, job_id, result, due)
    SELECT 1, q.id, ifnull(successor.seq, owner.seq),
        CASE
            WHEN EXISTS(SELECT 1 FROM jobqueue_job WHERE id = new.id) THEN new.id
            WHEN new.on_duplicate = 0 THEN ifnull(owner.id, new.id)
            WHEN successor.seq IS NOT NULL THEN successor.id
            WHEN started.seq IS NULL THEN ifnull(owner.id, new.id)
            ELSE new.id
        END,
        CASE
            WHEN EXISTS(SELECT 1 FROM jobqueue_job WHERE id = new.id) THEN 'duplicate'
            WHEN owner.seq IS NOT NULL AND new.on_duplicate = 0 THEN 'conflict'
            WHEN successor.seq IS NOT NULL THEN 'replaced'
            WHEN owner.seq IS NOT NULL AND started.seq IS NULL THEN 'replaced'
            -- A journaled job belongs to a flow, whose creator has checked the capacity.
            WHEN q.capacity > 0 AND NOT ifnull(new.journaled, 0) AND NOT new.is_deferred
                AND (SELECT size FROM jobqueue_size WHERE queue = q.id) >= q.capacity THEN 'full'
            WHEN owner.seq IS NOT NULL THEN 'successor'
            ELSE 'stored'
        END,
        max(now, min(
            CASE WHEN new.at_ms > 0 THEN new.at_ms ELSE now + new.delay_ms END,
            CASE
                WHEN new.max_wait_ms > 0 AND owner.seq IS NOT NULL
                    AND (successor.seq IS NOT NULL OR started.seq IS NULL)
                THEN ifnull(successor.enqueued_at, owner.enqueued_at) + new.max_wait_ms
                ELSE 9223372036854775807
            END))
    FROM jobqueue_clock
    CROSS JOIN jobqueue_queue q
    LEFT JOIN jobqueue_job owner ON owner.seq = (
        SELECT seq FROM jobqueue_job WHERE queue = q.id AND unique_key = new.unique_key
            AND state = {LIVE} AND key_state <> {KEY_RELEASED} AND key_state = {KEY_OWNED})
    LEFT JOIN jobqueue_job successor ON successor.seq = (
        SELECT seq FROM jobqueue_job WHERE queue = q.id AND unique_key = new.unique_key
            AND state = {LIVE} AND key_state <> {KEY_RELEASED} AND key_state = {KEY_AWAITED})
    LEFT JOIN jobqueue_job started ON started.seq = owner.seq
        AND (owner.has_attachments OR EXISTS(SELECT 1 FROM jobqueue_reserved WHERE seq = owner.seq))
    WHERE q.name = new.queue;

    -- Replace a waiting job.
    DELETE FROM jobqueue_ready WHERE (queue, rank, available_at, seq) = (
        SELECT queue, rank, available_at, seq FROM jobqueue_job
        WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced'));
    DELETE FROM jobqueue_rescued WHERE (queue, rank, available_at, seq) = (
        SELECT queue, rank, available_at, seq FROM jobqueue_job
        WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced'));
    DELETE FROM jobqueue_delayed WHERE (due, seq) = (
        SELECT available_at, seq FROM jobqueue_job
        WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced'));
    DELETE FROM jobqueue_blocked WHERE (queue, group_name, rank, available_at, seq) = (
        SELECT b.queue, b.group_name, b.rank, b.available_at, b.seq
        FROM jobqueue_job j CROSS JOIN jobqueue_blocked b
        WHERE j.seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced')
            AND b.queue = j.queue AND b.group_name = j.group_name
            AND b.rank IN (j.rank, j.rank - {RANKS})
            AND b.available_at = j.available_at AND b.seq = j.seq);
    INSERT INTO jobqueue_journal(queue, kind, group_name, old_admission)
    SELECT queue, {JOURNAL_CHANGE}, group_name, admission FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced') AND admission <> 0;
    DELETE FROM jobqueue_result
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced');
    DELETE FROM jobqueue_attachment
    WHERE (queue, seq) = (SELECT queue, seq FROM jobqueue_push_result WHERE result = 'replaced');
    UPDATE jobqueue_job SET
        name = new.name, version = new.version, rank = 2 * ({TOP_PRIORITY} - new.priority) + 1,
        body = new.body, group_name = new.group_name, admission = 0,
        header = new.header, tracked = tracked OR new.tracked,
        rescued = 0, deliveries = 0, failures = 0, crashes = 0, releases = 0, stalls = 0,
        snoozes = 0, snoozed_since = 0, snoozed_for = 0, suspensions = 0, cancel = 0,
        has_attachments = 0, awaited = NULL,
        deadline_base = (SELECT now FROM jobqueue_clock),
        available_at = (SELECT due FROM jobqueue_push_result)
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced');

    -- Store a new job.
    INSERT INTO jobqueue_job(queue, rank, version, available_at, enqueued_at, deadline_base,
        id, name, unique_key, header, body, group_name, journaled, tracked, dedup_ms, key_state)
    SELECT queue, 2 * ({TOP_PRIORITY} - new.priority) + 1, new.version, due, now, now, new.id,
        new.name, new.unique_key, new.header, new.body, new.group_name, ifnull(new.journaled, 0),
        new.tracked, new.dedup_ms,
        CASE result WHEN 'successor' THEN {KEY_AWAITED} ELSE {KEY_OWNED} END
    FROM jobqueue_push_result, jobqueue_clock WHERE result IN ('stored', 'successor');
    UPDATE jobqueue_queue SET remaining = max(remaining - 1, 0)
    WHERE id = (SELECT queue FROM jobqueue_push_result WHERE result IN ('stored', 'successor'))
        AND capacity > 0;
    UPDATE jobqueue_push_result SET seq = (SELECT seq FROM jobqueue_job WHERE id = new.id)
    WHERE result = 'stored';

    -- Schedule the job unless it waits for its unique key.
    INSERT INTO jobqueue_delayed(due, seq, queue, rank)
    SELECT available_at, seq, queue, rank FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result IN ('stored', 'replaced'))
        AND key_state = {KEY_OWNED} AND available_at > (SELECT now FROM jobqueue_clock);
    INSERT INTO jobqueue_ready(queue, rank, available_at, seq)
    SELECT queue, rank, available_at, seq FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result IN ('stored', 'replaced'))
        AND key_state = {KEY_OWNED} AND available_at <= (SELECT now FROM jobqueue_clock)
        AND group_name IS NULL;
    -- A blocked job is in the future only if the clock has stepped back. This job must not overtake
    -- it. From here on, `due` is the time at which the job is blocked, or NULL.
    UPDATE jobqueue_push_result SET due = (
        SELECT max(j.available_at, ifnull((
            SELECT max(b.available_at) FROM jobqueue_blocked b
            WHERE b.queue = j.queue AND b.group_name = j.group_name AND b.rank = j.rank), 0))
        FROM jobqueue_job j
        WHERE j.seq = jobqueue_push_result.seq AND key_state = {KEY_OWNED}
            AND available_at <= (SELECT now FROM jobqueue_clock) AND group_name IS NOT NULL);
    UPDATE jobqueue_job SET available_at = (SELECT due FROM jobqueue_push_result)
    WHERE seq = (SELECT seq FROM jobqueue_push_result
        WHERE result IN ('stored', 'replaced') AND due IS NOT NULL);
    INSERT INTO jobqueue_blocked(queue, group_name, rank, available_at, seq)
    SELECT queue, group_name, rank, available_at, seq FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result
        WHERE result IN ('stored', 'replaced') AND due IS NOT NULL);

    -- 'successor' is only used within this trigger. The application sees it as 'replaced'.
    UPDATE jobqueue_push_result SET result = 'replaced' WHERE result = 'successor';
    UPDATE jobqueue_push_result SET job_id = new.id, result = 'stored' WHERE new.is_deferred;
END;
