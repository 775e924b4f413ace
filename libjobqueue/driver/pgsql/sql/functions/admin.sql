-- SPDX-License-Identifier: MIT
--
-- Pausing, restarting, cancelling, clearing, and retrying or deleting dead jobs.
-- Results are 0 or an error code of the library.

CREATE OR REPLACE FUNCTION @.notify_control(is_restart boolean) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.control AS c (version, generation) VALUES (1, is_restart::int)
    ON CONFLICT (id) DO UPDATE
        SET version = c.version + 1, generation = c.generation + excluded.generation;
    PERFORM @.notify({NOTIFY_CONTROL});
END $$;

-- Applies a CONTROL_* action and returns the resulting state. An empty name means all queues.
CREATE OR REPLACE FUNCTION @.set_control(
    action bigint, queue_name text, ttl bigint,
    OUT now_ms bigint, OUT control_version bigint, OUT generation bigint,
    OUT paused_queues text[], OUT paused_until bigint[]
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
    SELECT array_agg(p.queue ORDER BY p.queue), array_agg(p.until ORDER BY p.queue)
    INTO paused_queues, paused_until FROM @.pause p WHERE p.until = 0 OR p.until > now_ms;
END $$;

-- Buries a waiting job. For a reserved job it records the request and returns EEXISTS.
CREATE OR REPLACE FUNCTION @.cancel(
    job_id text, request bigint, dead_reason bigint, history_entry bytea,
    hook_numbers bigint[], hook_strings bytea[], keep_ms bigint
) RETURNS int LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    job record;
    now_ms bigint;
BEGIN
    -- A concurrent settlement waits for this lock and then sees the request.
    SELECT j.seq, j.successor INTO job FROM @.job j WHERE j.id = job_id AND j.state = {LIVE}
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        PERFORM @.await_standbys();
        RETURN {ENOTFOUND};
    END IF;
    FOR attempt IN 1 .. 100 LOOP
        IF @.remove_entry(job.seq) THEN
            now_ms := @.now_ms();
            UPDATE @.job j SET
                state = {DEAD}, reason = dead_reason, died_at = now_ms, rescued = false,
                cancel = NULL, keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
                has_detail = j.has_detail OR history_entry IS NOT NULL
            WHERE j.seq = job.seq;
            PERFORM @.promote_successors(ARRAY[job.seq], ARRAY[job.successor], now_ms);
            PERFORM @.append_history(job.seq, history_entry);
            PERFORM @.notify_job_ended(job_id, now_ms);
            PERFORM @.push_failure_hook(1, hook_numbers, hook_strings);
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
        ('@.ready', 'rank, available_at'), ('@.rescued', 'rank, available_at'), ('@.delayed', 'due')
    ) v(table_name, sort_key) LOOP
        EXECUTE format($query$
            WITH deleted AS (
                DELETE FROM %1$s WHERE ctid = ANY (ARRAY(
                    SELECT e.ctid FROM %1$s e
                    WHERE e.queue BETWEEN $1 AND $1 AND EXISTS (
                        SELECT FROM @.job j WHERE j.seq = e.seq FOR UPDATE SKIP LOCKED)
                    ORDER BY queue, %2$s, seq LIMIT $2 FOR UPDATE SKIP LOCKED))
                RETURNING seq)
            SELECT array_agg(seq) FROM deleted
        $query$, source.table_name, source.sort_key)
        INTO seqs USING queue_name, max_jobs - cardinality(cleared);
        cleared := cleared || seqs;
    END LOOP;
    PERFORM @.delete_jobs(cleared, @.now_ms());
    PERFORM @.free_capacity(queue_name, cardinality(cleared));
    RETURN cardinality(cleared);
END $$;

-- Makes a dead job ready with fresh counters.
CREATE OR REPLACE FUNCTION @.retry_dead(job_seq bigint, now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    UPDATE @.job j SET
        state = {LIVE}, reason = 0, died_at = NULL, keep_until = NULL, rescued = false,
        deadline_base = now_ms, available_at = now_ms, predecessor = NULL, successor = NULL,
        deliveries = NULL, failures = NULL, crashes = NULL, releases = NULL, stalls = NULL,
        exceptions = NULL, snoozes = NULL, snoozed_since = NULL
    WHERE j.seq = job_seq RETURNING j.queue, j.rank, length(j.body) AS size INTO job;
    PERFORM @.add_entry(job_seq, job.queue, job.rank, now_ms, job.size, now_ms);
    PERFORM @.notify_queue(job.queue, now_ms, now_ms);
END $$;

-- Returns one result per id. ELIMIT means that the job's retention has ended, and EEXISTS that
-- another job owns its unique key.
CREATE OR REPLACE FUNCTION @.retry_or_delete_dead(ids text[], is_delete boolean, dry_run boolean)
RETURNS TABLE (result int) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
    job_id text;
    job record;
    simulated text[] := '{}';
BEGIN
    FOREACH job_id IN ARRAY ids LOOP
        result := 0;
        SELECT j.seq, j.queue, j.unique_key, j.keep_until INTO job
        FROM @.job j WHERE j.id = job_id AND j.state = {DEAD} FOR UPDATE;
        IF NOT FOUND OR job_id = ANY (simulated) THEN
            result := {ENOTFOUND};
        ELSIF NOT is_delete AND job.keep_until <= now_ms THEN
            result := {ELIMIT};
        ELSIF NOT is_delete AND EXISTS (
            SELECT FROM @.job j WHERE j.queue = job.queue AND j.unique_key = job.unique_key
                AND j.state = {LIVE} AND j.predecessor IS NULL)
        THEN
            result := {EEXISTS};
        ELSIF dry_run THEN
            simulated := simulated || job_id;
        ELSIF is_delete THEN
            PERFORM @.delete_jobs(ARRAY[job.seq], now_ms);
            PERFORM @.free_capacity(job.queue, 1);
        ELSIF job.unique_key IS NULL THEN
            PERFORM @.retry_dead(job.seq, now_ms);
        ELSE
            BEGIN
                PERFORM @.retry_dead(job.seq, now_ms);
            EXCEPTION WHEN unique_violation THEN
                -- A concurrent push took the key.
                result := {EEXISTS};
            END;
        END IF;
        RETURN NEXT;
    END LOOP;
    PERFORM @.await_standbys() WHERE NOT dry_run;
END $$;
