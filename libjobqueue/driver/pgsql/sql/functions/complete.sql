-- SPDX-License-Identifier: MIT
--
-- The fast path for the most common settlement: done jobs that are only deleted.

-- Returns the accepted jobs. The three arrays have one element per job.
-- done_results is NULL if no job has a result. A result is kept only for a job's chain or batch.
CREATE OR REPLACE FUNCTION @.complete_many(
    worker_key int, now_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    one_fetch record;
    completed record;
    deleted_count bigint;
BEGIN
    -- End the reservations with one DELETE per fetch (nonce). A single join of `reserved` to the
    -- arrays would take quadratic time whenever the table was analyzed while it was empty.
    FOR one_fetch IN
        SELECT done.nonce, array_agg(done.seq) AS job_seqs
        FROM unnest(done_seqs, done_nonces) AS done(seq, nonce)
        GROUP BY done.nonce
    LOOP
        FOR completed IN
            WITH deleted AS (
                DELETE FROM @.reserved AS reservation
                WHERE reservation.seq = ANY (one_fetch.job_seqs)
                    AND reservation.nonce = one_fetch.nonce
                    AND reservation.worker + 0 = worker_key
                RETURNING reservation.seq, reservation.queue
            )
            SELECT deleted.queue, array_agg(deleted.seq) AS job_seqs
            FROM deleted
            GROUP BY deleted.queue
        LOOP
            seqs := seqs || completed.job_seqs;
            nonces := nonces || array_fill(one_fetch.nonce, ARRAY[cardinality(completed.job_seqs)]);
            PERFORM @.free_capacity(completed.queue, cardinality(completed.job_seqs));
        END LOOP;
    END LOOP;

    -- Most jobs need only this DELETE.
    DELETE FROM @.job AS job
    WHERE job.seq = ANY (seqs)
        AND NOT job.has_detail
        AND NOT job.has_attachments
        AND job.admission = 0
        AND NOT job.journaled;
    GET DIAGNOSTICS deleted_count = ROW_COUNT;

    IF deleted_count < cardinality(seqs) THEN
        -- Report the remaining jobs in the order of the call. If a job occurs twice, its first
        -- result counts.
        PERFORM @.journal_changes(
            array_agg(accepted.seq ORDER BY accepted.ordinal),
            {JOB_EVENT_DONE},
            results => array_agg(accepted.result ORDER BY accepted.ordinal)
        )
        FROM (
            SELECT DISTINCT ON (done.seq) done.*
            FROM unnest(done_seqs, done_nonces, done_results) WITH ORDINALITY
                AS done(seq, nonce, result, ordinal)
            WHERE (done.seq, done.nonce) IN (SELECT * FROM unnest(seqs, nonces))
            ORDER BY done.seq, done.ordinal
        ) AS accepted;
        PERFORM @.delete_jobs(seqs, now_ms);
    END IF;
END $$;
