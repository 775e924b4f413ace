-- SPDX-License-Identifier: MIT

-- Deletes jobs whose rows in `job` the caller has locked. A worker can still reserve such a job,
-- because it takes only the entry. A waiting job whose entry is gone is therefore not deleted, and
-- is returned in `kept`.
CREATE OR REPLACE FUNCTION @.delete_unreserved(seqs bigint[], OUT kept bigint[])
LANGUAGE plpgsql AS $$
DECLARE
    batch record;
    deletable bigint[];
    job_event int;
BEGIN
    FOR batch IN
        SELECT queue, state, array_agg(seq) AS seqs
        FROM @.job
        WHERE seq = ANY (seqs)
        GROUP BY queue, state
    LOOP
        CASE batch.state
        WHEN {LIVE} THEN
            deletable := @.remove_entries(VARIADIC batch.seqs);
            job_event := {JOB_EVENT_CLEARED};
        WHEN {DEAD} THEN
            deletable := batch.seqs;
            job_event := {JOB_EVENT_DEAD_DELETED};
        ELSE
            deletable := batch.seqs;
            job_event := {JOB_EVENT_NONE};
        END CASE;

        kept := kept || ARRAY(SELECT unnest(batch.seqs) EXCEPT SELECT unnest(deletable));
        PERFORM @.discard_jobs(batch.queue, deletable, job_event);
    END LOOP;
END $$;

-- Deletes jobs of one queue and does the bookkeeping. The caller has removed their entries. All
-- jobs have the same state, which job_event tells:
-- - JOB_EVENT_CLEARED: waiting
-- - JOB_EVENT_DEAD_DELETED: dead
-- - JOB_EVENT_NONE: done
CREATE OR REPLACE FUNCTION @.discard_jobs(queue_name text, seqs bigint[], job_event int)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
BEGIN
    -- Wake a worker for the round.
    IF @.journal_changes(seqs, job_event) THEN
        PERFORM @.notify_queue(queue_name, due_at => now_ms, now_ms => now_ms);
    END IF;

    -- Done and cancelled jobs occupy no capacity.
    PERFORM @.free_capacity(queue_name, CASE job_event
        WHEN {JOB_EVENT_NONE} THEN 0
        WHEN {JOB_EVENT_CLEARED} THEN cardinality(seqs)
        ELSE (SELECT count(*) FROM @.job WHERE seq = ANY (seqs) AND reason <> {REASON_CANCELLED})
    END);

    PERFORM @.delete_jobs(seqs, now_ms);
END $$;
