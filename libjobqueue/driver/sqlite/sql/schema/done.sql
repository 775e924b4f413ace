-- SPDX-License-Identifier: MIT
--
-- Lets a handler complete its job in the same transaction as its own writes. SQLite has no stored
-- procedures, so the handler inserts a row into the view jobqueue_done, whose trigger does the
-- work.
--
-- jobqueue_journal is the event log of the "coordinator", the background work that applies
-- concurrency limits and advances chains and batches. The jobs of those are marked as `journaled`.
-- A job's attachments are its saved intermediate results.
--
-- Names in braces are replaced at build time (../queries/common.sql). LIVE is the state of an
-- unfinished job.

-- The view has no rows, and only declares the arguments:
-- - seq, nonce: the job's primary key, and the random number that identifies its reservation.
-- - keep_ms: how long the done job is retained; 0 deletes it at once.
-- - result, history: the handler's result and the history entry of this attempt, or NULL.
-- - tombstone: retain the job without its body and attachments, only to detect a repeated push of
--   its id.
DROP VIEW IF EXISTS jobqueue_done;
CREATE VIEW jobqueue_done AS
SELECT seq, nonce, 0 AS keep_ms, NULL AS result, NULL AS history, 0 AS tombstone
FROM jobqueue_reserved WHERE 0;

-- Ends the reservation, or fails if the worker has lost it. Then retains or deletes the job.
--
-- A job with admission <> 0 has counted against a limit (it has a "slot"), so its end may let
-- another job run. If a job waits for this one's unique key, either UPDATE of jobqueue_job passes
-- the key on, through the trigger jobqueue_key_released in job.sql.
CREATE TRIGGER jobqueue_done_insert INSTEAD OF INSERT ON jobqueue_done
BEGIN
    SELECT RAISE(ABORT, 'jobqueue: the lease of the job is lost')
    WHERE NOT EXISTS(SELECT 1 FROM jobqueue_reserved WHERE seq = new.seq AND nonce = new.nonce);
    DELETE FROM jobqueue_reserved WHERE seq = new.seq;

    -- Tell the coordinator that the job's slot is free, and report the end of a journaled job.
    INSERT INTO jobqueue_journal(queue, kind, group_name, old_admission, event, job_id, header,
        data)
    SELECT queue, {JOURNAL_CHANGE}, group_name, admission, journaled * {JOB_EVENT_DONE},
        CASE WHEN journaled THEN id END, CASE WHEN journaled THEN header END,
        CASE WHEN journaled THEN new.result END
    FROM jobqueue_job WHERE seq = new.seq AND (admission <> 0 OR journaled);

    DELETE FROM jobqueue_attachment WHERE (queue, seq) = (
        SELECT queue, seq FROM jobqueue_job
        WHERE seq = new.seq AND has_attachments AND (new.keep_ms <= 0 OR new.tombstone));

    -- Keep the job as done if keep_ms is positive.
    INSERT OR REPLACE INTO jobqueue_result(seq, result)
    SELECT new.seq, new.result WHERE new.keep_ms > 0 AND new.result IS NOT NULL;
    INSERT INTO jobqueue_history(seq, position, entry)
    SELECT new.seq, (SELECT ifnull(max(position), 0) + 1 FROM jobqueue_history WHERE seq = new.seq),
        new.history
    WHERE new.keep_ms > 0 AND new.history IS NOT NULL;
    DELETE FROM jobqueue_history
    WHERE seq = new.seq AND position <= (
        SELECT max(position) - {HISTORY_MAX} FROM jobqueue_history WHERE seq = new.seq);
    UPDATE jobqueue_job SET
        state = {DONE}, cancel = 0, rescued = 0, fence = fence + 1, deliveries = deliveries + 1,
        admission = 0, keep_until = (SELECT now FROM jobqueue_clock) + new.keep_ms,
        has_detail = max(has_detail, new.result IS NOT NULL OR new.history IS NOT NULL),
        body = CASE WHEN new.tombstone THEN x'' ELSE body END
    WHERE seq = new.seq AND new.keep_ms > 0;

    -- Otherwise release its unique key and delete it.
    UPDATE jobqueue_job SET key_state = {KEY_RELEASED}
    WHERE seq = new.seq
        AND unique_key IS NOT NULL AND state = {LIVE} AND key_state <> {KEY_RELEASED};
    DELETE FROM jobqueue_error WHERE seq = new.seq AND new.keep_ms <= 0;
    DELETE FROM jobqueue_history WHERE seq = new.seq AND new.keep_ms <= 0;
    DELETE FROM jobqueue_result WHERE seq = new.seq AND new.keep_ms <= 0;
    DELETE FROM jobqueue_job WHERE seq = new.seq AND state = {LIVE};
END;
