-- SPDX-License-Identifier: MIT
--
-- Clears a queue of its waiting jobs.

-- Deletes up to max_jobs waiting jobs, skipping locked ones, and returns their number.
CREATE OR REPLACE FUNCTION @.clear(queue_name text, max_jobs bigint, keeps_attached boolean)
RETURNS bigint LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    source record;
    seqs bigint[];
    cleared bigint[] := '{}';
BEGIN
    -- Delete the entries from each of the four tables, in the order of that table's index.
    FOR source IN
        SELECT *
        FROM (
            VALUES
                ('@.ready', 'rank, available_at'),
                ('@.rescued', 'rank, available_at'),
                ('@.delayed', 'due'),
                ('@.blocked', 'group_name, place, available_at')
        ) AS sources(table_name, sort_key)
    LOOP
        -- %1$s is the table and %2$s its sort key. USING lists the values of $1 to $3.
        EXECUTE format($query$
            WITH deleted AS (
                DELETE FROM %1$s
                WHERE ctid = ANY (ARRAY(
                    SELECT entry.ctid
                    FROM %1$s AS entry
                    -- This means `queue = $1`. With that spelling, the planner could take the order
                    -- of `delayed` from its primary key, and read the jobs of all queues.
                    WHERE entry.queue BETWEEN $1 AND $1
                        AND EXISTS (
                            SELECT FROM @.job AS job
                            WHERE job.seq = entry.seq
                                AND NOT ($3 AND job.has_attachments)
                            FOR UPDATE SKIP LOCKED
                        )
                    ORDER BY queue, %2$s, seq
                    LIMIT $2
                    FOR UPDATE SKIP LOCKED
                ))
                RETURNING seq
            )
            SELECT array_agg(seq) FROM deleted
        $query$, source.table_name, source.sort_key)
        INTO seqs
        USING queue_name, max_jobs - cardinality(cleared), keeps_attached;
        cleared := cleared || seqs;
    END LOOP;
    PERFORM @.discard_jobs(queue_name, cleared, {JOB_EVENT_CLEARED});
    RETURN cardinality(cleared);
END $$;
