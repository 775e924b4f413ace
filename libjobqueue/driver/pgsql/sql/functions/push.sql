-- SPDX-License-Identifier: MIT
--
-- The stored functions that insert jobs. The driver calls one of these:
--
--   push_plain    the fast path for one job without special options
--   push_single   any one job
--   push_items    a batch
--   push_message  one job in the application's own transaction; a wrapper of push_single
--
-- push_single and push_items share the helper push_one, which inserts a row and handles conflicts.
--
-- A waiting job has a row in `job`, and an "entry": a row in the table `ready`, `delayed` or
-- `blocked`. A due job that has a group, such as a tenant, is blocked until its limits let it run.
--
-- Among the {LIVE} (unfinished) jobs of a queue, only one can own a unique key. Another may wait
-- for the key, and then has a `predecessor`. The `result` of a push is one of:
-- - PUSH_STORED: the job was inserted.
-- - PUSH_CONFLICT: nothing was stored, because the job owner_id owns the key.
-- - PUSH_REPLACED: the job owner_id was overwritten. If the owner is running, the push becomes a
--   new job that waits for the key, and owner_id is the pushed id.
-- - EEXISTS or EFULL: the id exists, or the queue is at its capacity.
--
-- `@.` stands for the schema, and ENTRY_POINT sets the search path and planner options. The other
-- names in braces are constants. See ../queries/common.sql.

-- ---- helpers -----------------------------------------------------------------------------------

-- Returns when a job is due. `due` is 0 for now, positive for a Unix time in milliseconds, or
-- negative for a delay: -5000 means in five seconds.
CREATE OR REPLACE FUNCTION @.resolve_due(due bigint, now_ms bigint) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN due < 0 THEN now_ms - due ELSE greatest(due, now_ms) END
$$;

-- Stores one job and resolves conflicts. The caller updates the queue's size and wakes workers.
--   job_rank:     the priority as a sort key
--   key:          the unique key, or NULL
--   is_journaled: the job's end is reported to its flow (a chain, batch or graph of jobs)
--   is_tracked:   the job's result is kept
--   job_dedup_ms: how long the id stays taken after the job has ended
--   remaining:    the free capacity of the queue, or NULL for unlimited
--   max_wait:     what to do if another job owns the unique key:
--                   NULL  keep that job, and report a conflict
--                   0     replace that job, as in debouncing
--                   > 0   replace it, but postpone it by at most this many milliseconds in total
CREATE OR REPLACE FUNCTION @.push_one(
    job_queue text, job_id text, job_name text, job_version int, job_rank smallint, due_at bigint,
    key bytea, job_header bytea, job_body bytea, job_group bytea, is_journaled boolean,
    is_tracked boolean, job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint,
    OUT result int, OUT owner_id text
) LANGUAGE plpgsql AS $$
DECLARE
    new_seq bigint;
    existing record;
BEGIN
    -- The loop repeats if the conflicting job changes or disappears before it is looked up.
    FOR attempt IN 1 .. 10 LOOP
        IF remaining IS NULL OR remaining > 0 THEN
            INSERT INTO @.job (queue, rank, version, available_at, enqueued_at, id, name,
                unique_key, header, body, group_name, journaled, tracked, dedup_ms)
            VALUES (job_queue, job_rank, job_version, due_at, now_ms, job_id, job_name,
                key, job_header, job_body, job_group, is_journaled, is_tracked, job_dedup_ms)
            ON CONFLICT DO NOTHING RETURNING seq INTO new_seq;
            IF FOUND THEN
                PERFORM @.add_entry(new_seq, job_queue, job_rank, due_at, length(job_body), now_ms,
                    job_group IS NOT NULL);
                result := {PUSH_STORED};
                RETURN;
            END IF;
        END IF;

        -- Nothing was inserted. The cause is the id, the unique key or the capacity.
        SELECT j.seq, j.keep_until INTO existing FROM @.job j WHERE j.id = job_id;
        IF existing.keep_until <= now_ms THEN
            -- An id is free once its retention has ended, even before maintenance has run.
            PERFORM @.purge_expired(ARRAY[existing.seq], now_ms);
            CONTINUE;
        ELSIF FOUND THEN
            result := {EEXISTS};
        ELSIF key IS NOT NULL AND max_wait IS NOT NULL THEN
            SELECT r.result, r.owner_id INTO result, owner_id
            FROM @.replace(job_queue, job_id, job_name, job_version, job_rank, due_at, key,
                job_header, job_body, job_group, is_tracked, job_dedup_ms, remaining, max_wait,
                now_ms) r;
        ELSE
            SELECT {PUSH_CONFLICT}, j.id INTO result, owner_id FROM @.job j
            WHERE j.queue = job_queue AND j.unique_key = key
                AND j.state = {LIVE} AND j.predecessor IS NULL;
        END IF;

        -- If no conflicting job was found, either the queue is full or that job has just ended.
        IF result IS NULL AND remaining <= 0 THEN
            result := {EFULL};
        END IF;
        -- The loop continues if replace() has lost a race (PUSH_RETRY), and also if there is no
        -- result yet, because a comparison with NULL is not true.
        IF result <> {PUSH_RETRY} THEN
            RETURN;
        END IF;
    END LOOP;
    RAISE serialization_failure
        USING MESSAGE = format('jobqueue: cannot push job %s: too many conflicts', job_id);
END $$;

-- ---- pushing one job ---------------------------------------------------------------------------

-- Pushes one job with push_one(), counts it against the queue's capacity, and wakes a worker.
-- from_application says that the call is part of the application's own transaction.
CREATE OR REPLACE FUNCTION @.push_single(
    job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint,
    key bytea, job_header bytea, job_body bytea, max_wait bigint,
    job_group bytea DEFAULT NULL, is_journaled boolean DEFAULT false,
    is_tracked boolean DEFAULT false, job_dedup_ms bigint DEFAULT NULL,
    from_application boolean DEFAULT false, OUT result int, OUT owner_id text
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
    due_at bigint := @.resolve_due(due, now_ms);
    remaining bigint := @.remaining_capacity(queue_name, 1);
    pushed record := @.push_one(queue_name, job_id, job_name, job_version::int, job_rank::smallint,
        due_at, key, job_header, job_body, job_group, is_journaled, is_tracked, job_dedup_ms,
        -- The free capacity, or NULL to ignore it. It is ignored for the jobs of a flow that the
        -- application creates in its transaction, because it was checked for the whole flow.
        CASE WHEN NOT (from_application AND is_journaled) THEN remaining END, max_wait, now_ms);
BEGIN
    result := pushed.result;
    owner_id := pushed.owner_id;
    IF result IN ({PUSH_CONFLICT}, {EEXISTS}) THEN
        -- The client may be repeating a push whose reply was lost, and will now assume that the job
        -- is safe. Wait until the synchronous standbys have the job, or a failover could lose it.
        PERFORM @.await_standbys();
    ELSIF result IN ({PUSH_STORED}, {PUSH_REPLACED}) THEN
        -- Count an added job against the capacity. A replacement adds a job only if the owner is
        -- running, in which case owner_id is the pushed id.
        IF remaining IS NOT NULL AND (result = {PUSH_STORED} OR owner_id = job_id) THEN
            INSERT INTO @.size_delta (queue, delta) VALUES (queue_name, 1);
        END IF;
        PERFORM @.notify_queue(queue_name, due_at, now_ms, always => from_application);
    END IF;
END $$;

-- The fast path for an undelayed job with a generated id, which has no unique key or group and is
-- not journaled, tracked or idempotent. To save time, this function does not set the search path
-- and planner options (ENTRY_POINT). The driver therefore calls it only in sessions whose search
-- path it has set itself, and never behind a pooler.
CREATE OR REPLACE FUNCTION @.push_plain(
    job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint,
    job_header bytea, job_body bytea
) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
    new_seq bigint;
    has_listeners boolean;
BEGIN
    -- This inserts nothing for a delayed job or a queue with a capacity. push_single() then takes
    -- over, with NULL for `key` and `max_wait`.
    INSERT INTO @.job (queue, rank, version, available_at, enqueued_at, id, name, header, body)
    SELECT queue_name, job_rank, job_version, now_ms, now_ms, job_id, job_name, job_header, job_body
    WHERE due = 0 AND NOT EXISTS (SELECT FROM @.capacity c WHERE c.queue = queue_name)
    RETURNING seq INTO new_seq;
    IF NOT FOUND THEN
        RETURN (@.push_single(job_id, queue_name, job_name, job_version, job_rank, due, NULL,
            job_header, job_body, NULL)).result;
    END IF;
    INSERT INTO @.ready (queue, rank, available_at, seq, size)
    VALUES (queue_name, job_rank, now_ms, new_seq, coalesce(length(job_body), 0))
    RETURNING EXISTS (SELECT FROM @.listener l WHERE l.queue = queue_name) INTO has_listeners;
    IF has_listeners THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms);
    END IF;
    RETURN {PUSH_STORED};
END $$;

-- ---- pushing a batch ---------------------------------------------------------------------------

-- Stores a batch atomically. Returns a row for each item whose result is not PUSH_STORED.
-- It first tries one INSERT for all items, and falls back to calling push_one() for each.
--
-- The arrays are parallel, and hold the arguments of push_one() for each item, except that:
-- - a value that all items share, such as the queue, may be passed as an array of one element;
-- - an item is due at times[i] or, if that is 0, after delays[i];
-- - `delays`, `times` and `dedups_ms` may be empty, and `max_waits` NULL, if no item uses them;
-- - `flags` has the bits ITEM_JOURNALED, ITEM_TRACKED and ITEM_IGNORES_CAPACITY.
--
-- check_keys_first avoids a lock wait. Suppose that an application has completed a unique job in a
-- transaction that is still open. An INSERT with the same key would wait for that transaction, so
-- this option looks the key up first and reports a conflict at once. It is for the pushes of
-- schedules and flows (kv_commit), where a wait would hold up all schedules and limits of a queue.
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
    item_flags smallint;
    -- The batch's queues that have a capacity (a maximum number of jobs).
    limited_queues text[] := ARRAY(
        SELECT c.queue FROM @.capacity c WHERE c.queue = ANY (queues) AND c.value > 0);
    one_by_one boolean := limited_queues <> '{}' OR max_waits IS NOT NULL
        OR (check_keys_first AND num_nonnulls(VARIADIC keys) > 0);
    -- The free capacity of each of limited_queues.
    remaining bigint[];
    initially_remaining bigint[];
    limited_index int;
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
        remaining := ARRAY(
            SELECT @.remaining_capacity(q, cardinality(ids)) FROM unnest(limited_queues) q);
        initially_remaining := remaining;
        FOR i IN 1 .. cardinality(ids) LOOP
            -- Report a taken unique key without trying the INSERT, which might have to wait.
            IF check_keys_first AND max_waits[i] IS NULL THEN
                RETURN QUERY SELECT i, {PUSH_CONFLICT}, j.id FROM @.job j
                WHERE j.queue = coalesce(common_queue, queues[i])
                    AND j.unique_key = coalesce(common_key, keys[i])
                    AND j.state = {LIVE} AND j.predecessor IS NULL;
                CONTINUE WHEN FOUND;
            END IF;

            -- Push the item. For a queue without a capacity, remaining[limited_index] is NULL.
            limited_index := array_position(limited_queues, coalesce(common_queue, queues[i]));
            item_flags := coalesce(common_flags, flags[i]);
            SELECT i, p.result, p.owner_id INTO item, result, owner_id
            FROM @.push_one(coalesce(common_queue, queues[i]), ids[i],
                coalesce(common_name, names[i]), coalesce(common_version, versions[i]),
                coalesce(common_rank, ranks[i]),
                greatest(now_ms, coalesce(nullif(times[i], 0), now_ms + delays[i])),
                coalesce(common_key, keys[i]), coalesce(common_header, headers[i]), bodies[i],
                coalesce(common_group, group_names[i]), item_flags & {ITEM_JOURNALED} <> 0,
                item_flags & {ITEM_TRACKED} <> 0, dedups_ms[i],
                CASE WHEN item_flags & {ITEM_IGNORES_CAPACITY} = 0
                    THEN remaining[limited_index] END,
                max_waits[i], now_ms) p;

            -- Count an added job against the capacity, as push_single() does.
            IF limited_index IS NOT NULL
                AND (result = {PUSH_STORED} OR (result = {PUSH_REPLACED} AND owner_id = ids[i]))
            THEN
                remaining[limited_index] := remaining[limited_index] - 1;
            END IF;
            IF result <> {PUSH_STORED} THEN
                RETURN NEXT;
            END IF;
        END LOOP;

        -- Record how many jobs each of limited_queues has gained.
        INSERT INTO @.size_delta (queue, delta)
        SELECT u.queue, u.initial - u.final
        FROM unnest(limited_queues, initially_remaining, remaining) u(queue, initial, final)
        WHERE u.initial > u.final;
        -- push_one() has announced each blocked job to the workers with a row in `journal`. Combine
        -- these rows into one per group.
        PERFORM @.merge_arrivals(q) FROM unnest(queues) q WHERE has_groups GROUP BY q;
        -- As in push_single(), a conflicting job must be replicated before it is reported.
        PERFORM @.await_standbys();
    END IF;

    -- Wake one idle worker per job. If there are delayed jobs, a count of NULL wakes all idle
    -- workers, because each has to update its timer.
    PERFORM @.notify_queue(q, earliest, now_ms,
        CASE WHEN NOT has_delays THEN cardinality(ids) END)
    FROM unnest(queues) q GROUP BY q;
END $$;

-- Inserts failure hooks, the internal jobs that run the `failed` callbacks of dead jobs.
--
-- The driver sends the hooks along with a request that may make jobs dead. Suppose that it cancels
-- three jobs, but the second is already done. `positions` then lists the positions of the first and
-- third in the request, and only the hooks with such a HOOK_POSITION are inserted.
--
-- The hooks are flattened into two arrays. Each hook has HOOK_NUMBER_COUNT consecutive elements of
-- `numbers` and HOOK_STRING_COUNT of `strings`. The other HOOK_* constants are the offsets of its
-- fields.
CREATE OR REPLACE FUNCTION @.push_failure_hooks(positions int[], numbers bigint[], strings bytea[])
RETURNS void LANGUAGE plpgsql STRICT AS $$
BEGIN
    PERFORM @.push_items(
        versions => array_agg(numbers[first_number + {HOOK_VERSION}]::int),
        ranks => array_agg(numbers[first_number + {HOOK_RANK}]::smallint),
        delays => '{}',
        times => CASE WHEN bool_and(numbers[first_number + {HOOK_DUE}] = 0) THEN '{}'
            ELSE array_agg(@.resolve_due(numbers[first_number + {HOOK_DUE}], @.now_ms())) END,
        ids => array_agg(convert_from(strings[first_string + {HOOK_ID}], 'UTF8')),
        queues => array_agg(convert_from(strings[first_string + {HOOK_QUEUE}], 'UTF8')),
        names => array_agg(convert_from(strings[first_string + {HOOK_NAME}], 'UTF8')),
        keys => array_agg(strings[first_string + {HOOK_KEY}]),
        headers => array_agg(strings[first_string + {HOOK_HEADER}]),
        bodies => array_agg(strings[first_string + {HOOK_BODY}]),
        max_waits => NULL, group_names => NULL, flags => ARRAY[0::smallint], dedups_ms => '{}')
    FROM (
        SELECT i * {HOOK_NUMBER_COUNT} + 1 AS first_number,
            i * {HOOK_STRING_COUNT} + 1 AS first_string
        FROM generate_series(0, cardinality(numbers) / {HOOK_NUMBER_COUNT} - 1) i) hook
    WHERE numbers[first_number + {HOOK_POSITION}] = ANY (positions)
    HAVING count(*) > 0;
END $$;

-- ---- in the application's transaction ----------------------------------------------------------

-- Leaves a message in the table `journal`, which a worker processes after the application's
-- transaction has committed. With a job_id, the message asks the worker to push that job or send it
-- a signal. Returns job_id and 'stored'.
CREATE OR REPLACE FUNCTION @.add_message(
    queue_name text, job_id text, message bytea, OUT id text, OUT result text
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    INSERT INTO @.journal (queue, kind, id, mark, data)
    VALUES (queue_name, {JOURNAL_MESSAGE}, job_id, @.now_ms(), message);
    PERFORM @.notify_queue(queue_name, 0, @.now_ms(), always => true);
    id := job_id;
    result := 'stored';
END $$;

-- Inserts the job with the id message_id at once. Returns that id and 'stored', 'duplicate' or
-- 'full'.
CREATE OR REPLACE FUNCTION @.push_message(
    message_id text, queue text, name text, version bigint, priority bigint, due bigint,
    header bytea, body bytea, job_group bytea, is_journaled bigint, is_tracked bigint,
    dedup_ms bigint, OUT id text, OUT result text
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    -- The formula converts the priority to a rank, as jobq__sql_rank() does in C. The NULLs are
    -- `key` and `max_wait`: a unique key would stay locked until the application commits, so a job
    -- that has one goes through add_message() instead.
    pushed record := @.push_single(message_id, queue, name, version,
        2 * ({TOP_PRIORITY} - priority) + 1, due, NULL, header, body, NULL, job_group,
        is_journaled <> 0, is_tracked <> 0, nullif(dedup_ms, 0), from_application => true);
BEGIN
    id := message_id;
    result := CASE pushed.result
        WHEN {PUSH_STORED} THEN 'stored'
        WHEN {EEXISTS} THEN 'duplicate'
        WHEN {EFULL} THEN 'full' END;
END $$;
