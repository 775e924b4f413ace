-- SPDX-License-Identifier: MIT
--
-- Functions that run on the application's own connection, so that pushing or completing a job
-- commits or rolls back together with the application's data.
--
-- A reservation is identified by the job's primary key `seq` and by `nonce`, a random number per
-- fetch. A "journaled" job belongs to a chain or batch, and a "tracked" job keeps its result.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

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

-- Locks a reservation until the transaction ends. Returns false if the worker has lost it.
CREATE OR REPLACE FUNCTION @.lock_reservation(worker_id text, job_seq bigint, job_nonce bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM @.reserved r
    WHERE r.seq = job_seq AND r.nonce = job_nonce
        -- `+ 0` rules out the index reserved_worker. The row is then found by its
        -- primary key, not by reading all reservations of the worker.
        AND r.worker + 0 = (SELECT w.key FROM @.worker w WHERE w.id = worker_id)
    FOR UPDATE;
    RETURN FOUND;
END $$;

-- Completes a job in the application's transaction, which fails if the lease is lost.
CREATE OR REPLACE FUNCTION @.done(
    job_id text, worker_id text, job_seq bigint, job_nonce bigint, keep_ms bigint,
    drop_body bigint, job_result bytea, history_entry bytea
) RETURNS boolean LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
    -- The usual find_worker() could lock the worker's row, and so block the worker's heartbeat
    -- until the application commits.
    worker_key int := (SELECT w.key FROM @.worker w WHERE w.id = worker_id);
BEGIN
    -- settle_series() notifies only the workers that are idle now, but another may become idle
    -- before the application commits. Therefore always notify if the job's end creates work: a
    -- job that waits for its unique key (successor) can run, or a worker must update its limits
    -- (admission), chain or batch.
    PERFORM @.notify({NOTIFY_DELAYED} || j.queue)
    FROM @.job j WHERE j.seq = job_seq AND j.successor IS NOT NULL;
    PERFORM @.notify_queue(j.queue, now_ms, now_ms, always => true)
    FROM @.job j WHERE j.seq = job_seq AND (j.admission <> 0 OR j.journaled);
    IF @.settle_series(worker_key, now_ms, ARRAY[job_seq], job_nonce, {OP_DONE}, keep_ms,
        drop_body <> 0, ARRAY[history_entry], ARRAY[job_result]) IS NULL
    THEN
        RAISE object_not_in_prerequisite_state
            USING MESSAGE = format('jobqueue: the lease of job %s is lost', job_id);
    END IF;
    RETURN true;
END $$;
