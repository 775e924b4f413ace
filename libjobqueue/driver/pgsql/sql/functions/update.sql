-- SPDX-License-Identifier: MIT
--
-- An operator's actions on jobs that are given by id: retry a dead job, delete a job, or run a
-- delayed job now. update.c calls update_jobs(), at the end of this file.
--
-- A waiting job has a row in `job`, whose primary key is `seq`, and an entry: a row in the table of
-- its state, which is ready, delayed, blocked (waiting for a limit) or rescued (ready again after
-- its worker's lease expired).
--
-- Retrying or deleting a job involves two kinds of bookkeeping:
-- - journal_changes() logs the event if a limit or a flow (chain, batch or graph) counts the job.
-- - free_capacity(queue, n) makes room for n more jobs in a queue that has a maximum size. Waiting
--   and dead jobs occupy capacity. Done jobs and cancelled dead jobs do not.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Makes a dead job ready or blocked, with reset counters. `fresh` deletes its attachments, the
-- saved steps and signals, so that its handler starts from the beginning.
CREATE OR REPLACE FUNCTION @.retry_dead(job_seq bigint, now_ms bigint, fresh boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    PERFORM @.journal_changes(ARRAY[job_seq], {JOB_EVENT_RETRIED});
    -- A cancelled job occupies capacity again, hence the negative amount.
    PERFORM @.free_capacity(j.queue, -1) FROM @.job j
    WHERE j.seq = job_seq AND j.reason = {REASON_CANCELLED};
    UPDATE @.job j SET
        state = {LIVE}, reason = 0, died_at = NULL, keep_until = NULL, rescued = false,
        -- The job must pass its limits anew, so this reverts what they have changed: they clear the
        -- lowest bit of the sort key `rank` to move a job ahead, and may add a suffix to its group.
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
    IF @.journal_changes(seqs, job_event) THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms);
    END IF;
    PERFORM @.free_capacity(queue_name, CASE job_event
        WHEN {JOB_EVENT_NONE} THEN 0 WHEN {JOB_EVENT_CLEARED} THEN cardinality(seqs)
        ELSE (SELECT count(*) FROM @.job j
            WHERE j.seq = ANY (seqs) AND j.reason <> {REASON_CANCELLED}) END);
    PERFORM @.delete_jobs(seqs, now_ms);
END $$;

-- Deletes jobs whose rows in `job` the caller has locked. A worker can still reserve such a job,
-- because it takes only the entry. A waiting job whose entry is gone is therefore not deleted, and
-- is returned in `kept`.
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

-- Applies UPDATE_RETRY, UPDATE_DELETE or UPDATE_RUN_NOW. The loop's query decides whether the
-- action is allowed for each job, and the loop's body applies it. Deletions are collected and done
-- together at the end.
--
-- - states: a bit mask of the states that a job may be in. The fragment unreserved_state computes
--   the state of j.
-- - fences: each job's total number of deliveries (`fence`) when the caller read the job.
-- - only_plain: skip the jobs of flows (`journaled`) and those with attachments. The caller has to
--   prepare their deletion, and then calls again.
-- - new_header, new_body: a new payload for the job that is retried or run, or NULL.
--
-- Returns one result per id:
-- - 0: the action was applied, or with dry_run would have been.
-- - ENOTFOUND: the job is missing, is in another state, or has run since the caller read it.
-- - EPENDING: the job was skipped because of only_plain.
-- - ELIMIT: the job's retention has ended.
-- - EEXISTS: another job owns the unique key. A job that waits for the key is a "successor" of the
--   owner, its "predecessor".
-- - EINVAL: the job's handler is waiting (`awaited`), for example for a signal.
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
            -- The action is UPDATE_RETRY. A job without a unique key cannot conflict, so this
            -- avoids the EXCEPTION block of the next branch, which costs a subtransaction.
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
