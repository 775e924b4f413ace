-- SPDX-License-Identifier: MIT
--
-- Takes jobs back from a worker and makes them wait for a limit, without counting a failure.
--
-- Concurrency and rate limits count jobs by group, such as a customer. A job with a group is
-- "blocked" until its limits admit it. The flags in job.admission then say that it counts against
-- them. journal_changes() tells the limits that these flags are about to be cleared.
--
-- settle_series() has already ended the reservations of the jobs, whose primary keys are `seqs`.
-- adds_detail says that it will store an error, result or history entry for them in job_detail.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Returns the jobs that still exist. There are two cases:
-- - new_group is NULL. A job stays in its group. If it was admitted, it has already waited for its
--   turn. It keeps its flags here, so that block_jobs() puts it at the front of the group.
-- - Otherwise it moves to new_group. It loses its flags first, and so does not go to the front.
CREATE OR REPLACE FUNCTION @.settle_block(
    seqs bigint[], adds_detail boolean, new_group bytea
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    settled bigint[];
BEGIN
    IF new_group IS NOT NULL THEN
        PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE});
    END IF;

    WITH updated AS (
        UPDATE @.job SET
            group_name = coalesce(new_group, group_name),
            admission = CASE WHEN new_group IS NULL THEN admission ELSE 0 END,
            rank = @.unadmitted_rank(rank), -- Admitting the job had moved it ahead in the queue.
            rescued = false, -- It no longer matters whether an earlier worker died.
            -- A delivery is counted when it ends. `fence` is the same count, but is never reset.
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING seq
    )
    SELECT array_agg(seq) INTO settled FROM updated;

    PERFORM @.block_jobs(seqs);
    RETURN settled;
END $$;
