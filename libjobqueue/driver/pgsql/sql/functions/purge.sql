-- SPDX-License-Identifier: MIT

-- Deletes the given jobs if their retention has ended. That is checked again here, because a dead
-- job may have been retried since the caller selected it.
CREATE OR REPLACE FUNCTION @.purge_expired(seqs bigint[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    deleted_seqs bigint[];
    dead_job_queues text[];
    journaled_queues text[];
    attached_queues text[];
    attached_seqs bigint[];
BEGIN
    WITH deleted AS (
        DELETE FROM @.job AS job
        WHERE job.seq = ANY (seqs)
            AND coalesce(job.keep_until <= now_ms, false)
        RETURNING
            job.seq,
            job.queue,
            job.state,
            job.journaled,
            job.group_name,
            job.id,
            job.header,
            job.has_attachments,
            job.reason
    ), reported AS (
        INSERT INTO @.journal (queue, kind, event, group_name, id, header)
        SELECT
            deleted.queue,
            {JOURNAL_CHANGE} AS kind,
            {JOB_EVENT_DEAD_DELETED} AS event,
            deleted.group_name,
            deleted.id,
            deleted.header
        FROM deleted
        WHERE deleted.journaled
            AND deleted.state = {DEAD}
        RETURNING queue
    )
    SELECT
        array_agg(deleted.seq) AS deleted_seqs,
        array_agg(deleted.queue) FILTER (
            WHERE deleted.state = {DEAD}
            AND deleted.reason <> {REASON_CANCELLED}
        ) AS dead_job_queues,
        ARRAY(SELECT DISTINCT reported.queue FROM reported) AS journaled_queues,
        array_agg(deleted.queue) FILTER (WHERE deleted.has_attachments) AS attached_queues,
        array_agg(deleted.seq) FILTER (WHERE deleted.has_attachments) AS attached_seqs
    INTO deleted_seqs, dead_job_queues, journaled_queues, attached_queues, attached_seqs
    FROM deleted;

    FOR i IN 1 .. coalesce(cardinality(attached_seqs), 0) LOOP
        PERFORM @.delete_attachments(attached_queues[i], attached_seqs[i]);
    END LOOP;
    -- Wake a worker to read the new rows of `journal`.
    PERFORM @.notify_queue(queue_name, now_ms, now_ms) FROM unnest(journaled_queues) AS queue_name;
    DELETE FROM @.job_detail AS detail WHERE detail.seq = ANY (deleted_seqs);
    -- Dead jobs occupy capacity, unless they were cancelled.
    PERFORM @.free_capacity(queue_name, count(*))
    FROM unnest(dead_job_queues) AS queue_name
    GROUP BY queue_name;
END $$;
