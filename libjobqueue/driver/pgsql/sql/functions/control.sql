-- SPDX-License-Identifier: MIT
--
-- Pausing, restarting, cancelling and clearing. The control version counts pauses, restarts and
-- cancel requests, so that workers notice them. The generation counts only restarts.
--
-- {ENTRY_POINT} sets the search path and planner options of a function that clients call. A {LIVE}
-- job is neither done nor dead.

CREATE OR REPLACE FUNCTION @.notify_control(is_restart boolean) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.control AS c (version, generation) VALUES (1, is_restart::int)
    ON CONFLICT (id) DO UPDATE
        SET version = c.version + 1, generation = c.generation + excluded.generation;
    PERFORM @.notify({NOTIFY_CONTROL});
END $$;

-- Applies a CONTROL_* action and returns the resulting state, with one row per pause. An empty
-- name means all queues.
CREATE OR REPLACE FUNCTION @.set_control(
    action bigint, queue_name text, ttl bigint
) RETURNS TABLE (
    now_ms bigint, control_version bigint, generation bigint, paused_queue text, paused_until bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    now_ms := @.now_ms();
    IF action <> {CONTROL_READ} THEN
        PERFORM @.notify_control(action = {CONTROL_RESTART});
        DELETE FROM @.pause p WHERE p.until BETWEEN 1 AND now_ms;
    END IF;
    IF action = {CONTROL_PAUSE} THEN
        INSERT INTO @.pause (queue, until)
        VALUES (queue_name, CASE WHEN ttl > 0 THEN now_ms + ttl ELSE 0 END)
        ON CONFLICT (queue) DO UPDATE SET until = excluded.until;
    ELSIF action = {CONTROL_RESUME} THEN
        DELETE FROM @.pause p WHERE p.queue = queue_name;
    END IF;
    SELECT c.version, c.generation INTO control_version, generation FROM @.control c;
    RETURN QUERY SELECT now_ms, control_version, generation, p.queue, p.until
    FROM (SELECT) one_row LEFT JOIN @.pause p ON p.until = 0 OR p.until > now_ms ORDER BY p.queue;
END $$;

-- Marks a waiting job as dead and returns 0. For a reserved job it records the request and returns
-- EEXISTS. The loop repeats while the job is moving between these states. The hook_ arrays describe
-- the job that runs the `failed` callback, if there is one.
CREATE OR REPLACE FUNCTION @.cancel(
    job_id text, request bigint, dead_reason bigint, history_entry bytea,
    hook_numbers bigint[], hook_strings bytea[], keep_ms bigint, deletes bigint, skip_locked bigint
) RETURNS int LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    job record;
    now_ms bigint;
BEGIN
    -- A worker that is acknowledging the job waits for this lock and then sees the request.
    IF skip_locked <> 0 THEN
        SELECT j.seq, j.queue, j.successor INTO job FROM @.job j
        WHERE j.id = job_id AND j.state = {LIVE} FOR NO KEY UPDATE SKIP LOCKED;
    ELSE
        SELECT j.seq, j.queue, j.successor INTO job FROM @.job j
        WHERE j.id = job_id AND j.state = {LIVE} FOR NO KEY UPDATE;
    END IF;
    IF NOT FOUND THEN
        -- The client may be repeating a cancel that was committed but has not reached the
        -- synchronous standbys. Do not report the job as gone until it has reached them.
        PERFORM @.await_standbys();
        RETURN {ENOTFOUND};
    END IF;
    FOR attempt IN 1 .. 100 LOOP
        IF @.remove_entries(job.seq) <> '{}' THEN
            now_ms := @.now_ms();
            IF deletes <> 0 THEN
                PERFORM @.discard_jobs(job.queue, ARRAY[job.seq], {JOB_EVENT_CLEARED});
                RETURN 0;
            END IF;
            IF @.journal_changes(ARRAY[job.seq], {JOB_EVENT_DEAD}, dead_reason) THEN
                PERFORM @.notify_queue(job.queue, now_ms, now_ms);
            END IF;
            UPDATE @.job j SET
                state = {DEAD}, reason = dead_reason, died_at = now_ms, rescued = false,
                admission = 0,
                cancel = NULL, keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
                has_detail = j.has_detail OR history_entry IS NOT NULL
            WHERE j.seq = job.seq;
            PERFORM @.promote_successors(ARRAY[job.seq], ARRAY[job.successor], now_ms);
            PERFORM @.append_history(ARRAY[job.seq], ARRAY[history_entry]);
            PERFORM @.notify_jobs_ended(ARRAY[job_id], now_ms);
            PERFORM @.push_failure_hooks(ARRAY[1], hook_numbers, hook_strings);
            RETURN 0;
        ELSIF EXISTS (SELECT FROM @.reserved r WHERE r.seq = job.seq) THEN
            UPDATE @.job j SET cancel = greatest(j.cancel, request) WHERE j.seq = job.seq;
            PERFORM @.notify_control(false);
            RETURN {EEXISTS};
        END IF;
    END LOOP;
    RAISE serialization_failure
        USING MESSAGE = format('jobqueue: cannot cancel job %s: its state keeps changing', job_id);
END $$;

-- Deletes up to max_jobs waiting jobs, skipping locked ones, and returns their number.
CREATE OR REPLACE FUNCTION @.clear(queue_name text, max_jobs bigint) RETURNS bigint
LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    source record;
    seqs bigint[];
    cleared bigint[] := '{}';
BEGIN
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
                        SELECT FROM @.job j WHERE j.seq = e.seq FOR UPDATE SKIP LOCKED)
                    ORDER BY queue, %2$s, seq LIMIT $2 FOR UPDATE SKIP LOCKED))
                RETURNING seq)
            SELECT array_agg(seq) FROM deleted
        $query$, source.table_name, source.sort_key)
        INTO seqs USING queue_name, max_jobs - cardinality(cleared);
        cleared := cleared || seqs;
    END LOOP;
    PERFORM @.discard_jobs(queue_name, cleared, {JOB_EVENT_CLEARED});
    RETURN cardinality(cleared);
END $$;
