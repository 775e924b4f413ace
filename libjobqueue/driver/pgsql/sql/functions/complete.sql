-- SPDX-License-Identifier: MIT
--
-- Deletes the jobs that a worker has completed. This is the fast path for the most common outcome.
-- All others, including completed jobs that are retained, go through settle_many.sql.
--
-- A job is accepted only if the worker still has the reservation: a row in `reserved`
-- with the job's primary key `seq` and the `nonce`, a random number per fetch.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Returns the accepted jobs. The three arrays have one element per job.
-- done_results is NULL if no job has a result. A result is kept only for a job's chain or batch.
CREATE OR REPLACE FUNCTION @.complete_many(
    worker_key int, now_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    batch record;
    completed record;
    deleted_count bigint;
BEGIN
    -- End the reservations with one DELETE per fetch (nonce). A single join of `reserved` to the
    -- arrays would take quadratic time whenever the table was analyzed while it was empty.
    FOR batch IN
        SELECT u.nonce, array_agg(u.seq) AS members
        FROM unnest(done_seqs, done_nonces) u(seq, nonce) GROUP BY u.nonce
    LOOP
        FOR completed IN
            WITH deleted AS (
                DELETE FROM @.reserved r
                WHERE r.seq = ANY (batch.members) AND r.nonce = batch.nonce
                    AND r.worker + 0 = worker_key
                RETURNING r.seq, r.queue)
            SELECT d.queue, array_agg(d.seq) AS members FROM deleted d GROUP BY d.queue
        LOOP
            seqs := seqs || completed.members;
            nonces := nonces || array_fill(batch.nonce, ARRAY[cardinality(completed.members)]);
            PERFORM @.free_capacity(completed.queue, cardinality(completed.members));
        END LOOP;
    END LOOP;

    -- Most jobs need only this DELETE. It leaves those that have related rows, count against a
    -- limit (admission), or belong to a chain or batch (journaled). It also leaves those that must
    -- pass on a unique key, for which has_detail is set too.
    DELETE FROM @.job j WHERE j.seq = ANY (seqs) AND NOT j.has_detail AND NOT j.has_attachments
        AND j.admission = 0 AND NOT j.journaled;
    GET DIAGNOSTICS deleted_count = ROW_COUNT;
    IF deleted_count < cardinality(seqs) THEN
        -- Report the accepted jobs with their results, in the order of the call. If a job occurs
        -- twice, its first result counts.
        PERFORM @.journal_changes(array_agg(s.seq ORDER BY s.ordinal), {JOB_EVENT_DONE},
            results => array_agg(s.result ORDER BY s.ordinal))
        FROM (
            SELECT DISTINCT ON (u.seq) u.*
            FROM unnest(done_seqs, done_nonces, done_results)
                WITH ORDINALITY u(seq, nonce, result, ordinal)
            WHERE (u.seq, u.nonce) IN (SELECT * FROM unnest(seqs, nonces))
            ORDER BY u.seq, u.ordinal) s;
        PERFORM @.delete_jobs(seqs, now_ms);
    END IF;
END $$;
