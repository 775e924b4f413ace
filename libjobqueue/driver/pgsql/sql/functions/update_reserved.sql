-- SPDX-License-Identifier: MIT
--
-- Applies what a worker reports about a job that it is still running.
--
-- A report is accepted only if the worker still has the reservation: a row in `reserved`
-- with the job's primary key `seq` and the `nonce`, a random number per fetch.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Stores the job's progress, releases its unique key, or tells its concurrency and rate limits that
-- it has started. Returns false if the worker has lost the reservation.
CREATE OR REPLACE FUNCTION @.update_reserved_job(
    worker_key int, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint, progress bytea
) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    successor_seq bigint;
BEGIN
    PERFORM FROM @.reserved r
    WHERE r.seq = job_seq AND r.nonce = job_nonce AND r.worker + 0 = worker_key FOR UPDATE;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    CASE op
    WHEN {OP_PROGRESS} THEN
        INSERT INTO @.job_detail (seq, history, result) VALUES (job_seq, '{}', progress)
        ON CONFLICT (seq) DO UPDATE SET result = excluded.result;
        UPDATE @.job j SET has_detail = true WHERE j.seq = job_seq AND NOT j.has_detail;

    WHEN {OP_FREE_KEY} THEN
        -- Release the job's unique key, which it owns as long as `predecessor` is NULL. If a
        -- duplicate job (its successor) waits for the key, that job gets it.
        UPDATE @.job j SET predecessor = {KEY_RELEASED}
        WHERE j.seq = job_seq AND j.predecessor IS NULL RETURNING j.successor INTO successor_seq;
        IF successor_seq IS NOT NULL THEN
            PERFORM @.promote_successors(ARRAY[job_seq], ARRAY[successor_seq], now_ms);
        END IF;

    WHEN {OP_STARTED} THEN
        -- job.admission has flags that say how the job counts against its limits. Report that it
        -- keeps them all (~0) and gains one. The call returns false if that changes nothing, as for
        -- a job without limits.
        IF @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE},
            kept_flags => ~0, added_flags => {ADMISSION_STARTED})
        THEN
            UPDATE @.job j SET admission = j.admission | {ADMISSION_STARTED} WHERE j.seq = job_seq;
        END IF;
    END CASE;
    RETURN true;
END $$;
