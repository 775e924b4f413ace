-- SPDX-License-Identifier: MIT
--
-- Lets a handler complete its job in the same transaction as its own writes. SQLite has no stored
-- procedures, so the handler inserts a row into the view jobqueue_done, whose trigger does the
-- work.
--
-- The trigger deletes the reservation, and two arguments decide what remains of the job:
--
--   keep_ms  tombstone
--   0        any        nothing (step 4b)
--   60000    0          the whole job, in the state DONE, for one minute (step 4a)
--   60000    1          the same, without its payload and attachments
--
-- Reserving a job does not update its delivery counters, so step 4a counts the final delivery.

-- The view has no rows, and only declares the arguments.
DROP VIEW IF EXISTS jobqueue_done;
CREATE VIEW jobqueue_done AS
SELECT
    seq,
    nonce,
    0 AS keep_ms,
    -- The handler's result and the history entry of this attempt. Both are optional.
    NULL AS result,
    NULL AS history,
    -- Keep the job without its payload, only to detect a repeated push of its id.
    0 AS tombstone
FROM jobqueue_reserved WHERE 0;

-- A trigger has no IF, so every statement runs, and its WHERE clause decides whether it applies.
CREATE TRIGGER jobqueue_done_insert INSTEAD OF INSERT ON jobqueue_done
BEGIN
    -- Step 1. End the reservation, or fail if the worker has lost it.
    SELECT RAISE(ABORT, 'jobqueue: the lease of the job is lost')
    WHERE NOT EXISTS(SELECT 1 FROM jobqueue_reserved WHERE seq = new.seq AND nonce = new.nonce);
    DELETE FROM jobqueue_reserved WHERE seq = new.seq;

    -- Step 2. Write the journal entry of an admitted or journaled job.
    INSERT INTO jobqueue_journal(queue, kind, group_name, old_admission,
        event,
        job_id,
        header,
        data)
    SELECT queue, {JOURNAL_CHANGE}, group_name, admission,
        -- Only a flow needs these four. For other jobs, the event is 0 (none).
        journaled * {JOB_EVENT_DONE},
        CASE WHEN journaled THEN id END,
        CASE WHEN journaled THEN header END,
        CASE WHEN journaled THEN new.result END
    FROM jobqueue_job
    WHERE seq = new.seq
        AND (admission <> 0 OR journaled);

    -- Step 3. Delete the job's attachments, unless the whole job is kept.
    DELETE FROM jobqueue_attachment WHERE (queue, seq) = (
        SELECT queue, seq FROM jobqueue_job
        WHERE seq = new.seq
            AND has_attachments
            AND (new.keep_ms <= 0 OR new.tombstone));

    -- Step 4a, if the job is kept. Store its result, append to its history (of at most HISTORY_MAX
    -- entries), and mark it as done.
    INSERT OR REPLACE INTO jobqueue_result(seq, result)
    SELECT new.seq, new.result WHERE new.keep_ms > 0 AND new.result IS NOT NULL;

    INSERT INTO jobqueue_history(seq, position, entry)
    SELECT new.seq,
        (SELECT ifnull(max(position), 0) + 1 FROM jobqueue_history WHERE seq = new.seq),
        new.history
    WHERE new.keep_ms > 0
        AND new.history IS NOT NULL;
    DELETE FROM jobqueue_history
    WHERE seq = new.seq
        AND position <= (
        SELECT max(position) - {HISTORY_MAX} FROM jobqueue_history WHERE seq = new.seq);

    UPDATE jobqueue_job SET
        state = {DONE},
        cancel = 0,
        rescued = 0,
        fence = fence + 1,
        deliveries = deliveries + 1,
        admission = 0,
        keep_until = (SELECT now FROM jobqueue_clock) + new.keep_ms,
        -- max() serves as OR.
        has_detail = max(has_detail, new.result IS NOT NULL OR new.history IS NOT NULL),
        body = CASE WHEN new.tombstone THEN x'' ELSE body END
    WHERE seq = new.seq
        AND new.keep_ms > 0;

    -- Step 4b, if the job is not kept, and thus still LIVE. Delete it. Its unique key is released
    -- first, because only an UPDATE makes the trigger in job.sql pass the key to a waiting job.
    UPDATE jobqueue_job SET key_state = {KEY_RELEASED}
    WHERE seq = new.seq
        AND unique_key IS NOT NULL
        AND state = {LIVE}
        AND key_state <> {KEY_RELEASED};
    DELETE FROM jobqueue_error WHERE seq = new.seq AND new.keep_ms <= 0;
    DELETE FROM jobqueue_history WHERE seq = new.seq AND new.keep_ms <= 0;
    DELETE FROM jobqueue_result WHERE seq = new.seq AND new.keep_ms <= 0;
    DELETE FROM jobqueue_job WHERE seq = new.seq AND state = {LIVE};
END;
