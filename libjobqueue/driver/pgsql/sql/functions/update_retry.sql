-- SPDX-License-Identifier: MIT

-- Gives a locked dead job a new start. `fresh` deletes its attachments.
CREATE OR REPLACE FUNCTION @.retry_dead(job_seq bigint, now_ms bigint, fresh boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_RETRIED});

    -- A cancelled job occupies capacity again.
    PERFORM @.free_capacity(queue, -1)
    FROM @.job
    WHERE seq = job_seq
        AND reason = {REASON_CANCELLED};

    UPDATE @.job j SET
        state = {LIVE},
        available_at = now_ms,
        deadline_base = now_ms, -- Relative deadlines count from this time.
        -- Restore the rank and the group with which the job was pushed. It must pass its limits
        -- again.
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

    PERFORM @.add_entry(job_seq, job.queue, job.rank,
        due_at => now_ms,
        body_size => job.size,
        now_ms => now_ms,
        needs_admission => job.group_name IS NOT NULL);
    PERFORM @.notify_queue(job.queue, due_at => now_ms, now_ms => now_ms);
END $$;
