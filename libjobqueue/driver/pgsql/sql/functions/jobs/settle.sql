-- SPDX-License-Identifier: MIT
--
-- Applies settlements. One is accepted only if the worker still has the reservation.
--
-- exchange() calls complete_many() for done jobs that are only deleted, and settle_many() for the
-- rest. That passes each series to settle_series(), which calls the function for its outcome.

-- ---- completing ---------------------------------------------------------------------------------

-- The fast path for the most common settlement: done jobs that are only deleted.

-- Returns the accepted jobs. The three arrays have one element per job.
-- done_results is NULL if no job has a result. A result is kept only for a job's chain or batch.
CREATE OR REPLACE FUNCTION @.complete_many(
    worker_key int, now_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    one_fetch record;
    completed record;
    deleted_count bigint;
BEGIN
    -- End the reservations with one DELETE per fetch (nonce). A single join of `reserved` to the
    -- arrays would take quadratic time whenever the table was analyzed while it was empty.
    FOR one_fetch IN
        SELECT done.nonce, array_agg(done.seq) AS job_seqs
        FROM unnest(done_seqs, done_nonces) AS done(seq, nonce)
        GROUP BY done.nonce
    LOOP
        FOR completed IN
            WITH deleted AS (
                DELETE FROM @.reserved AS reservation
                WHERE reservation.seq = ANY (one_fetch.job_seqs)
                    AND reservation.nonce = one_fetch.nonce
                    AND reservation.worker + 0 = worker_key
                RETURNING reservation.seq, reservation.queue
            )
            SELECT deleted.queue, array_agg(deleted.seq) AS job_seqs
            FROM deleted
            GROUP BY deleted.queue
        LOOP
            seqs := seqs || completed.job_seqs;
            nonces := nonces || array_fill(one_fetch.nonce, ARRAY[cardinality(completed.job_seqs)]);
            PERFORM @.free_capacity(completed.queue, cardinality(completed.job_seqs));
        END LOOP;
    END LOOP;

    -- Most jobs need only this DELETE.
    DELETE FROM @.job AS job
    WHERE job.seq = ANY (seqs)
        AND NOT job.has_detail
        AND NOT job.has_attachments
        AND job.admission = 0
        AND NOT job.journaled;
    GET DIAGNOSTICS deleted_count = ROW_COUNT;

    IF deleted_count < cardinality(seqs) THEN
        -- Report the remaining jobs in the order of the call. If a job occurs twice, its first
        -- result counts.
        PERFORM @.journal_changes(
            array_agg(accepted.seq ORDER BY accepted.ordinal),
            {JOB_EVENT_DONE},
            results => array_agg(accepted.result ORDER BY accepted.ordinal)
        )
        FROM (
            SELECT DISTINCT ON (done.seq) done.*
            FROM unnest(done_seqs, done_nonces, done_results) WITH ORDINALITY
                AS done(seq, nonce, result, ordinal)
            WHERE (done.seq, done.nonce) IN (SELECT * FROM unnest(seqs, nonces))
            ORDER BY done.seq, done.ordinal
        ) AS accepted;
        PERFORM @.delete_jobs(seqs, now_ms);
    END IF;
END $$;

-- ---- series -------------------------------------------------------------------------------------

-- Applies settlements in order, and returns the reservations of the accepted ones.
--
-- `numbers` is a flattened table with one row of FIELD_COUNT integers per settlement. The other
-- FIELD_* constants are its columns. Each array from `errors` to new_bodies has one element per
-- settlement.
--
-- Consecutive similar settlements form a "series", which is applied with one set of statements. The
-- caller marks the last of each:
--
--   i   FIELD_SEQ   FIELD_OP   FIELD_ENDS_SERIES   the loop
--   1   70          retry      0                   collects job 70
--   2   71          retry      1                   retries the jobs 70 and 71
--   3   72          dead       1                   makes job 72 dead
--
-- A failure hook is pushed only if its settlement is accepted.
CREATE OR REPLACE FUNCTION @.settle_many(
    worker_key int, now_ms bigint, numbers bigint[], errors bytea[], history_entries bytea[],
    results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[],
    hook_numbers bigint[], hook_strings bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    settlement_count int := cardinality(errors);
    -- The fields of settlement i start at this index of `numbers`.
    base int;

    -- The current series.
    series_seqs bigint[];
    series_delays bigint[];
    series_errors bytea[];
    series_history bytea[];
    series_results bytea[];
    job_nonce bigint;
    op bigint;
    accepted bigint[];

    -- The values of i whose settlements were accepted, for push_failure_hooks().
    accepted_positions int[];
    requeued bigint[];
BEGIN
    FOR i IN 1 .. settlement_count LOOP
        base := (i - 1) * {FIELD_COUNT} + 1;
        series_seqs := series_seqs || numbers[base + {FIELD_SEQ}];
        series_delays := series_delays || numbers[base + {FIELD_DELAY}];
        series_errors := series_errors || errors[i];
        series_history := series_history || history_entries[i];
        series_results := series_results || results[i];
        CONTINUE WHEN numbers[base + {FIELD_ENDS_SERIES}] = 0;

        -- The series is complete. Its jobs share all other values, so take those of the last.
        job_nonce := numbers[base + {FIELD_NONCE}];
        op := numbers[base + {FIELD_OP}];
        IF op IN ({OP_PROGRESS}, {OP_FREE_KEY}, {OP_STARTED}) THEN
            -- These are reports about a job that is still running. The series has only that job.
            accepted := NULL;
            IF @.update_reserved_job(worker_key, now_ms, series_seqs[1], job_nonce, op,
                progress => results[i])
            THEN
                accepted := series_seqs;
            END IF;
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
                new_due_since => numbers[base + {FIELD_DUE_SINCE}],
                new_rank => numbers[base + {FIELD_RANK}],
                new_header => new_headers[i],
                new_body => new_bodies[i],
                new_group => group_names[i],
                delays_ms => series_delays,
                errors => series_errors,
                history_entries => series_history,
                results => series_results);
        END IF;

        IF accepted IS NOT NULL THEN
            IF hook_numbers IS NOT NULL THEN
                -- Convert positions in the series, which ends at i, to positions in the call. If a
                -- job occurs twice in the series, its first settlement counts.
                accepted_positions := accepted_positions || ARRAY(
                    SELECT i - cardinality(series_seqs) + array_position(series_seqs, seq)
                    FROM unnest(accepted) seq);
            END IF;
            seqs := seqs || accepted;
            nonces := nonces || array_fill(job_nonce, ARRAY[cardinality(accepted)]);
            IF op = {OP_REQUEUE} THEN
                requeued := requeued || accepted;
            END IF;
        END IF;

        series_seqs := NULL;
        series_delays := NULL;
        series_errors := NULL;
        series_history := NULL;
        series_results := NULL;
    END LOOP;

    IF accepted_positions IS NOT NULL THEN
        PERFORM @.push_failure_hooks(accepted_positions, hook_numbers, hook_strings);
    END IF;

    -- A requeued job could lie before the marks. `rescued` is always scanned from the start.
    IF requeued IS NOT NULL THEN
        PERFORM @.advance_scan_epoch(ARRAY(
            SELECT queue FROM @.job WHERE seq = ANY (requeued) AND NOT rescued));
    END IF;
END $$;

-- Applies the outcome `op` to a series of similar jobs, so that 100 retries take no more statements
-- than one. The jobs of a series come from one queue and one fetch. Their settlements differ only
-- in the array parameters, which have one element per job. Returns the accepted jobs, or NULL if
-- there are none.
CREATE OR REPLACE FUNCTION @.settle_series(
    worker_key int, now_ms bigint, seqs bigint[], job_nonce bigint, op bigint,
    -- Done, dead: how long to retain the jobs. With 0, done jobs are deleted now, dead ones never.
    keep_ms bigint DEFAULT 0,
    -- Done: retain the jobs without their payloads.
    drop_body boolean DEFAULT false,
    -- All outcomes: the "details", which are stored in job_detail.
    history_entries bytea[] DEFAULT NULL, results bytea[] DEFAULT NULL, errors bytea[] DEFAULT NULL,
    dead_reason bigint DEFAULT NULL,
    delays_ms bigint[] DEFAULT NULL,
    -- Dead, retry: the jobs' counters, as the worker has computed them.
    new_failures bigint DEFAULT NULL, new_crashes bigint DEFAULT NULL,
    new_releases bigint DEFAULT NULL, new_stalls bigint DEFAULT NULL,
    new_snoozes bigint DEFAULT NULL, new_suspensions bigint DEFAULT NULL,
    new_snoozed_since bigint DEFAULT NULL, new_snoozed_for bigint DEFAULT NULL,
    new_due_since bigint DEFAULT NULL,
    -- Retry, block: another group.
    new_group bytea DEFAULT NULL,
    -- Retry: the jobs wait for something such as a signal, and the delay is the timeout.
    awaits boolean DEFAULT false,
    -- Retry: other options, another payload and another priority for the next attempt.
    new_header bytea DEFAULT NULL, new_body bytea DEFAULT NULL, new_rank bigint DEFAULT NULL
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    -- Either all jobs of a series have details, or none.
    adds_detail boolean := num_nonnulls(history_entries[1], errors[1], results[1]) > 0;
    queue_name text;
    accepted bigint[];
    -- The jobs that step 2 has updated: all accepted ones, unless a row was deleted manually.
    settled bigint[];
    -- The result of retain_done_jobs() or settle_dead(), for step 4.
    ended record;
BEGIN
    -- Step 1: end those reservations that the worker still has.
    WITH deleted AS (
        DELETE FROM @.reserved
        WHERE seq = ANY (seqs)
            AND nonce = job_nonce
            AND worker + 0 = worker_key -- `+ 0` makes the planner use the index on seq.
        RETURNING seq, queue
    )
    SELECT array_agg(seq), min(queue) INTO accepted, queue_name FROM deleted;

    IF accepted IS NULL THEN
        RETURN NULL;
    ELSIF cardinality(accepted) < cardinality(seqs) THEN
        -- Drop the rejected jobs from all arrays.
        accepted := ARRAY(SELECT seq FROM unnest(accepted) seq ORDER BY array_position(seqs, seq));
        history_entries := @.items_of_jobs(history_entries, seqs, accepted);
        results := @.items_of_jobs(results, seqs, accepted);
        errors := @.items_of_jobs(errors, seqs, accepted);
        delays_ms := @.items_of_jobs(delays_ms, seqs, accepted);
        seqs := accepted;
    END IF;

    -- Step 2: move the jobs to their next state.
    CASE op
    WHEN {OP_DONE} THEN
        -- This reads the jobs' rows, so it comes before they change.
        PERFORM @.journal_changes(seqs, {JOB_EVENT_DONE}, results => results);
        PERFORM @.free_capacity(queue_name, cardinality(seqs));
        IF keep_ms <= 0 THEN
            PERFORM @.delete_jobs(seqs, now_ms);
            RETURN seqs;
        END IF;
        ended := @.retain_done_jobs(queue_name, seqs, adds_detail, now_ms + keep_ms, drop_body);
        settled := ended.settled;

    WHEN {OP_DEAD} THEN
        ended := @.settle_dead(queue_name, seqs, adds_detail, now_ms, keep_ms, dead_reason,
            new_failures, new_crashes, new_releases, new_stalls, new_snoozes, new_suspensions,
            new_snoozed_since, new_snoozed_for, new_due_since);
        settled := ended.settled;

    WHEN {OP_RETRY} THEN
        IF new_body IS NOT NULL THEN
            PERFORM @.edit_before_retry(seqs, new_header, new_body, new_rank, new_group);
        END IF;
        settled := @.settle_retry(queue_name, seqs, adds_detail, now_ms, delays_ms, awaits,
            new_failures, new_crashes, new_releases, new_stalls, new_snoozes, new_suspensions,
            new_snoozed_since, new_snoozed_for, new_due_since);

    WHEN {OP_REQUEUE} THEN
        settled := @.settle_requeue(queue_name, seqs, adds_detail, now_ms);

    WHEN {OP_BLOCK} THEN
        settled := @.settle_block(seqs, adds_detail, new_group);
    END CASE;

    -- Step 3: store the details.
    IF adds_detail THEN
        PERFORM @.append_history(seqs, history_entries, errors, results);
        -- Leave no details behind for jobs that no longer exist.
        IF cardinality(settled) IS DISTINCT FROM cardinality(seqs) THEN
            DELETE FROM @.job_detail
            WHERE seq = ANY (seqs)
                AND seq <> ALL (coalesce(settled, '{}'));
        END IF;
    END IF;

    -- Step 4: wake the clients that wait for ended jobs, and pass unique keys to successors.
    IF op IN ({OP_DONE}, {OP_DEAD}) THEN
        PERFORM @.notify_jobs_ended(ended.ids, now_ms);
        IF ended.successors IS NOT NULL THEN
            PERFORM @.promote_successors(seqs, ended.successors, now_ms);
        END IF;
    END IF;
    RETURN settled;
END $$;

-- Returns the elements of `items` that belong to the wanted jobs. `items` has one element per
-- element of `seqs`: the items [a, b, c] of the jobs [7, 8, 9] give [a, c] for the jobs [7, 9]. If
-- a job occurs twice, its first element counts.
CREATE OR REPLACE FUNCTION @.items_of_jobs(items anyarray, seqs bigint[], wanted bigint[])
RETURNS anyarray LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY(SELECT items[array_position(seqs, seq)] FROM unnest(wanted) seq)
$$;

-- ---- the outcomes -------------------------------------------------------------------------------

-- settle_series() has already ended the reservations. adds_detail says that it will write
-- job_detail. Each function returns the seqs of the jobs that still exist (`settled`). Those that
-- end jobs also return their ids, and their successors or NULL.

-- Keeps completed jobs until expires_at. drop_body discards their payloads and their attachments.
CREATE OR REPLACE FUNCTION @.retain_done_jobs(
    queue_name text, seqs bigint[], adds_detail boolean, expires_at bigint, drop_body boolean,
    OUT settled bigint[], OUT ids text[], OUT successors bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    with_attachments bigint[];
BEGIN
    WITH updated AS (
        UPDATE @.job SET
            state = {DONE},
            keep_until = expires_at,
            body = CASE WHEN drop_body THEN '' ELSE body END,
            cancel = NULL, -- A request to cancel the job has come too late.
            rescued = false, -- It no longer matters whether an earlier worker died.
            admission = 0, -- The job stops counting against limits.
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING seq, id, successor, has_attachments
    )
    SELECT
        array_agg(seq),
        array_agg(id),
        array_agg(successor) FILTER (WHERE successor IS NOT NULL),
        array_agg(seq) FILTER (WHERE has_attachments)
    INTO settled, ids, successors, with_attachments
    FROM updated;

    IF drop_body AND with_attachments IS NOT NULL THEN
        PERFORM @.delete_attachments(queue_name, seq) FROM unnest(with_attachments) seq;
    END IF;
END $$;

-- Keeps dead jobs for keep_ms, or forever if that is 0. The new_ parameters are the counters as the
-- worker has computed them.
CREATE OR REPLACE FUNCTION @.settle_dead(
    queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint, keep_ms bigint,
    dead_reason bigint,
    new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint,
    new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint,
    new_due_since bigint, OUT settled bigint[], OUT ids text[], OUT successors bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    cancelled_count bigint;
BEGIN
    -- This reads columns that the UPDATE clears.
    PERFORM @.journal_changes(seqs, {JOB_EVENT_DEAD}, dead_reason);

    WITH updated AS (
        UPDATE @.job SET
            state = {DEAD},
            died_at = now_ms,
            keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
            reason = CASE WHEN cancel > 0 THEN {REASON_CANCELLED} ELSE dead_reason END,
            cancel = NULL,
            rescued = false,
            admission = 0,
            failures = new_failures,
            crashes = new_crashes,
            releases = new_releases,
            stalls = new_stalls,
            snoozes = new_snoozes,
            suspensions = new_suspensions,
            snoozed_since = new_snoozed_since,
            snoozed_for = new_snoozed_for,
            due_since = new_due_since,
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING seq, id, successor, reason
    )
    SELECT
        array_agg(seq),
        array_agg(id),
        array_agg(successor) FILTER (WHERE successor IS NOT NULL),
        count(*) FILTER (WHERE reason = {REASON_CANCELLED})
    INTO settled, ids, successors, cancelled_count
    FROM updated;

    -- Dead jobs still occupy capacity, unless they were cancelled.
    IF cancelled_count > 0 THEN
        PERFORM @.free_capacity(queue_name, cancelled_count);
    END IF;
END $$;

-- Makes the jobs delayed, ready or, if they have a group, blocked.
CREATE OR REPLACE FUNCTION @.settle_retry(
    queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint, delays_ms bigint[],
    awaits boolean, new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint,
    new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint,
    new_due_since bigint
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    changed record;
BEGIN
    -- While the job waits for its retry, it does not count against limits. It keeps only
    -- ADMISSION_ORDERED, so that the later jobs of an ordered group cannot overtake it.
    PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE}, kept_flags => {ADMISSION_ORDERED});

    WITH updated AS (
        UPDATE @.job SET
            available_at = CASE
                -- Someone has asked to cancel the job, which the next worker will do.
                WHEN cancel IS NOT NULL THEN now_ms
                -- The signal has already arrived, and its sender has cleared `awaited`.
                WHEN awaits AND awaited IS NULL THEN now_ms
                ELSE now_ms + greatest(delays_ms[array_position(seqs, seq)], 0)
            END,
            awaited = CASE WHEN awaits THEN awaited ELSE NULL END,
            admission = admission & {ADMISSION_ORDERED},
            rank = @.unadmitted_rank(rank), -- Admitting the job had moved it ahead in the queue.
            rescued = false, -- It no longer matters whether an earlier worker died.
            failures = new_failures,
            crashes = new_crashes,
            releases = new_releases,
            stalls = new_stalls,
            snoozes = new_snoozes,
            suspensions = new_suspensions,
            snoozed_since = new_snoozed_since,
            snoozed_for = new_snoozed_for,
            due_since = new_due_since,
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING rank, available_at, seq,
            coalesce(length(body), 0) AS size,
            group_name IS NOT NULL AS has_group,
            available_at > now_ms AS is_delayed
    ), insert_ready AS (
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE NOT is_delayed
            AND NOT has_group
        ON CONFLICT DO NOTHING
    ), insert_delayed AS (
        INSERT INTO @.delayed (queue, rank, due, seq, size, has_group)
        SELECT queue_name, rank, available_at AS due, seq, size, has_group
        FROM updated
        WHERE is_delayed
        ON CONFLICT DO NOTHING
    )
    SELECT
        array_agg(seq) AS seqs,
        count(*) FILTER (WHERE NOT is_delayed) AS due_count,
        min(available_at) FILTER (WHERE is_delayed) AS next_due,
        array_agg(seq) FILTER (WHERE has_group AND NOT is_delayed) AS to_block
    INTO changed
    FROM updated;

    IF changed.to_block IS NOT NULL THEN
        PERFORM @.block_jobs(changed.to_block);
    END IF;

    IF changed.due_count > 0 THEN
        PERFORM @.notify_queue(queue_name, due_at => now_ms, now_ms => now_ms,
            job_count => changed.due_count);
    END IF;
    IF changed.next_due IS NOT NULL THEN
        PERFORM @.notify_queue(queue_name, due_at => changed.next_due, now_ms => now_ms);
    END IF;
    RETURN changed.seqs;
END $$;

-- Gives jobs a new payload and priority before their retry, as some frameworks do. With a
-- new_group, they also stop counting against the limits of the old one.
CREATE OR REPLACE FUNCTION @.edit_before_retry(
    seqs bigint[], new_header bytea, new_body bytea, new_rank bigint, new_group bytea
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF new_group IS NOT NULL THEN
        PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE});
    END IF;
    UPDATE @.job SET
        header = new_header,
        body = new_body,
        rank = new_rank,
        admission = CASE WHEN new_group IS NULL THEN admission ELSE 0 END,
        group_name = coalesce(new_group, group_name)
    WHERE seq = ANY (seqs);
END $$;

-- Puts each job back at its old position in `ready` or `rescued`.
CREATE OR REPLACE FUNCTION @.settle_requeue(
    queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    settled bigint[];
    any_rescued boolean;
BEGIN
    WITH updated AS (
        UPDATE @.job SET
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING rank, available_at, seq, coalesce(length(body), 0) AS size, rescued
    ), insert_ready AS (
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE NOT rescued
        ON CONFLICT DO NOTHING
    ), insert_rescued AS (
        INSERT INTO @.rescued (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE rescued
        ON CONFLICT DO NOTHING
    )
    SELECT array_agg(seq), bool_or(rescued) INTO settled, any_rescued FROM updated;

    -- Wake one worker per job. For rescued jobs, wake all (a NULL job_count), because the one
    -- that is chosen might not accept a rescued job at the moment.
    PERFORM @.notify_queue(queue_name, due_at => now_ms, now_ms => now_ms,
        job_count => CASE WHEN NOT any_rescued THEN cardinality(seqs) ELSE NULL END);
    RETURN settled;
END $$;

-- Makes the jobs wait for an admission. There are two cases:
-- - new_group is NULL. A job stays in its group. If it was admitted, it has already waited for its
--   turn. It keeps its flags here, so that block_jobs() puts it at the front of the group.
-- - Otherwise it moves to new_group. It loses its flags first, and so does not go to the front.
CREATE OR REPLACE FUNCTION @.settle_block(
    seqs bigint[], adds_detail boolean, new_group bytea
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    settled bigint[];
BEGIN
    IF new_group IS NOT NULL THEN
        PERFORM @.journal_changes(seqs, {JOB_EVENT_NONE});
    END IF;

    WITH updated AS (
        UPDATE @.job SET
            group_name = coalesce(new_group, group_name),
            admission = CASE WHEN new_group IS NULL THEN admission ELSE 0 END,
            rank = @.unadmitted_rank(rank), -- Admitting the job had moved it ahead in the queue.
            rescued = false, -- It no longer matters whether an earlier worker died.
            deliveries = @.increment(deliveries),
            fence = @.increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING seq
    )
    SELECT array_agg(seq) INTO settled FROM updated;

    PERFORM @.block_jobs(seqs);
    RETURN settled;
END $$;

-- ---- jobs that stay reserved --------------------------------------------------------------------

-- Stores the job's progress, releases its unique key, or tells its concurrency and rate limits that
-- it has started. Returns false if the worker has lost the reservation.
CREATE OR REPLACE FUNCTION @.update_reserved_job(
    worker_key int, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint, progress bytea
) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    all_flags CONSTANT int := ~0;
    successor_seq bigint;
BEGIN
    PERFORM FROM @.reserved
    WHERE seq = job_seq
        AND nonce = job_nonce
        AND worker + 0 = worker_key -- `+ 0` makes the planner use the index on seq.
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    CASE op
    WHEN {OP_PROGRESS} THEN
        -- Until the job is done, the column `result` holds its progress.
        INSERT INTO @.job_detail (seq, history, result)
        VALUES (job_seq, '{}', progress)
        ON CONFLICT (seq) DO UPDATE SET result = excluded.result;
        UPDATE @.job SET has_detail = true WHERE seq = job_seq AND NOT has_detail;

    WHEN {OP_FREE_KEY} THEN
        UPDATE @.job SET predecessor = {KEY_RELEASED}
        WHERE seq = job_seq
            AND predecessor IS NULL
        RETURNING successor INTO successor_seq;
        IF successor_seq IS NOT NULL THEN
            PERFORM @.promote_successors(ARRAY[job_seq], ARRAY[successor_seq], now_ms);
        END IF;

    WHEN {OP_STARTED} THEN
        -- journal_changes() returns false if the job has the flag already, or has no limits.
        IF @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE},
            kept_flags => all_flags, added_flags => {ADMISSION_STARTED})
        THEN
            UPDATE @.job SET admission = admission | {ADMISSION_STARTED} WHERE seq = job_seq;
        END IF;
    END CASE;
    RETURN true;
END $$;
