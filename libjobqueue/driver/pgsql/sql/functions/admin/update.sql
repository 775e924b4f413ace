-- SPDX-License-Identifier: MIT
--
-- Retries dead jobs, deletes jobs, or runs delayed jobs now. Maintenance can move a job's entry
-- even while its row in `job` is locked here.

-- Returns one result per id. jobq_update_params describes the parameters and the results.
CREATE OR REPLACE FUNCTION @.update_jobs(
    ids text[],
    action bigint,
    states bigint,
    only_plain boolean,
    dry_run boolean,
    fresh boolean,
    fences bigint[],
    new_header bytea, new_body bytea, history_entry bytea
) RETURNS SETOF int LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    -- One element per id, which is NULL if the job is missing or a worker has it.
    seqs bigint[] := @.lock_unreserved_jobs(ids);
    now_ms bigint := @.now_ms();
    results int[] := array_fill({ENOTFOUND}, ARRAY[cardinality(ids)]);
    to_delete bigint[];
    not_deleted bigint[];
    job record;
BEGIN
    FOR job IN
        SELECT request.i, j.seq, j.unique_key, j.available_at,
            CASE
                WHEN only_plain AND (j.journaled OR j.has_attachments) THEN {EPENDING}
                WHEN action = {UPDATE_DELETE} THEN 0
                WHEN j.keep_until <= now_ms THEN {ELIMIT}
                WHEN j.state = {LIVE} AND @.is_successor(j.predecessor) THEN {EEXISTS}
                WHEN j.state = {LIVE} AND j.awaited IS NOT NULL THEN {EINVAL}
                WHEN j.state = {DEAD} AND @.key_has_owner(j.queue, j.unique_key) THEN {EEXISTS}
                ELSE 0
            END AS result
        FROM unnest(seqs) WITH ORDINALITY request(seq, i),
            LATERAL (SELECT * FROM @.job WHERE seq = request.seq OFFSET 0) j
        WHERE (states & (1 << {unreserved_state})) <> 0
            AND coalesce(j.fence, 0) <= fences[request.i]
    LOOP
        results[job.i] := job.result;
        CONTINUE WHEN job.result <> 0 OR dry_run;

        IF action = {UPDATE_DELETE} THEN
            to_delete := to_delete || job.seq;
        ELSIF action = {UPDATE_RUN_NOW} THEN
            results[job.i] := @.edit_and_run_now(
                job.seq, job.available_at, now_ms, new_header, new_body, history_entry);
        ELSIF job.unique_key IS NULL AND new_body IS NULL THEN
            -- A simple retry, which does not need the subtransaction of edit_and_retry().
            PERFORM @.retry_dead(job.seq, now_ms, fresh);
        ELSE
            results[job.i] := @.edit_and_retry(
                job.seq, now_ms, fresh, new_header, new_body, history_entry);
        END IF;
    END LOOP;

    -- The deletion misses a job that maintenance is just moving from `delayed` to `ready`, so it is
    -- tried twice.
    not_deleted := @.delete_unreserved(to_delete);
    not_deleted := @.delete_unreserved(not_deleted);

    RETURN QUERY
    SELECT CASE WHEN seq = ANY (not_deleted) THEN {ENOTFOUND} ELSE result END
    FROM unnest(seqs, results) outcome(seq, result);

    -- An id may be missing because an earlier call retried or deleted its job, and that commit may
    -- not have reached the synchronous standbys. Do not answer until it has reached them.
    IF NOT dry_run THEN
        PERFORM @.await_standbys();
    END IF;
END $$;

-- Ends the delay of a job that is due at due_at, after an optional edit. Returns 0 or ENOTFOUND.
CREATE OR REPLACE FUNCTION @.edit_and_run_now(
    job_seq bigint, due_at bigint, now_ms bigint,
    new_header bytea, new_body bytea, history_entry bytea
) RETURNS int LANGUAGE plpgsql AS $$
BEGIN
    IF new_body IS NOT NULL THEN
        UPDATE @.delayed SET size = length(new_body)
        WHERE NOT is_successor
            AND due = due_at
            AND seq = job_seq;
        IF NOT FOUND THEN
            -- The job has just become due, and a worker may have the old payload.
            RETURN {ENOTFOUND};
        END IF;
        PERFORM @.edit_job(job_seq, new_header, new_body, history_entry);
    END IF;
    PERFORM @.end_delay(job_seq, due_at, now_ms);
    RETURN 0;
END $$;

-- Retries a dead job after an optional edit, and returns 0. If a concurrent push or an earlier job
-- of the same request has taken its unique key, this changes nothing and returns EEXISTS.
CREATE OR REPLACE FUNCTION @.edit_and_retry(
    job_seq bigint, now_ms bigint, fresh boolean,
    new_header bytea, new_body bytea, history_entry bytea
) RETURNS int LANGUAGE plpgsql AS $$
BEGIN
    PERFORM @.edit_job(job_seq, new_header, new_body, history_entry);
    PERFORM @.retry_dead(job_seq, now_ms, fresh);
    RETURN 0;
EXCEPTION WHEN unique_violation THEN
    RETURN {EEXISTS};
END $$;

-- Replaces a job's payload and records that in its history, unless new_body is NULL.
CREATE OR REPLACE FUNCTION @.edit_job(
    job_seq bigint, new_header bytea, new_body bytea, history_entry bytea
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF new_body IS NOT NULL THEN
        UPDATE @.job SET
            header = new_header,
            body = new_body,
            has_detail = true
        WHERE seq = job_seq;
        PERFORM @.append_history(ARRAY[job_seq], ARRAY[history_entry]);
    END IF;
END $$;

-- Gives a locked dead job a new start. `fresh` deletes its attachments.
CREATE OR REPLACE FUNCTION @.retry_dead(job_seq bigint, now_ms bigint, fresh boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    needs_round boolean := @.journal_changes(ARRAY[job_seq], {JOB_EVENT_RETRIED});
    job record;
BEGIN
    -- A cancelled job occupies capacity again.
    PERFORM @.free_capacity(queue, -1)
    FROM @.job
    WHERE seq = job_seq
        AND reason = {REASON_CANCELLED};

    UPDATE @.job j SET
        state = {LIVE},
        -- A job that was cancelled before it started keeps a due time that is still ahead.
        available_at = CASE
            WHEN reason = {REASON_CANCELLED}
                AND coalesce(greatest(failures, crashes, releases, suspensions), 0) = 0
                THEN greatest(available_at, now_ms)
            ELSE now_ms
        END,
        deadline_base = now_ms, -- Relative deadlines count from this time.
        -- Restore the rank and the group with which the job was pushed. It must pass its limits
        -- again.
        rank = @.unadmitted_rank(rank),
        group_name = {group_without_suffix},
        -- The job owns its unique key again, and no other job waits for it.
        predecessor = NULL,
        successor = NULL,
        -- Reset all that its attempts and its end have left.
        reason = 0,
        died_at = NULL,
        keep_until = NULL,
        rescued = false,
        deliveries = NULL,
        failures = NULL,
        crashes = NULL,
        releases = NULL,
        stalls = NULL,
        snoozes = NULL,
        suspensions = NULL,
        snoozed_since = NULL,
        snoozed_for = NULL,
        due_since = NULL,
        awaited = NULL
    WHERE seq = job_seq
    RETURNING queue, rank, available_at, length(body) AS size, group_name, has_attachments INTO job;

    IF fresh AND job.has_attachments THEN
        PERFORM @.delete_attachments(job.queue, job_seq);
        UPDATE @.job SET has_attachments = false WHERE seq = job_seq;
    END IF;

    PERFORM @.add_entry(job_seq, job.queue, job.rank,
        due_at => job.available_at,
        body_size => job.size,
        now_ms => now_ms,
        needs_admission => job.group_name IS NOT NULL);
    PERFORM @.notify_queue(job.queue,
        due_at => CASE WHEN needs_round THEN now_ms ELSE job.available_at END, now_ms => now_ms);
END $$;

-- ---- deleting -----------------------------------------------------------------------------------

-- Deletes jobs whose rows in `job` the caller has locked. A worker can still reserve such a job,
-- because it takes only the entry. A waiting job whose entry is gone is therefore not deleted, and
-- is returned in `kept`.
CREATE OR REPLACE FUNCTION @.delete_unreserved(seqs bigint[], OUT kept bigint[])
LANGUAGE plpgsql AS $$
DECLARE
    batch record;
    deletable bigint[];
    job_event int;
BEGIN
    FOR batch IN
        SELECT queue, state, array_agg(seq) AS seqs
        FROM @.job
        WHERE seq = ANY (seqs)
        GROUP BY queue, state
    LOOP
        CASE batch.state
        WHEN {LIVE} THEN
            deletable := @.remove_entries(VARIADIC batch.seqs);
            job_event := {JOB_EVENT_CLEARED};
        WHEN {DEAD} THEN
            deletable := batch.seqs;
            job_event := {JOB_EVENT_DEAD_DELETED};
        ELSE
            deletable := batch.seqs;
            job_event := {JOB_EVENT_NONE};
        END CASE;

        kept := kept || ARRAY(SELECT unnest(batch.seqs) EXCEPT SELECT unnest(deletable));
        PERFORM @.discard_jobs(batch.queue, deletable, job_event);
    END LOOP;
END $$;

-- Deletes jobs of one queue and does the bookkeeping. The caller has removed their entries. All
-- jobs have the same state, which job_event tells:
-- - JOB_EVENT_CLEARED: waiting
-- - JOB_EVENT_DEAD_DELETED: dead
-- - JOB_EVENT_NONE: done
CREATE OR REPLACE FUNCTION @.discard_jobs(queue_name text, seqs bigint[], job_event int)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
BEGIN
    -- Wake a worker for the round.
    IF @.journal_changes(seqs, job_event) THEN
        PERFORM @.notify_queue(queue_name, due_at => now_ms, now_ms => now_ms);
    END IF;

    -- Done and cancelled jobs occupy no capacity.
    PERFORM @.free_capacity(queue_name, CASE job_event
        WHEN {JOB_EVENT_NONE} THEN 0
        WHEN {JOB_EVENT_CLEARED} THEN cardinality(seqs)
        ELSE (SELECT count(*) FROM @.job WHERE seq = ANY (seqs) AND reason <> {REASON_CANCELLED})
    END);

    PERFORM @.delete_jobs(seqs, now_ms);
END $$;
