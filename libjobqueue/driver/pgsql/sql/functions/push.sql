-- SPDX-License-Identifier: MIT
--
-- Pushes jobs. The driver calls push_plain() for a job without special options, and otherwise
-- push_single(). The latter uses push_one(), which batches share, to insert the job.
--
-- The `result` of a push is one of:
-- - PUSH_STORED: the job was inserted.
-- - PUSH_CONFLICT: nothing was stored, because the job owner_id owns the key.
-- - PUSH_REPLACED: the job owner_id was overwritten. If the owner is running, the push becomes a
--   new job that waits for the key, and owner_id is the pushed id.
-- - EEXISTS or EFULL: the id exists, or the queue is at its capacity.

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
        PERFORM @.notify_queue(queue_name, now_ms, now_ms);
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
            SELECT {PUSH_CONFLICT} AS result, job.id AS owner_id
            INTO result, owner_id
            FROM @.job AS job
            WHERE job.queue = job_queue
                AND job.unique_key = key
                AND job.state = {LIVE}
                AND job.predecessor IS NULL;
        END IF;

        -- If no conflicting job was found, either the queue is full or that job has just ended.
        IF result IS NULL AND remaining <= 0 THEN
            result := {EFULL};
        END IF;
        -- Try again if that job has just ended, or if replace() has lost a race.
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
