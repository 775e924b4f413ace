-- SPDX-License-Identifier: MIT
--
-- Applies settlements, the outcomes that a worker reports for its reserved jobs: done, dead, retry,
-- requeue (return to the old position) or block (wait for a concurrency or rate limit).
--
-- A settlement is accepted only if the worker still has the reservation: a row in `reserved`
-- with the job's primary key `seq` and the `nonce`, a random number per fetch.
--
-- Limits, chains and batches are not updated here. journal_changes() appends an event to the
-- journal, a table that workers process later. For a job that uses none of them, it does nothing.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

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
--   the others                         retry, block: see settle_retry.sql and settle_requeue.sql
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
    -- The jobs that step 2 has updated: all accepted ones, unless a row was deleted manually.
    settled bigint[];
    -- What step 2 has found out about jobs that are now done or dead.
    ended_ids text[];
    successors bigint[];
    with_attachments bigint[];
    cancelled_count bigint;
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
    CASE op
    WHEN {OP_DONE} THEN
        -- Free the jobs' share of their limits, and let their chains and batches continue. This
        -- reads that share from job.admission, so it comes before the UPDATE.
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
        SELECT array_agg(u.seq), array_agg(u.id),
            array_agg(u.successor) FILTER (WHERE u.successor IS NOT NULL),
            array_agg(u.seq) FILTER (WHERE u.has_attachments)
        INTO settled, ended_ids, successors, with_attachments FROM updated u;
        IF drop_body AND with_attachments IS NOT NULL THEN
            PERFORM @.delete_attachments(queue_name, s) FROM unnest(with_attachments) s;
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
        SELECT array_agg(u.seq), array_agg(u.id),
            array_agg(u.successor) FILTER (WHERE u.successor IS NOT NULL),
            count(*) FILTER (WHERE u.reason = {REASON_CANCELLED})
        INTO settled, ended_ids, successors, cancelled_count FROM updated u;
        -- Dead jobs still count towards the queue's maximum size, unless they were cancelled.
        IF cancelled_count > 0 THEN
            PERFORM @.free_capacity(queue_name, cancelled_count);
        END IF;

    WHEN {OP_RETRY} THEN
        IF new_body IS NOT NULL THEN
            PERFORM @.edit_before_retry(seqs, new_header, new_body, new_rank, new_group);
        END IF;
        settled := @.settle_retry(queue_name, seqs, adds_detail, now_ms, delays_ms, awaits,
            new_failures, new_crashes, new_releases, new_stalls, new_snoozes, new_suspensions,
            new_snoozed_since, new_snoozed_for);

    WHEN {OP_REQUEUE} THEN
        settled := @.settle_requeue(queue_name, seqs, adds_detail, now_ms);

    WHEN {OP_BLOCK} THEN
        settled := @.settle_block(seqs, adds_detail, new_group);
    END CASE;

    -- Step 3: store the details, which are each job's history entry, error and result.
    IF adds_detail THEN
        PERFORM @.append_history(seqs, history_entries, errors, results);
        -- Leave no details behind for jobs that no longer exist.
        IF cardinality(settled) IS DISTINCT FROM cardinality(seqs) THEN
            DELETE FROM @.job_detail d
            WHERE d.seq = ANY (seqs) AND d.seq <> ALL (coalesce(settled, '{}'));
        END IF;
    END IF;

    -- Step 4: wake the clients that wait for ended jobs, and pass each job's unique key to the
    -- duplicate that waits for it (its successor).
    IF op IN ({OP_DONE}, {OP_DEAD}) THEN
        PERFORM @.notify_jobs_ended(ended_ids, now_ms);
        IF successors IS NOT NULL THEN
            PERFORM @.promote_successors(seqs, successors, now_ms);
        END IF;
    END IF;
    RETURN settled;
END $$;

-- Returns the elements of `items` that belong to the wanted jobs. `items` has one element per
-- element of `seqs`: the items [a, b, c] of the jobs [7, 8, 9] give [a, c] for the jobs [7, 9]. If
-- a job occurs twice, its first element counts.
CREATE OR REPLACE FUNCTION @.items_of_jobs(items anyarray, seqs bigint[], wanted bigint[])
RETURNS anyarray LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY(SELECT items[array_position(seqs, w)] FROM unnest(wanted) w)
$$;
