-- SPDX-License-Identifier: MIT
--
-- Lets an application push a job in its own transaction. SQLite has no stored procedures, so the
-- application inserts a row into the view jobqueue_push, whose trigger does the work.
--
-- An ordinary push adds a row to jobqueue_job and one to jobqueue_ready (steps 4 and 5). The rest
-- handles reused ids, unique keys, delays and limits.

-- A trigger has no variables, so the one row of this table holds them. Afterwards, the application
-- reads the outcome from job_id and result.
CREATE TABLE jobqueue_push_result(
    id INTEGER PRIMARY KEY,
    queue INTEGER,
    -- The job being worked on: an expired one in step 1, the replaced or new one afterwards.
    seq INTEGER,
    job_id TEXT,
    result TEXT,
    due INTEGER
);

-- The view has no rows, and only declares the arguments.
DROP VIEW IF EXISTS jobqueue_push;
CREATE VIEW jobqueue_push AS
SELECT id,
    '' AS queue,
    name,
    version,
    0 AS priority,
    0 AS delay_ms,
    -- When the job is due. If this is 0, delay_ms applies.
    0 AS at_ms,
    unique_key,
    header,
    body,
    -- If another job owns unique_key, 1 replaces that job and 0 keeps it.
    0 AS on_duplicate,
    -- For how long repeated replacements may postpone a job. 0: without limit.
    0 AS max_wait_ms,
    group_name,
    journaled,
    -- Ignore the queue's capacity, and always report 'stored'. This imitates PostgreSQL and MySQL,
    -- which apply some pushes only after the commit, and so cannot know their outcome.
    0 AS is_deferred,
    -- The push options `track` and `idempotent_for`, which this trigger only stores.
    tracked,
    dedup_ms
FROM jobqueue_job WHERE 0;

-- A trigger has no IF either, so every statement runs, and most match no row. Read
--
--     WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced')
--
-- as "if the result is 'replaced', do this to the job `seq`".
CREATE TRIGGER jobqueue_push_insert INSTEAD OF INSERT ON jobqueue_push
BEGIN
    -- Step 1. Free the id if it belongs to a finished job whose retention has expired. If that job
    -- is a dead member of a batch or chain, report its deletion.
    INSERT OR REPLACE INTO jobqueue_push_result(id, seq) VALUES(1, (
        SELECT seq FROM jobqueue_job
        WHERE id = new.id
            AND keep_until <= (SELECT now FROM jobqueue_clock)));
    INSERT INTO jobqueue_journal(queue, kind, group_name, event, job_id, header)
    SELECT queue, {JOURNAL_CHANGE}, group_name, {JOB_EVENT_DEAD_DELETED}, id, header
    FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result)
        AND state = {DEAD}
        AND journaled;
    DELETE FROM jobqueue_error WHERE seq = (SELECT seq FROM jobqueue_push_result);
    DELETE FROM jobqueue_history WHERE seq = (SELECT seq FROM jobqueue_push_result);
    DELETE FROM jobqueue_result WHERE seq = (SELECT seq FROM jobqueue_push_result);
    DELETE FROM jobqueue_attachment WHERE (queue, seq) = (
        SELECT queue, seq FROM jobqueue_job WHERE seq = (SELECT seq FROM jobqueue_push_result));
    DELETE FROM jobqueue_job WHERE seq = (SELECT seq FROM jobqueue_push_result);

    -- Step 2. Create the queue if necessary, and decide what to do.
    INSERT INTO jobqueue_queue(name)
    SELECT new.queue WHERE NOT EXISTS(SELECT 1 FROM jobqueue_queue WHERE name = new.queue);

    -- The three LEFT JOINs match only if another job, the `owner`, has the pushed unique key. A
    -- waiting owner can be overwritten. If it has `started`, the pushed job becomes its `successor`
    -- and waits for the key. For example, with one key and on_duplicate = 1:
    --
    --     push A                 'stored'      A is the owner
    --     push B while A waits   'replaced'    B's payload overwrites A's
    --     push C while A runs    'successor'   C waits for A
    --     push D while A runs    'replaced'    D's payload overwrites C's
    INSERT OR REPLACE INTO jobqueue_push_result(id, queue, seq, job_id, result, due)
    SELECT 1, q.id,
        -- seq: the job to overwrite, if any.
        ifnull(successor.seq, owner.seq),
        -- job_id: the id of the job that is kept or overwritten, or else the new id.
        CASE
            WHEN EXISTS(SELECT 1 FROM jobqueue_job WHERE id = new.id) THEN new.id
            WHEN new.on_duplicate = 0 THEN ifnull(owner.id, new.id)
            WHEN successor.seq IS NOT NULL THEN successor.id
            WHEN started.seq IS NULL THEN ifnull(owner.id, new.id)
            ELSE new.id
        END,
        -- result: with 'duplicate', 'conflict' and 'full', the pushed job is dropped.
        CASE
            WHEN EXISTS(SELECT 1 FROM jobqueue_job WHERE id = new.id) THEN 'duplicate'
            WHEN owner.seq IS NOT NULL AND new.on_duplicate = 0 THEN 'conflict'
            WHEN successor.seq IS NOT NULL THEN 'replaced'
            WHEN owner.seq IS NOT NULL AND started.seq IS NULL THEN 'replaced'
            -- The creator of a batch or chain has already checked the capacity for its jobs.
            WHEN q.capacity > 0
                AND NOT ifnull(new.journaled, 0)
                AND NOT new.is_deferred
                AND (SELECT size FROM jobqueue_size WHERE queue = q.id) >= q.capacity THEN 'full'
            WHEN owner.seq IS NOT NULL THEN 'successor'
            ELSE 'stored'
        END,
        -- due: the requested time, but at most max_wait_ms after the first push of an overwritten
        -- job. The largest integer stands for no such limit.
        max(now, min(
            CASE WHEN new.at_ms > 0 THEN new.at_ms ELSE now + new.delay_ms END,
            CASE
                WHEN new.max_wait_ms > 0
                    AND owner.seq IS NOT NULL
                    AND (successor.seq IS NOT NULL OR started.seq IS NULL)
                THEN ifnull(successor.enqueued_at, owner.enqueued_at) + new.max_wait_ms
                ELSE 9223372036854775807
            END))
    FROM jobqueue_clock
    CROSS JOIN jobqueue_queue q
    -- The tests for KEY_RELEASED are redundant, but SQLite needs them to use the partial index.
    LEFT JOIN jobqueue_job owner ON owner.seq = (
        SELECT seq FROM jobqueue_job
        WHERE queue = q.id
            AND unique_key = new.unique_key
            AND state = {LIVE}
            AND key_state <> {KEY_RELEASED}
            AND key_state = {KEY_OWNED})
    LEFT JOIN jobqueue_job successor ON successor.seq = (
        SELECT seq FROM jobqueue_job
        WHERE queue = q.id
            AND unique_key = new.unique_key
            AND state = {LIVE}
            AND key_state <> {KEY_RELEASED}
            AND key_state = {KEY_AWAITED})
    -- The owner again, if it has attachments or is reserved.
    LEFT JOIN jobqueue_job started ON started.seq = owner.seq
        AND (owner.has_attachments OR EXISTS(SELECT 1 FROM jobqueue_reserved WHERE seq = owner.seq))
    WHERE q.name = new.queue;

    -- Step 3, for 'replaced'. Remove the old job's index entry.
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
            AND b.queue = j.queue
            AND b.group_name = j.group_name
            -- A job that was put at the front of its group has RANKS subtracted from its rank.
            AND b.rank IN (j.rank, j.rank - {RANKS})
            AND b.available_at = j.available_at
            AND b.seq = j.seq);

    -- Report the end of its admission.
    INSERT INTO jobqueue_journal(queue, kind, group_name, old_admission)
    SELECT queue, {JOURNAL_CHANGE}, group_name, admission FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced')
        AND admission <> 0;

    -- Overwrite the job, and clear its progress and counters.
    DELETE FROM jobqueue_result
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced');
    DELETE FROM jobqueue_attachment
    WHERE (queue, seq) = (SELECT queue, seq FROM jobqueue_push_result WHERE result = 'replaced');
    UPDATE jobqueue_job SET
        name = new.name,
        version = new.version,
        rank = 2 * ({TOP_PRIORITY} - new.priority) + 1,
        body = new.body,
        group_name = new.group_name,
        admission = 0,
        header = new.header,
        tracked = tracked OR new.tracked,
        rescued = 0,
        deliveries = 0,
        failures = 0,
        crashes = 0,
        releases = 0,
        stalls = 0,
        snoozes = 0,
        snoozed_since = 0,
        snoozed_for = 0,
        due_since = 0,
        suspensions = 0,
        cancel = 0,
        has_attachments = 0,
        awaited = NULL,
        deadline_base = (SELECT now FROM jobqueue_clock),
        available_at = (SELECT due FROM jobqueue_push_result)
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result = 'replaced');

    -- Step 4, for 'stored' and 'successor'. Insert the job, and reduce the queue's free capacity.
    INSERT INTO jobqueue_job(queue, rank, version,
        available_at, enqueued_at, deadline_base,
        id, name, unique_key, header, body, group_name,
        journaled, tracked, dedup_ms,
        key_state)
    SELECT queue, 2 * ({TOP_PRIORITY} - new.priority) + 1, new.version,
        due, now, now,
        new.id, new.name, new.unique_key, new.header, new.body, new.group_name,
        ifnull(new.journaled, 0), new.tracked, new.dedup_ms,
        CASE result WHEN 'successor' THEN {KEY_AWAITED} ELSE {KEY_OWNED} END
    FROM jobqueue_push_result, jobqueue_clock
    WHERE result IN ('stored', 'successor');
    UPDATE jobqueue_queue SET remaining = max(remaining - 1, 0)
    WHERE id = (SELECT queue FROM jobqueue_push_result WHERE result IN ('stored', 'successor'))
        AND capacity > 0;
    UPDATE jobqueue_push_result SET seq = (SELECT seq FROM jobqueue_job WHERE id = new.id)
    WHERE result = 'stored';

    -- Step 5. Schedule the job, unless it is a successor. All other jobs are KEY_OWNED, even those
    -- without a unique key. A job that is not due yet is delayed.
    INSERT INTO jobqueue_delayed(due, seq, queue, rank)
    SELECT available_at, seq, queue, rank FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result IN ('stored', 'replaced'))
        AND key_state = {KEY_OWNED}
        AND available_at > (SELECT now FROM jobqueue_clock);

    -- A due job without a group is ready.
    INSERT INTO jobqueue_ready(queue, rank, available_at, seq)
    SELECT queue, rank, available_at, seq FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result WHERE result IN ('stored', 'replaced'))
        AND key_state = {KEY_OWNED}
        AND available_at <= (SELECT now FROM jobqueue_clock)
        AND group_name IS NULL;

    -- A due job with a group is blocked until its limits let it run. It must not overtake its
    -- group: if a job was blocked at 10:05 and the clock was then set back to 10:00, this one also
    -- gets 10:05. The variable `due` becomes that time, or NULL if the job is not to be blocked.
    UPDATE jobqueue_push_result SET due = (
        SELECT max(j.available_at, ifnull((
            SELECT max(b.available_at) FROM jobqueue_blocked b
            WHERE b.queue = j.queue
                AND b.group_name = j.group_name
                AND b.rank = j.rank), 0))
        FROM jobqueue_job j
        WHERE j.seq = jobqueue_push_result.seq
            AND key_state = {KEY_OWNED}
            AND available_at <= (SELECT now FROM jobqueue_clock)
            AND group_name IS NOT NULL);
    UPDATE jobqueue_job SET available_at = (SELECT due FROM jobqueue_push_result)
    WHERE seq = (SELECT seq FROM jobqueue_push_result
        WHERE result IN ('stored', 'replaced')
            AND due IS NOT NULL);
    INSERT INTO jobqueue_blocked(queue, group_name, rank, available_at, seq)
    SELECT queue, group_name, rank, available_at, seq FROM jobqueue_job
    WHERE seq = (SELECT seq FROM jobqueue_push_result
        WHERE result IN ('stored', 'replaced')
            AND due IS NOT NULL);

    -- Step 6. Prepare the result for the application, which sees 'successor' as 'replaced'.
    UPDATE jobqueue_push_result SET result = 'replaced' WHERE result = 'successor';
    UPDATE jobqueue_push_result SET job_id = new.id, result = 'stored' WHERE new.is_deferred;
END;
