-- SPDX-License-Identifier: MIT

-- Stores the job's progress, releases its unique key, or tells its concurrency and rate limits that
-- it has started. Returns false if the worker has lost the reservation.
CREATE OR REPLACE FUNCTION @.update_reserved_job(
    worker_key int, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint, progress bytea
) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    all_flags CONSTANT int := ~0;
    successor_seq bigint;
BEGIN
    PERFORM FROM @.reserved
    WHERE seq = job_seq
        AND nonce = job_nonce
        AND worker + 0 = worker_key -- `+ 0` makes the planner use the index on seq.
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    CASE op
    WHEN {OP_PROGRESS} THEN
        -- Until the job is done, the column `result` holds its progress.
        INSERT INTO @.job_detail (seq, history, result)
        VALUES (job_seq, '{}', progress)
        ON CONFLICT (seq) DO UPDATE SET result = excluded.result;
        UPDATE @.job SET has_detail = true WHERE seq = job_seq AND NOT has_detail;

    WHEN {OP_FREE_KEY} THEN
        UPDATE @.job SET predecessor = {KEY_RELEASED}
        WHERE seq = job_seq
            AND predecessor IS NULL
        RETURNING successor INTO successor_seq;
        IF successor_seq IS NOT NULL THEN
            PERFORM @.promote_successors(ARRAY[job_seq], ARRAY[successor_seq], now_ms);
        END IF;

    WHEN {OP_STARTED} THEN
        -- journal_changes() returns false if the job has the flag already, or has no limits.
        IF @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE},
            kept_flags => all_flags, added_flags => {ADMISSION_STARTED})
        THEN
            UPDATE @.job SET admission = admission | {ADMISSION_STARTED} WHERE seq = job_seq;
        END IF;
    END CASE;
    RETURN true;
END $$;
