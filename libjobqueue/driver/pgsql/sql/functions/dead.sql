-- SPDX-License-Identifier: MIT
--
-- Retrying or deleting dead jobs.
--
-- {ENTRY_POINT} sets the search path and planner options of a function that clients call. A {LIVE}
-- job is neither done nor dead.

-- Makes a dead job ready or blocked, with reset counters. `fresh` deletes its attachments.
CREATE OR REPLACE FUNCTION @.retry_dead(job_seq bigint, now_ms bigint, fresh boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_RETRIED});
    UPDATE @.job j SET
        state = {LIVE}, reason = 0, died_at = NULL, keep_until = NULL, rescued = false,
        rank = j.rank | 1,
        deadline_base = now_ms, available_at = now_ms, predecessor = NULL, successor = NULL,
        deliveries = NULL, failures = NULL, crashes = NULL, releases = NULL, stalls = NULL,
        snoozes = NULL, snoozed_since = NULL, snoozed_for = NULL, suspensions = NULL, awaited = NULL
    WHERE j.seq = job_seq
    RETURNING j.queue, j.rank, length(j.body) AS size, j.group_name, j.has_attachments INTO job;
    IF fresh AND job.has_attachments THEN
        PERFORM @.delete_attachments(job.queue, job_seq);
        UPDATE @.job j SET has_attachments = false WHERE j.seq = job_seq;
    END IF;
    PERFORM @.add_entry(
        job_seq, job.queue, job.rank, now_ms, job.size, now_ms, job.group_name IS NOT NULL);
    PERFORM @.notify_queue(job.queue, now_ms, now_ms);
END $$;

-- Returns one result per id: 0 or an error code. ELIMIT means that the job's retention has ended,
-- and EEXISTS that another job owns its unique key.
CREATE OR REPLACE FUNCTION @.retry_or_delete_dead(
    ids text[], is_delete boolean, dry_run boolean, fresh boolean
) RETURNS TABLE (result int) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
    job_id text;
    job record;
    -- The ids that a dry run has already counted as retried or deleted.
    simulated text[] := '{}';
BEGIN
    FOREACH job_id IN ARRAY ids LOOP
        result := 0;
        SELECT j.seq, j.queue, j.unique_key, j.keep_until INTO job
        FROM @.job j WHERE j.id = job_id AND j.state = {DEAD} FOR UPDATE;
        IF NOT FOUND OR job_id = ANY (simulated) THEN
            result := {ENOTFOUND};
        ELSIF NOT is_delete AND job.keep_until <= now_ms THEN
            result := {ELIMIT};
        -- A job with a predecessor only waits for the unique key, and does not own it.
        ELSIF NOT is_delete AND EXISTS (
            SELECT FROM @.job j WHERE j.queue = job.queue AND j.unique_key = job.unique_key
                AND j.state = {LIVE} AND j.predecessor IS NULL)
        THEN
            result := {EEXISTS};
        ELSIF dry_run THEN
            simulated := simulated || job_id;
        ELSIF is_delete THEN
            IF @.journal_changes(ARRAY[job.seq], {JOB_EVENT_DEAD_DELETED}) THEN
                PERFORM @.notify_queue(job.queue, now_ms, now_ms);
            END IF;
            PERFORM @.delete_jobs(ARRAY[job.seq], now_ms);
            PERFORM @.free_capacity(job.queue, 1);
        ELSIF job.unique_key IS NULL THEN
            PERFORM @.retry_dead(job.seq, now_ms, fresh);
        ELSE
            BEGIN
                PERFORM @.retry_dead(job.seq, now_ms, fresh);
            EXCEPTION WHEN unique_violation THEN
                -- A concurrent push took the key.
                result := {EEXISTS};
            END;
        END IF;
        RETURN NEXT;
    END LOOP;
    -- An id may be missing because an earlier call retried or deleted its job, and that commit may
    -- not have reached the synchronous standbys. Do not answer until it has reached them.
    PERFORM @.await_standbys() WHERE NOT dry_run;
END $$;
