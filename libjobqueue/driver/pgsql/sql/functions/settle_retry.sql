-- SPDX-License-Identifier: MIT

-- Makes the jobs delayed, ready or, if they have a group, blocked.
CREATE OR REPLACE FUNCTION @.settle_retry(
    queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint, delays_ms bigint[],
    awaits boolean, new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint,
    new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    changed record;
BEGIN
    -- While the job waits for its retry, it does not count against limits. It keeps only
    -- ADMISSION_ORDERED, so that the later jobs of an ordered group cannot overtake it.
    PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE}, kept_flags => {ADMISSION_ORDERED});

    WITH updated AS (
        UPDATE @.job SET
            available_at = CASE
                -- Someone has asked to cancel the job, which the next worker will do.
                WHEN cancel IS NOT NULL THEN now_ms
                -- The signal has already arrived, and its sender has cleared `awaited`.
                WHEN awaits AND awaited IS NULL THEN now_ms
                ELSE now_ms + greatest(delays_ms[array_position(seqs, seq)], 0)
            END,
            awaited = CASE WHEN awaits THEN awaited ELSE NULL END,
            admission = admission & {ADMISSION_ORDERED},
            rank = @.unadmitted_rank(rank), -- Admitting the job had moved it ahead in the queue.
            rescued = false, -- It no longer matters whether an earlier worker died.
            failures = new_failures,
            crashes = new_crashes,
            releases = new_releases,
            stalls = new_stalls,
            snoozes = new_snoozes,
            suspensions = new_suspensions,
            snoozed_since = new_snoozed_since,
            snoozed_for = new_snoozed_for,
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING rank, available_at, seq,
            coalesce(length(body), 0) AS size,
            group_name IS NOT NULL AS has_group,
            available_at > now_ms AS is_delayed
    ), insert_ready AS (
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE NOT is_delayed
            AND NOT has_group
        ON CONFLICT DO NOTHING
    ), insert_delayed AS (
        INSERT INTO @.delayed (queue, rank, due, seq, size, has_group)
        SELECT queue_name, rank, available_at AS due, seq, size, has_group
        FROM updated
        WHERE is_delayed
        ON CONFLICT DO NOTHING
    )
    SELECT
        array_agg(seq) AS seqs,
        count(*) FILTER (WHERE NOT is_delayed) AS due_count,
        min(available_at) FILTER (WHERE is_delayed) AS next_due,
        array_agg(seq) FILTER (WHERE has_group AND NOT is_delayed) AS to_block
    INTO changed
    FROM updated;

    IF changed.to_block IS NOT NULL THEN
        PERFORM @.block_jobs(changed.to_block);
    END IF;

    IF changed.due_count > 0 THEN
        PERFORM @.notify_queue(queue_name, due_at => now_ms, now_ms => now_ms,
            job_count => changed.due_count);
    END IF;
    IF changed.next_due IS NOT NULL THEN
        PERFORM @.notify_queue(queue_name, due_at => changed.next_due, now_ms => now_ms);
    END IF;
    RETURN changed.seqs;
END $$;

-- Gives jobs a new payload and priority before their retry, as some frameworks do. With a
-- new_group, they also stop counting against the limits of the old one.
CREATE OR REPLACE FUNCTION @.edit_before_retry(
    seqs bigint[], new_header bytea, new_body bytea, new_rank bigint, new_group bytea
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF new_group IS NOT NULL THEN
        PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE});
    END IF;
    UPDATE @.job SET
        header = new_header,
        body = new_body,
        rank = new_rank,
        admission = CASE WHEN new_group IS NULL THEN admission ELSE 0 END,
        group_name = coalesce(new_group, group_name)
    WHERE seq = ANY (seqs);
END $$;
