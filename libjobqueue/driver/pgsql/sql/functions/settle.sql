-- SPDX-License-Identifier: MIT
--
-- Applies settlements, the outcomes that a worker reports for its reserved jobs: done, dead,
-- retry, requeue (return to the old position) or block (wait for the coordinator's admission).
-- Three more operations leave the job reserved: storing its progress, releasing its unique key and
-- reporting its start.
--
-- A reservation is identified by the job's primary key (seq) and a random number (nonce). The fence
-- is a delivery count that is never reset. A successor is a job that waits for a reserved job to
-- release its unique key.
--
-- {ENTRY_POINT} sets the search path and planner options of a function that clients call.

-- Locks a reservation until the transaction ends. Returns false if the worker has lost it.
CREATE OR REPLACE FUNCTION @.lock_reservation(worker_id text, job_seq bigint, job_nonce bigint)
RETURNS boolean LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    PERFORM FROM @.reserved r
    WHERE r.seq = job_seq AND r.nonce = job_nonce
        -- `+ 0`, here and below, rules out the index reserved_worker. The row is then found by its
        -- primary key, not by reading all reservations of the worker.
        AND r.worker + 0 = (SELECT w.key FROM @.worker w WHERE w.id = worker_id)
    FOR UPDATE;
    RETURN FOUND;
END $$;

-- Applies one jobq_settlement. Returns false if the worker has lost the reservation.
CREATE OR REPLACE FUNCTION @.settle_one(
    worker_key int, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint,
    keep_ms bigint, drop_body boolean, history_entry bytea, job_result bytea,
    job_error bytea DEFAULT NULL, dead_reason bigint DEFAULT NULL, delay_ms bigint DEFAULT NULL,
    new_failures bigint DEFAULT NULL, new_crashes bigint DEFAULT NULL,
    new_releases bigint DEFAULT NULL, new_stalls bigint DEFAULT NULL,
    new_snoozes bigint DEFAULT NULL, new_suspensions bigint DEFAULT NULL,
    new_snoozed_since bigint DEFAULT NULL, new_group bytea DEFAULT NULL,
    awaits boolean DEFAULT false
) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    adds_detail boolean := num_nonnulls(history_entry, job_error, job_result) > 0;
    queue_name text;
    job record;
BEGIN
    IF op IN ({OP_PROGRESS}, {OP_FREE_KEY}, {OP_STARTED}) THEN
        PERFORM FROM @.reserved r
        WHERE r.seq = job_seq AND r.nonce = job_nonce AND r.worker + 0 = worker_key FOR UPDATE;
    ELSE
        DELETE FROM @.reserved r
        WHERE r.seq = job_seq AND r.nonce = job_nonce AND r.worker + 0 = worker_key
        RETURNING r.queue INTO queue_name;
    END IF;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    CASE op
    WHEN {OP_PROGRESS} THEN
        INSERT INTO @.job_detail (seq, history, result) VALUES (job_seq, '{}', job_result)
        ON CONFLICT (seq) DO UPDATE SET result = excluded.result;
        UPDATE @.job j SET has_detail = true WHERE j.seq = job_seq AND NOT j.has_detail;
        RETURN true;

    WHEN {OP_FREE_KEY} THEN
        UPDATE @.job j SET predecessor = {KEY_RELEASED}
        WHERE j.seq = job_seq AND j.predecessor IS NULL RETURNING j.successor INTO job;
        PERFORM @.promote_successors(ARRAY[job_seq], ARRAY[job.successor], now_ms)
        WHERE job.successor IS NOT NULL;
        RETURN true;

    WHEN {OP_STARTED} THEN
        IF @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE},
            kept_flags => -1, added_flags => {ADMISSION_STARTED})
        THEN
            UPDATE @.job j SET admission = j.admission | {ADMISSION_STARTED} WHERE j.seq = job_seq;
        END IF;
        RETURN true;

    WHEN {OP_BLOCK} THEN
        UPDATE @.job j SET
            group_name = coalesce(j.group_name, new_group), rescued = false,
            available_at = @.available_time(j.available_at),
            fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            has_detail = j.has_detail OR adds_detail
        WHERE j.seq = job_seq;

    WHEN {OP_DONE} THEN
        PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_DONE}, results => ARRAY[job_result]);
        PERFORM @.free_capacity(queue_name, 1);
        IF keep_ms <= 0 THEN
            PERFORM @.delete_jobs(ARRAY[job_seq], now_ms);
            RETURN true;
        END IF;
        UPDATE @.job j SET
            state = {DONE}, keep_until = now_ms + keep_ms, cancel = NULL, rescued = false,
            admission = 0, body = CASE WHEN drop_body THEN '' ELSE j.body END,
            fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            has_detail = j.has_detail OR adds_detail
        WHERE j.seq = job_seq RETURNING j.id, j.successor, j.has_attachments INTO job;
        IF drop_body AND job.has_attachments THEN
            PERFORM @.delete_attachments(queue_name, job_seq);
        END IF;

    WHEN {OP_DEAD} THEN
        PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_DEAD}, dead_reason);
        UPDATE @.job j SET
            state = {DEAD}, reason = dead_reason, died_at = now_ms, cancel = NULL, rescued = false,
            admission = 0, keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
            failures = new_failures, crashes = new_crashes, releases = new_releases,
            stalls = new_stalls, snoozes = new_snoozes, suspensions = new_suspensions,
            snoozed_since = new_snoozed_since,
            fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            has_detail = j.has_detail OR adds_detail
        WHERE j.seq = job_seq RETURNING j.id, j.successor INTO job;

    WHEN {OP_RETRY} THEN
        PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE},
            kept_flags => {ADMISSION_ORDERED});
        UPDATE @.job j SET
            -- A job with a cancel request is delivered at once, so that a worker cancels it.
            -- So is a job whose awaited attachment has been written.
            available_at = now_ms + CASE
                WHEN j.cancel IS NOT NULL OR (awaits AND j.awaited IS NULL) THEN 0
                ELSE greatest(delay_ms, 0) END,
            awaited = CASE WHEN awaits THEN j.awaited END,
            failures = new_failures, crashes = new_crashes, releases = new_releases,
            stalls = new_stalls, snoozes = new_snoozes, suspensions = new_suspensions,
            snoozed_since = new_snoozed_since, rescued = false,
            admission = j.admission & {ADMISSION_ORDERED},
            fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            has_detail = j.has_detail OR adds_detail
        WHERE j.seq = job_seq
        RETURNING j.rank, j.available_at, j.rescued, length(j.body) AS size,
            j.group_name IS NOT NULL AS needs_admission INTO job;

    WHEN {OP_REQUEUE} THEN
        UPDATE @.job j SET
            fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
            has_detail = j.has_detail OR adds_detail
        WHERE j.seq = job_seq
        RETURNING j.rank, j.available_at, j.rescued, length(j.body) AS size INTO job;
    END CASE;
    IF NOT FOUND THEN
        -- The job's row was deleted manually.
        RETURN false;
    END IF;

    PERFORM @.append_history(job_seq, history_entry, job_error, job_result);
    IF op IN ({OP_DONE}, {OP_DEAD}) THEN
        PERFORM @.notify_job_ended(job.id, now_ms);
        IF job.successor IS NOT NULL THEN
            PERFORM @.promote_successors(ARRAY[job_seq], ARRAY[job.successor], now_ms);
        END IF;
    ELSIF op = {OP_BLOCK} THEN
        PERFORM @.block_jobs(ARRAY[job_seq]);
    ELSIF job.rescued THEN
        INSERT INTO @.rescued (queue, rank, available_at, seq, size)
        VALUES (queue_name, job.rank, job.available_at, job_seq, coalesce(job.size, 0))
        ON CONFLICT DO NOTHING;
        PERFORM @.notify_queue(queue_name, now_ms, now_ms, job_count => NULL);
    ELSIF op = {OP_REQUEUE} THEN
        -- add_entry() would delay the job if the clock has stepped back.
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        VALUES (queue_name, job.rank, job.available_at, job_seq, coalesce(job.size, 0))
        ON CONFLICT DO NOTHING;
        PERFORM @.notify_queue(queue_name, now_ms, now_ms);
    ELSE
        PERFORM @.add_entry(
            job_seq, queue_name, job.rank, job.available_at, job.size, now_ms, job.needs_admission);
        PERFORM @.notify_queue(queue_name, job.available_at, now_ms);
    END IF;
    RETURN true;
END $$;

-- Applies settlements in order and returns the accepted ones. settle.c flattens the numeric fields
-- of all settlements into `numbers`.
CREATE OR REPLACE FUNCTION @.settle_many(
    worker_key int, now_ms bigint, numbers bigint[], errors bytea[], history_entries bytea[],
    results bytea[], group_names bytea[], hook_numbers bigint[], hook_strings bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    field_count CONSTANT int := 15;
    fields bigint[];
    job_seq bigint;
    job_nonce bigint;
    op bigint;
    requeued bigint[];
BEGIN
    FOR i IN 1 .. cardinality(errors) LOOP
        fields := numbers[(i - 1) * field_count + 1 : i * field_count];
        job_seq := fields[1];
        job_nonce := fields[2];
        op := fields[3];
        CONTINUE WHEN NOT @.settle_one(worker_key, now_ms, job_seq, job_nonce, op,
            dead_reason => fields[4], delay_ms => fields[5], keep_ms => fields[6],
            new_failures => fields[7], new_crashes => fields[8], new_releases => fields[9],
            new_stalls => fields[10], new_snoozes => fields[11],
            new_snoozed_since => fields[12], drop_body => fields[13] <> 0,
            new_suspensions => fields[14], awaits => fields[15] <> 0, new_group => group_names[i],
            job_error => errors[i], history_entry => history_entries[i], job_result => results[i]);
        PERFORM @.push_failure_hook(i, hook_numbers, hook_strings);
        seqs := seqs || job_seq;
        nonces := nonces || job_nonce;
        IF op = {OP_REQUEUE} THEN
            requeued := requeued || job_seq;
        END IF;
    END LOOP;
    -- Requeued jobs return to their old positions, so workers must scan these queues from the
    -- start.
    IF requeued IS NOT NULL THEN
        PERFORM @.advance_scan_epoch(ARRAY(
            SELECT j.queue FROM @.job j WHERE j.seq = ANY (requeued) AND NOT j.rescued));
    END IF;
END $$;

-- The fast path for completed jobs that are not retained. Returns the accepted ones.
-- done_results is NULL if no job has a result. Only the journal keeps the results.
CREATE OR REPLACE FUNCTION @.complete_many(
    worker_key int, now_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    batch record;
    completed record;
    deleted_count bigint;
BEGIN
    -- Jobs of one fetch share a nonce. Joining `reserved` to the arrays instead would take
    -- quadratic time whenever the table was analyzed while it was empty.
    FOR batch IN
        SELECT u.nonce, array_agg(u.seq) AS members
        FROM unnest(done_seqs, done_nonces) u(seq, nonce) GROUP BY u.nonce
    LOOP
        FOR completed IN
            WITH deleted AS (
                DELETE FROM @.reserved r
                WHERE r.seq = ANY (batch.members) AND r.nonce = batch.nonce
                    AND r.worker + 0 = worker_key
                RETURNING r.seq, r.queue)
            SELECT d.queue, array_agg(d.seq) AS members FROM deleted d GROUP BY d.queue
        LOOP
            seqs := seqs || completed.members;
            nonces := nonces || array_fill(batch.nonce, ARRAY[cardinality(completed.members)]);
            PERFORM @.free_capacity(completed.queue, cardinality(completed.members));
        END LOOP;
    END LOOP;
    -- Jobs with a job_detail row, a successor or attachments need delete_jobs().
    DELETE FROM @.job j WHERE j.seq = ANY (seqs) AND NOT j.has_detail AND NOT j.has_attachments
        AND j.admission = 0 AND NOT j.journaled;
    GET DIAGNOSTICS deleted_count = ROW_COUNT;
    IF deleted_count < cardinality(seqs) THEN
        -- If the call repeats a settlement, the first one counts.
        PERFORM @.journal_changes(array_agg(s.seq ORDER BY s.ordinal), {JOB_EVENT_DONE},
            results => array_agg(s.result ORDER BY s.ordinal))
        FROM (
            SELECT DISTINCT ON (u.seq) u.*
            FROM unnest(done_seqs, done_nonces, done_results)
                WITH ORDINALITY u(seq, nonce, result, ordinal)
            WHERE (u.seq, u.nonce) IN (SELECT * FROM unnest(seqs, nonces))
            ORDER BY u.seq, u.ordinal) s;
        PERFORM @.delete_jobs(seqs, now_ms);
    END IF;
END $$;

-- Completes a job in the application's transaction, which fails if the lease is lost.
CREATE OR REPLACE FUNCTION @.done(
    job_id text, worker_id text, job_seq bigint, job_nonce bigint, keep_ms bigint,
    drop_body bigint, job_result bytea, history_entry bytea
) RETURNS boolean LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
    worker record := @.find_worker(worker_id, now_ms);
BEGIN
    -- Notify even if no worker is idle now: one that could run the successor may become idle before
    -- the commit.
    PERFORM @.notify({NOTIFY_DELAYED} || j.queue)
    FROM @.job j WHERE j.seq = job_seq AND j.successor IS NOT NULL;
    -- The same holds for a worker that could process the job's journal entry.
    PERFORM @.notify_queue(j.queue, now_ms, now_ms, always => true)
    FROM @.job j WHERE j.seq = job_seq AND (j.admission <> 0 OR j.journaled);
    IF NOT @.settle_one(worker.key, now_ms, job_seq, job_nonce, {OP_DONE}, keep_ms, drop_body <> 0,
        history_entry, job_result)
    THEN
        RAISE object_not_in_prerequisite_state
            USING MESSAGE = format('jobqueue: the lease of job %s is lost', job_id);
    END IF;
    RETURN true;
END $$;
