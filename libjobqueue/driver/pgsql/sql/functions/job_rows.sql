-- SPDX-License-Identifier: MIT
--
-- Locks, changes and deletes a job's rows in job, job_detail and attachment.

-- Locks jobs by id, and returns the seq of each, or NULL if it is missing or reserved. Reserved
-- jobs are left out because an application's transaction can keep them locked for a long time.
CREATE OR REPLACE FUNCTION @.lock_unreserved_jobs(ids text[]) RETURNS bigint[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT (
            SELECT job.seq
            FROM @.job AS job
            WHERE job.id = given.id
                AND NOT EXISTS (
                    SELECT FROM @.reserved AS reservation WHERE reservation.seq = job.seq OFFSET 0
                )
            FOR UPDATE
        )
        FROM unnest(ids) AS given(id)
    );
END $$;

-- Returns whether a job of the queue owns the unique key, or NULL if the key is NULL.
CREATE OR REPLACE FUNCTION @.key_has_owner(queue_name text, key bytea) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM @.job AS job
        WHERE job.queue = queue_name
            AND job.unique_key = key
            AND job.state = {LIVE}
            -- Otherwise the job still waits for the key, or has given it up.
            AND job.predecessor IS NULL
    );
END $$;

-- Appends a history entry to each job and stores its error and result. A NULL changes nothing.
-- No job may occur twice. The caller sets job.has_detail.
CREATE OR REPLACE FUNCTION @.append_history(
    seqs bigint[], entries bytea[], errors bytea[] DEFAULT NULL, results bytea[] DEFAULT NULL
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.job_detail AS stored (seq, error, history, result)
    SELECT given.seq, given.error, array_remove(ARRAY[given.entry], NULL) AS history, given.result
    FROM (
        SELECT
            unnest(seqs) AS seq,
            unnest(entries) AS entry,
            unnest(errors) AS error,
            unnest(results) AS result
    ) AS given
    WHERE num_nonnulls(given.entry, given.error, given.result) > 0
    ON CONFLICT (seq) DO UPDATE
    SET
        error = coalesce(excluded.error, stored.error),
        result = coalesce(excluded.result, stored.result),
        -- The slice [n:] keeps the last HISTORY_MAX entries.
        history = (stored.history || excluded.history)[greatest(
            1, cardinality(stored.history) + cardinality(excluded.history) - {HISTORY_MAX} + 1
        ):];
END $$;

-- Deletes jobs whose entries the caller has removed. Their unique keys pass to their successors.
CREATE OR REPLACE FUNCTION @.delete_jobs(seqs bigint[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    successors bigint[];
    deleted_job record;
BEGIN
    FOR deleted_job IN
        WITH deleted AS (
            DELETE FROM @.job AS job
            WHERE job.seq = ANY (seqs)
            RETURNING job.queue, job.seq, job.successor, job.has_attachments
        )
        SELECT *
        FROM deleted
        WHERE deleted.successor IS NOT NULL
            OR deleted.has_attachments
    LOOP
        IF deleted_job.successor IS NOT NULL THEN
            successors := successors || deleted_job.successor;
        END IF;
        IF deleted_job.has_attachments THEN
            PERFORM @.delete_attachments(deleted_job.queue, deleted_job.seq);
        END IF;
    END LOOP;
    DELETE FROM @.job_detail AS detail WHERE detail.seq = ANY (seqs);
    IF successors IS NOT NULL THEN
        PERFORM @.promote_successors(seqs, successors, now_ms);
    END IF;
END $$;

-- Call this after the statement that locked or deleted the job, so that it sees attachments that
-- were committed while that statement waited.
CREATE OR REPLACE FUNCTION @.delete_attachments(queue_name text, job_seq bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM @.attachment AS attachment
    WHERE attachment.queue = queue_name
        AND attachment.seq = job_seq;
END $$;
