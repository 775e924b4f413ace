-- SPDX-License-Identifier: MIT

-- Makes the jobs wait for an admission. There are two cases:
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
