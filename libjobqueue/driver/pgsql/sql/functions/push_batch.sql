-- SPDX-License-Identifier: MIT
--
-- Pushes many jobs atomically. Normally one statement inserts them all. If an item may be refused
-- or may replace another job, push_each() pushes them one by one instead.

-- Returns a row for each item that was not simply stored.
--
-- Each array has one element per item. A value that all items share may be passed as an array of
-- one element: ids = [a, b] with queues = [mail] pushes both jobs to `mail`.
CREATE OR REPLACE FUNCTION @.push_items(
    ids text[], queues text[], names text[], versions int[],
    ranks smallint[],
    -- An item is due at its time or, if that is 0, after its delay. Both are empty if unused.
    delays bigint[], times bigint[],
    keys bytea[], headers bytea[], bodies bytea[],
    -- NULL unless an item should replace the job that has its unique key (unique.sql).
    max_waits bigint[],
    group_names bytea[],
    -- ITEM_* flags.
    flags smallint[],
    -- How long each id stays taken after its job has ended. Empty if unused.
    dedups_ms bigint[],
    -- Look unique keys up before inserting, which might have to wait for a lock.
    check_keys_first boolean DEFAULT false
) RETURNS TABLE (item int, result int, owner_id text) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
    has_delays boolean := delays <> '{}' OR times <> '{}';
    -- The due time to announce to idle workers.
    earliest_due_at bigint := now_ms;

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
    seqs_to_block bigint[];
    limited_queues text[] := ARRAY(
        SELECT c.queue FROM @.capacity c WHERE c.queue = ANY (queues) AND c.value > 0);
    one_by_one boolean := limited_queues <> '{}'
        OR max_waits IS NOT NULL
        OR (check_keys_first AND num_nonnulls(VARIADIC keys) > 0);
BEGIN
    -- Try to insert the whole batch with one statement.
    IF NOT one_by_one THEN
        -- Conflicts are rare, and ON CONFLICT would make the insert a quarter slower.
        BEGIN
            WITH inserted AS (
                INSERT INTO @.job (queue, rank, version, available_at, enqueued_at, id, name,
                    unique_key, header, body, group_name, journaled, tracked, dedup_ms)
                SELECT
                    coalesce(common_queue, own.queue) AS queue,
                    coalesce(common_rank, own.rank) AS rank,
                    coalesce(common_version, own.version) AS version,
                    @.item_due_at(own.due, own.delay, now_ms) AS available_at,
                    now_ms AS enqueued_at,
                    own.id,
                    coalesce(common_name, own.name) AS name,
                    coalesce(common_key, own.key) AS unique_key,
                    coalesce(common_header, own.header) AS header,
                    own.body,
                    coalesce(common_group, own.group_name) AS group_name,
                    (coalesce(common_flags, own.flags) & {ITEM_JOURNALED}) <> 0 AS journaled,
                    (coalesce(common_flags, own.flags) & {ITEM_TRACKED}) <> 0 AS tracked,
                    own.dedup_ms
                FROM (
                    -- One row per item; short arrays are padded with NULL. unnest() is faster here
                    -- than in FROM, where it would store its rows first.
                    SELECT
                        unnest(ids) AS id,
                        unnest(queues) AS queue,
                        unnest(names) AS name,
                        unnest(versions) AS version,
                        unnest(ranks) AS rank,
                        unnest(delays) AS delay,
                        unnest(times) AS due,
                        unnest(keys) AS key,
                        unnest(headers) AS header,
                        unnest(bodies) AS body,
                        unnest(group_names) AS group_name,
                        unnest(flags) AS flags,
                        unnest(dedups_ms) AS dedup_ms
                ) own
                RETURNING queue, rank, available_at, seq,
                    coalesce(length(body), 0) AS size,
                    group_name IS NOT NULL AS has_group
            ), insert_ready AS (
                INSERT INTO @.ready (queue, rank, available_at, seq, size)
                SELECT queue, rank, available_at, seq, size
                FROM inserted
                WHERE available_at <= now_ms
                    AND NOT has_group
            ), insert_delayed AS (
                INSERT INTO @.delayed (queue, rank, due, seq, size, has_group)
                SELECT queue, rank, available_at AS due, seq, size, has_group
                FROM inserted
                WHERE has_delays
                    AND available_at > now_ms
            )
            SELECT
                coalesce(min(available_at), now_ms),
                array_agg(seq) FILTER (WHERE has_group AND available_at <= now_ms)
            INTO earliest_due_at, seqs_to_block
            FROM inserted
            -- Other batches need neither value, and skip this scan.
            WHERE has_delays OR has_groups;
        EXCEPTION WHEN unique_violation THEN
            -- An id or a unique key is taken. The whole statement has been rolled back.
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
    PERFORM @.notify_queue(queue, earliest_due_at, now_ms,
        job_count => CASE WHEN has_delays THEN NULL ELSE cardinality(ids) END)
    FROM unnest(queues) queue
    GROUP BY queue;
END $$;
