-- SPDX-License-Identifier: MIT
--
-- Takes jobs back from a worker without counting a failure. Both functions return the jobs that
-- still exist.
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

-- Returns each job to its old position in the table from which it was fetched: `ready`, or
-- `rescued` for a job that was recovered from a dead worker.
CREATE OR REPLACE FUNCTION @.settle_requeue(
    queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    changed record;
BEGIN
    WITH updated AS (
        UPDATE @.job j SET
            fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            has_detail = j.has_detail OR adds_detail
        WHERE j.seq = ANY (seqs)
        RETURNING j.rank, j.available_at, j.seq, coalesce(length(j.body), 0) AS size, j.rescued
    ), ready_entries AS (
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
        WHERE NOT u.rescued ON CONFLICT DO NOTHING
    ), rescued_entries AS (
        INSERT INTO @.rescued (queue, rank, available_at, seq, size)
        SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
        WHERE u.rescued ON CONFLICT DO NOTHING
    )
    SELECT array_agg(u.seq) AS seqs, bool_or(u.rescued) AS any_rescued
    INTO changed FROM updated u;
    -- Wake one worker per job. For rescued jobs, wake all (a NULL job_count), because the one
    -- that is chosen might not accept a rescued job at the moment.
    PERFORM @.notify_queue(queue_name, now_ms, now_ms,
        job_count => CASE WHEN NOT changed.any_rescued THEN cardinality(seqs) END);
    RETURN changed.seqs;
END $$;

-- Makes jobs wait for their limits, in new_group unless that is NULL. Admitting a job clears the
-- lowest bit of its sort key `rank` to move it ahead, which `| 1` reverts.
CREATE OR REPLACE FUNCTION @.settle_block(
    seqs bigint[], adds_detail boolean, new_group bytea
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    changed record;
BEGIN
    -- An admitted job has already waited for its turn, so block_jobs() puts it at the front of
    -- its group. That must not happen if it moves to another group. In that case, first end its
    -- admission in the old one.
    IF new_group IS NOT NULL THEN
        PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE});
    END IF;
    WITH updated AS (
        UPDATE @.job j SET
            admission = CASE WHEN new_group IS NULL THEN j.admission ELSE 0 END,
            group_name = coalesce(new_group, j.group_name), rescued = false, rank = j.rank | 1,
            fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            has_detail = j.has_detail OR adds_detail
        WHERE j.seq = ANY (seqs) RETURNING j.seq)
    SELECT array_agg(u.seq) AS seqs INTO changed FROM updated u;
    PERFORM @.block_jobs(seqs);
    RETURN changed.seqs;
END $$;
