-- SPDX-License-Identifier: MIT
--
-- Schedules the next attempt of jobs that a worker has run.
--
-- settle_series() has already ended the reservations of the jobs, whose primary keys are `seqs`.
-- adds_detail says that it will store an error or history entry for them. The delivery that has
-- ended is counted in `deliveries` and in `fence` (the same count, but never reset).
--
-- Concurrency and rate limits count jobs by group, such as a customer. A job with a group is
-- "blocked" until its limits admit it, and then counts against them until job.admission is cleared.
-- journal_changes() tells the limits of that, and must be called before the UPDATE.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Returns the jobs that still exist. delays_ms has one element per job, and the new_ parameters are
-- the counters as the worker has computed them. With `awaits`, the jobs wait for something such as
-- a signal, and the delay is the timeout.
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

    -- Each job becomes delayed if it is not due yet. A job that is due becomes blocked if it
    -- has a group, and otherwise ready.
    WITH updated AS (
        UPDATE @.job j SET
            -- A job with a cancel request is delivered at once, so that a worker cancels it.
            -- So is a job whose signal arrived between the start of its wait and this
            -- settlement. The sender has then cleared j.awaited.
            available_at = now_ms + CASE
                WHEN j.cancel IS NOT NULL OR (awaits AND j.awaited IS NULL) THEN 0
                ELSE greatest(delays_ms[array_position(seqs, j.seq)], 0) END,
            awaited = CASE WHEN awaits THEN j.awaited END,
            failures = new_failures, crashes = new_crashes, releases = new_releases,
            stalls = new_stalls, snoozes = new_snoozes, suspensions = new_suspensions,
            snoozed_since = new_snoozed_since, snoozed_for = new_snoozed_for, rescued = false,
            -- `rank` is the sort key. Each priority has an even rank for admitted jobs, which
            -- run first, and the next odd one for the others. `| 1` selects the odd one.
            admission = j.admission & {ADMISSION_ORDERED}, rank = j.rank | 1,
            fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            has_detail = j.has_detail OR adds_detail
        WHERE j.seq = ANY (seqs)
        RETURNING j.rank, j.available_at, j.seq, coalesce(length(j.body), 0) AS size,
            j.group_name IS NOT NULL AS has_group, j.available_at > now_ms AS is_delayed
    ), ready_entries AS (
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
        WHERE NOT u.is_delayed AND NOT u.has_group ON CONFLICT DO NOTHING
    ), delayed_entries AS (
        INSERT INTO @.delayed (queue, rank, due, seq, size, has_group)
        SELECT queue_name, u.rank, u.available_at, u.seq, u.size, u.has_group FROM updated u
        WHERE u.is_delayed ON CONFLICT DO NOTHING
    )
    SELECT array_agg(u.seq) AS seqs, count(*) FILTER (WHERE NOT u.is_delayed) AS due_count,
        min(u.available_at) FILTER (WHERE u.is_delayed) AS next_due,
        array_agg(u.seq) FILTER (WHERE u.has_group AND NOT u.is_delayed) AS to_block
    INTO changed FROM updated u;
    IF changed.to_block IS NOT NULL THEN
        PERFORM @.block_jobs(changed.to_block);
    END IF;

    -- Wake idle workers for the due jobs, and tell them when the first delayed job is due.
    IF changed.due_count > 0 THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms, changed.due_count);
    END IF;
    IF changed.next_due IS NOT NULL THEN
        PERFORM @.notify_queue(queue_name, changed.next_due, now_ms);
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
    UPDATE @.job j SET
        header = new_header, body = new_body, rank = new_rank,
        admission = CASE WHEN new_group IS NULL THEN j.admission ELSE 0 END,
        group_name = coalesce(new_group, j.group_name)
    WHERE j.seq = ANY (seqs);
END $$;
