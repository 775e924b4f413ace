-- SPDX-License-Identifier: MIT
--
-- Pushes many jobs atomically. Normally one statement inserts them all. If an item may be refused
-- or may replace another job, push_each() pushes them one by one instead.
--
-- Each job gets a row in `job`, and a small row in the table for its state: `delayed` if it is not
-- due yet, `blocked` if it must wait for the limits of its group (such as a tenant), or `ready`.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Returns a row for each item that was not simply stored, with a result as in push.sql.
--
-- Each array has one element per item. A value that all items share, such as the queue, may be
-- passed as an array of one element.
--
--   ranks             the priorities as sort keys
--   times, delays     an item is due at its time or, if that is 0, after its delay; empty if unused
--   keys              the unique keys
--   max_waits         NULL unless an item should replace the job that has its unique key
--   flags             ITEM_JOURNALED (report the job's end to its chain or batch), ITEM_TRACKED
--                     (keep its result) and ITEM_IGNORES_CAPACITY
--   dedups_ms         how long each id stays taken after its job has ended; empty if unused
--   check_keys_first  look unique keys up before inserting, which might have to wait for a lock
CREATE OR REPLACE FUNCTION @.push_items(
    ids text[], queues text[], names text[], versions int[], ranks smallint[], delays bigint[],
    times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[],
    group_names bytea[], flags smallint[], dedups_ms bigint[],
    check_keys_first boolean DEFAULT false
) RETURNS TABLE (item int, result int, owner_id text) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
    has_delays boolean := delays <> '{}' OR times <> '{}';
    -- The due time to announce to idle workers.
    earliest bigint := now_ms;
    -- The value that all items share, or NULL if each item has its own.
    common_queue text := CASE WHEN cardinality(queues) = 1 THEN queues[1] END;
    common_name text := CASE WHEN cardinality(names) = 1 THEN names[1] END;
    common_version int := CASE WHEN cardinality(versions) = 1 THEN versions[1] END;
    common_rank smallint := CASE WHEN cardinality(ranks) = 1 THEN ranks[1] END;
    common_key bytea := CASE WHEN cardinality(keys) = 1 THEN keys[1] END;
    common_header bytea := CASE WHEN cardinality(headers) = 1 THEN headers[1] END;
    common_group bytea := CASE WHEN cardinality(group_names) = 1 THEN group_names[1] END;
    common_flags smallint := CASE WHEN cardinality(flags) = 1 THEN flags[1] END;
    has_groups boolean := cardinality(group_names) > 1 OR common_group IS NOT NULL;
    -- The inserted jobs that are due, but must wait for the limits of their group.
    seqs_to_block bigint[];
    -- The batch's queues that have a capacity (a maximum number of jobs).
    limited_queues text[] := ARRAY(
        SELECT c.queue FROM @.capacity c WHERE c.queue = ANY (queues) AND c.value > 0);
    one_by_one boolean := limited_queues <> '{}' OR max_waits IS NOT NULL
        OR (check_keys_first AND num_nonnulls(VARIADIC keys) > 0);
BEGIN
    -- Try to insert the whole batch with one statement.
    IF NOT one_by_one THEN
        -- Conflicts are rare, and ON CONFLICT would make the insert a quarter slower.
        BEGIN
            WITH inserted AS (
                INSERT INTO @.job AS j (queue, rank, version, available_at, enqueued_at, id, name,
                    unique_key, header, body, group_name, journaled, tracked, dedup_ms)
                SELECT coalesce(common_queue, u.queue), coalesce(common_rank, u.rank),
                    coalesce(common_version, u.version),
                    greatest(now_ms, coalesce(nullif(u.due, 0), now_ms + u.delay)), now_ms, u.id,
                    coalesce(common_name, u.name), coalesce(common_key, u.key),
                    coalesce(common_header, u.header), u.body,
                    coalesce(common_group, u.group_name),
                    coalesce(common_flags, u.flags) & {ITEM_JOURNALED} <> 0,
                    coalesce(common_flags, u.flags) & {ITEM_TRACKED} <> 0, u.dedup_ms
                -- In a select list, unnest() does not materialize its rows.
                FROM (SELECT unnest(ids) AS id, unnest(queues) AS queue, unnest(names) AS name,
                    unnest(versions) AS version, unnest(ranks) AS rank, unnest(delays) AS delay,
                    unnest(times) AS due, unnest(keys) AS key, unnest(headers) AS header,
                    unnest(bodies) AS body, unnest(group_names) AS group_name,
                    unnest(flags) AS flags, unnest(dedups_ms) AS dedup_ms) u
                RETURNING j.queue, j.rank, j.available_at, j.seq,
                    coalesce(length(j.body), 0) AS size, j.group_name IS NOT NULL AS has_group
            ), ready_entries AS (
                INSERT INTO @.ready (queue, rank, available_at, seq, size)
                SELECT n.queue, n.rank, n.available_at, n.seq, n.size FROM inserted n
                WHERE n.available_at <= now_ms AND NOT n.has_group
            ), delayed_entries AS (
                INSERT INTO @.delayed (queue, rank, due, seq, size, has_group)
                SELECT * FROM inserted n WHERE has_delays AND n.available_at > now_ms
            )
            -- Find the earliest due time and the jobs to block. The WHERE clause skips this scan
            -- for a batch without delays and groups.
            SELECT coalesce(min(n.available_at), now_ms),
                array_agg(n.seq) FILTER (WHERE n.has_group AND n.available_at <= now_ms)
            INTO earliest, seqs_to_block FROM inserted n WHERE has_delays OR has_groups;
        EXCEPTION WHEN unique_violation THEN
            one_by_one := true;
        END;
    END IF;

    IF seqs_to_block IS NOT NULL THEN
        PERFORM @.block_jobs(seqs_to_block);
    END IF;

    -- Capacities, replacements and conflicts need a decision for each job.
    IF one_by_one THEN
        RETURN QUERY SELECT * FROM @.push_each(ids, queues, names, versions, ranks, delays, times,
            keys, headers, bodies, max_waits, group_names, flags, dedups_ms,
            check_keys_first, limited_queues, has_groups, now_ms);
    END IF;

    -- Wake one idle worker per job. If there are delayed jobs, a count of NULL wakes all idle
    -- workers, because each has to update its timer.
    PERFORM @.notify_queue(q, earliest, now_ms,
        CASE WHEN NOT has_delays THEN cardinality(ids) END)
    FROM unnest(queues) q GROUP BY q;
END $$;
