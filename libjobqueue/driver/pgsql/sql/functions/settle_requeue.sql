-- SPDX-License-Identifier: MIT

-- Puts each job back at its old position in `ready` or `rescued`.
CREATE OR REPLACE FUNCTION @.settle_requeue(
    queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    settled bigint[];
    any_rescued boolean;
BEGIN
    WITH updated AS (
        UPDATE @.job SET
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING rank, available_at, seq, coalesce(length(body), 0) AS size, rescued
    ), insert_ready AS (
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE NOT rescued
        ON CONFLICT DO NOTHING
    ), insert_rescued AS (
        INSERT INTO @.rescued (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE rescued
        ON CONFLICT DO NOTHING
    )
    SELECT array_agg(seq), bool_or(rescued) INTO settled, any_rescued FROM updated;

    -- Wake one worker per job. For rescued jobs, wake all (a NULL job_count), because the one
    -- that is chosen might not accept a rescued job at the moment.
    PERFORM @.notify_queue(queue_name, due_at => now_ms, now_ms => now_ms,
        job_count => CASE WHEN NOT any_rescued THEN cardinality(seqs) ELSE NULL END);
    RETURN settled;
END $$;
