-- SPDX-License-Identifier: MIT
--
-- Pushes jobs. The driver calls push_plain() for a job without special options, and otherwise
-- push_single(). The latter uses push_one(), which batches share, to insert the job.
--
-- The `result` of a push is one of:
-- - PUSH_STORED: the job was inserted, possibly as the successor of an ending owner (unique.sql).
-- - PUSH_CONFLICT: nothing was stored, because the push is a duplicate of the job owner_id.
-- - PUSH_REPLACED: the job owner_id was overwritten. If the owner is running, the push becomes a
--   new job that waits for the key, and owner_id is the pushed id.
-- - EEXISTS or EFULL: the id exists, or the queue is at its capacity.
--
-- may_notify is the client's option `listen`. If it is false, a push wakes no worker.

-- ---- one job ------------------------------------------------------------------------------------

-- The fast path for an undelayed job with a generated id and none of the options of push_one().
-- To save time, it does not set the search path and planner options (ENTRY_POINT). The driver
-- therefore calls it only in sessions whose search path it has set itself, never behind a pooler.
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
    -- over. A `due` of 0 means now.
    INSERT INTO @.job (queue, rank, version, available_at, enqueued_at, id, name, header, body)
    SELECT
        queue_name AS queue,
        job_rank AS rank,
        job_version AS version,
        now_ms AS available_at,
        now_ms AS enqueued_at,
        job_id AS id,
        job_name AS name,
        job_header AS header,
        job_body AS body
    WHERE due = 0
        AND NOT EXISTS (SELECT FROM @.capacity AS capacity WHERE capacity.queue = queue_name)
    RETURNING seq
    INTO new_seq;
    IF NOT FOUND THEN
        RETURN (@.push_single(job_id, queue_name, job_name, job_version, job_rank, due,
            key => NULL, job_header => job_header, job_body => job_body, max_wait => NULL)).result;
    END IF;

    -- RETURNING also looks for idle workers to wake, which saves a statement.
    INSERT INTO @.ready (queue, rank, available_at, seq, size)
    VALUES (queue_name, job_rank, now_ms, new_seq, coalesce(length(job_body), 0))
    RETURNING EXISTS (SELECT FROM @.listener AS listener WHERE listener.queue = queue_name)
    INTO has_listeners;
    IF has_listeners THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms, is_push => true);
    END IF;
    RETURN {PUSH_STORED};
END $$;

-- Pushes one job with push_one(), counts it against the queue's capacity, and wakes a worker.
-- from_application says that the call is part of the application's own transaction.
CREATE OR REPLACE FUNCTION @.push_single(
    job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint,
    key bytea, job_header bytea, job_body bytea, max_wait bigint,
    job_group bytea DEFAULT NULL, is_journaled boolean DEFAULT false,
    is_tracked boolean DEFAULT false, job_dedup_ms bigint DEFAULT NULL,
    from_application boolean DEFAULT false, may_notify boolean DEFAULT true,
    OUT result int, OUT owner_id text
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
        PERFORM @.notify_queue(queue_name, due_at, now_ms,
            always => from_application, is_push => true)
        WHERE may_notify;
    END IF;
END $$;

-- Stores one job and resolves conflicts. The caller updates the queue's size and wakes workers.
--   key:        the unique key, or NULL
--   remaining:  the free capacity of the queue, or NULL for unlimited
--   max_wait:   what to do if another job owns the unique key:
--                 NULL  keep that job, and report a conflict
--                 0     replace that job, as in debouncing
--                 > 0   replace it, but postpone it by at most this many milliseconds in total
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
            INSERT INTO @.job (
                queue, rank, version, available_at, enqueued_at, id, name, unique_key, header, body,
                group_name, journaled, tracked, dedup_ms
            )
            VALUES (
                job_queue, job_rank, job_version, due_at, now_ms, job_id, job_name, key, job_header,
                job_body, job_group, is_journaled, is_tracked, job_dedup_ms
            )
            ON CONFLICT DO NOTHING
            RETURNING seq
            INTO new_seq;
            IF FOUND THEN
                PERFORM @.add_entry(new_seq, job_queue, job_rank, due_at, length(job_body), now_ms,
                    needs_admission => job_group IS NOT NULL);
                result := {PUSH_STORED};
                RETURN;
            END IF;
        END IF;

        -- Nothing was inserted. The cause is the id, the unique key or the capacity.
        SELECT job.seq, job.keep_until INTO existing FROM @.job AS job WHERE job.id = job_id;
        IF existing.keep_until <= now_ms THEN
            -- An id is free once its retention has ended, even before maintenance has run.
            PERFORM @.purge_expired(ARRAY[existing.seq], now_ms);
            CONTINUE;
        ELSIF FOUND THEN
            result := {EEXISTS};
        ELSIF key IS NOT NULL AND max_wait IS NOT NULL THEN
            SELECT replaced.result, replaced.owner_id
            INTO result, owner_id
            FROM @.replace(
                job_queue, job_id, job_name, job_version, job_rank, due_at, key, job_header,
                job_body, job_group, is_tracked, job_dedup_ms, remaining, max_wait, now_ms
            ) AS replaced;
        ELSE
            SELECT kept.result, kept.owner_id
            INTO result, owner_id
            FROM @.keep_or_add_successor(
                job_queue, job_id, job_name, job_version, job_rank, due_at, key, job_header,
                job_body, job_group, is_tracked, job_dedup_ms, remaining, now_ms
            ) AS kept;
        END IF;

        -- If no conflicting job was found, either the queue is full or that job has just ended.
        IF result IS NULL AND remaining <= 0 THEN
            result := {EFULL};
        END IF;
        -- Try again if that job has just ended, or if the push has lost a race.
        IF result IS NOT NULL AND result <> {PUSH_RETRY} THEN
            RETURN;
        END IF;
    END LOOP;
    RAISE serialization_failure
        USING MESSAGE = format('jobqueue: cannot push job %s: too many conflicts', job_id);
END $$;

-- Returns when a job is due. `due` is 0 for now, positive for a Unix time in milliseconds, or
-- negative for a delay: -5000 means in five seconds.
CREATE OR REPLACE FUNCTION @.resolve_due(due bigint, now_ms bigint) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN due < 0 THEN now_ms - due ELSE greatest(due, now_ms) END
$$;

-- ---- many jobs one by one -----------------------------------------------------------------------

-- Returns the value of item i. An array of one element holds a value that all items share.
CREATE OR REPLACE FUNCTION @.item_value(items anyarray, i int) RETURNS anyelement
LANGUAGE sql IMMUTABLE AS $$
    SELECT items[CASE WHEN cardinality(items) = 1 THEN 1 ELSE i END]
$$;

-- Returns when an item is due: at its time, or else after its delay, but never in the past. A time
-- of 0 or NULL means that it has none. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.item_due_at(time_ms bigint, delay_ms bigint, now_ms bigint)
RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(now_ms, coalesce(nullif(time_ms, 0), now_ms + delay_ms))
$$;

-- Returns a row for each item whose result is not PUSH_STORED. The arrays up to dedups_ms hold the
-- arguments of push_one() for each item. limited_queues are those queues that have a capacity.
--
-- check_keys_first avoids a lock wait. Suppose that an application has completed a unique job in a
-- transaction that is still open. An INSERT with the same key would wait for that transaction, so
-- this option looks the key up first and reports a conflict at once. It is for the pushes of
-- schedules and flows (kv_commit), where a wait would hold up all schedules and limits of a queue.
CREATE OR REPLACE FUNCTION @.push_each(
    ids text[], queues text[], names text[], versions int[], ranks smallint[], delays bigint[],
    times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[],
    group_names bytea[], flags smallint[], dedups_ms bigint[],
    check_keys_first boolean, limited_queues text[], has_groups boolean, now_ms bigint
) RETURNS TABLE (item int, result int, owner_id text) LANGUAGE plpgsql AS $$
DECLARE
    item_queue text;
    item_flags smallint;
    -- The free capacity of each of limited_queues.
    remaining bigint[];
    initially_remaining bigint[];
    -- The position of item_queue in limited_queues, or NULL if it has no capacity.
    limited_index int;
BEGIN
    remaining := ARRAY(
        SELECT @.remaining_capacity(queue, cardinality(ids)) FROM unnest(limited_queues) queue);
    initially_remaining := remaining;

    FOR i IN 1 .. cardinality(ids) LOOP
        item_queue := @.item_value(queues, i);
        item_flags := @.item_value(flags, i);

        -- Report a taken unique key at once, unless the item may replace (max_waits) or follow
        -- its owner.
        IF check_keys_first AND max_waits[i] IS NULL THEN
            RETURN QUERY
            SELECT i AS item, {PUSH_CONFLICT} AS result, job.id AS owner_id
            FROM @.job job
            WHERE job.queue = item_queue
                AND job.unique_key = @.item_value(keys, i)
                AND job.state = {LIVE}
                AND job.predecessor IS NULL -- It owns the key, and does not just wait for it.
                AND NOT @.is_ending(job.queue, job.seq, job.cancel, job.has_attachments);
            CONTINUE WHEN FOUND;
        END IF;

        limited_index := array_position(limited_queues, item_queue);
        SELECT i, pushed.result, pushed.owner_id
        INTO item, result, owner_id
        FROM @.push_one(
            job_queue => item_queue,
            job_id => ids[i],
            job_name => @.item_value(names, i),
            job_version => @.item_value(versions, i),
            job_rank => @.item_value(ranks, i),
            due_at => @.item_due_at(times[i], delays[i], now_ms),
            key => @.item_value(keys, i),
            job_header => @.item_value(headers, i),
            job_body => bodies[i],
            job_group => @.item_value(group_names, i),
            is_journaled => (item_flags & {ITEM_JOURNALED}) <> 0,
            is_tracked => (item_flags & {ITEM_TRACKED}) <> 0,
            job_dedup_ms => dedups_ms[i],
            remaining => CASE
                WHEN (item_flags & {ITEM_IGNORES_CAPACITY}) = 0 THEN remaining[limited_index]
                ELSE NULL -- unlimited
            END,
            max_wait => max_waits[i],
            now_ms => now_ms
        ) pushed;

        -- Count an added job against the capacity. A replacement adds a job only if the job that
        -- it should replace is running, in which case owner_id is the pushed id.
        IF limited_index IS NOT NULL
            AND (result = {PUSH_STORED} OR (result = {PUSH_REPLACED} AND owner_id = ids[i]))
        THEN
            remaining[limited_index] := remaining[limited_index] - 1;
        END IF;
        IF result <> {PUSH_STORED} THEN
            RETURN NEXT;
        END IF;
    END LOOP;

    INSERT INTO @.size_delta (queue, delta)
    SELECT queue, free_before - free_after AS delta
    FROM unnest(limited_queues, initially_remaining, remaining)
        AS limited(queue, free_before, free_after)
    WHERE free_before > free_after;

    -- push_one() has written an arrival for each blocked job.
    PERFORM @.merge_arrivals(queue)
    FROM unnest(queues) queue
    WHERE has_groups
    GROUP BY queue;

    -- A client that is told of a conflict assumes that the existing job is safe, so wait until the
    -- synchronous standbys have it.
    PERFORM @.await_standbys();
END $$;

-- ---- many jobs at once --------------------------------------------------------------------------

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
    check_keys_first boolean DEFAULT false,
    may_notify boolean DEFAULT true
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
        job_count => CASE WHEN has_delays THEN NULL ELSE cardinality(ids) END, is_push => true)
    FROM unnest(queues) queue
    WHERE may_notify
    GROUP BY queue;
END $$;

-- ---- failure hooks ------------------------------------------------------------------------------

-- The driver sends the hooks along with a request that may make jobs dead. Suppose that it cancels
-- three jobs, but the second is already done. `positions` then lists the positions of the first and
-- third in the request, and only the hooks with such a HOOK_POSITION are inserted.
--
-- formats.h has the layout of the two arrays.
CREATE OR REPLACE FUNCTION @.push_failure_hooks(positions int[], numbers bigint[], strings bytea[])
RETURNS void LANGUAGE plpgsql STRICT AS $$
BEGIN
    PERFORM @.push_items(
        ids => array_agg(hook.id),
        queues => array_agg(hook.queue),
        names => array_agg(hook.name),
        versions => array_agg(hook.version),
        ranks => array_agg(hook.rank),
        keys => array_agg(hook.unique_key),
        headers => array_agg(hook.header),
        bodies => array_agg(hook.body),
        times => CASE
            WHEN bool_and(hook.due = 0) THEN '{}' -- All are due now.
            ELSE array_agg(@.resolve_due(hook.due, @.now_ms()))
        END,
        -- Hooks use none of the other options.
        delays => '{}',
        max_waits => NULL,
        group_names => NULL,
        flags => ARRAY[0::smallint],
        dedups_ms => '{}')
    FROM (
        SELECT
            numbers[first_number + {HOOK_POSITION}] AS request_position,
            numbers[first_number + {HOOK_VERSION}]::int AS version,
            numbers[first_number + {HOOK_RANK}]::smallint AS rank,
            numbers[first_number + {HOOK_DUE}] AS due,
            convert_from(strings[first_string + {HOOK_ID}], 'UTF8') AS id,
            convert_from(strings[first_string + {HOOK_QUEUE}], 'UTF8') AS queue,
            convert_from(strings[first_string + {HOOK_NAME}], 'UTF8') AS name,
            strings[first_string + {HOOK_KEY}] AS unique_key,
            strings[first_string + {HOOK_HEADER}] AS header,
            strings[first_string + {HOOK_BODY}] AS body
        FROM (
            -- Where each hook starts in the arrays, which count from 1.
            SELECT
                i * {HOOK_NUMBER_COUNT} + 1 AS first_number,
                i * {HOOK_STRING_COUNT} + 1 AS first_string
            FROM generate_series(0, cardinality(numbers) / {HOOK_NUMBER_COUNT} - 1) i
        ) starts
    ) hook
    WHERE hook.request_position = ANY (positions)
    -- Without this, push_items() would also be called for no hooks.
    HAVING count(*) > 0;
END $$;
