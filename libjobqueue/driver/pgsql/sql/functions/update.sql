-- SPDX-License-Identifier: MIT
--
-- An operator's actions on jobs that are given by id: retry a dead job, delete a job, or run a
-- delayed job now. update.c calls update_jobs(), at the end of this file.
--
-- A waiting job has a row in `job`, whose primary key is `seq`, and an entry: a row in the table of
-- its state, which is ready, delayed, blocked (waiting for a limit) or rescued (ready again after
-- its worker's lease expired). The journal is the table through which limits and flows (chains,
-- batches and graphs) learn of job events. Attachments are named values that are stored with a job,
-- such as the saved results of its handler's steps.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Makes a dead job ready or blocked, with reset counters. `fresh` deletes its attachments.
CREATE OR REPLACE FUNCTION @.retry_dead(job_seq bigint, now_ms bigint, fresh boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_RETRIED});
    -- Unlike other dead jobs, a cancelled one did not count against the capacity. Add it back.
    PERFORM @.free_capacity(j.queue, -1) FROM @.job j
    WHERE j.seq = job_seq AND j.reason = {REASON_CANCELLED};
    UPDATE @.job j SET
        state = {LIVE}, reason = 0, died_at = NULL, keep_until = NULL, rescued = false,
        -- The job must pass its limits anew, so it returns to the sort key and the group with which
        -- it was pushed.
        rank = j.rank | 1, group_name = {group_without_suffix},
        deadline_base = now_ms, available_at = now_ms, predecessor = NULL, successor = NULL,
        deliveries = NULL, failures = NULL, crashes = NULL, releases = NULL, stalls = NULL,
        snoozes = NULL, snoozed_since = NULL, snoozed_for = NULL, suspensions = NULL, awaited = NULL
    WHERE j.seq = job_seq
    RETURNING j.queue, j.rank, length(j.body) AS size, j.group_name, j.has_attachments INTO job;
    IF fresh AND job.has_attachments THEN
        PERFORM @.delete_attachments(job.queue, job_seq);
        UPDATE @.job j SET has_attachments = false WHERE j.seq = job_seq;
    END IF;
    PERFORM @.add_entry(
        job_seq, job.queue, job.rank, now_ms, job.size, now_ms, job.group_name IS NOT NULL);
    PERFORM @.notify_queue(job.queue, now_ms, now_ms);
END $$;

-- Deletes jobs of one queue that have no entry, writes job_event to the journal where needed, and
-- frees their capacity. job_event also tells what the jobs were:
-- - JOB_EVENT_CLEARED: waiting jobs, which all occupied capacity.
-- - JOB_EVENT_DEAD_DELETED: dead jobs, which did unless they were cancelled.
-- - JOB_EVENT_NONE: done jobs, which did not.
CREATE OR REPLACE FUNCTION @.discard_jobs(queue_name text, seqs bigint[], job_event int)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
BEGIN
    IF @.journal_changes(seqs, job_event) THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms);
    END IF;
    PERFORM @.free_capacity(queue_name, CASE job_event
        WHEN {JOB_EVENT_NONE} THEN 0 WHEN {JOB_EVENT_CLEARED} THEN cardinality(seqs)
        ELSE (SELECT count(*) FROM @.job j
            WHERE j.seq = ANY (seqs) AND j.reason <> {REASON_CANCELLED}) END);
    PERFORM @.delete_jobs(seqs, now_ms);
END $$;

-- Deletes locked jobs. Returns those that it could not delete, because a worker has just reserved
-- them, which needs no lock on the job.
CREATE OR REPLACE FUNCTION @.delete_unreserved(seqs bigint[], OUT kept bigint[])
LANGUAGE plpgsql AS $$
DECLARE
    part record;
    removed bigint[];
BEGIN
    FOR part IN SELECT j.queue, j.state, array_agg(j.seq) AS seqs FROM @.job j
        WHERE j.seq = ANY (seqs) GROUP BY 1, 2
    LOOP
        removed := CASE part.state WHEN {LIVE} THEN @.remove_entries(VARIADIC part.seqs)
            ELSE part.seqs END;
        kept := kept || ARRAY(SELECT unnest(part.seqs) EXCEPT SELECT unnest(removed));
        PERFORM @.discard_jobs(part.queue, removed, CASE part.state
            WHEN {LIVE} THEN {JOB_EVENT_CLEARED} WHEN {DEAD} THEN {JOB_EVENT_DEAD_DELETED}
            ELSE {JOB_EVENT_NONE} END);
    END LOOP;
END $$;

-- Replaces a job's payload and records that in its history, unless new_body is NULL.
CREATE OR REPLACE FUNCTION @.edit_job(
    job_seq bigint, new_header bytea, new_body bytea, history_entry bytea
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF new_body IS NOT NULL THEN
        UPDATE @.job j SET header = new_header, body = new_body, has_detail = true
        WHERE j.seq = job_seq;
        PERFORM @.append_history(ARRAY[job_seq], ARRAY[history_entry]);
    END IF;
END $$;

-- Applies UPDATE_RETRY, UPDATE_DELETE or UPDATE_RUN_NOW. With a new_body, a job that will run also
-- gets that payload. Returns one result per id:
-- - 0: the action was applied, or with dry_run would have been.
-- - ENOTFOUND: the job's state is not in the bit mask `states`, or the job has run since the caller
--   read its delivery count (`fences`).
-- - EPENDING: only_plain is set, and the job is a member of a flow or has attachments.
-- - ELIMIT: its retention has ended.
-- - EEXISTS: another job owns its unique key.
-- - EINVAL: it waits for an attachment, such as a signal.
CREATE OR REPLACE FUNCTION @.update_jobs(
    ids text[], action bigint, states bigint, only_plain boolean, dry_run boolean, fresh boolean,
    fences bigint[], new_header bytea, new_body bytea, history_entry bytea
) RETURNS SETOF int LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    seqs bigint[] := @.lock_unreserved_jobs(ids);
    now_ms bigint := @.now_ms();
    results int[] := array_fill({ENOTFOUND}, ARRAY[cardinality(ids)]);
    to_delete bigint[];
    not_deleted bigint[];
    job record;
BEGIN
    FOR job IN
        SELECT u.i, j.seq, j.unique_key, j.available_at, CASE
            WHEN only_plain AND (j.journaled OR j.has_attachments) THEN {EPENDING}
            WHEN action = {UPDATE_DELETE} THEN 0
            WHEN j.keep_until <= now_ms THEN {ELIMIT}
            WHEN j.state = {LIVE} AND @.is_successor(j.predecessor) THEN {EEXISTS}
            WHEN j.state = {LIVE} AND j.awaited IS NOT NULL THEN {EINVAL}
            WHEN j.state = {DEAD} AND @.key_has_owner(j.queue, j.unique_key) THEN {EEXISTS}
            ELSE 0 END AS result
        FROM unnest(seqs) WITH ORDINALITY u(seq, i),
            LATERAL (SELECT * FROM @.job x WHERE x.seq = u.seq OFFSET 0) j
        WHERE states & (1 << {unreserved_state}) <> 0 AND coalesce(j.fence, 0) <= fences[u.i]
    LOOP
        results[job.i] := job.result;
        CONTINUE WHEN job.result <> 0 OR dry_run;

        IF action = {UPDATE_DELETE} THEN
            to_delete := to_delete || job.seq;
        ELSIF action = {UPDATE_RUN_NOW} THEN
            IF new_body IS NOT NULL THEN
                UPDATE @.delayed d SET size = length(new_body)
                WHERE NOT d.is_successor AND d.due = job.available_at AND d.seq = job.seq;
                IF NOT FOUND THEN -- It has just become due, and a worker may have the old payload.
                    results[job.i] := {ENOTFOUND};
                    CONTINUE;
                END IF;
                PERFORM @.edit_job(job.seq, new_header, new_body, history_entry);
            END IF;
            PERFORM @.end_delay(job.seq, job.available_at, now_ms);
        ELSIF job.unique_key IS NULL AND new_body IS NULL THEN
            -- The action is UPDATE_RETRY. Without a key it cannot conflict, so it is spared the
            -- subtransaction of the next branch.
            PERFORM @.retry_dead(job.seq, now_ms, fresh);
        ELSE
            BEGIN
                PERFORM @.edit_job(job.seq, new_header, new_body, history_entry);
                PERFORM @.retry_dead(job.seq, now_ms, fresh);
            EXCEPTION WHEN unique_violation THEN
                -- A concurrent push or an earlier job of this call took the key.
                results[job.i] := {EEXISTS};
            END;
        END IF;
    END LOOP;

    -- The deletion misses a job that maintenance is just moving from `delayed` to `ready`, so it is
    -- tried twice.
    not_deleted := @.delete_unreserved(to_delete);
    not_deleted := @.delete_unreserved(not_deleted);
    RETURN QUERY SELECT CASE WHEN u.seq = ANY (not_deleted) THEN {ENOTFOUND} ELSE u.result END
    FROM unnest(seqs, results) u(seq, result);
    -- An id may be missing because an earlier call retried or deleted its job, and that commit may
    -- not have reached the synchronous standbys. Do not answer until it has reached them.
    IF NOT dry_run THEN
        PERFORM @.await_standbys();
    END IF;
END $$;
