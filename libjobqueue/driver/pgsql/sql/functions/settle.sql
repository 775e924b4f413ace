-- SPDX-License-Identifier: MIT
--
-- Applies settlements, the outcomes that a worker reports for its reserved jobs: done, dead, retry,
-- requeue (return to the old position) or block (wait for a concurrency or rate limit).
--
--   complete_many          from exchange(): completed jobs that only need deleting
--   settle_many            from exchange(): all other settlements, which it passes on to
--     settle_series          for those that end the reservation; this is the main function
--     update_reserved_job    for those that do not, such as a progress report
--   done                   from the application: completes a job in its own transaction
--
-- A job has a row in `job`, whose primary key is `seq`. Until it ends, it also has a small row in
-- the table for its state: ready, delayed, blocked, reserved, or rescued (taken back from a worker
-- whose lease expired). Settling deletes the row in `reserved`, updates `job`, and inserts the row
-- for the next state.
--
-- A settlement is accepted only if the worker still has the reservation, which is identified by seq
-- and `nonce`, a random number per fetch.
--
-- Limits, chains and batches are not updated here. journal_changes() appends an event to the
-- journal, a table that workers process later. For a job that uses none of them, it does nothing.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- ---- jobs that stay reserved --------------------------------------------------------------------

-- Locks a reservation until the transaction ends. Returns false if the worker has lost it.
CREATE OR REPLACE FUNCTION @.lock_reservation(worker_id text, job_seq bigint, job_nonce bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM @.reserved r
    WHERE r.seq = job_seq AND r.nonce = job_nonce
        -- `+ 0`, here and below, rules out the index reserved_worker. The row is then found by its
        -- primary key, not by reading all reservations of the worker.
        AND r.worker + 0 = (SELECT w.key FROM @.worker w WHERE w.id = worker_id)
    FOR UPDATE;
    RETURN FOUND;
END $$;

-- Applies a settlement that leaves the job reserved: stores its progress, releases its unique key,
-- or tells its limits that it has started. Returns false if the worker has lost the reservation.
CREATE OR REPLACE FUNCTION @.update_reserved_job(
    worker_key int, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint, progress bytea
) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    successor_seq bigint;
BEGIN
    PERFORM FROM @.reserved r
    WHERE r.seq = job_seq AND r.nonce = job_nonce AND r.worker + 0 = worker_key FOR UPDATE;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    CASE op
    WHEN {OP_PROGRESS} THEN
        INSERT INTO @.job_detail (seq, history, result) VALUES (job_seq, '{}', progress)
        ON CONFLICT (seq) DO UPDATE SET result = excluded.result;
        UPDATE @.job j SET has_detail = true WHERE j.seq = job_seq AND NOT j.has_detail;

    WHEN {OP_FREE_KEY} THEN
        -- Release the job's unique key, which it owns as long as `predecessor` is NULL. If a
        -- duplicate job (its successor) waits for the key, that job gets it.
        UPDATE @.job j SET predecessor = {KEY_RELEASED}
        WHERE j.seq = job_seq AND j.predecessor IS NULL RETURNING j.successor INTO successor_seq;
        IF successor_seq IS NOT NULL THEN
            PERFORM @.promote_successors(ARRAY[job_seq], ARRAY[successor_seq], now_ms);
        END IF;

    WHEN {OP_STARTED} THEN
        -- job.admission has flags that say how the job counts against its limits. Report that it
        -- keeps them all (~0) and gains one. The call returns false if that changes nothing, as for
        -- a job without limits.
        IF @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE},
            kept_flags => ~0, added_flags => {ADMISSION_STARTED})
        THEN
            UPDATE @.job j SET admission = j.admission | {ADMISSION_STARTED} WHERE j.seq = job_seq;
        END IF;
    END CASE;
    RETURN true;
END $$;

-- ---- ending reservations ------------------------------------------------------------------------

-- Returns the elements of `items` that belong to the wanted jobs. `items` has one element per
-- element of `seqs`: the items [a, b, c] of the jobs [7, 8, 9] give [a, c] for the jobs [7, 9]. If
-- a job occurs twice, its first element counts.
CREATE OR REPLACE FUNCTION @.items_of_jobs(items anyarray, seqs bigint[], wanted bigint[])
RETURNS anyarray LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY(SELECT items[array_position(seqs, w)] FROM unnest(wanted) w)
$$;

-- Applies the outcome `op` to a series of similar jobs, so that 100 retries take no more statements
-- than one. The jobs of a series come from one queue and one fetch. Their settlements differ only
-- in the array parameters, which have one element per job. Returns the accepted jobs, or NULL if
-- there are none.
--
-- The parameters, and the outcomes that use them:
--
--   history_entries, results, errors   all: the "details", which are stored in job_detail
--   keep_ms                            done, dead: how long the job is retained. With 0, a done job
--                                      is deleted now, and a dead one never.
--   drop_body                          done: discard the payload and the attachments (stored steps
--                                      and signals)
--   dead_reason                        dead: why the job has died
--   new_failures to new_snoozed_for    dead, retry: the job's counters, as the worker computed them
--   delays_ms                          retry: the time until the next attempt
--   awaits                             retry: the job waits for something, such as a signal, and
--                                      the delay is the timeout
--   new_header, new_body, new_rank     retry: a new payload and priority, or a NULL new_body
--   new_group                          retry, block: a new group (the name by which limits count
--                                      jobs, such as a customer), or NULL
--
-- Every outcome increments `deliveries` and `fence` (the same count, but never reset). Counting the
-- delivery here saves an update of the job's row when it is reserved.
CREATE OR REPLACE FUNCTION @.settle_series(
    worker_key int, now_ms bigint, seqs bigint[], job_nonce bigint, op bigint,
    keep_ms bigint DEFAULT 0, drop_body boolean DEFAULT false,
    history_entries bytea[] DEFAULT NULL, results bytea[] DEFAULT NULL, errors bytea[] DEFAULT NULL,
    dead_reason bigint DEFAULT NULL, delays_ms bigint[] DEFAULT NULL,
    new_failures bigint DEFAULT NULL, new_crashes bigint DEFAULT NULL,
    new_releases bigint DEFAULT NULL, new_stalls bigint DEFAULT NULL,
    new_snoozes bigint DEFAULT NULL, new_suspensions bigint DEFAULT NULL,
    new_snoozed_since bigint DEFAULT NULL, new_snoozed_for bigint DEFAULT NULL,
    new_group bytea DEFAULT NULL, awaits boolean DEFAULT false,
    new_header bytea DEFAULT NULL, new_body bytea DEFAULT NULL, new_rank bigint DEFAULT NULL
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    -- Either all jobs of a series have details, or none.
    adds_detail boolean := num_nonnulls(history_entries[1], errors[1], results[1]) > 0;
    queue_name text;
    accepted bigint[];
    -- What the UPDATE in step 2 has found, for use by the later statements. Its fields depend on
    -- the outcome. changed.seqs always lists the updated jobs, and so lacks any whose row was
    -- deleted manually.
    changed record;
BEGIN
    -- Step 1: end those reservations that the worker still has.
    WITH deleted AS (
        DELETE FROM @.reserved r
        WHERE r.seq = ANY (seqs) AND r.nonce = job_nonce AND r.worker + 0 = worker_key
        RETURNING r.seq, r.queue)
    SELECT array_agg(d.seq), min(d.queue) INTO accepted, queue_name FROM deleted d;
    IF accepted IS NULL THEN
        RETURN NULL;
    ELSIF cardinality(accepted) < cardinality(seqs) THEN
        -- Drop the rejected jobs from all arrays.
        accepted := ARRAY(SELECT a FROM unnest(accepted) a ORDER BY array_position(seqs, a));
        history_entries := @.items_of_jobs(history_entries, seqs, accepted);
        results := @.items_of_jobs(results, seqs, accepted);
        errors := @.items_of_jobs(errors, seqs, accepted);
        delays_ms := @.items_of_jobs(delays_ms, seqs, accepted);
        seqs := accepted;
    END IF;

    -- Step 2: move the jobs to their next state.
    --
    -- A job that its limits have allowed to run is "admitted", and counts against them until
    -- job.admission is 0 again. journal_changes() reports that change. It reads the old value, so
    -- it always comes before the UPDATE.
    CASE op
    WHEN {OP_DONE} THEN
        -- Free the jobs' share of their limits, and let their chains and batches continue.
        PERFORM @.journal_changes(seqs, {JOB_EVENT_DONE}, results => results);
        -- If the queue has a maximum size, make room for new jobs.
        PERFORM @.free_capacity(queue_name, cardinality(seqs));
        IF keep_ms <= 0 THEN
            PERFORM @.delete_jobs(seqs, now_ms);
            RETURN seqs;
        END IF;
        WITH updated AS (
            UPDATE @.job j SET
                state = {DONE}, keep_until = now_ms + keep_ms, cancel = NULL, rescued = false,
                admission = 0, body = CASE WHEN drop_body THEN '' ELSE j.body END,
                fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs) RETURNING j.seq, j.id, j.successor, j.has_attachments)
        SELECT array_agg(u.seq) AS seqs, array_agg(u.id) AS ids,
            array_agg(u.successor) FILTER (WHERE u.successor IS NOT NULL) AS successors,
            array_agg(u.seq) FILTER (WHERE u.has_attachments) AS with_attachments
        INTO changed FROM updated u;
        IF drop_body AND changed.with_attachments IS NOT NULL THEN
            PERFORM @.delete_attachments(queue_name, s) FROM unnest(changed.with_attachments) s;
        END IF;

    WHEN {OP_DEAD} THEN
        PERFORM @.journal_changes(seqs, {JOB_EVENT_DEAD}, dead_reason);
        WITH updated AS (
            UPDATE @.job j SET
                state = {DEAD}, died_at = now_ms, cancel = NULL, rescued = false, admission = 0,
                -- `cancel` is set if someone asked to cancel the job while it was running.
                reason = CASE WHEN j.cancel > 0 THEN {REASON_CANCELLED} ELSE dead_reason END,
                keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
                failures = new_failures, crashes = new_crashes, releases = new_releases,
                stalls = new_stalls, snoozes = new_snoozes, suspensions = new_suspensions,
                snoozed_since = new_snoozed_since, snoozed_for = new_snoozed_for,
                fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs) RETURNING j.seq, j.id, j.successor, j.reason)
        SELECT array_agg(u.seq) AS seqs, array_agg(u.id) AS ids,
            array_agg(u.successor) FILTER (WHERE u.successor IS NOT NULL) AS successors,
            count(*) FILTER (WHERE u.reason = {REASON_CANCELLED}) AS cancelled
        INTO changed FROM updated u;
        -- Dead jobs still count towards the queue's maximum size, unless they were cancelled.
        IF changed.cancelled > 0 THEN
            PERFORM @.free_capacity(queue_name, changed.cancelled);
        END IF;

    WHEN {OP_RETRY} THEN
        -- A framework can give the retry a new payload, priority and group. A job that changes its
        -- group no longer counts against the limits of the old one. JOB_EVENT_NONE reports only
        -- that, and nothing to its chain or batch.
        IF new_body IS NOT NULL THEN
            IF new_group IS NOT NULL THEN
                PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE});
            END IF;
            UPDATE @.job j SET
                header = new_header, body = new_body, rank = new_rank,
                admission = CASE WHEN new_group IS NULL THEN j.admission ELSE 0 END,
                group_name = coalesce(new_group, j.group_name)
            WHERE j.seq = ANY (seqs);
        END IF;

        -- While the job waits for its retry, it does not count against limits. It keeps only
        -- ADMISSION_ORDERED, so that the later jobs of an ordered group cannot overtake it.
        PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE}, kept_flags => {ADMISSION_ORDERED});

        -- Each job becomes delayed if it is not due yet. A job that is due becomes blocked if it
        -- has a group, and otherwise ready.
        WITH updated AS (
            UPDATE @.job j SET
                -- A job with a cancel request is delivered at once, so that a worker cancels it.
                -- So is a job whose signal arrived between the start of its wait and this
                -- settlement. The sender has then cleared j.awaited.
                available_at = now_ms + CASE
                    WHEN j.cancel IS NOT NULL OR (awaits AND j.awaited IS NULL) THEN 0
                    ELSE greatest(delays_ms[array_position(seqs, j.seq)], 0) END,
                awaited = CASE WHEN awaits THEN j.awaited END,
                failures = new_failures, crashes = new_crashes, releases = new_releases,
                stalls = new_stalls, snoozes = new_snoozes, suspensions = new_suspensions,
                snoozed_since = new_snoozed_since, snoozed_for = new_snoozed_for, rescued = false,
                -- `rank` is the sort key. Each priority has an even rank for admitted jobs, which
                -- run first, and the next odd one for the others. `| 1` selects the odd one.
                admission = j.admission & {ADMISSION_ORDERED}, rank = j.rank | 1,
                fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs)
            RETURNING j.rank, j.available_at, j.seq, coalesce(length(j.body), 0) AS size,
                j.group_name IS NOT NULL AS has_group, j.available_at > now_ms AS is_delayed
        ), ready_entries AS (
            INSERT INTO @.ready (queue, rank, available_at, seq, size)
            SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
            WHERE NOT u.is_delayed AND NOT u.has_group ON CONFLICT DO NOTHING
        ), delayed_entries AS (
            INSERT INTO @.delayed (queue, rank, due, seq, size, has_group)
            SELECT queue_name, u.rank, u.available_at, u.seq, u.size, u.has_group FROM updated u
            WHERE u.is_delayed ON CONFLICT DO NOTHING
        )
        SELECT array_agg(u.seq) AS seqs, count(*) FILTER (WHERE NOT u.is_delayed) AS due_count,
            min(u.available_at) FILTER (WHERE u.is_delayed) AS next_due,
            array_agg(u.seq) FILTER (WHERE u.has_group AND NOT u.is_delayed) AS to_block
        INTO changed FROM updated u;
        IF changed.to_block IS NOT NULL THEN
            PERFORM @.block_jobs(changed.to_block);
        END IF;

        -- Wake idle workers for the due jobs, and tell them when the first delayed job is due.
        IF changed.due_count > 0 THEN
            PERFORM @.notify_queue(queue_name, now_ms, now_ms, changed.due_count);
        END IF;
        IF changed.next_due IS NOT NULL THEN
            PERFORM @.notify_queue(queue_name, changed.next_due, now_ms);
        END IF;

    WHEN {OP_REQUEUE} THEN
        -- Each job returns to the table from which it was fetched, `ready` or `rescued`.
        WITH updated AS (
            UPDATE @.job j SET
                fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs)
            RETURNING j.rank, j.available_at, j.seq, coalesce(length(j.body), 0) AS size, j.rescued
        ), ready_entries AS (
            INSERT INTO @.ready (queue, rank, available_at, seq, size)
            SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
            WHERE NOT u.rescued ON CONFLICT DO NOTHING
        ), rescued_entries AS (
            INSERT INTO @.rescued (queue, rank, available_at, seq, size)
            SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
            WHERE u.rescued ON CONFLICT DO NOTHING
        )
        SELECT array_agg(u.seq) AS seqs, bool_or(u.rescued) AS any_rescued
        INTO changed FROM updated u;
        -- Wake one worker per job. For rescued jobs, wake all (a NULL job_count), because the one
        -- that is chosen might not accept a rescued job at the moment.
        PERFORM @.notify_queue(queue_name, now_ms, now_ms,
            job_count => CASE WHEN NOT changed.any_rescued THEN cardinality(seqs) END);

    WHEN {OP_BLOCK} THEN
        -- An admitted job has already waited for its turn, so block_jobs() puts it at the front of
        -- its group. That must not happen if it moves to another group. In that case, first end its
        -- admission in the old one.
        IF new_group IS NOT NULL THEN
            PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE});
        END IF;
        WITH updated AS (
            UPDATE @.job j SET
                admission = CASE WHEN new_group IS NULL THEN j.admission ELSE 0 END,
                group_name = coalesce(new_group, j.group_name), rescued = false, rank = j.rank | 1,
                fence = @.increment(j.fence), deliveries = @.increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs) RETURNING j.seq)
        SELECT array_agg(u.seq) AS seqs INTO changed FROM updated u;
        PERFORM @.block_jobs(seqs);
    END CASE;

    -- Step 3: store the details, which are each job's history entry, error and result.
    IF adds_detail THEN
        PERFORM @.append_history(seqs, history_entries, errors, results);
        -- Leave no details behind for jobs that no longer exist.
        IF cardinality(changed.seqs) IS DISTINCT FROM cardinality(seqs) THEN
            DELETE FROM @.job_detail d
            WHERE d.seq = ANY (seqs) AND d.seq <> ALL (coalesce(changed.seqs, '{}'));
        END IF;
    END IF;

    -- Step 4: wake the clients that wait for ended jobs, and pass each job's unique key to the
    -- duplicate that waits for it (its successor).
    IF op IN ({OP_DONE}, {OP_DEAD}) THEN
        PERFORM @.notify_jobs_ended(changed.ids, now_ms);
        IF changed.successors IS NOT NULL THEN
            PERFORM @.promote_successors(seqs, changed.successors, now_ms);
        END IF;
    END IF;
    RETURN changed.seqs;
END $$;

-- ---- entry points -------------------------------------------------------------------------------

-- Applies settlements in order, and returns the reservations of the accepted ones.
--
-- `numbers` is a flattened table with one row of FIELD_COUNT integers per settlement. The other
-- FIELD_* constants are its columns. Each array from `errors` to new_bodies has one element per
-- settlement.
--
-- The caller has divided the settlements into series (see settle_series), and set FIELD_ENDS_SERIES
-- in the last of each. For "retry, retry, dead", that column could be 0, 1, 1. The loop collects a
-- series in the series_ variables, and then applies it.
--
-- A dead job's `failed` callback runs as a job of its own. hook_numbers and hook_strings describe
-- those jobs, each of which is pushed only if its settlement is accepted.
CREATE OR REPLACE FUNCTION @.settle_many(
    worker_key int, now_ms bigint, numbers bigint[], errors bytea[], history_entries bytea[],
    results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[],
    hook_numbers bigint[], hook_strings bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    -- The fields of settlement i start at this index of `numbers`.
    base int;
    series_seqs bigint[];
    series_delays bigint[];
    series_errors bytea[];
    series_entries bytea[];
    series_results bytea[];
    job_nonce bigint;
    op bigint;
    accepted bigint[];
    -- The values of i whose settlements were accepted, for push_failure_hooks().
    accepted_positions int[];
    requeued bigint[];
BEGIN
    FOR i IN 1 .. cardinality(errors) LOOP
        base := (i - 1) * {FIELD_COUNT} + 1;
        series_seqs := series_seqs || numbers[base + {FIELD_SEQ}];
        series_delays := series_delays || numbers[base + {FIELD_DELAY}];
        series_errors := series_errors || errors[i];
        series_entries := series_entries || history_entries[i];
        series_results := series_results || results[i];
        CONTINUE WHEN numbers[base + {FIELD_ENDS_SERIES}] = 0;

        -- The series is complete. Its jobs share all other values, so take those of the last.
        job_nonce := numbers[base + {FIELD_NONCE}];
        op := numbers[base + {FIELD_OP}];
        IF op IN ({OP_PROGRESS}, {OP_FREE_KEY}, {OP_STARTED}) THEN
            -- Such a series consists of one job.
            accepted := CASE WHEN @.update_reserved_job(
                worker_key, now_ms, series_seqs[1], job_nonce, op, results[i]) THEN series_seqs END;
        ELSE
            accepted := @.settle_series(worker_key, now_ms, series_seqs, job_nonce, op,
                dead_reason => numbers[base + {FIELD_REASON}],
                keep_ms => numbers[base + {FIELD_KEEP}],
                new_failures => numbers[base + {FIELD_FAILURES}],
                new_crashes => numbers[base + {FIELD_CRASHES}],
                new_releases => numbers[base + {FIELD_RELEASES}],
                new_stalls => numbers[base + {FIELD_STALLS}],
                new_snoozes => numbers[base + {FIELD_SNOOZES}],
                new_snoozed_since => numbers[base + {FIELD_SNOOZED_SINCE}],
                drop_body => numbers[base + {FIELD_DROP_BODY}] <> 0,
                new_suspensions => numbers[base + {FIELD_SUSPENSIONS}],
                awaits => numbers[base + {FIELD_AWAITS}] <> 0,
                new_snoozed_for => numbers[base + {FIELD_SNOOZED_FOR}],
                new_rank => numbers[base + {FIELD_RANK}],
                new_header => new_headers[i],
                new_body => new_bodies[i],
                new_group => group_names[i], delays_ms => series_delays, errors => series_errors,
                history_entries => series_entries, results => series_results);
        END IF;

        -- Add the accepted jobs to the result.
        IF accepted IS NOT NULL THEN
            IF hook_numbers IS NOT NULL THEN
                -- Convert positions in the series, which ends at i, to positions in the call. If a
                -- job occurs twice in the series, its first settlement counts.
                accepted_positions := accepted_positions || ARRAY(
                    SELECT i - cardinality(series_seqs) + array_position(series_seqs, a)
                    FROM unnest(accepted) a);
            END IF;
            seqs := seqs || accepted;
            nonces := nonces || array_fill(job_nonce, ARRAY[cardinality(accepted)]);
            IF op = {OP_REQUEUE} THEN
                requeued := requeued || accepted;
            END IF;
        END IF;

        -- Begin the next series.
        series_seqs := NULL;
        series_delays := NULL;
        series_errors := NULL;
        series_entries := NULL;
        series_results := NULL;
    END LOOP;
    IF accepted_positions IS NOT NULL THEN
        PERFORM @.push_failure_hooks(accepted_positions, hook_numbers, hook_strings);
    END IF;
    -- A worker resumes scanning a queue after the last job that it took, and would miss a job that
    -- has returned to an earlier position. A new scan epoch makes it scan from the start.
    IF requeued IS NOT NULL THEN
        PERFORM @.advance_scan_epoch(ARRAY(
            SELECT j.queue FROM @.job j WHERE j.seq = ANY (requeued) AND NOT j.rescued));
    END IF;
END $$;

-- The fast path for completed jobs that are not retained. Returns the accepted ones.
-- done_results is NULL if no job has a result. A result is kept only for a job's chain or batch.
CREATE OR REPLACE FUNCTION @.complete_many(
    worker_key int, now_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    batch record;
    completed record;
    deleted_count bigint;
BEGIN
    -- End the reservations with one DELETE per fetch (nonce). A single join of `reserved` to the
    -- arrays would take quadratic time whenever the table was analyzed while it was empty.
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

    -- Most jobs need only this DELETE. It leaves those that have related rows, count against a
    -- limit (admission), or belong to a chain or batch (journaled). It also leaves those that must
    -- pass on a unique key, for which has_detail is set too.
    DELETE FROM @.job j WHERE j.seq = ANY (seqs) AND NOT j.has_detail AND NOT j.has_attachments
        AND j.admission = 0 AND NOT j.journaled;
    GET DIAGNOSTICS deleted_count = ROW_COUNT;
    IF deleted_count < cardinality(seqs) THEN
        -- Report the accepted jobs with their results, in the order of the call. If a job occurs
        -- twice, its first result counts.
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
    -- The usual find_worker() could lock the worker's row, and so block the worker's heartbeat
    -- until the application commits.
    worker_key int := (SELECT w.key FROM @.worker w WHERE w.id = worker_id);
BEGIN
    -- settle_series() notifies only the workers that are idle now, but another may become idle
    -- before the application commits. Therefore always notify if the job's end creates work: a
    -- successor to run, or (in the second statement) a journal entry to process.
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
