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
CREATE OR REPLACE FUNCTION @.notify_queue(
    queue_name text, due_at bigint, now_ms bigint, job_count bigint DEFAULT 1,
    always boolean DEFAULT false
) RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    max_wakeups CONSTANT int := 12;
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
        IF chosen_key <> listener_key THEN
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
