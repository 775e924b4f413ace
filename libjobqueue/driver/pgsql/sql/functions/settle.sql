-- SPDX-License-Identifier: MIT
--
-- Applies settlements. One is accepted only if the worker still has the reservation.
--
-- exchange() calls complete_many() for done jobs that are only deleted, and settle_many() for the
-- rest. That passes each series to settle_series(), which calls the function for its outcome.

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
            new_snoozed_since, new_snoozed_for);
        settled := ended.settled;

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
