-- SPDX-License-Identifier: MIT
--
-- A second entry for one job makes reserve() fail with a unique violation, because it reserves the
-- job twice. The driver then calls delete_stale_entries().

-- Returns whether a row of `ready` or `rescued` matches a job that is really waiting.
CREATE OR REPLACE FUNCTION @.is_valid_entry(
    queue_name text, job_rank smallint, due_at bigint, job_seq bigint
) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM @.reserved WHERE seq = job_seq)
        AND (
            SELECT (state, queue, rank, available_at) = ({LIVE}, queue_name, job_rank, due_at)
            FROM @.job
            WHERE seq = job_seq
        ) IS TRUE; -- The subquery is NULL if the job does not exist.
END $$;

-- Deletes the invalid entries. A job with a valid entry in both tables keeps the one in `rescued`.
CREATE OR REPLACE FUNCTION @.delete_stale_entries(queues text[]) RETURNS void
LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    DELETE FROM @.rescued
    WHERE queue = ANY (queues)
        AND NOT @.is_valid_entry(queue, rank, available_at, seq);

    DELETE FROM @.ready ready
    WHERE queue = ANY (queues)
        AND (
            NOT @.is_valid_entry(queue, rank, available_at, seq)
            OR EXISTS (
                SELECT FROM @.rescued rescued
                WHERE (rescued.queue, rescued.rank, rescued.available_at, rescued.seq)
                    = (ready.queue, ready.rank, ready.available_at, ready.seq)
                OFFSET 0));
END $$;
