-- SPDX-License-Identifier: MIT
--
-- An overwritten job keeps its id, enqueue time and history, and otherwise starts afresh. The
-- caller has locked it and removed its entry, so no worker can reserve it until it gets a new one.

-- Returns the job's id. The job_ parameters come from the new push.
--
-- Unless max_wait is 0, the job is not postponed beyond that long after its first push. If that was
-- at 10:00 and max_wait is five minutes, a push for 10:07 makes the job due at 10:05.
CREATE OR REPLACE FUNCTION @.overwrite(
    job_seq bigint, job_name text, job_version int, job_rank smallint, due_at bigint,
    job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, max_wait bigint,
    now_ms bigint
) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    -- Report the end of any admission before the UPDATE clears it.
    PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE});

    UPDATE @.job SET
        name = job_name,
        version = job_version,
        rank = job_rank,
        header = job_header,
        body = job_body,
        group_name = job_group,
        tracked = tracked OR is_tracked,
        available_at = CASE
            WHEN max_wait > 0 THEN least(due_at, greatest(enqueued_at + max_wait, now_ms))
            ELSE due_at
        END,
        deadline_base = @.now_ms(), -- Relative deadlines count from this time.
        -- Reset all that earlier attempts have left.
        admission = 0,
        rescued = false,
        cancel = NULL,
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
    RETURNING id, queue, available_at, predecessor, group_name, has_attachments INTO job;

    -- Discard the old job's attachments and its progress (`result`).
    IF job.has_attachments THEN
        PERFORM @.delete_attachments(job.queue, job_seq);
        UPDATE @.job SET has_attachments = false WHERE seq = job_seq;
    END IF;
    UPDATE @.job_detail SET result = NULL WHERE seq = job_seq AND result IS NOT NULL;

    PERFORM @.add_entry(job_seq, job.queue, job_rank, job.available_at, length(job_body), now_ms,
        needs_admission => job.group_name IS NOT NULL,
        successor => @.is_successor(job.predecessor));
    RETURN job.id;
END $$;
