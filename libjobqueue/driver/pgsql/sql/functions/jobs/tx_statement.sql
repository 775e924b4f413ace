-- SPDX-License-Identifier: MIT
--
-- Functions that run on the application's own connection, so that pushing or completing a job
-- commits or rolls back together with the application's data.
--
-- For example, a handler can do this:
--
--   BEGIN;
--   UPDATE orders ...;
--   SELECT push_message(...);   inserts the job SendReceipt
--   SELECT add_message(...);    asks a worker to push the unique job Reindex after the commit
--   SELECT done(...);           completes the handler's own job
--   COMMIT;
--
-- The commit may come much later, which has two consequences:
-- - Locks last until then, so these functions do not take a unique key or lock a worker's row.
-- - NOTIFY, which wakes idle workers, is delivered only then. It is normally skipped if no worker
--   is idle. Here it is not, because a worker may become idle before the commit.

-- Pushes a job with the id message_id. Returns that id, and 'stored', 'duplicate' or 'full'.
-- tx_push describes the parameters, whose booleans are 0 or 1.
CREATE OR REPLACE FUNCTION @.push_message(
    message_id text, queue text, name text, version bigint, priority bigint, due bigint,
    header bytea, body bytea, job_group bytea, is_journaled bigint, is_tracked bigint,
    dedup_ms bigint, may_notify boolean DEFAULT true, OUT id text, OUT result text
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    pushed record := @.push_single(
        job_id => message_id,
        queue_name => queue,
        job_name => name,
        job_version => version,
        -- As in jobq__sql_rank().
        job_rank => 2 * ({TOP_PRIORITY} - priority) + 1,
        due => due,
        job_header => header,
        job_body => body,
        job_group => job_group,
        is_journaled => is_journaled <> 0,
        is_tracked => is_tracked <> 0,
        job_dedup_ms => nullif(dedup_ms, 0),
        -- A unique key would stay locked until the application commits, so a job that has one goes
        -- through add_message() instead.
        key => NULL,
        max_wait => NULL,
        from_application => true,
        may_notify => may_notify);
BEGIN
    id := message_id;
    result := CASE pushed.result
        WHEN {PUSH_STORED} THEN 'stored'
        WHEN {EEXISTS} THEN 'duplicate'
        WHEN {EFULL} THEN 'full'
    END;
END $$;

-- Appends a message to the journal. With a job_id, it is a deferred push or signal. Returns job_id
-- and 'stored'.
CREATE OR REPLACE FUNCTION @.add_message(
    queue_name text, job_id text, message bytea, may_notify boolean, OUT id text, OUT result text
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    INSERT INTO @.journal (queue, kind, id, mark, data)
    VALUES (
        queue_name,
        {JOURNAL_MESSAGE},
        job_id,
        @.now_ms(), -- `mark` tells the worker when the message was written.
        message);
    PERFORM @.notify_queue(queue_name, due_at => 0, now_ms => @.now_ms(),
        always => true, is_push => true)
    WHERE may_notify;
    id := job_id;
    result := 'stored';
END $$;

-- Locks a reservation until the transaction ends. Returns false if the worker has lost it.
CREATE OR REPLACE FUNCTION @.lock_reservation(worker_id text, job_seq bigint, job_nonce bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM @.reserved
    WHERE seq = job_seq
        AND nonce = job_nonce
        -- `+ 0` rules out the index reserved_worker. The row is then found by its
        -- primary key, not by reading all reservations of the worker.
        AND worker + 0 = (SELECT key FROM @.worker WHERE id = worker_id)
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
    worker_key int := (SELECT key FROM @.worker WHERE id = worker_id);
    settled bigint[];
BEGIN
    -- settle_series() below completes the job, but notifies only if a worker is idle now. So notify
    -- here in the two cases in which the job's end creates work:
    -- 1. another job waits for this job's unique key;
    PERFORM @.notify({NOTIFY_DELAYED} || queue)
    FROM @.job
    WHERE seq = job_seq
        AND successor IS NOT NULL;
    -- 2. its end is written to the journal.
    PERFORM @.notify_queue(queue, due_at => now_ms, now_ms => now_ms, always => true)
    FROM @.job
    WHERE seq = job_seq
        AND (admission <> 0 OR journaled);

    settled := @.settle_series(worker_key, now_ms, ARRAY[job_seq], job_nonce, {OP_DONE},
        keep_ms => keep_ms,
        drop_body => drop_body <> 0,
        history_entries => ARRAY[history_entry],
        results => ARRAY[job_result]);
    IF settled IS NULL THEN
        RAISE object_not_in_prerequisite_state
            USING MESSAGE = format('jobqueue: the lease of job %s is lost', job_id);
    END IF;
    RETURN true;
END $$;
