-- SPDX-License-Identifier: MIT
--
-- settle_series() has already ended the reservations. adds_detail says that it will write
-- job_detail. Each function returns the seqs of the jobs that still exist (`settled`). Those that
-- end jobs also return their ids, and their successors or NULL.

-- Keeps completed jobs until expires_at. drop_body discards their payloads and their attachments.
CREATE OR REPLACE FUNCTION @.retain_done_jobs(
    queue_name text, seqs bigint[], adds_detail boolean, expires_at bigint, drop_body boolean,
    OUT settled bigint[], OUT ids text[], OUT successors bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    with_attachments bigint[];
BEGIN
    WITH updated AS (
        UPDATE @.job SET
            state = {DONE},
            keep_until = expires_at,
            body = CASE WHEN drop_body THEN '' ELSE body END,
            cancel = NULL, -- A request to cancel the job has come too late.
            rescued = false, -- It no longer matters whether an earlier worker died.
            admission = 0, -- The job stops counting against limits.
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING seq, id, successor, has_attachments
    )
    SELECT
        array_agg(seq),
        array_agg(id),
        array_agg(successor) FILTER (WHERE successor IS NOT NULL),
        array_agg(seq) FILTER (WHERE has_attachments)
    INTO settled, ids, successors, with_attachments
    FROM updated;

    IF drop_body AND with_attachments IS NOT NULL THEN
        PERFORM @.delete_attachments(queue_name, seq) FROM unnest(with_attachments) seq;
    END IF;
END $$;

-- Keeps dead jobs for keep_ms, or forever if that is 0. The new_ parameters are the counters as the
-- worker has computed them.
CREATE OR REPLACE FUNCTION @.settle_dead(
    queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint, keep_ms bigint,
    dead_reason bigint,
    new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint,
    new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint,
    OUT settled bigint[], OUT ids text[], OUT successors bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    cancelled_count bigint;
BEGIN
    -- This reads columns that the UPDATE clears.
    PERFORM @.journal_changes(seqs, {JOB_EVENT_DEAD}, dead_reason);

    WITH updated AS (
        UPDATE @.job SET
            state = {DEAD},
            died_at = now_ms,
            keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
            reason = CASE WHEN cancel > 0 THEN {REASON_CANCELLED} ELSE dead_reason END,
            cancel = NULL,
            rescued = false,
            admission = 0,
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
        RETURNING seq, id, successor, reason
    )
    SELECT
        array_agg(seq),
        array_agg(id),
        array_agg(successor) FILTER (WHERE successor IS NOT NULL),
        count(*) FILTER (WHERE reason = {REASON_CANCELLED})
    INTO settled, ids, successors, cancelled_count
    FROM updated;

    -- Dead jobs still occupy capacity, unless they were cancelled.
    IF cancelled_count > 0 THEN
        PERFORM @.free_capacity(queue_name, cancelled_count);
    END IF;
END $$;
