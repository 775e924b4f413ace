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
