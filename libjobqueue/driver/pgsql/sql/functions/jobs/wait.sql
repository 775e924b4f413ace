-- SPDX-License-Identifier: MIT
--
-- Wakes idle workers with NOTIFY. All listeners share one channel. formats.h lists the types of
-- notifications.

-- Sends a notification, unless the server's notification queue is at least half full. With a full
-- queue, NOTIFY would make the commit fail.
CREATE OR REPLACE FUNCTION @.notify(payload text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF pg_notification_queue_usage() < 0.5 THEN
        PERFORM pg_notify('{CHANNEL}', payload);
    END IF;
END $$;

-- Announces job_count new jobs that are due at due_at. Wakes one listener per job, or all listeners
-- if job_count is NULL or large.
--
-- `always` also notifies if there is no listener. An application's transaction needs this, because
-- a worker can become idle before the commit.
--
-- With is_push, nothing is sent if other open transactions hold the locks of try_notify_locks.
CREATE OR REPLACE FUNCTION @.notify_queue(
    queue_name text, due_at bigint, now_ms bigint, job_count bigint DEFAULT 1,
    always boolean DEFAULT false, is_push boolean DEFAULT false
) RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    max_wakeups CONSTANT int := 12;
    -- The name that try_notify_locks uses.
    queue ALIAS FOR queue_name;
    -- The keys of the queue's listeners, in the order in which to wake them. `busy` ones go last:
    -- their last fetch returned jobs, or they have missed a wakeup. The order is fixed, because
    -- each worker that gets jobs also writes metrics.
    listeners bigint[] := ARRAY(
        SELECT listener.key
        FROM @.listener AS listener
        WHERE listener.queue = queue_name
            AND listener.expires_at > now_ms
        ORDER BY listener.busy, listener.key
    );
BEGIN
    -- A negative key belongs to a watch. Keep only those that are waiting now.
    IF 0 > ANY (listeners) THEN
        listeners := @.resolve_watches(queue_name, listeners, now_ms);
    END IF;

    IF listeners = '{}' AND NOT always THEN
        RETURN;
    ELSIF is_push AND NOT {try_notify_locks} THEN
        RETURN;
    ELSIF due_at > now_ms THEN
        -- A delayed job needs a notification only if no other delayed job is due before it.
        IF always
            OR NOT EXISTS (
                SELECT FROM @.delayed AS delayed
                WHERE NOT delayed.is_successor
                    AND delayed.due > now_ms
                    AND delayed.due < due_at
            )
        THEN
            PERFORM @.notify({NOTIFY_DELAYED} || queue_name);
        END IF;
    ELSIF job_count < least(cardinality(listeners), max_wakeups) THEN
        -- A wakeup is the text "CHOSEN_KEY TRANSACTION QUEUE" (wakeup.c).
        FOR i IN 1 .. job_count LOOP
            PERFORM @.notify(
                {NOTIFY_WAKEUP} || concat_ws(' ', listeners[i], txid_current(), queue_name));
        END LOOP;
    ELSE
        PERFORM @.notify({NOTIFY_READY} || queue_name);
    END IF;
END $$;

-- Tells the other listeners that they need not act on these wakeups, because the listener with
-- listener_key has fetched.
CREATE OR REPLACE FUNCTION @.acknowledge_wakeups(wakeups text[], listener_key bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    wakeup text;
    chosen_key bigint;
BEGIN
    FOREACH wakeup IN ARRAY wakeups LOOP
        PERFORM @.notify({NOTIFY_ACKNOWLEDGED} || wakeup);
        chosen_key := split_part(wakeup, ' ', 1);
        IF chosen_key NOT IN (0 /* nobody */, listener_key) THEN
            -- The chosen listener did not respond in time and may be dead. Prefer the others.
            UPDATE @.listener AS listener
            SET busy = true
            WHERE listener.ctid = ANY (ARRAY(
                SELECT candidate.ctid
                FROM @.listener AS candidate
                WHERE candidate.key = chosen_key
                    AND NOT candidate.busy
                FOR UPDATE SKIP LOCKED
            ));
        END IF;
    END LOOP;
END $$;

-- Wakes the clients that wait for these jobs. Each is a listener of a pretended queue, whose name
-- is chr(2) followed by the job's id.
CREATE OR REPLACE FUNCTION @.notify_jobs_ended(ids text[], now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM @.notify({NOTIFY_READY} || listener.queue)
    FROM @.listener AS listener
    WHERE listener.queue = ANY (ARRAY(SELECT chr(2) || unnest(ids)))
        AND listener.expires_at > now_ms;
END $$;

-- ---- checks -------------------------------------------------------------------------------------

-- The checks that a client makes before it sleeps.

-- Checks the queues for work. Unless listener_ttl is NULL, it also registers the caller in the
-- table `listener` for listener_ttl milliseconds, so that pushes to these queues notify it.
--
-- scan_modes is unused; the driver sends it with the marks. Returns:
-- - ready: whether a queue has a ready job.
-- - next_delayed: when the next delayed job of any queue is due, or NULL.
-- - elapsed_us: how long this call took.
-- - round_at: when one of the queues next needs a round, or NULL.
-- - listener_position: how many idle listeners are woken before the caller, in the queue in which
--   they are fewest.
CREATE OR REPLACE FUNCTION @.poll(
    queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[],
    listener_key bigint, listener_ttl bigint, due_mark bigint,
    OUT now_ms bigint, OUT ready boolean, OUT next_delayed bigint, OUT elapsed_us bigint,
    OUT control_version bigint, OUT round_at bigint, OUT listener_position bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    started timestamptz := clock_timestamp();
BEGIN
    now_ms := @.now_ms();
    IF listener_ttl IS NOT NULL THEN
        SET LOCAL synchronous_commit = off;
        DELETE FROM @.listener AS listener WHERE listener.key = listener_key;
        INSERT INTO @.listener (key, expires_at, queue)
        SELECT
            listener_key AS key,
            now_ms + listener_ttl AS expires_at,
            queue_name AS queue
        FROM unnest(queues) AS queue_name
        ON CONFLICT DO NOTHING;
    END IF;

    SELECT min((
        SELECT count(*)
        FROM @.listener AS listener
        WHERE listener.queue = queue_name
            AND listener.key BETWEEN 0 AND listener_key - 1
            AND listener.expires_at > now_ms
            AND NOT listener.busy
    ))
    INTO listener_position
    FROM unnest(queues) AS queue_name;

    ready := false;
    FOR i IN 1 .. cardinality(queues) LOOP
        ready := @.has_ready(
            queues[i], epochs[i], @.queue_marks(marks_at, i), @.queue_marks(marks_seq, i));
        EXIT WHEN ready;
        round_at := least(
            round_at, (SELECT status.round_at FROM @.queue_status(queues[i], now_ms) AS status)
        );
    END LOOP;

    SELECT delayed.due
    INTO next_delayed
    FROM @.delayed AS delayed
    WHERE NOT delayed.is_successor
        AND delayed.due > due_mark
    ORDER BY delayed.due
    LIMIT 1;
    SELECT control.version INTO control_version FROM @.control AS control;
    elapsed_us := @.microseconds_since(started);
END $$;

-- Whether the job is done, dead or deleted.
CREATE OR REPLACE FUNCTION @.has_ended(job_id text) RETURNS boolean
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN NOT EXISTS (
        SELECT FROM @.job AS job
        WHERE job.id = job_id
            AND job.state = {LIVE}
    );
END $$;
