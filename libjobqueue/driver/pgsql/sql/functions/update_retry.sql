-- SPDX-License-Identifier: MIT
--
-- Gives a dead (failed or cancelled) job a new start, when an operator retries it. The caller,
-- update_jobs(), has locked the job, whose primary key is job_seq.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- `fresh` deletes the job's attachments, which are its saved steps and signals, so that its handler
-- starts from the beginning.
CREATE OR REPLACE FUNCTION @.retry_dead(job_seq bigint, now_ms bigint, fresh boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    -- Tell the job's chain or batch, if it has one.
    PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_RETRIED});

    -- Unlike a failed job, a cancelled one has stopped counting towards the queue's maximum size.
    -- Freeing -1 makes it count again.
    PERFORM @.free_capacity(queue, -1)
    FROM @.job
    WHERE seq = job_seq
        AND reason = {REASON_CANCELLED};

    UPDATE @.job j SET
        state = {LIVE},
        available_at = now_ms,
        deadline_base = now_ms, -- Relative deadlines count from this time.
        -- Restore the sort key and the group (such as a customer) with which the job was pushed.
        -- Concurrency and rate limits may have changed both, and the job must pass them anew.
        rank = @.unadmitted_rank(rank),
        group_name = {group_without_suffix},
        -- The job owns its unique key again, and no other job waits for it.
        predecessor = NULL,
        successor = NULL,
        -- Reset all that its attempts and its end have left.
        reason = 0,
        died_at = NULL,
        keep_until = NULL,
        rescued = false,
        deliveries = NULL,
        failures = NULL,
        crashes = NULL,
        releases = NULL,
        stalls = NULL,
        snoozes = NULL,
        suspensions = NULL,
        snoozed_since = NULL,
        snoozed_for = NULL,
        awaited = NULL
    WHERE seq = job_seq
    RETURNING queue, rank, length(body) AS size, group_name, has_attachments INTO job;

    IF fresh AND job.has_attachments THEN
        PERFORM @.delete_attachments(job.queue, job_seq);
        UPDATE @.job SET has_attachments = false WHERE seq = job_seq;
    END IF;

    -- Make the job ready or, if it has a group, let it wait for the group's limits.
    PERFORM @.add_entry(job_seq, job.queue, job.rank,
        due_at => now_ms,
        body_size => job.size,
        now_ms => now_ms,
        needs_admission => job.group_name IS NOT NULL);
    PERFORM @.notify_queue(job.queue, due_at => now_ms, now_ms => now_ms);
END $$;
