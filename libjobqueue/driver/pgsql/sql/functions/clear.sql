-- SPDX-License-Identifier: MIT
--
-- Clears a queue of its waiting jobs.
--
-- A waiting job has a row in `job`, whose primary key is `seq`, and an entry: a row in the table of
-- its state, which is ready, delayed, blocked (waiting for a limit) or rescued (ready again after
-- its worker's lease expired).
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Deletes up to max_jobs waiting jobs, skipping locked ones, and returns their number.
-- keeps_attached spares the jobs that have saved values, such as the results of finished steps.
CREATE OR REPLACE FUNCTION @.clear(queue_name text, max_jobs bigint, keeps_attached boolean)
RETURNS bigint LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    source record;
    seqs bigint[];
    cleared bigint[] := '{}';
BEGIN
    -- Delete the entries from each of the four tables, in the order of that table's index. In the
    -- query, $1 is the queue, $2 the number of jobs still to delete, and $3 is keeps_attached.
    FOR source IN SELECT * FROM (VALUES
        ('@.ready', 'rank, available_at'), ('@.rescued', 'rank, available_at'),
        ('@.delayed', 'due'), ('@.blocked', 'group_name, place, available_at')
    ) v(table_name, sort_key) LOOP
        EXECUTE format($query$
            WITH deleted AS (
                DELETE FROM %1$s WHERE ctid = ANY (ARRAY(
                    SELECT e.ctid FROM %1$s e
                    -- BETWEEN is used instead of `=` for the table `delayed`. With `=`, the planner
                    -- could take the sort order from the primary key and read the jobs of all
                    -- queues instead of using the index delayed_queue.
                    WHERE e.queue BETWEEN $1 AND $1 AND EXISTS (
                        SELECT FROM @.job j WHERE j.seq = e.seq AND NOT ($3 AND j.has_attachments)
                        FOR UPDATE SKIP LOCKED)
                    ORDER BY queue, %2$s, seq LIMIT $2 FOR UPDATE SKIP LOCKED))
                RETURNING seq)
            SELECT array_agg(seq) FROM deleted
        $query$, source.table_name, source.sort_key)
        INTO seqs USING queue_name, max_jobs - cardinality(cleared), keeps_attached;
        cleared := cleared || seqs;
    END LOOP;
    -- Delete the jobs themselves.
    PERFORM @.discard_jobs(queue_name, cleared, {JOB_EVENT_CLEARED});
    RETURN cardinality(cleared);
END $$;
