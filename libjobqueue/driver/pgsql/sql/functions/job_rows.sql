-- SPDX-License-Identifier: MIT
--
-- Helpers that lock, change and delete a job's data. The data is in three tables, which identify
-- the job by its number, `seq`:
--
--   job         the payload, options and counters
--   job_detail  the last error, the history of attempts and the result
--   attachment  named values, such as the results of finished steps
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Locks jobs by id, and returns the seq of each, or NULL if it is missing or reserved. Reserved
-- jobs are left out because an application's transaction can keep them locked for a long time.
CREATE OR REPLACE FUNCTION @.lock_unreserved_jobs(ids text[]) RETURNS bigint[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT (
            SELECT j.seq FROM @.job j
            WHERE j.id = u.id AND NOT EXISTS (SELECT FROM @.reserved r WHERE r.seq = j.seq OFFSET 0)
            FOR UPDATE)
        FROM unnest(ids) u(id));
END $$;

-- Returns whether a job of the queue owns the unique key, or NULL if the key is NULL.
CREATE OR REPLACE FUNCTION @.key_has_owner(queue_name text, key bytea) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM @.job j
        WHERE j.queue = queue_name AND j.unique_key = key
            AND j.state = {LIVE} AND j.predecessor IS NULL);
END $$;

-- Appends a history entry to each job and stores its error and result. A NULL changes nothing.
-- Only the last HISTORY_MAX history entries are kept. No job may occur twice.
-- The caller sets job.has_detail.
CREATE OR REPLACE FUNCTION @.append_history(
    seqs bigint[], entries bytea[], errors bytea[] DEFAULT NULL, results bytea[] DEFAULT NULL
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.job_detail AS d (seq, error, history, result)
    SELECT u.seq, u.error, array_remove(ARRAY[u.entry], NULL), u.result
    FROM (SELECT unnest(seqs) AS seq, unnest(entries) AS entry, unnest(errors) AS error,
        unnest(results) AS result) u
    WHERE num_nonnulls(u.entry, u.error, u.result) > 0
    ON CONFLICT (seq) DO UPDATE SET
        error = coalesce(excluded.error, d.error),
        result = coalesce(excluded.result, d.result),
        history = (d.history || excluded.history)[greatest(
            1, cardinality(d.history) + cardinality(excluded.history) - {HISTORY_MAX} + 1):];
END $$;

-- Deletes the named values that are stored with a job. Call this after the statement that locked or
-- deleted the job, so that it sees attachments that were committed while that statement waited.
CREATE OR REPLACE FUNCTION @.delete_attachments(queue_name text, job_seq bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM @.attachment a WHERE a.queue = queue_name AND a.seq = job_seq;
END $$;

-- Deletes jobs that the caller has removed from the tables of their states, such as `ready`. If
-- another job (the successor) waits for the unique key of one of them, it receives the key.
CREATE OR REPLACE FUNCTION @.delete_jobs(seqs bigint[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    successors bigint[];
    job record;
BEGIN
    FOR job IN
        WITH deleted AS (
            DELETE FROM @.job j WHERE j.seq = ANY (seqs)
            RETURNING j.queue, j.seq, j.successor, j.has_attachments)
        SELECT * FROM deleted d WHERE d.successor IS NOT NULL OR d.has_attachments
    LOOP
        IF job.successor IS NOT NULL THEN
            successors := successors || job.successor;
        END IF;
        IF job.has_attachments THEN
            PERFORM @.delete_attachments(job.queue, job.seq);
        END IF;
    END LOOP;
    DELETE FROM @.job_detail d WHERE d.seq = ANY (seqs);
    IF successors IS NOT NULL THEN
        PERFORM @.promote_successors(seqs, successors, now_ms);
    END IF;
END $$;
