

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

CREATE SCHEMA jobqueue;

CREATE FUNCTION jobqueue.jobqueue_acknowledge_wakeups(wakeups text[], listener_key bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    wakeup text;
    chosen_key bigint;
BEGIN
    FOREACH wakeup IN ARRAY wakeups LOOP
        PERFORM "jobqueue".jobqueue_notify('a' || wakeup);
        chosen_key := split_part(wakeup, ' ', 1);
        IF chosen_key NOT IN (0 /* nobody */, listener_key) THEN

            UPDATE "jobqueue".jobqueue_listener AS listener
            SET busy = true
            WHERE listener.ctid = ANY (ARRAY(
                SELECT candidate.ctid
                FROM "jobqueue".jobqueue_listener AS candidate
                WHERE candidate.key = chosen_key
                    AND NOT candidate.busy
                FOR UPDATE SKIP LOCKED
            ));
        END IF;
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_add_activity(queues text[], labels bytea[], all_data bytea[], numbers bigint[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    SET LOCAL synchronous_commit = off;
    INSERT INTO "jobqueue".jobqueue_activity AS stored (
        kind, at, weight, sum1, sum2, sum3, sum4, peak, queue, label, data
    )
    SELECT
        numbers[base + 1] AS kind,
        numbers[base + 2] AS at,
        numbers[base + 3] AS weight,
        numbers[base + 4] AS sum1,
        numbers[base + 5] AS sum2,
        numbers[base + 6] AS sum3,
        numbers[base + 7] AS sum4,
        numbers[base + 8] AS peak,
        entry.queue,
        entry.label,
        entry.data
    FROM (
        SELECT given.*, (given.i - 1) * 8 AS base
        FROM unnest(queues, labels, all_data) WITH ORDINALITY AS given(queue, label, data, i)
    ) AS entry
    ON CONFLICT (kind, queue, at, label) DO UPDATE
    SET
        sum1 = stored.sum1 + excluded.sum1,
        sum2 = stored.sum2 + excluded.sum2,
        sum3 = stored.sum3 + excluded.sum3,
        sum4 = stored.sum4 + excluded.sum4,
        peak = greatest(stored.peak, excluded.peak),
        data = excluded.data;
END $$;

CREATE FUNCTION jobqueue.jobqueue_add_entry(job_seq bigint, job_queue text, job_rank smallint, due_at bigint, body_size integer, now_ms bigint, needs_admission boolean, successor boolean DEFAULT false) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF successor OR due_at > now_ms THEN
        INSERT INTO "jobqueue".jobqueue_delayed (queue, rank, due, seq, size, has_group, is_successor)
        VALUES (job_queue, job_rank, due_at, job_seq, coalesce(body_size, 0), needs_admission,
            successor)
        ON CONFLICT DO NOTHING;
    ELSIF needs_admission THEN
        PERFORM "jobqueue".jobqueue_block_jobs(ARRAY[job_seq]);
    ELSE
        INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
        VALUES (job_queue, job_rank, due_at, job_seq, coalesce(body_size, 0))
        ON CONFLICT DO NOTHING;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_add_message(queue_name text, job_id text, message bytea, may_notify boolean, OUT id text, OUT result text) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    INSERT INTO "jobqueue".jobqueue_journal (queue, kind, id, mark, data)
    VALUES (
        queue_name,
        3,
        job_id,
        "jobqueue".jobqueue_now_ms(), -- `mark` tells the worker when the message was written.
        message);
    PERFORM "jobqueue".jobqueue_notify_queue(queue_name, due_at => 0, now_ms => "jobqueue".jobqueue_now_ms(),
        always => true, is_push => true)
    WHERE may_notify;
    id := job_id;
    result := 'stored';
END $$;

CREATE FUNCTION jobqueue.jobqueue_add_successor(owner_seq bigint, job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, job_dedup_ms bigint, now_ms bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    new_seq bigint;
BEGIN
    INSERT INTO "jobqueue".jobqueue_job (queue, rank, version, available_at, enqueued_at, id, name, unique_key,
        header, body, group_name, tracked, dedup_ms, predecessor)
    SELECT
        job_queue AS queue,
        job_rank AS rank,
        job_version AS version,
        due_at AS available_at,
        now_ms AS enqueued_at,
        job_id AS id,
        job_name AS name,
        key AS unique_key,
        job_header AS header,
        job_body AS body,
        job_group AS group_name,
        is_tracked AS tracked,
        job_dedup_ms AS dedup_ms,
        owner_seq AS predecessor
    ON CONFLICT DO NOTHING
    RETURNING seq INTO new_seq;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    UPDATE "jobqueue".jobqueue_job SET
        successor = new_seq,
        has_detail = true -- Makes the code that deletes the owner look for a successor.
    WHERE seq = owner_seq;

    PERFORM "jobqueue".jobqueue_add_entry(new_seq, job_queue, job_rank, due_at, length(job_body), now_ms,
        needs_admission => job_group IS NOT NULL,
        successor => true);
    RETURN true;
END $$;

CREATE FUNCTION jobqueue.jobqueue_admit(queue_name text, group_names bytea[], counts bigint[], marks bigint[], admissions bigint[], OUT admitted_count bigint, OUT recount_groups bytea[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE

    now_ms bigint := "jobqueue".jobqueue_now_ms();
    batch record;
BEGIN
    admitted_count := 0;

    FOR batch IN

        WITH chosen AS MATERIALIZED (
            SELECT request.*, head.seqs, head.row_ids, request.wanted - head.job_count AS missing
            FROM
                unnest(group_names, counts, marks, admissions)
                    AS request(group_name, wanted, mark, flags),
                LATERAL (
                    SELECT
                        array_agg(locked.seq) AS seqs,
                        array_agg(locked.row_id) AS row_ids,
                        count(*) AS job_count
                    FROM (

                        SELECT waiting.*
                        FROM "jobqueue".jobqueue_scan_blocked(
                            queue_name,
                            request.group_name,
                            max_rows => CASE
                                WHEN request.flags & 2 <> 0 THEN request.wanted
                            END
                        ) AS waiting

                        WHERE
                            EXISTS (
                                SELECT FROM "jobqueue".jobqueue_job AS job
                                WHERE job.seq = waiting.seq
                                    AND job.state = 0
                                    AND job.available_at = waiting.available_at
                                FOR NO KEY UPDATE SKIP LOCKED
                            )
                            AND EXISTS (
                                SELECT FROM "jobqueue".jobqueue_blocked AS blocked
                                WHERE blocked.ctid = waiting.row_id
                                FOR UPDATE SKIP LOCKED
                            )
                        LIMIT request.wanted
                    ) AS locked
                ) AS head
        ), deleted AS (
            DELETE FROM "jobqueue".jobqueue_blocked AS blocked
            WHERE blocked.ctid = ANY (ARRAY(SELECT unnest(chosen.row_ids) FROM chosen))
        ), shortfalls AS (
            INSERT INTO "jobqueue".jobqueue_journal (queue, kind, group_name, job_count, mark, old_admission)
            SELECT
                queue_name AS queue,
                2 AS kind,
                chosen.group_name,
                chosen.missing AS job_count,
                chosen.mark,
                chosen.flags AS old_admission
            FROM chosen
            WHERE chosen.missing > 0
        )
        SELECT
            outcome.flags,
            array_remove(array_agg(admitted.seq), NULL) AS seqs,
            array_agg(outcome.group_name) FILTER (WHERE outcome.has_skipped_jobs)
                AS groups_to_recount
        FROM (

            SELECT
                chosen.*,
                chosen.missing > 0
                    AND EXISTS (
                        SELECT FROM "jobqueue".jobqueue_scan_blocked(queue_name, chosen.group_name, max_rows => NULL)
                        OFFSET chosen.wanted - chosen.missing
                    ) AS has_skipped_jobs
            FROM chosen
            OFFSET 0
        ) AS outcome
        LEFT JOIN unnest(outcome.seqs) AS admitted(seq) ON true
        GROUP BY outcome.flags
    LOOP

        WITH updated AS (
            UPDATE "jobqueue".jobqueue_job AS job
            SET
                admission = batch.flags,
                rank = job.rank & ~1,
                due_since = coalesce(nullif(job.due_since, 0), job.available_at),
                available_at = now_ms
            WHERE job.seq = ANY (batch.seqs)
            RETURNING
                job.queue,
                job.rank,
                job.available_at,
                job.seq,
                coalesce(length(job.body), 0) AS size
        )
        INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
        SELECT *
        FROM updated
        ON CONFLICT DO NOTHING;
        admitted_count := admitted_count + cardinality(batch.seqs);
        recount_groups := recount_groups || batch.groups_to_recount;
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_advance_scan_epoch(queues text[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO "jobqueue".jobqueue_scan_epoch AS existing (queue, txid, epoch)
    SELECT
        queue_name,
        coalesce(
            (SELECT txid FROM "jobqueue".jobqueue_scan_epoch WHERE queue = queue_name LIMIT 1 FOR UPDATE SKIP LOCKED),
            txid_current()
        ) AS txid,
        1 AS epoch
    FROM (SELECT DISTINCT unnest(queues) AS queue_name) names
    ON CONFLICT (queue, txid) DO UPDATE SET epoch = existing.epoch + 1;
END $$;

CREATE FUNCTION jobqueue.jobqueue_append_history(seqs bigint[], entries bytea[], errors bytea[] DEFAULT NULL::bytea[], results bytea[] DEFAULT NULL::bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO "jobqueue".jobqueue_job_detail AS stored (seq, error, history, result)
    SELECT given.seq, given.error, array_remove(ARRAY[given.entry], NULL) AS history, given.result
    FROM (
        SELECT
            unnest(seqs) AS seq,
            unnest(entries) AS entry,
            unnest(errors) AS error,
            unnest(results) AS result
    ) AS given
    WHERE num_nonnulls(given.entry, given.error, given.result) > 0
    ON CONFLICT (seq) DO UPDATE
    SET
        error = coalesce(excluded.error, stored.error),
        result = coalesce(excluded.result, stored.result),

        history = (stored.history || excluded.history)[greatest(
            1, cardinality(stored.history) + cardinality(excluded.history) - 10 + 1
        ):];
END $$;

CREATE FUNCTION jobqueue.jobqueue_as_json(body bytea) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN

    IF length(body) > 1 AND get_byte(body, 0) < 128 THEN
        RETURN convert_from(body, 'UTF8')::jsonb;
    END IF;
    RETURN to_jsonb(encode(body, 'hex'));
EXCEPTION WHEN OTHERS THEN
    RETURN to_jsonb(encode(body, 'hex'));
END $$;

CREATE FUNCTION jobqueue.jobqueue_as_text(bytes bytea) RETURNS text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN convert_from(bytes, 'UTF8');
EXCEPTION WHEN OTHERS THEN
    RETURN encode(bytes, 'hex');
END $$;

CREATE FUNCTION jobqueue.jobqueue_attachments(queue_name text, job_id text, worker_id text, job_seq bigint, job_nonce bigint, keys bytea[], new_values bytea[], only_new boolean, awaited_key bytea, read_all boolean, no_wait boolean DEFAULT false) RETURNS TABLE(result integer, now_ms bigint, item_key bytea, item_value bytea)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    is_worker boolean := worker_id IS NOT NULL;
    has_writes boolean := cardinality(keys) > 0;
    is_change boolean := has_writes OR (is_worker AND awaited_key IS NOT NULL);

    owner record;
BEGIN

    result := 0;
    IF NOT is_worker THEN
        job_seq := ("jobqueue".jobqueue_find_seqs(ARRAY[job_id], queue_name))[1];
    ELSIF NOT "jobqueue".jobqueue_lock_reservation(worker_id, job_seq, job_nonce) THEN
        job_seq := NULL;
    END IF;

    IF no_wait THEN
        SET LOCAL lock_timeout = '10ms';
    END IF;
    IF is_change THEN
        SELECT job.queue, job.available_at, job.awaited
        INTO owner
        FROM "jobqueue".jobqueue_job AS job
        WHERE job.seq = job_seq
            AND job.state <> 3
        FOR NO KEY UPDATE;
        SET LOCAL lock_timeout TO DEFAULT;
    ELSE

        SET LOCAL synchronous_commit = off;
        SELECT job.queue INTO owner FROM "jobqueue".jobqueue_job AS job WHERE job.seq = job_seq;
    END IF;

    IF NOT FOUND OR owner.queue <> queue_name THEN
        result := CASE WHEN is_worker THEN -13 ELSE -12 END;
    ELSIF only_new THEN
        PERFORM
        FROM unnest(keys) AS given(key),
            LATERAL (
                SELECT FROM "jobqueue".jobqueue_attachment AS attachment
                WHERE (attachment.queue, attachment.seq, attachment.key)
                    = (owner.queue, job_seq, given.key)
                LIMIT 1
            ) AS existing;
        IF FOUND THEN

            PERFORM "jobqueue".jobqueue_await_standbys();
            result := -11;
        END IF;
    END IF;
    now_ms := "jobqueue".jobqueue_now_ms();
    IF result <> 0 THEN
        RETURN NEXT;
        RETURN;
    END IF;

    FOR i IN 1 .. cardinality(keys) LOOP
        IF new_values[i] IS NULL THEN
            DELETE FROM "jobqueue".jobqueue_attachment AS attachment
            WHERE (attachment.queue, attachment.seq, attachment.key)
                = (owner.queue, job_seq, keys[i]);
        ELSE
            INSERT INTO "jobqueue".jobqueue_attachment (queue, seq, key, value)
            VALUES (owner.queue, job_seq, keys[i], new_values[i])
            ON CONFLICT (queue, seq, key) DO UPDATE
            SET value = excluded.value;
        END IF;
    END LOOP;

    IF awaited_key IS NOT NULL THEN
        SELECT attachment.value
        INTO item_value
        FROM "jobqueue".jobqueue_attachment AS attachment
        WHERE (attachment.queue, attachment.seq, attachment.key)
            = (owner.queue, job_seq, awaited_key);
    END IF;

    IF is_change THEN
        UPDATE "jobqueue".jobqueue_job AS job
        SET
            has_attachments = job.has_attachments OR has_writes,
            awaited = CASE

                WHEN is_worker AND item_value IS NULL THEN awaited_key

                WHEN NOT is_worker AND job.awaited <> ALL (keys) THEN job.awaited
                ELSE NULL
            END
        WHERE job.seq = job_seq;

        IF NOT is_worker AND owner.awaited = ANY (keys) THEN
            PERFORM "jobqueue".jobqueue_end_delay(job_seq, owner.available_at, now_ms);
        END IF;
    END IF;
    RETURN NEXT;

    IF read_all THEN
        RETURN QUERY
        SELECT
            NULL::int AS result,
            NULL::bigint AS now_ms,
            attachment.key AS item_key,
            attachment.value AS item_value
        FROM "jobqueue".jobqueue_attachment AS attachment
        WHERE attachment.queue = owner.queue
            AND attachment.seq = job_seq
        ORDER BY attachment.key;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_await_standbys() RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    inserted tid;
BEGIN
    IF current_setting('synchronous_standby_names') <> '' THEN
        INSERT INTO "jobqueue".jobqueue_commit_barrier VALUES (txid_current()) RETURNING ctid INTO inserted;
        DELETE FROM "jobqueue".jobqueue_commit_barrier b WHERE b.ctid = inserted;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_block_jobs(seqs bigint[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    previously_admitted bigint[];
BEGIN

    IF current_setting('transaction_isolation') <> 'serializable' THEN
        UPDATE "jobqueue".jobqueue_job AS job
        SET available_at = "jobqueue".jobqueue_latest_future_time(job.queue, job.group_name, job.rank, now_ms)
        WHERE job.seq = ANY (seqs)
            AND job.available_at
                < "jobqueue".jobqueue_latest_future_time(job.queue, job.group_name, job.rank, now_ms);
    END IF;

    WITH jobs AS MATERIALIZED (
        SELECT job.queue, job.group_name, job.rank, job.available_at, job.seq, job.admission
        FROM "jobqueue".jobqueue_job AS job
        WHERE job.seq = ANY (seqs)
    ), entries AS (
        INSERT INTO "jobqueue".jobqueue_blocked (queue, group_name, place, available_at, seq)
        SELECT
            jobs.queue,
            jobs.group_name,
            CASE
                WHEN jobs.admission = 0 THEN jobs.rank

                ELSE jobs.rank - 20
            END AS place,
            jobs.available_at,
            jobs.seq
        FROM jobs
        ON CONFLICT DO NOTHING
    ), arrivals AS (
        INSERT INTO "jobqueue".jobqueue_journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
        SELECT
            jobs.queue,
            0 AS kind,
            true AS is_arrival,
            jobs.group_name,
            count(*) AS job_count,
            min(jobs.available_at) AS first_available_at
        FROM jobs
        GROUP BY jobs.queue, jobs.group_name
    )
    SELECT array_agg(jobs.seq)
    INTO previously_admitted
    FROM jobs
    WHERE jobs.admission <> 0;

    IF previously_admitted IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_journal_changes(previously_admitted, 0);
        UPDATE "jobqueue".jobqueue_job AS job SET admission = 0 WHERE job.seq = ANY (previously_admitted);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_blocked_entry(job_queue text, job_group bytea, job_rank smallint, due_at bigint, job_seq bigint) RETURNS TABLE(row_id tid)
    LANGUAGE sql STABLE
    AS $$
    SELECT entry.row_id
    FROM (VALUES (job_rank), (job_rank - 20)) candidate(place), LATERAL (
        SELECT ctid AS row_id
        FROM "jobqueue".jobqueue_blocked
        WHERE (queue, group_name, place, available_at, seq)
            = (job_queue, job_group, candidate.place, due_at, job_seq)
        LIMIT 1
    ) entry
    LIMIT 1
$$;

CREATE FUNCTION jobqueue.jobqueue_cancel(ids text[], request bigint, dead_reason bigint, history_entry bytea, hook_numbers bigint[], hook_strings bytea[], keeps_ms bigint[], deletes boolean, skip_locked boolean, only_reserved boolean, withdraws boolean, skip_with_attachments boolean) RETURNS SETOF integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE

    seqs bigint[];

    jobs record;
BEGIN

    seqs := ARRAY(
        SELECT CASE
            WHEN skip_locked
                THEN (
                    SELECT job.seq
                    FROM "jobqueue".jobqueue_job AS job
                    WHERE job.id = given.id
                        AND job.state = 0
                        AND NOT (skip_with_attachments AND job.has_attachments)
                    FOR NO KEY UPDATE SKIP LOCKED
                )
            ELSE (
                SELECT job.seq
                FROM "jobqueue".jobqueue_job AS job
                WHERE job.id = given.id
                    AND job.state = 0
                    AND NOT (skip_with_attachments AND job.has_attachments)
                FOR NO KEY UPDATE
            )
        END
        FROM unnest(ids) AS given(id)
    );

    IF only_reserved THEN

        seqs := ARRAY(
            SELECT (
                SELECT reservation.seq
                FROM "jobqueue".jobqueue_reserved AS reservation
                WHERE reservation.seq = given.seq
            )
            FROM unnest(seqs) AS given(seq)
        );
        SELECT '{}'::bigint[] AS removed, array_remove(seqs, NULL) AS reserved INTO jobs;
    ELSE
        jobs := "jobqueue".jobqueue_remove_waiting_entries(array_remove(seqs, NULL));
    END IF;

    PERFORM "jobqueue".jobqueue_cancel_waiting(seqs, jobs.removed, deletes, keeps_ms, dead_reason, history_entry,
        hook_numbers, hook_strings);

    IF withdraws THEN
        UPDATE "jobqueue".jobqueue_job AS job SET cancel = NULL WHERE job.seq = ANY (jobs.reserved);
    ELSIF request > 0 AND jobs.reserved <> '{}' THEN
        UPDATE "jobqueue".jobqueue_job AS job
        SET cancel = greatest(job.cancel, request)
        WHERE job.seq = ANY (jobs.reserved);
        PERFORM "jobqueue".jobqueue_notify_control(is_restart => false);
    END IF;

    IF array_position(seqs, NULL) IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_await_standbys();
    END IF;
    RETURN QUERY
    SELECT CASE
        WHEN given.seq IS NULL THEN -12
        WHEN given.seq = ANY (jobs.reserved) THEN -11
        ELSE 0
    END
    FROM unnest(seqs) AS given(seq);
END $$;

CREATE FUNCTION jobqueue.jobqueue_cancel_waiting(seqs bigint[], waiting bigint[], deletes boolean, keeps_ms bigint[], dead_reason bigint, history_entry bytea, hook_numbers bigint[], hook_strings bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    part record;

    positions int[];
    successors bigint[];
BEGIN

    FOR part IN
        SELECT
            job.queue,
            CASE WHEN NOT deletes THEN given.keep_ms END AS keep_ms,
            array_agg(given.seq) AS seqs,
            array_agg(given.i::int) AS positions,
            array_agg(job.successor) FILTER (WHERE job.successor IS NOT NULL) AS successors
        FROM unnest(seqs, keeps_ms) WITH ORDINALITY AS given(seq, keep_ms, i),
            LATERAL (SELECT * FROM "jobqueue".jobqueue_job AS job WHERE job.seq = given.seq OFFSET 0) AS job
        WHERE given.seq = ANY (waiting)

        GROUP BY 1, 2
    LOOP
        IF deletes THEN
            PERFORM "jobqueue".jobqueue_discard_jobs(part.queue, part.seqs, 3);
        ELSE
            PERFORM "jobqueue".jobqueue_mark_cancelled(
                part.queue, part.seqs, dead_reason, history_entry, part.keep_ms);
            positions := positions || part.positions;
            successors := successors || part.successors;
        END IF;
    END LOOP;

    IF successors IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_promote_successors(waiting, successors, "jobqueue".jobqueue_now_ms());
    END IF;
    PERFORM "jobqueue".jobqueue_push_failure_hooks(positions, hook_numbers, hook_strings);
END $$;

CREATE FUNCTION jobqueue.jobqueue_change_queue(source text, target text, dead boolean, dry_run boolean, ids text[], fences bigint[], times bigint[]) RETURNS SETOF integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    seqs bigint[] := "jobqueue".jobqueue_lock_unreserved_jobs(ids);
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    results int[] := array_fill(-12, ARRAY[cardinality(ids)]);
    size_change bigint := 0;
    latest_at bigint;
    candidate record;
BEGIN

    FOR candidate IN
        SELECT
            given.i,
            j.seq,
            j.unique_key,
            j.admission,
            j.reason,
            CASE WHEN j.state <> 0 THEN j.state WHEN "jobqueue".jobqueue_is_successor(j.predecessor) THEN 1 WHEN j.available_at > now_ms AND (SELECT true FROM "jobqueue".jobqueue_delayed delayed_entry WHERE NOT delayed_entry.is_successor AND delayed_entry.due = j.available_at AND delayed_entry.seq = j.seq) THEN 1 WHEN j.group_name IS NOT NULL AND EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq) OFFSET 0) THEN 5 ELSE 0 END AS state,
            CASE

                WHEN dead OR j.unique_key IS NULL OR j.predecessor = 0 THEN 0

                WHEN j.predecessor IS NOT NULL THEN -23

                WHEN (
                    SELECT successor_job.predecessor = j.seq AND successor_job.state = 0
                    FROM "jobqueue".jobqueue_job AS successor_job
                    WHERE successor_job.seq = j.successor
                ) THEN -23
                WHEN "jobqueue".jobqueue_key_has_owner(target, j.unique_key) THEN -11
                ELSE 0
            END AS result
        FROM unnest(seqs) WITH ORDINALITY AS given(seq, i),
            LATERAL (SELECT * FROM "jobqueue".jobqueue_job AS job WHERE job.seq = given.seq OFFSET 0) AS j
        WHERE j.queue = source
            AND j.state = CASE WHEN dead THEN 4 ELSE 0 END

            AND NOT (j.has_attachments AND coalesce(j.fence, 0) > fences[given.i])
    LOOP
        results[candidate.i] := candidate.result;
        CONTINUE WHEN candidate.result <> 0 OR dry_run;

        latest_at := CASE
            WHEN candidate.state = 5 OR candidate.admission & 1 <> 0
            THEN times[candidate.i] END;

        IF candidate.unique_key IS NULL THEN
            results[candidate.i] :=
                "jobqueue".jobqueue_set_queue(candidate.seq, candidate.state, source, target, latest_at, now_ms);
        ELSE
            BEGIN
                results[candidate.i] :=
                    "jobqueue".jobqueue_set_queue(candidate.seq, candidate.state, source, target, latest_at, now_ms);
            EXCEPTION WHEN unique_violation THEN
                results[candidate.i] := -11; -- a concurrent push took the key
            END;
        END IF;

        IF results[candidate.i] = 0 AND candidate.reason <> 11 THEN
            size_change := size_change + 1;
        END IF;
    END LOOP;

    PERFORM "jobqueue".jobqueue_free_capacity(source, size_change), "jobqueue".jobqueue_free_capacity(target, -size_change);
    IF size_change > 0 AND NOT dead THEN
        PERFORM "jobqueue".jobqueue_merge_arrivals(target);

        PERFORM "jobqueue".jobqueue_advance_scan_epoch(ARRAY[target]);
        PERFORM "jobqueue".jobqueue_notify_queue(target, now_ms, now_ms, size_change);
    END IF;
    RETURN QUERY SELECT unnest(results);
END $$;

CREATE FUNCTION jobqueue.jobqueue_check_commit(queue_name text, own_claim bigint, current_claim bigint, must_fit bigint, expected_key bytea, expected_value bytea) RETURNS integer
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF own_claim <> 0 AND own_claim <> current_claim THEN
        RETURN 1;
    ELSIF must_fit > 0 AND "jobqueue".jobqueue_remaining_capacity(queue_name, must_fit) < must_fit THEN
        RETURN -15;
    ELSIF expected_key IS NOT NULL THEN

        INSERT INTO "jobqueue".jobqueue_kv AS kv (queue, key, value)
        VALUES (queue_name, expected_key, expected_value)
        ON CONFLICT (queue, key) DO UPDATE
        SET value = kv.value
        WHERE kv.value = expected_value;
        IF NOT FOUND THEN
            RETURN 1;
        END IF;
    END IF;
    RETURN 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_check_json(value jsonb) RETURNS void
    LANGUAGE plpgsql
    AS $_$
DECLARE
    serialized text := value::text;
    number numeric;
    tag text;
    tagged jsonb;
BEGIN

    IF serialized ~ '[0-9]{19}' THEN
        FOR number IN
            SELECT (node #>> '{}')::numeric
            FROM jsonb_path_query(value, 'strict $.** ? ((@).type() == "number")') AS node
        LOOP
            IF scale(number) = 0
                AND (number < -9223372036854775808 OR number > 18446744073709551615) THEN
                PERFORM "jobqueue".jobqueue_reject('payload', 'free of integers wider than 64 bits');
            ELSIF abs(number) >= 1.797693134862315808e308 THEN
                PERFORM "jobqueue".jobqueue_reject('payload', 'free of numbers outside the range of a double');
            END IF;
        END LOOP;
    END IF;

    IF length(serialized) > 128 AND jsonb_path_exists(value,
        'strict $.**{64 to last} ? ((@).type() == "object" || (@).type() == "array")') THEN
        PERFORM "jobqueue".jobqueue_reject('payload', 'nested at most 64 levels deep');
    END IF;

    IF strpos(serialized, '"$') > 0 THEN
        FOR tag, tagged IN
            SELECT member.key, member.value
            FROM jsonb_path_query(value, 'strict $.** ? ((@).type() == "object")') AS node,
                jsonb_each(node) AS member
            WHERE (SELECT count(*) FROM jsonb_object_keys(node)) = 1
                AND member.key IN ('$bytes', '$time', '$double', '$map')
        LOOP
            IF NOT (CASE tag
                WHEN '$bytes' THEN jsonb_typeof(tagged) = 'string'
                    AND tagged #>> '{}'
                        ~ '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'
                WHEN '$time' THEN "jobqueue".jobqueue_is_time(tagged #>> '{}')
                WHEN '$double' THEN tagged IN ('"NaN"', '"Infinity"', '"-Infinity"')
                ELSE jsonb_typeof(tagged) = 'array' AND NOT jsonb_path_exists(tagged,
                    'strict $[*] ? ((@).type() != "array" || (@).size() != 2)')
            END) THEN
                PERFORM "jobqueue".jobqueue_reject(
                    'the tagged value {"' || tag || '": ...} in payload', 'well-formed');
            END IF;
        END LOOP;
    END IF;
END $_$;

CREATE FUNCTION jobqueue.jobqueue_check_label(name text, value text, max_bytes integer) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF value IS NULL OR octet_length(convert_to(value, 'UTF8')) NOT BETWEEN 1 AND max_bytes
        OR value ~ '[\u0001-\u001f\u007f-\u009f]' THEN
        PERFORM "jobqueue".jobqueue_reject(name, '1 to ' || max_bytes || ' bytes without control characters');
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_clear(queue_name text, max_jobs bigint, keeps_attached boolean) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
DECLARE
    source record;
    seqs bigint[];
    cleared bigint[] := '{}';
BEGIN

    FOR source IN
        SELECT *
        FROM (
            VALUES
                ('"jobqueue".jobqueue_ready', 'rank, available_at'),
                ('"jobqueue".jobqueue_rescued', 'rank, available_at'),
                ('"jobqueue".jobqueue_delayed', 'due'),
                ('"jobqueue".jobqueue_blocked', 'group_name, place, available_at')
        ) AS sources(table_name, sort_key)
    LOOP

        EXECUTE format($query$
            WITH deleted AS (
                DELETE FROM %1$s
                WHERE ctid = ANY (ARRAY(
                    SELECT entry.ctid
                    FROM %1$s AS entry

                    WHERE entry.queue BETWEEN $1 AND $1
                        AND EXISTS (
                            SELECT FROM "jobqueue".jobqueue_job AS job
                            WHERE job.seq = entry.seq
                                AND NOT ($3 AND job.has_attachments)
                            FOR UPDATE SKIP LOCKED
                        )
                    ORDER BY queue, %2$s, seq
                    LIMIT $2
                    FOR UPDATE SKIP LOCKED
                ))
                RETURNING seq
            )
            SELECT array_agg(seq) FROM deleted
        $query$, source.table_name, source.sort_key)
        INTO seqs
        USING queue_name, max_jobs - cardinality(cleared), keeps_attached;
        cleared := cleared || seqs;
    END LOOP;
    PERFORM "jobqueue".jobqueue_discard_jobs(queue_name, cleared, 3);
    RETURN cardinality(cleared);
END $_$;

CREATE FUNCTION jobqueue.jobqueue_compact_size_deltas(queue_name text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF current_setting('transaction_isolation') = 'read committed' THEN
        WITH merged AS (
            DELETE FROM "jobqueue".jobqueue_size_delta AS change
            WHERE change.ctid = ANY (ARRAY(
                SELECT candidate.ctid
                FROM "jobqueue".jobqueue_size_delta AS candidate
                WHERE candidate.queue = queue_name
                LIMIT 1000
                FOR UPDATE SKIP LOCKED
            ))
            RETURNING change.*
        )
        INSERT INTO "jobqueue".jobqueue_size_delta (queue, delta, counted, valid_until)
        SELECT
            queue_name AS queue,
            sum(merged.delta) AS delta,
            bool_or(merged.counted) AS counted,
            max(merged.valid_until) AS valid_until
        FROM merged
        HAVING count(*) > 0;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_complete_many(worker_key integer, now_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[], OUT seqs bigint[], OUT nonces bigint[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    one_fetch record;
    completed record;
    deleted_count bigint;
BEGIN

    FOR one_fetch IN
        SELECT done.nonce, array_agg(done.seq) AS job_seqs
        FROM unnest(done_seqs, done_nonces) AS done(seq, nonce)
        GROUP BY done.nonce
    LOOP
        FOR completed IN
            WITH deleted AS (
                DELETE FROM "jobqueue".jobqueue_reserved AS reservation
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
            PERFORM "jobqueue".jobqueue_free_capacity(completed.queue, cardinality(completed.job_seqs));
        END LOOP;
    END LOOP;

    DELETE FROM "jobqueue".jobqueue_job AS job
    WHERE job.seq = ANY (seqs)
        AND NOT job.has_detail
        AND NOT job.has_attachments
        AND job.admission = 0
        AND NOT job.journaled;
    GET DIAGNOSTICS deleted_count = ROW_COUNT;

    IF deleted_count < cardinality(seqs) THEN

        PERFORM "jobqueue".jobqueue_journal_changes(
            array_agg(accepted.seq ORDER BY accepted.ordinal),
            1,
            results => array_agg(accepted.result ORDER BY accepted.ordinal)
        )
        FROM (
            SELECT DISTINCT ON (done.seq) done.*
            FROM unnest(done_seqs, done_nonces, done_results) WITH ORDINALITY
                AS done(seq, nonce, result, ordinal)
            WHERE (done.seq, done.nonce) IN (SELECT * FROM unnest(seqs, nonces))
            ORDER BY done.seq, done.ordinal
        ) AS accepted;
        PERFORM "jobqueue".jobqueue_delete_jobs(seqs, now_ms);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_count_backlog(queue_name text, part text, max_jobs bigint, after_lane bytea, after_rank bigint, after_time bigint, after_seq bigint, OUT total bigint, OUT last_lane bytea, OUT last_rank bigint, OUT last_time bigint, OUT last_seq bigint) RETURNS record
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    IF part = 'other' THEN
        total := (SELECT count(*) FROM "jobqueue".jobqueue_rescued WHERE queue = queue_name)
            + (SELECT count(*) FROM "jobqueue".jobqueue_queue_reservations(queue_name));
        RETURN;
    END IF;

    WITH page(lane, rank, due_at, seq) AS (
        (
            SELECT ''::bytea AS lane, rank, available_at, seq
            FROM "jobqueue".jobqueue_ready
            WHERE part = 'ready'
                AND queue = queue_name
                AND (rank, available_at, seq) > (after_rank, after_time, after_seq)
            ORDER BY rank, available_at, seq
            LIMIT max_jobs
        ) UNION ALL (
            SELECT ''::bytea AS lane, 0::smallint AS rank, due, seq
            FROM "jobqueue".jobqueue_delayed
            WHERE part = 'delayed'
                AND queue = queue_name
                AND (due, seq) > (after_time, after_seq)
            ORDER BY due, seq
            LIMIT max_jobs
        ) UNION ALL (
            SELECT group_name AS lane, place AS rank, available_at, seq
            FROM "jobqueue".jobqueue_blocked
            WHERE part = 'blocked'
                AND queue = queue_name
                AND (group_name, place, available_at, seq)
                    > (after_lane, after_rank, after_time, after_seq)
            ORDER BY group_name, place, available_at, seq
            LIMIT max_jobs
        )
    )

    SELECT count(*) OVER (), lane, rank, due_at, seq
    INTO total, last_lane, last_rank, last_time, last_seq
    FROM page
    ORDER BY lane DESC, rank DESC, due_at DESC, seq DESC
    LIMIT 1;
END $$;

CREATE FUNCTION jobqueue.jobqueue_count_jobs(queue_name text) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN (SELECT count(*) FROM "jobqueue".jobqueue_ready AS ready WHERE ready.queue = queue_name)
        + (SELECT count(*) FROM "jobqueue".jobqueue_rescued AS rescued WHERE rescued.queue = queue_name)
        + (SELECT count(*) FROM "jobqueue".jobqueue_delayed AS delayed WHERE delayed.queue = queue_name)
        + (SELECT count(*) FROM "jobqueue".jobqueue_blocked AS blocked WHERE blocked.queue = queue_name)
        + (SELECT count(*) FROM "jobqueue".jobqueue_queue_reservations(queue_name))
        + (
            SELECT count(*)
            FROM "jobqueue".jobqueue_job AS job
            WHERE job.queue = queue_name
                AND job.died_at IS NOT NULL
                AND job.reason <> 11
        );
END $$;

CREATE FUNCTION jobqueue.jobqueue_dead_reasons(reason_filter bigint) RETURNS SETOF smallint
    LANGUAGE plpgsql STABLE ROWS 1
    AS $$
DECLARE

    code smallint := -32768;
BEGIN
    LOOP
        SELECT job.reason
        INTO code
        FROM "jobqueue".jobqueue_job AS job
        WHERE job.state = 4
            AND job.died_at IS NOT NULL
            AND job.reason > code
        ORDER BY job.reason
        LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF reason_filter IN (0, code)
            OR (reason_filter = 255 AND code <> 11)
        THEN
            RETURN NEXT code;
        END IF;
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_deferred_queues() RETURNS SETOF text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY SELECT DISTINCT journal.queue FROM "jobqueue".jobqueue_journal AS journal WHERE journal.kind = 3 AND journal.id IS NOT NULL;
END $$;

CREATE FUNCTION jobqueue.jobqueue_delete_attachments(queue_name text, job_seq bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    DELETE FROM "jobqueue".jobqueue_attachment AS attachment
    WHERE attachment.queue = queue_name
        AND attachment.seq = job_seq;
END $$;

CREATE FUNCTION jobqueue.jobqueue_delete_jobs(seqs bigint[], now_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    successors bigint[];
    deleted_job record;
BEGIN
    FOR deleted_job IN
        WITH deleted AS (
            DELETE FROM "jobqueue".jobqueue_job AS job
            WHERE job.seq = ANY (seqs)
            RETURNING job.queue, job.seq, job.successor, job.has_attachments
        )
        SELECT *
        FROM deleted
        WHERE deleted.successor IS NOT NULL
            OR deleted.has_attachments
    LOOP
        IF deleted_job.successor IS NOT NULL THEN
            successors := successors || deleted_job.successor;
        END IF;
        IF deleted_job.has_attachments THEN
            PERFORM "jobqueue".jobqueue_delete_attachments(deleted_job.queue, deleted_job.seq);
        END IF;
    END LOOP;
    DELETE FROM "jobqueue".jobqueue_job_detail AS detail WHERE detail.seq = ANY (seqs);
    IF successors IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_promote_successors(seqs, successors, now_ms);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_delete_stale_entries(queues text[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    DELETE FROM "jobqueue".jobqueue_rescued
    WHERE queue = ANY (queues)
        AND NOT "jobqueue".jobqueue_is_valid_entry(queue, rank, available_at, seq);

    DELETE FROM "jobqueue".jobqueue_ready ready
    WHERE queue = ANY (queues)
        AND (
            NOT "jobqueue".jobqueue_is_valid_entry(queue, rank, available_at, seq)
            OR EXISTS (
                SELECT FROM "jobqueue".jobqueue_rescued rescued
                WHERE (rescued.queue, rescued.rank, rescued.available_at, rescued.seq)
                    = (ready.queue, ready.rank, ready.available_at, ready.seq)
                OFFSET 0));
END $$;

CREATE FUNCTION jobqueue.jobqueue_delete_unreserved(seqs bigint[], OUT kept bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    batch record;
    deletable bigint[];
    job_event int;
BEGIN
    FOR batch IN
        SELECT queue, state, array_agg(seq) AS seqs
        FROM "jobqueue".jobqueue_job
        WHERE seq = ANY (seqs)
        GROUP BY queue, state
    LOOP
        CASE batch.state
        WHEN 0 THEN
            deletable := "jobqueue".jobqueue_remove_entries(VARIADIC batch.seqs);
            job_event := 3;
        WHEN 4 THEN
            deletable := batch.seqs;
            job_event := 5;
        ELSE
            deletable := batch.seqs;
            job_event := 0;
        END CASE;

        kept := kept || ARRAY(SELECT unnest(batch.seqs) EXCEPT SELECT unnest(deletable));
        PERFORM "jobqueue".jobqueue_discard_jobs(batch.queue, deletable, job_event);
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_deregister(worker_id text, listener_key bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    DELETE FROM "jobqueue".jobqueue_worker AS worker
    WHERE worker.id = worker_id
        AND NOT EXISTS (
            SELECT FROM "jobqueue".jobqueue_reserved AS reservation WHERE reservation.worker = worker.key OFFSET 0
        );
    DELETE FROM "jobqueue".jobqueue_listener AS listener WHERE listener.key IN (listener_key, ~listener_key);
END $$;

CREATE FUNCTION jobqueue.jobqueue_discard_jobs(queue_name text, seqs bigint[], job_event integer) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
BEGIN

    IF "jobqueue".jobqueue_journal_changes(seqs, job_event) THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, due_at => now_ms, now_ms => now_ms);
    END IF;

    PERFORM "jobqueue".jobqueue_free_capacity(queue_name, CASE job_event
        WHEN 0 THEN 0
        WHEN 3 THEN cardinality(seqs)
        ELSE (SELECT count(*) FROM "jobqueue".jobqueue_job WHERE seq = ANY (seqs) AND reason <> 11)
    END);

    PERFORM "jobqueue".jobqueue_delete_jobs(seqs, now_ms);
END $$;

CREATE FUNCTION jobqueue.jobqueue_done(job_id text, worker_id text, job_seq bigint, job_nonce bigint, keep_ms bigint, drop_body bigint, job_result bytea, history_entry bytea) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();

    worker_key int := (SELECT key FROM "jobqueue".jobqueue_worker WHERE id = worker_id);
    settled bigint[];
BEGIN

    PERFORM "jobqueue".jobqueue_notify('d' || queue)
    FROM "jobqueue".jobqueue_job
    WHERE seq = job_seq
        AND successor IS NOT NULL;

    PERFORM "jobqueue".jobqueue_notify_queue(queue, due_at => now_ms, now_ms => now_ms, always => true)
    FROM "jobqueue".jobqueue_job
    WHERE seq = job_seq
        AND (admission <> 0 OR journaled);

    settled := "jobqueue".jobqueue_settle_series(worker_key, now_ms, ARRAY[job_seq], job_nonce, 0,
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

CREATE FUNCTION jobqueue.jobqueue_earliest_arrivals(queue_name text, floor_txid bigint, pending_txids bigint[], max_arrivals integer DEFAULT 2000) RETURNS TABLE(group_name bytea, available_at bigint, is_incomplete boolean)
    LANGUAGE sql STABLE
    AS $$
    SELECT
        arrival.group_name,
        min(arrival.first_available_at) AS available_at,

        sum(count(*)) OVER () >= max_arrivals AS is_incomplete
    FROM "jobqueue".jobqueue_scan_journal(
        queue_name, arrivals => true, floor_txid => floor_txid, pending_txids => pending_txids,
        max_rows => max_arrivals
    ) AS arrival
    GROUP BY arrival.group_name
$$;

CREATE FUNCTION jobqueue.jobqueue_edit_and_retry(job_seq bigint, now_ms bigint, fresh boolean, new_header bytea, new_body bytea, history_entry bytea) RETURNS integer
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM "jobqueue".jobqueue_edit_job(job_seq, new_header, new_body, history_entry);
    PERFORM "jobqueue".jobqueue_retry_dead(job_seq, now_ms, fresh);
    RETURN 0;
EXCEPTION WHEN unique_violation THEN
    RETURN -11;
END $$;

CREATE FUNCTION jobqueue.jobqueue_edit_and_run_now(job_seq bigint, due_at bigint, now_ms bigint, new_header bytea, new_body bytea, history_entry bytea) RETURNS integer
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF new_body IS NOT NULL THEN
        UPDATE "jobqueue".jobqueue_delayed SET size = length(new_body)
        WHERE NOT is_successor
            AND due = due_at
            AND seq = job_seq;
        IF NOT FOUND THEN

            RETURN -12;
        END IF;
        PERFORM "jobqueue".jobqueue_edit_job(job_seq, new_header, new_body, history_entry);
    END IF;
    PERFORM "jobqueue".jobqueue_end_delay(job_seq, due_at, now_ms);
    RETURN 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_edit_before_retry(seqs bigint[], new_header bytea, new_body bytea, new_rank bigint, new_group bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF new_group IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_journal_changes(seqs, 0);
    END IF;
    UPDATE "jobqueue".jobqueue_job SET
        header = new_header,
        body = new_body,
        rank = new_rank,
        admission = CASE WHEN new_group IS NULL THEN admission ELSE 0 END,
        group_name = coalesce(new_group, group_name)
    WHERE seq = ANY (seqs);
END $$;

CREATE FUNCTION jobqueue.jobqueue_edit_job(job_seq bigint, new_header bytea, new_body bytea, history_entry bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF new_body IS NOT NULL THEN
        UPDATE "jobqueue".jobqueue_job SET
            header = new_header,
            body = new_body,
            has_detail = true
        WHERE seq = job_seq;
        PERFORM "jobqueue".jobqueue_append_history(ARRAY[job_seq], ARRAY[history_entry]);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_end_delay(job_seq bigint, due_at bigint, now_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    entry record;
BEGIN
    DELETE FROM "jobqueue".jobqueue_delayed AS delayed
    WHERE NOT delayed.is_successor
        AND delayed.due = due_at
        AND delayed.seq = job_seq
    RETURNING delayed.queue, delayed.rank, delayed.size, delayed.has_group
    INTO entry;
    IF FOUND THEN

        due_at := least(due_at, now_ms);
        UPDATE "jobqueue".jobqueue_job AS job SET available_at = due_at WHERE job.seq = job_seq;
        PERFORM "jobqueue".jobqueue_add_entry(
            job_seq, entry.queue, entry.rank, due_at, entry.size, now_ms, entry.has_group);

        IF due_at < now_ms - 800 THEN
            PERFORM "jobqueue".jobqueue_advance_scan_epoch(ARRAY[entry.queue]);
        END IF;
        PERFORM "jobqueue".jobqueue_notify_queue(entry.queue, now_ms, now_ms);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_exchange(worker_id text, lease_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[], settlement_numbers bigint[], errors bytea[], history_entries bytea[], results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[], hook_numbers bigint[], hook_strings bytea[], queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[], max_jobs bigint, max_rescued bigint, max_bytes bigint, new_nonce bigint, due_mark bigint, listener_key bigint, deregister boolean, wakeups text[], running_seqs bigint[], running_nonces bigint[], max_started bigint, skip_locked boolean DEFAULT false) RETURNS TABLE(summary bigint[], queue_index integer, rank smallint, available_at bigint, seq bigint, id text, name text, version integer, unique_key bytea, deliveries bigint, failures bigint, crashes bigint, releases bigint, stalls bigint, snoozes bigint, snoozed_since bigint, snoozed_for bigint, due_since bigint, fence bigint, enqueued_at bigint, deadline_base bigint, suspensions bigint, rescued boolean, cancel smallint, header bytea, body bytea, group_name bytea, admission smallint, journaled boolean, tracked boolean, dedup_ms bigint, has_attachments boolean)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    caller record := "jobqueue".jobqueue_find_worker(worker_id, now_ms);

    worker_key int := coalesce(caller.key, nextval('"jobqueue".jobqueue_worker_key'));
    running_stored boolean := false;
    returned_count bigint;

    settlement_count int := coalesce(cardinality(done_seqs), 0) + coalesce(cardinality(errors), 0);
    settled record;
    settled_seqs bigint[] := '{}';
    settled_nonces bigint[] := '{}';

    reserved_seqs bigint[] := '{}';
    reserved_queues int[] := '{}';
    bytes_left bigint := nullif(max_bytes, 0);
    batch_is_full boolean := false;

    scans bigint[] := '{}';
    statuses bigint[] := '{}';

    round_at bigint;

    i int;
    status record;
    from_start boolean;
    scan_started timestamptz;
    fetched record;
BEGIN

    IF cardinality(running_seqs) > 0 AND max_started = 0 THEN
        UPDATE "jobqueue".jobqueue_worker AS worker
        SET
            running_seq = running_seqs,
            running_nonce = running_nonces
        WHERE worker.key = worker_key
            AND NOT worker.rescued;
        running_stored := FOUND;
    END IF;

    IF skip_locked AND settlement_count > 0 THEN
        SET LOCAL lock_timeout = '10ms';
    END IF;
    IF done_seqs IS NOT NULL THEN
        settled := "jobqueue".jobqueue_complete_many(worker_key, now_ms, done_seqs, done_nonces, done_results);
        settled_seqs := settled_seqs || settled.seqs;
        settled_nonces := settled_nonces || settled.nonces;
    END IF;
    IF settlement_numbers IS NOT NULL THEN
        settled := "jobqueue".jobqueue_settle_many(worker_key, now_ms, settlement_numbers, errors, history_entries,
            results, group_names, new_headers, new_bodies, hook_numbers, hook_strings);
        settled_seqs := settled_seqs || settled.seqs;
        settled_nonces := settled_nonces || settled.nonces;
    END IF;
    IF skip_locked AND settlement_count > 0 THEN
        SET LOCAL lock_timeout TO DEFAULT;
    END IF;
    IF cardinality(settled_seqs) < settlement_count THEN

        PERFORM "jobqueue".jobqueue_await_standbys();
    END IF;

    FOR status IN
        SELECT
            round_status.*,
            polled.index,

            (
                SELECT coalesce(sum(scan_epoch.epoch), 0)::bigint
                FROM "jobqueue".jobqueue_scan_epoch AS scan_epoch
                WHERE scan_epoch.queue = polled.name
            ) AS epoch,
            clock_timestamp() AS check_started,

            CASE
                WHEN max_jobs > 0
                    AND coalesce(scan_modes[polled.index], 2) = 2
                    THEN coalesce(
                        (
                            SELECT false
                            FROM "jobqueue".jobqueue_ready AS ready
                            WHERE ready.queue = polled.name
                            LIMIT 1
                        ),
                        (
                            SELECT false
                            FROM "jobqueue".jobqueue_rescued AS rescued
                            WHERE rescued.queue = polled.name
                            LIMIT 1
                        ),
                        true
                    )
            END AS is_empty,
            clock_timestamp() AS check_ended
        FROM unnest(queues) WITH ORDINALITY AS polled(name, index),
            "jobqueue".jobqueue_queue_status(polled.name, now_ms) AS round_status
    LOOP
        i := status.index;
        IF batch_is_full THEN
            statuses := statuses || ARRAY[-1, 0, 0]::bigint[]; -- not reported
        ELSE
            statuses := statuses || ARRAY[status.flags, status.due_at, status.claimed_until];
            round_at := least(round_at, status.round_at);
        END IF;

        IF status.is_empty THEN

            scans := scans || ARRAY[status.epoch, greatest(
                date_part('epoch', status.check_ended - status.check_started) * 1e6, 0)::bigint];
            CONTINUE;
        ELSIF batch_is_full OR max_jobs = 0 THEN
            scans := scans || ARRAY[-1, -1]::bigint[]; -- not scanned
            CONTINUE;
        END IF;

        from_start := epochs[i] IS DISTINCT FROM status.epoch;
        LOOP
            scan_started := clock_timestamp();
            fetched := "jobqueue".jobqueue_reserve(queues[i], worker_key, new_nonce,

                CASE WHEN NOT from_start THEN "jobqueue".jobqueue_queue_marks(marks_at, i) END,
                "jobqueue".jobqueue_queue_marks(marks_seq, i),
                max_jobs - cardinality(reserved_seqs), max_rescued, bytes_left);
            IF fetched.seqs IS NOT NULL THEN
                reserved_seqs := reserved_seqs || fetched.seqs;
                reserved_queues :=
                    reserved_queues || array_fill(i, ARRAY[cardinality(fetched.seqs)]);
                bytes_left := bytes_left - fetched.bytes;
                max_rescued := max_rescued - fetched.rescued_count;
                batch_is_full :=
                    cardinality(reserved_seqs) >= max_jobs OR (bytes_left <= 0) IS TRUE;
            END IF;
            EXIT WHEN batch_is_full OR from_start OR scan_modes[i] = 0;
            from_start := true;
        END LOOP;
        scans := scans || status.epoch
            || CASE WHEN from_start THEN "jobqueue".jobqueue_microseconds_since(scan_started) ELSE -1 END;
    END LOOP;

    IF reserved_seqs <> '{}' AND caller.key IS NULL THEN
        INSERT INTO "jobqueue".jobqueue_worker (key, id, lease_expires_at, lease, started_at)
        SELECT
            worker_key AS key,
            worker_id AS id,
            now_ms + lease_ms AS lease_expires_at,
            lease_ms AS lease,
            now_ms AS started_at;
    ELSIF reserved_seqs <> '{}' AND caller.expired THEN
        UPDATE "jobqueue".jobqueue_worker AS worker
        SET
            lease_expires_at = now_ms + lease_ms,
            lease = lease_ms
        WHERE worker.key = worker_key;
    END IF;

    IF deregister THEN
        DELETE FROM "jobqueue".jobqueue_listener AS listener WHERE listener.key = listener_key;
    ELSIF listener_key IS NOT NULL
        AND (reserved_seqs <> '{}' OR settlement_count > 0 OR wakeups <> '{}')
    THEN

        UPDATE "jobqueue".jobqueue_listener AS listener
        SET busy = (reserved_seqs <> '{}')
        WHERE listener.key = listener_key
            AND listener.busy <> (reserved_seqs <> '{}');
    END IF;
    IF wakeups <> '{}' THEN
        PERFORM "jobqueue".jobqueue_acknowledge_wakeups(wakeups, listener_key);

        PERFORM "jobqueue".jobqueue_notify_queue(queues[n], now_ms, now_ms)
        FROM generate_subscripts(queues, 1) AS n
        WHERE batch_is_full
            AND (
                "jobqueue".jobqueue_has_ready(queues[n], NULL, NULL, NULL)
                OR (

                    statuses[n * 3 - 2] < 0
                    AND (
                        SELECT round_status.round_at
                        FROM "jobqueue".jobqueue_queue_status(queues[n], now_ms) AS round_status
                    ) <= now_ms
                )
            );
    END IF;

    summary := ARRAY[
        now_ms,

        "jobqueue".jobqueue_next_due(include_leases => true, except_worker => worker_id, due_mark => due_mark,
            now_ms => now_ms),

        least(round_at, (
            SELECT delayed.due
            FROM "jobqueue".jobqueue_delayed AS delayed
            WHERE NOT delayed.is_successor
                AND delayed.due > due_mark
            ORDER BY delayed.due
            LIMIT 1
        )),
        (SELECT control.version FROM "jobqueue".jobqueue_control AS control),
        running_stored::int,
        0 -- How many jobs were listed for max_started.
    ] || statuses || scans || settled_seqs || settled_nonces;
    RETURN NEXT;
    IF reserved_seqs = '{}' THEN
        RETURN;
    END IF;

    RETURN QUERY
    SELECT
        NULL::bigint[] AS summary,
        taken.queue_index,
        job.rank,
        job.available_at,
        job.seq,
        job.id,
        job.name,
        job.version,
        job.unique_key,
        "jobqueue".jobqueue_increment(job.deliveries) AS deliveries,
        job.failures,
        job.crashes,
        job.releases,
        job.stalls,
        job.snoozes,
        job.snoozed_since,
        job.snoozed_for,
        job.due_since,
        "jobqueue".jobqueue_increment(job.fence) AS fence,
        job.enqueued_at,
        job.deadline_base,
        job.suspensions,
        job.rescued,
        job.cancel,
        job.header,
        job.body,
        job.group_name,
        job.admission,
        job.journaled,
        job.tracked,
        job.dedup_ms,
        job.has_attachments
    FROM unnest(reserved_seqs, reserved_queues) WITH ORDINALITY AS taken(seq, queue_index, ordinal),
        LATERAL (SELECT * FROM "jobqueue".jobqueue_job AS job WHERE job.seq = taken.seq OFFSET 0) AS job
    ORDER BY taken.ordinal;
    GET DIAGNOSTICS returned_count = ROW_COUNT;
    IF returned_count < cardinality(reserved_seqs) THEN

        DELETE FROM "jobqueue".jobqueue_reserved AS reservation
        WHERE reservation.seq = ANY (reserved_seqs)
            AND NOT EXISTS (SELECT FROM "jobqueue".jobqueue_job AS job WHERE job.seq = reservation.seq OFFSET 0);
        PERFORM "jobqueue".jobqueue_notify('r' || queue_name) FROM unnest(queues) AS queue_name;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_find_blocked_gaps(queue_name text, group_names bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    retention_ms CONSTANT int := 600000;
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    started timestamptz := clock_timestamp();
BEGIN

    PERFORM count(first_job.seq)
    FROM unnest(group_names) AS job_group,
        "jobqueue".jobqueue_scan_blocked(queue_name, job_group, max_rows => 1) AS first_job;
    IF "jobqueue".jobqueue_were_scans_slow(started, cardinality(group_names)) THEN
        DELETE FROM "jobqueue".jobqueue_blocked_gap AS gap
        WHERE gap.queue = queue_name
            AND gap.expires_at <= now_ms;
        INSERT INTO "jobqueue".jobqueue_blocked_gap (queue, group_name, place, available_at, seq, expires_at)
        SELECT
            queue_name AS queue,
            job_group AS group_name,
            first_job.place,
            first_job.available_at,
            first_job.seq,
            now_ms + retention_ms AS expires_at
        FROM unnest(group_names) AS job_group,
            "jobqueue".jobqueue_scan_blocked(queue_name, job_group, max_rows => 1) AS first_job
        ON CONFLICT (queue, group_name) DO UPDATE
        SET
            place = excluded.place,
            available_at = excluded.available_at,
            seq = excluded.seq,
            expires_at = excluded.expires_at;
    END IF;
END $$;

SET default_tablespace = '';

SET default_table_access_method = heap;

CREATE TABLE jobqueue.jobqueue_coordinator (
    version bigint NOT NULL,
    txid bigint NOT NULL,
    claim bigint NOT NULL,
    claimed_until bigint NOT NULL,
    wake_at bigint NOT NULL,
    recount_at bigint,
    floor_txid bigint NOT NULL,
    flags integer NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    pending_txids bigint[],
    recount_groups bytea[],
    gap_starts bytea[],
    gap_ends bytea[]
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000');

CREATE FUNCTION jobqueue.jobqueue_find_key_gaps(INOUT state jobqueue.jobqueue_coordinator, range_starts bytea[], range_ends bytea[]) RETURNS jobqueue.jobqueue_coordinator
    LANGUAGE plpgsql
    AS $$
DECLARE
    max_gaps CONSTANT int := 8;
    started timestamptz;
    gap_end bytea;
    slot int;
BEGIN
    FOR i IN 1 .. cardinality(range_starts) LOOP
        started := clock_timestamp();

        PERFORM "jobqueue".jobqueue_first_key(state, range_starts[i], range_ends[i]);
        CONTINUE WHEN NOT "jobqueue".jobqueue_were_scans_slow(started, scan_count => 1);

        CONTINUE WHEN current_setting('transaction_isolation') <> 'read committed';
        CONTINUE WHEN NOT pg_try_advisory_xact_lock(hashtextextended('"jobqueue".jobqueue_kv ' || state.queue, 0));
        gap_end := coalesce("jobqueue".jobqueue_first_key(state, range_starts[i], range_ends[i]), range_ends[i]);

        slot := array_position(state.gap_starts, range_starts[i]);
        IF slot IS NULL THEN
            slot := least(coalesce(cardinality(state.gap_starts), 0) + 1, max_gaps);
        END IF;
        state.gap_starts := state.gap_starts[:slot - 1] || range_starts[i]
            || state.gap_starts[slot + 1:];
        state.gap_ends := state.gap_ends[:slot - 1] || gap_end || state.gap_ends[slot + 1:];
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_find_seqs(job_ids text[], queue_name text) RETURNS bigint[]
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT job.seq
        FROM "jobqueue".jobqueue_job AS job
        WHERE job.id = ANY (job_ids)
            AND (queue_name IS NULL OR job.queue = queue_name)
    );
END $$;

CREATE FUNCTION jobqueue.jobqueue_find_work(ahead_ms bigint) RETURNS TABLE(queue_name text, due_in bigint, claimed_for bigint)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
BEGIN
    RETURN QUERY
    WITH RECURSIVE in_ready(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM in_ready previous, LATERAL (
            SELECT ready.queue
            FROM "jobqueue".jobqueue_ready ready
            WHERE ready.queue > previous.queue
            ORDER BY ready.queue
            LIMIT 1
        ) following
    ), in_rescued(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM in_rescued previous, LATERAL (
            SELECT rescued.queue
            FROM "jobqueue".jobqueue_rescued rescued
            WHERE rescued.queue > previous.queue
            ORDER BY rescued.queue
            LIMIT 1
        ) following
    ), in_journal(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM in_journal previous, LATERAL (
            SELECT journal.queue
            FROM "jobqueue".jobqueue_journal journal
            WHERE journal.queue > previous.queue
            ORDER BY journal.queue
            LIMIT 1
        ) following
    )
    SELECT queue, 0::bigint AS due_in, 0::bigint AS claimed_for
    FROM (SELECT queue FROM in_ready UNION ALL SELECT queue FROM in_rescued) with_jobs
    WHERE queue <> ''

    UNION ALL
    SELECT in_journal.queue, 0 AS due_in, coordinator.claimed_until - now_ms AS claimed_for
    FROM in_journal, "jobqueue".jobqueue_get_coordinator(in_journal.queue) coordinator
    WHERE in_journal.queue <> ''

    UNION ALL

    SELECT queue, next_run.due_at - now_ms AS due_in, claimed_until - now_ms AS claimed_for
    FROM "jobqueue".jobqueue_coordinator, LATERAL (
        SELECT least(
            nullif(wake_at, 0),
            recount_at,
            CASE WHEN (flags & 1) <> 0 THEN now_ms END
        ) AS due_at
    ) next_run
    WHERE next_run.due_at <= now_ms + ahead_ms;
END $$;

CREATE FUNCTION jobqueue.jobqueue_find_worker(worker_id text, now_ms bigint, OUT key integer, OUT expired boolean) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    SELECT worker.key, worker.lease_expires_at <= now_ms AS expired
    INTO key, expired
    FROM "jobqueue".jobqueue_worker AS worker
    WHERE worker.id = worker_id;
    IF expired THEN
        SELECT worker.key
        INTO key
        FROM "jobqueue".jobqueue_worker AS worker
        WHERE worker.id = worker_id
        FOR NO KEY UPDATE;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_first_key(state jobqueue.jobqueue_coordinator, range_start bytea, range_end bytea) RETURNS bytea
    LANGUAGE plpgsql
    AS $$
BEGIN
    range_start := "jobqueue".jobqueue_skip_key_gap(state, range_start);
    RETURN (
        SELECT kv.key
        FROM "jobqueue".jobqueue_kv AS kv
        WHERE kv.queue = state.queue
            AND kv.key >= range_start
            AND kv.key < range_end
        ORDER BY kv.key
        LIMIT 1
    );
END $$;

CREATE FUNCTION jobqueue.jobqueue_free_capacity(queue_name text, job_count bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF job_count <> 0
        AND EXISTS (
            SELECT FROM "jobqueue".jobqueue_capacity AS capacity
            WHERE capacity.queue = queue_name
                AND capacity.value > 0
        )
    THEN
        INSERT INTO "jobqueue".jobqueue_size_delta (queue, delta) VALUES (queue_name, -job_count);

        IF random() < 0.02 THEN
            PERFORM "jobqueue".jobqueue_compact_size_deltas(queue_name);
        END IF;
    END IF;
END $$;

CREATE TABLE jobqueue.jobqueue_activity (
    kind bigint NOT NULL,
    at bigint NOT NULL,
    weight bigint NOT NULL,
    sum1 bigint NOT NULL,
    sum2 bigint NOT NULL,
    sum3 bigint NOT NULL,
    sum4 bigint NOT NULL,
    peak bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    label bytea NOT NULL,
    data bytea NOT NULL
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000');

CREATE FUNCTION jobqueue.jobqueue_get_activity(of_kind bigint, queue_name text, since bigint, max_weight bigint, before_ms bigint) RETURNS SETOF jobqueue.jobqueue_activity
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    entry "jobqueue".jobqueue_activity;
    newest refcursor;
BEGIN
    IF queue_name IS NULL THEN
        OPEN newest FOR
            SELECT *
            FROM "jobqueue".jobqueue_activity AS activity
            WHERE activity.kind = of_kind
                AND activity.at >= since
                AND activity.at < before_ms
            ORDER BY activity.at DESC;
    ELSE
        OPEN newest FOR
            SELECT *
            FROM "jobqueue".jobqueue_activity AS activity
            WHERE activity.kind = of_kind
                AND activity.queue = queue_name
                AND activity.at >= since
                AND activity.at < before_ms
            ORDER BY activity.at DESC, activity.label DESC;
    END IF;
    WHILE max_weight > 0 LOOP
        FETCH newest INTO entry;
        EXIT WHEN NOT FOUND;
        RETURN NEXT entry;
        max_weight := max_weight - greatest(entry.weight, 1);
    END LOOP;
    CLOSE newest;
END $$;

CREATE FUNCTION jobqueue.jobqueue_get_capacity(queue_name text) RETURNS bigint
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN (SELECT capacity.value FROM "jobqueue".jobqueue_capacity AS capacity WHERE capacity.queue = queue_name);
END $$;

CREATE FUNCTION jobqueue.jobqueue_get_coordinator(queue_name text) RETURNS SETOF jobqueue.jobqueue_coordinator
    LANGUAGE sql STABLE
    AS $$
    SELECT
        coalesce(saved.version, 0) AS version,
        saved.txid,
        coalesce(saved.claim, 0) AS claim,
        coalesce(saved.claimed_until, 0) AS claimed_until,
        coalesce(saved.wake_at, 0) AS wake_at,
        saved.recount_at,

        CASE WHEN saved.is_local THEN saved.floor_txid ELSE 0 END AS floor_txid,
        coalesce(saved.flags, 0) AS flags,
        queue_name AS queue,
        CASE WHEN saved.is_local THEN saved.pending_txids END AS pending_txids,
        saved.recount_groups,
        saved.gap_starts,
        saved.gap_ends
    FROM (SELECT) AS one_row
    LEFT JOIN (
        SELECT
            coordinator.*,

            coordinator.xmin::text::bigint = coordinator.txid % 4294967296 AS is_local
        FROM "jobqueue".jobqueue_coordinator AS coordinator
        WHERE coordinator.queue = queue_name
        ORDER BY coordinator.version DESC
        LIMIT 1
    ) AS saved ON true
$$;

CREATE FUNCTION jobqueue.jobqueue_has_ended(job_id text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN NOT EXISTS (
        SELECT FROM "jobqueue".jobqueue_job AS job
        WHERE job.id = job_id
            AND job.state = 0
    );
END $$;

CREATE FUNCTION jobqueue.jobqueue_has_key_in_gap(queue_name text, keys bytea[]) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(hashtextextended('"jobqueue".jobqueue_kv ' || queue_name, 0));
    RETURN current_setting('transaction_isolation') <> 'read committed'
        OR EXISTS (
            SELECT
            FROM "jobqueue".jobqueue_get_coordinator(queue_name) AS state,
                unnest(state.gap_starts, state.gap_ends) AS gap(gap_start, gap_end),
                unnest(keys) AS new_key
            WHERE new_key >= gap.gap_start
                AND new_key < gap.gap_end
        );
END $$;

CREATE FUNCTION jobqueue.jobqueue_has_ready(queue_name text, known_epoch bigint, mark_at bigint[], mark_seq bigint[]) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF known_epoch <> (SELECT coalesce(sum(epoch), 0) FROM "jobqueue".jobqueue_scan_epoch WHERE queue = queue_name)
    THEN
        mark_at := NULL; -- The marks are outdated.
    END IF;

    RETURN EXISTS (SELECT FROM "jobqueue".jobqueue_rescued WHERE queue = queue_name)
        OR EXISTS (
            SELECT FROM "jobqueue".jobqueue_ready_ranges(mark_at, mark_seq) scan, LATERAL (
                SELECT FROM "jobqueue".jobqueue_ready
                WHERE queue = queue_name
                    AND rank = scan.rank
                    AND (available_at, seq) > (scan.after_at, scan.after_seq)
                LIMIT 1
            ) head);
END $$;

CREATE FUNCTION jobqueue.jobqueue_increment(counter bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT least(coalesce(counter, 0), 2305843009213693952) OPERATOR(pg_catalog.+) 1
$$;

CREATE FUNCTION jobqueue.jobqueue_is_ending(job_queue text, job_seq bigint, cancel_request integer, has_attachments boolean) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    IF cancel_request > 0 THEN
        RETURN true;
    ELSIF has_attachments THEN
        RETURN EXISTS (
            SELECT FROM "jobqueue".jobqueue_attachment
            WHERE queue = job_queue AND seq = job_seq AND key = 'x');
    END IF;
    RETURN false;
END $$;

CREATE FUNCTION jobqueue.jobqueue_is_successor(predecessor bigint) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT coalesce(predecessor OPERATOR(pg_catalog.<>) 0, false)
$$;

CREATE FUNCTION jobqueue.jobqueue_is_time(string text) RETURNS boolean
    LANGUAGE plpgsql
    AS $_$
BEGIN
    string := regexp_replace(string, '\[[A-Za-z0-9/_+=-]{1,64}\]$', '');
    RETURN string::timestamptz IS NOT NULL
        AND string ~* '^\d{4}-\d\d-\d\d[t ]\d\d:\d\d:\d\d(\.\d+)?(z|[+-]\d\d(:\d\d){1,2})$';
EXCEPTION WHEN data_exception THEN
    RETURN false;
END $_$;

CREATE FUNCTION jobqueue.jobqueue_is_valid_entry(queue_name text, job_rank smallint, due_at bigint, job_seq bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM "jobqueue".jobqueue_reserved WHERE seq = job_seq)
        AND (
            SELECT (state, queue, rank, available_at) = (0, queue_name, job_rank, due_at)
            FROM "jobqueue".jobqueue_job
            WHERE seq = job_seq
        ) IS TRUE; -- The subquery is NULL if the job does not exist.
END $$;

CREATE FUNCTION jobqueue.jobqueue_item_due_at(time_ms bigint, delay_ms bigint, now_ms bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT greatest(now_ms, coalesce(nullif(time_ms, 0), now_ms + delay_ms))
$$;

CREATE FUNCTION jobqueue.jobqueue_item_value(items anyarray, i integer) RETURNS anyelement
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT items[CASE WHEN cardinality(items) = 1 THEN 1 ELSE i END]
$$;

CREATE FUNCTION jobqueue.jobqueue_items_of_jobs(items anyarray, seqs bigint[], wanted bigint[]) RETURNS anyarray
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT ARRAY(SELECT items[array_position(seqs, seq)] FROM unnest(wanted) seq)
$$;

CREATE FUNCTION jobqueue.jobqueue_job_info(seqs bigint[], ranks integer[], times bigint[], keys_only boolean, omits_large boolean, now_ms bigint) RETURNS TABLE(queue text, state integer, rank smallint, available_at bigint, id text, name text, version integer, unique_key bytea, deliveries bigint, failures bigint, crashes bigint, releases bigint, stalls bigint, snoozes bigint, snoozed_since bigint, snoozed_for bigint, due_since bigint, fence bigint, enqueued_at bigint, deadline_base bigint, suspensions bigint, died_at bigint, reason smallint, rescued boolean, reserved_by text, reserved_until bigint, cancel smallint, header bytea, body bytea, error bytea, history bytea[], result bytea, keep_until bigint, group_name bytea, admission smallint, journaled boolean, tracked boolean, dedup_ms bigint, unique_role integer, goes_first boolean, has_attachments boolean, awaited bytea, job_seq bigint, omitted_bytes integer, key_rank integer, key_time bigint, key_seq bigint)
    LANGUAGE plpgsql STABLE ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY
    SELECT
        j.queue, CASE WHEN live_worker.id IS NOT NULL THEN 2 ELSE CASE WHEN j.state <> 0 THEN j.state WHEN "jobqueue".jobqueue_is_successor(j.predecessor) THEN 1 WHEN j.available_at > now_ms AND (SELECT true FROM "jobqueue".jobqueue_delayed delayed_entry WHERE NOT delayed_entry.is_successor AND delayed_entry.due = j.available_at AND delayed_entry.seq = j.seq) THEN 1 WHEN j.group_name IS NOT NULL AND EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq) OFFSET 0) THEN 5 ELSE 0 END END AS state, j.rank, j.available_at, j.id, j.name, j.version, j.unique_key, CASE WHEN reservation.worker IS NULL THEN j.deliveries ELSE "jobqueue".jobqueue_increment(j.deliveries) END AS deliveries, j.failures, j.crashes, j.releases, j.stalls, j.snoozes, j.snoozed_since, j.snoozed_for, j.due_since, CASE WHEN reservation.worker IS NULL THEN j.fence ELSE "jobqueue".jobqueue_increment(j.fence) END AS fence, j.enqueued_at, coalesce(j.deadline_base, j.enqueued_at) AS deadline_base, j.suspensions, j.died_at, j.reason, j.rescued, live_worker.id AS reserved_by, live_worker.lease_expires_at AS reserved_until, j.cancel, CASE WHEN NOT keys_only THEN j.header END AS header, CASE WHEN keys_only THEN NULL WHEN omits_large AND length(j.body) > 4096 THEN NULL ELSE j.body END AS body, detail.error, detail.history, CASE WHEN NOT (omits_large AND j.state = 3 AND length(detail.result) > 4096) THEN detail.result END AS result, j.keep_until, j.group_name, j.admission, j.journaled, j.tracked, j.dedup_ms, CASE WHEN j.state <> 0 OR j.unique_key IS NULL THEN 0 WHEN j.predecessor IS NULL THEN 1 WHEN "jobqueue".jobqueue_is_successor(j.predecessor) THEN 2 END AS unique_role, sort_key.rank < 0 AS goes_first, j.has_attachments, j.awaited, j.seq AS job_seq, CASE WHEN omits_large AND length(j.body) > 4096 THEN length(j.body) END AS omitted_bytes,
        sort_key.rank AS key_rank,
        sort_key.time AS key_time,
        sort_key.seq AS key_seq
    FROM unnest(seqs, ranks, times) AS sort_key(seq, rank, time)

    CROSS JOIN LATERAL (SELECT * FROM "jobqueue".jobqueue_job AS job WHERE job.seq = abs(sort_key.seq) OFFSET 0) AS j
    LEFT JOIN LATERAL (SELECT * FROM "jobqueue".jobqueue_job_detail AS detail WHERE detail.seq = j.seq AND NOT keys_only OFFSET 0) AS detail ON true LEFT JOIN LATERAL (SELECT * FROM "jobqueue".jobqueue_reserved AS reservation WHERE reservation.seq = j.seq AND j.state = 0 OFFSET 0) AS reservation ON true LEFT JOIN LATERAL (SELECT * FROM "jobqueue".jobqueue_worker AS worker WHERE worker.key = reservation.worker AND worker.lease_expires_at > now_ms OFFSET 0) AS live_worker ON true;
END $$;

CREATE FUNCTION jobqueue.jobqueue_journal_changes(seqs bigint[], job_event integer, dead_reason bigint DEFAULT 0, results bytea[] DEFAULT NULL::bytea[], kept_flags integer DEFAULT 0, added_flags integer DEFAULT 0) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO "jobqueue".jobqueue_journal (
        queue, kind, group_name, old_admission, new_admission, event, reason, id, header, data
    )
    SELECT
        change.queue,
        1 AS kind,
        change.group_name,
        change.admission AS old_admission,
        change.new_admission,
        CASE WHEN change.has_event THEN job_event END AS event,
        CASE WHEN change.has_event THEN change.reason END AS reason,
        CASE WHEN change.has_event THEN change.id END AS id,
        CASE WHEN change.has_event THEN change.header END AS header,
        CASE WHEN change.has_event THEN given.result END AS data
    FROM unnest(seqs, results) AS given(seq, result),
        LATERAL (
            SELECT
                job.queue,
                job.group_name,
                job.admission,
                job.id,
                job.header,
                CASE
                    WHEN job_event = 2 AND job.cancel > 0 THEN 11
                    ELSE dead_reason
                END AS reason,
                job.journaled AND job_event <> 0 AS has_event,
                CASE
                    WHEN job.admission = 0 THEN 0
                    ELSE (job.admission & kept_flags) | added_flags
                END AS new_admission
            FROM "jobqueue".jobqueue_job AS job
            WHERE job.seq = given.seq
            OFFSET 0
        ) AS change
    WHERE change.has_event
        OR change.admission <> change.new_admission;
    RETURN FOUND;
END $$;

CREATE FUNCTION jobqueue.jobqueue_keep_or_add_successor(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, job_dedup_ms bigint, remaining bigint, now_ms bigint, OUT result integer, OUT owner_id text) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    key_owner record;
BEGIN
    SELECT job.seq, job.successor,
        CASE
            WHEN NOT "jobqueue".jobqueue_is_ending(job.queue, job.seq, job.cancel, job.has_attachments) THEN job.id
            ELSE (
                SELECT waiting.id FROM "jobqueue".jobqueue_job AS waiting
                WHERE waiting.seq = job.successor
                    AND waiting.predecessor = job.seq
                    AND waiting.state = 0)
        END AS duplicate_of
    INTO key_owner
    FROM "jobqueue".jobqueue_job AS job
    WHERE job.queue = job_queue
        AND job.unique_key = key
        AND job.state = 0
        AND job.predecessor IS NULL;
    IF NOT FOUND THEN
        RETURN;
    ELSIF key_owner.duplicate_of IS NOT NULL THEN
        result := 1;
        owner_id := key_owner.duplicate_of;
        RETURN;
    END IF;

    PERFORM FROM "jobqueue".jobqueue_job
    WHERE seq = key_owner.seq
        AND state = 0
        AND predecessor IS NULL
        AND successor IS NOT DISTINCT FROM key_owner.successor
        AND queue IS NOT DISTINCT FROM job_queue -- `=` could make the planner scan by queue.
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        result := 3;
    ELSIF remaining <= 0 THEN
        result := -15;
    ELSIF "jobqueue".jobqueue_add_successor(key_owner.seq, job_queue, job_id, job_name, job_version, job_rank, due_at,
        key, job_header, job_body, job_group, is_tracked, job_dedup_ms, now_ms)
    THEN
        result := 0;
    ELSE
        result := -11;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_key_has_owner(queue_name text, key bytea) RETURNS boolean
    LANGUAGE plpgsql STABLE STRICT
    AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM "jobqueue".jobqueue_job AS job
        WHERE job.queue = queue_name
            AND job.unique_key = key
            AND job.state = 0

            AND job.predecessor IS NULL
    );
END $$;

CREATE FUNCTION jobqueue.jobqueue_kv_commit(queue_name text, own_claim bigint, new_wake_at bigint, new_flags bigint, keys bytea[], new_values bytea[], entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[], admit_groups bytea[], admit_counts bigint[], admit_marks bigint[], admit_flags bigint[], must_fit bigint, ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], unique_keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], push_flags smallint[], dedups_ms bigint[], expected_key bytea DEFAULT NULL::bytea, expected_value bytea DEFAULT NULL::bytea, no_wait boolean DEFAULT false, may_notify boolean DEFAULT true, move_seqs bigint[] DEFAULT NULL::bigint[], move_old_lanes bytea[] DEFAULT NULL::bytea[], move_old_times bigint[] DEFAULT NULL::bigint[], move_old_flags bigint[] DEFAULT NULL::bigint[], move_lanes bytea[] DEFAULT NULL::bytea[], move_times bigint[] DEFAULT NULL::bigint[], move_flags bigint[] DEFAULT NULL::bigint[], move_first bigint[] DEFAULT NULL::bigint[]) RETURNS TABLE(result integer, owner_id text, item integer, summary bigint[])
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    recount_delay_ms CONSTANT int := 250;

    needs_lock boolean := own_claim <> 0 OR admit_groups <> '{}' OR entry_seqs <> '{}';

    state "jobqueue".jobqueue_coordinator;
    old_wake_at bigint;
    rejection int;
    admitted record;
    status record;
    now_ms bigint;
    workers_to_wake bigint := 0;
BEGIN

    IF NOT needs_lock AND keys <> '{}' THEN
        needs_lock := "jobqueue".jobqueue_has_key_in_gap(queue_name, keys);
    END IF;
    IF needs_lock THEN
        state := "jobqueue".jobqueue_lock_coordinator(queue_name);
        old_wake_at := state.wake_at;
    END IF;
    IF no_wait THEN
        SET LOCAL lock_timeout = '10ms';
    END IF;

    rejection := "jobqueue".jobqueue_check_commit(
        queue_name, own_claim, state.claim, must_fit, expected_key, expected_value);
    IF rejection <> 0 THEN
        summary := ARRAY[rejection, "jobqueue".jobqueue_now_ms()];
        RETURN NEXT;
        RETURN;
    END IF;

    IF keys <> '{}' AND state.gap_starts IS NOT NULL THEN
        state.gap_ends := "jobqueue".jobqueue_shrink_key_gaps(state, keys, new_values);
    END IF;

    IF 0 = ANY (entry_kinds) OR admit_groups <> '{}' THEN
        PERFORM "jobqueue".jobqueue_shrink_blocked_gaps(state);
    END IF;
    PERFORM "jobqueue".jobqueue_write_keys_and_journal(
        queue_name, keys, new_values, entry_kinds, entry_txids, entry_seqs, messages);
    IF ids <> '{}' THEN
        RETURN QUERY
        SELECT pushed.result, pushed.owner_id, pushed.item, NULL::bigint[] AS summary
        FROM "jobqueue".jobqueue_push_items(
            ids, queues, names, versions, ranks, delays, times, unique_keys, headers, bodies,
            max_waits, group_names, push_flags, dedups_ms,
            check_keys_first => true, may_notify => may_notify
        ) AS pushed;
    END IF;
    SET LOCAL lock_timeout TO DEFAULT;

    IF move_seqs IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_move_jobs(queue_name, move_seqs, move_old_lanes, move_old_times, move_old_flags,
            move_lanes, move_times, move_flags, move_first);
        PERFORM "jobqueue".jobqueue_shrink_blocked_gaps(state);
    END IF;
    IF admit_groups <> '{}' THEN
        PERFORM "jobqueue".jobqueue_find_blocked_gaps(queue_name, admit_groups);
        admitted := "jobqueue".jobqueue_admit(queue_name, admit_groups, admit_counts, admit_marks, admit_flags);
        workers_to_wake := admitted.admitted_count;

        IF admitted.recount_groups IS NOT NULL THEN
            state.recount_groups := state.recount_groups || admitted.recount_groups;
            state.recount_at := coalesce(state.recount_at, "jobqueue".jobqueue_now_ms() + recount_delay_ms);
        END IF;
    END IF;

    IF own_claim <> 0 THEN
        state := "jobqueue".jobqueue_release_claim(state, new_wake_at, new_flags,
            wrote_nothing => keys = '{}'
                AND entry_seqs = '{}'
                AND messages = '{}'
                AND ids = '{}'
                AND move_seqs IS NULL
                AND admit_groups = '{}');
    END IF;
    IF needs_lock THEN
        PERFORM "jobqueue".jobqueue_save_coordinator(state);
    END IF;

    now_ms := "jobqueue".jobqueue_now_ms();
    SELECT * INTO status FROM "jobqueue".jobqueue_queue_status(queue_name, now_ms);
    IF status.round_at <= now_ms
        OR messages <> '{}'
        OR state.recount_at IS NOT NULL

        OR (state.wake_at > 0 AND (old_wake_at <= 0 OR old_wake_at > state.wake_at))
    THEN
        workers_to_wake := workers_to_wake + 1;
    END IF;
    IF workers_to_wake > 0 AND may_notify THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms, workers_to_wake,
            is_push => own_claim = 0 AND ids <> '{}');
    END IF;
    summary := ARRAY[0, now_ms, status.flags, status.due_at, status.claimed_until];
    RETURN NEXT;
END $$;

CREATE FUNCTION jobqueue.jobqueue_kv_read(queue_name text, new_claim bigint, claim_ms bigint, by_force boolean, keys bytea[], range_starts bytea[], range_ends bytea[], range_limits bigint[], max_entries bigint, max_arrivals bigint, arrivals_after bytea, max_bytes bigint) RETURNS TABLE(part integer, numbers bigint[], name bytea, data bytea, id text, header bytea)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    state "jobqueue".jobqueue_coordinator;
    is_busy boolean;
    first_key bytea;
BEGIN
    IF new_claim <> 0 THEN
        state := "jobqueue".jobqueue_take_claim(queue_name, new_claim, claim_ms, by_force, range_starts, range_ends);
    ELSE
        SELECT * INTO state FROM "jobqueue".jobqueue_get_coordinator(queue_name);
    END IF;
    is_busy := new_claim <> 0 AND state.claim IS DISTINCT FROM new_claim;
    part := 0;
    numbers := ARRAY[is_busy::int, "jobqueue".jobqueue_now_ms(), state.wake_at, state.flags];
    RETURN NEXT;
    IF is_busy THEN
        RETURN;
    END IF;

    RETURN QUERY
    SELECT
        1 AS part,
        ARRAY[wanted.ordinal] AS numbers,
        NULL::bytea AS name,
        stored.value AS data,
        NULL::text AS id,
        NULL::bytea AS header
    FROM unnest(keys) WITH ORDINALITY AS wanted(key, ordinal),
        LATERAL (
            SELECT *
            FROM "jobqueue".jobqueue_kv AS kv
            WHERE kv.queue = queue_name
                AND kv.key = wanted.key
            OFFSET 0
        ) AS stored;

    FOR i IN 1 .. cardinality(range_limits) LOOP
        first_key := "jobqueue".jobqueue_skip_key_gap(state, range_starts[i]);
        RETURN QUERY
        SELECT
            2 AS part,
            ARRAY[i::bigint] AS numbers,
            CASE WHEN in_range.fits THEN in_range.key END AS name,
            CASE WHEN in_range.fits THEN in_range.value END AS data,
            NULL::text AS id,
            NULL::bytea AS header
        FROM (
            SELECT
                stored.key,
                stored.value,
                row_number() OVER so_far <= range_limits[i]

                    AND sum(stored.size) OVER so_far - stored.size < greatest(max_bytes, 1) AS fits
            FROM (
                SELECT kv.key, kv.value, length(kv.key) + length(kv.value) AS size
                FROM "jobqueue".jobqueue_kv AS kv
                WHERE kv.queue = queue_name
                    AND kv.key >= first_key
                    AND kv.key < range_ends[i]
                ORDER BY kv.key
                LIMIT range_limits[i] + 1
            ) AS stored
            WINDOW so_far AS (ORDER BY stored.key ROWS UNBOUNDED PRECEDING)
        ) AS in_range;
    END LOOP;

    RETURN QUERY
    SELECT
        CASE WHEN pass.arrivals THEN 4 ELSE 3 END AS part,
        ARRAY[
            entry.txid, entry.seq, entry.kind, entry.old_admission, entry.new_admission,
            entry.event, entry.reason, entry.job_count, entry.mark
        ] AS numbers,
        entry.group_name AS name,
        entry.data,
        entry.id,
        entry.header
    FROM (VALUES (false, max_entries), (true, max_arrivals)) AS pass(arrivals, max_rows),
        LATERAL (
            SELECT
                entry.*,
                sum(coalesce(length(entry.header), 0) + coalesce(length(entry.data), 0))
                    OVER (ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
            FROM "jobqueue".jobqueue_read_journal(state, pass.arrivals, coalesce(arrivals_after, ''), pass.max_rows)
                AS entry
        ) AS entry
    WHERE pass.max_rows > 0
        AND coalesce(entry.bytes_before, 0) < greatest(max_bytes, 1);
END $$;

CREATE FUNCTION jobqueue.jobqueue_latest_future_time(queue_name text, job_group bytea, job_rank smallint, now_ms bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN (SELECT blocked.available_at FROM "jobqueue".jobqueue_blocked AS blocked WHERE blocked.queue = queue_name AND blocked.group_name = job_group AND blocked.place = job_rank AND blocked.available_at > now_ms ORDER BY blocked.available_at DESC LIMIT 1);
END $$;

CREATE FUNCTION jobqueue.jobqueue_list_blocked(queue_name text, max_jobs bigint, after_place bigint, after_time bigint, after_seq bigint, after_group bytea, only_group bytea) RETURNS TABLE(key_rank integer, key_time bigint, key_seq bigint)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE

    end_group bytea := coalesce(only_group || set_byte(' ', 0, 2 + 1),
        decode(repeat('ff', 248 + 1), 'hex'));
BEGIN
    RETURN QUERY
    SELECT
        blocked.place::int AS key_rank,
        blocked.available_at AS key_time,
        blocked.seq AS key_seq
    FROM "jobqueue".jobqueue_blocked AS blocked
    WHERE blocked.queue = queue_name
        AND blocked.group_name < end_group
        AND (blocked.group_name, blocked.place, blocked.available_at, blocked.seq)
            > (after_group, after_place, after_time, after_seq)
    ORDER BY blocked.group_name, blocked.place, blocked.available_at, blocked.seq
    LIMIT max_jobs;
END $$;

CREATE FUNCTION jobqueue.jobqueue_list_dead(queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, reason_filter bigint, min_age bigint, now_ms bigint) RETURNS TABLE(key_rank integer, key_time bigint, key_seq bigint)
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE

    before_time bigint := -after_time;
    before_seq bigint := -after_seq;
BEGIN

    IF min_age > 0 AND before_time > now_ms - min_age THEN
        before_time := now_ms - min_age + 1;
        before_seq := 0;
    END IF;

    IF queue_name IS NULL THEN
        RETURN QUERY
        SELECT
            0 AS key_rank,
            -newest.died_at AS key_time,
            -newest.seq AS key_seq
        FROM "jobqueue".jobqueue_dead_reasons(reason_filter) AS code,
            LATERAL (

                SELECT job.died_at, job.seq
                FROM "jobqueue".jobqueue_job AS job
                WHERE job.state = 4
                    AND job.died_at IS NOT NULL
                    AND job.reason >= code
                    AND (job.reason, job.died_at, job.seq) < (code, before_time, before_seq)
                ORDER BY job.reason DESC, job.died_at DESC, job.seq DESC
                LIMIT max_jobs
            ) AS newest
        ORDER BY key_time, key_seq
        LIMIT max_jobs;
    ELSE
        RETURN QUERY
        SELECT
            0 AS key_rank,
            -newest.died_at AS key_time,
            -newest.seq AS key_seq
        FROM "jobqueue".jobqueue_dead_reasons(reason_filter) AS code,
            LATERAL (
                SELECT job.died_at, job.seq
                FROM "jobqueue".jobqueue_job AS job
                WHERE job.queue = queue_name
                    AND job.died_at IS NOT NULL
                    AND job.reason = code
                    AND (job.died_at, job.seq) < (before_time, before_seq)
                ORDER BY job.died_at DESC, job.seq DESC
                LIMIT max_jobs
            ) AS newest
        ORDER BY key_time, key_seq
        LIMIT max_jobs;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_list_delayed(queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, now_ms bigint) RETURNS TABLE(key_rank integer, key_time bigint, key_seq bigint)
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN QUERY

    (
        SELECT
            0 AS key_rank,
            delayed.due AS key_time,
            delayed.seq AS key_seq
        FROM "jobqueue".jobqueue_delayed AS delayed
        WHERE delayed.is_successor
            AND (delayed.due, delayed.seq) > (after_time, after_seq)
            AND delayed.due <= now_ms

            AND delayed.queue || '' = queue_name
        ORDER BY delayed.due, delayed.seq
        LIMIT max_jobs
    )
    UNION ALL

    (
        SELECT 0, delayed.due, delayed.seq
        FROM "jobqueue".jobqueue_delayed AS delayed

        WHERE delayed.queue <= queue_name
            AND (delayed.queue, delayed.due, delayed.seq) > (
                queue_name,
                greatest(after_time, now_ms + 1),
                CASE WHEN after_time > now_ms THEN after_seq ELSE 0 END
            )
        ORDER BY delayed.queue, delayed.due, delayed.seq
        LIMIT max_jobs
    )
    ORDER BY key_time, key_seq
    LIMIT max_jobs;
END $$;

CREATE FUNCTION jobqueue.jobqueue_list_jobs(wanted_state bigint, queue_name text, max_jobs bigint, after_rank bigint, after_time bigint, after_seq bigint, reason_filter bigint, min_age bigint, now_ms bigint) RETURNS TABLE(key_rank integer, key_time bigint, key_seq bigint)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    IF wanted_state = 0 THEN
        RETURN QUERY SELECT * FROM "jobqueue".jobqueue_list_ready(
            queue_name, max_jobs, after_rank, after_time, after_seq, now_ms);
    ELSIF wanted_state = 1 THEN
        RETURN QUERY SELECT * FROM "jobqueue".jobqueue_list_delayed(
            queue_name, max_jobs, after_time, after_seq, now_ms);
    ELSIF wanted_state = -1 THEN
        RETURN QUERY
        SELECT 0 AS key_rank, 0::bigint AS key_time, j.seq AS key_seq
        FROM "jobqueue".jobqueue_job AS j
        WHERE (j.queue, j.seq) > (queue_name, after_seq)
            AND j.queue <= queue_name
            AND (failures > 0 OR crashes > 0 OR suspensions > 0) AND state = 0 AND awaited IS NULL AND CASE WHEN j.failures > 0 OR j.crashes > 0 THEN j.seq NOT IN (SELECT reservation.seq FROM "jobqueue".jobqueue_queue_reservations(queue_name) reservation WHERE reservation.lease_expires_at > now_ms) ELSE coalesce(j.releases, 0) = 0 AND j.available_at > now_ms AND (SELECT detail.error IS NOT NULL FROM "jobqueue".jobqueue_job_detail detail WHERE detail.seq = j.seq) END
        ORDER BY j.queue, j.seq
        LIMIT max_jobs;
    ELSIF wanted_state = 2 THEN
        RETURN QUERY
        SELECT
            0 AS key_rank,
            0::bigint AS key_time,
            reservation.seq AS key_seq
        FROM "jobqueue".jobqueue_queue_reservations(queue_name) AS reservation
        WHERE reservation.lease_expires_at > now_ms
            AND reservation.seq > after_seq
        ORDER BY reservation.seq
        LIMIT max_jobs;
    ELSIF wanted_state = 3 THEN
        RETURN QUERY
        SELECT 0 AS key_rank, 0::bigint AS key_time, job.seq AS key_seq
        FROM "jobqueue".jobqueue_job AS job
        WHERE job.state = 3
            AND (job.queue, job.seq) > (queue_name, after_seq)
            AND job.queue <= queue_name
        ORDER BY job.queue, job.seq
        LIMIT max_jobs;
    ELSE
        RETURN QUERY SELECT * FROM "jobqueue".jobqueue_list_dead(
            queue_name, max_jobs, after_time, after_seq, reason_filter, min_age, now_ms);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_list_queues() RETURNS SETOF text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    expired_at bigint := "jobqueue".jobqueue_now_ms() - 86400000;
BEGIN
    RETURN QUERY
    WITH RECURSIVE with_jobs(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM with_jobs previous, LATERAL (
            SELECT job.queue
            FROM "jobqueue".jobqueue_job job
            WHERE job.enqueued_at >= 0 -- Always true, but required by the partial index job_queue.
                AND job.queue > previous.queue
            ORDER BY job.queue
            LIMIT 1
        ) following
    ), with_metrics(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM with_metrics previous, LATERAL (
            SELECT activity.queue
            FROM "jobqueue".jobqueue_activity activity
            WHERE activity.kind = 3
                AND activity.queue > previous.queue

                AND activity.at + 0 > expired_at
            ORDER BY activity.queue
            LIMIT 1
        ) following
    ), with_keys(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM with_keys previous, LATERAL (
            SELECT kv.queue
            FROM "jobqueue".jobqueue_kv kv
            WHERE kv.queue > previous.queue
            ORDER BY kv.queue
            LIMIT 1
        ) following
    ), with_events(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT following.queue
        FROM with_events previous, LATERAL (
            SELECT journal.queue
            FROM "jobqueue".jobqueue_journal journal
            WHERE journal.queue > previous.queue
            ORDER BY journal.queue
            LIMIT 1
        ) following
    )
    SELECT queue FROM with_jobs
    UNION SELECT queue FROM with_metrics
    UNION SELECT queue FROM with_keys
    UNION SELECT queue FROM with_events
    UNION SELECT queue FROM "jobqueue".jobqueue_capacity WHERE value > 0
    EXCEPT SELECT ''
    ORDER BY queue;
END $$;

CREATE FUNCTION jobqueue.jobqueue_list_ready(queue_name text, max_jobs bigint, after_rank bigint, after_time bigint, after_seq bigint, now_ms bigint) RETURNS TABLE(key_rank integer, key_time bigint, key_seq bigint)
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN QUERY
    (
        SELECT
            ready.rank::int AS key_rank,
            ready.available_at AS key_time,
            ready.seq AS key_seq
        FROM "jobqueue".jobqueue_ready AS ready
        WHERE ready.queue = queue_name
            AND (ready.rank, ready.available_at, ready.seq) > (after_rank, after_time, after_seq)
        ORDER BY ready.rank, ready.available_at, ready.seq
        LIMIT max_jobs
    )
    UNION ALL
    (
        SELECT rescued.rank, rescued.available_at, rescued.seq
        FROM "jobqueue".jobqueue_rescued AS rescued
        WHERE rescued.queue = queue_name
            AND (rescued.rank, rescued.available_at, rescued.seq)
                > (after_rank, after_time, after_seq)
        ORDER BY rescued.rank, rescued.available_at, rescued.seq
        LIMIT max_jobs
    )
    UNION ALL

    (
        SELECT delayed.rank, delayed.due, delayed.seq
        FROM "jobqueue".jobqueue_delayed AS delayed
        WHERE delayed.queue = queue_name
            AND (delayed.due, delayed.seq) > (after_time, after_seq)
            AND delayed.due <= now_ms
            AND delayed.is_successor IS NOT TRUE
            AND delayed.rank = after_rank
            AND after_rank >= 0
        ORDER BY delayed.due, delayed.seq
        LIMIT max_jobs
    )
    UNION ALL

    SELECT delayed.rank, delayed.due, delayed.seq
    FROM "jobqueue".jobqueue_delayed AS delayed
    WHERE delayed.queue = queue_name
        AND delayed.due <= now_ms

        AND delayed.is_successor IS NOT TRUE
        AND delayed.rank > after_rank

        AND after_rank < 20 - 1
    UNION ALL

    SELECT job.rank, job.available_at, job.seq
    FROM "jobqueue".jobqueue_queue_reservations(queue_name) AS reservation,
        LATERAL (SELECT * FROM "jobqueue".jobqueue_job AS job WHERE job.seq = reservation.seq OFFSET 0) AS job
    WHERE reservation.lease_expires_at <= now_ms
        AND (job.rank, job.available_at, job.seq) > (after_rank, after_time, after_seq)

    ORDER BY key_rank, key_time, key_seq
    LIMIT max_jobs;
END $$;

CREATE FUNCTION jobqueue.jobqueue_list_workers() RETURNS TABLE(id text, host text, queues text, handlers text, label text, status text, schedules text, pid bigint, processes bigint, started_at bigint, lease_expires_at bigint, lease bigint, running_count integer, reserved_count bigint)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY
    SELECT
        worker.id,
        worker.host,
        worker.queues,
        worker.handlers,
        worker.label,
        worker.status,
        worker.schedules,
        worker.pid,
        worker.processes,
        worker.started_at,
        worker.lease_expires_at,
        worker.lease,
        cardinality(worker.running_seq) AS running_count,
        (
            SELECT count(*) FROM "jobqueue".jobqueue_reserved AS reservation WHERE reservation.worker = worker.key
        ) AS reserved_count
    FROM "jobqueue".jobqueue_worker AS worker
    WHERE worker.lease_expires_at > (SELECT "jobqueue".jobqueue_now_ms())
        OR EXISTS (
            SELECT FROM "jobqueue".jobqueue_reserved AS reservation WHERE reservation.worker = worker.key OFFSET 0
        )
    ORDER BY worker.key;
END $$;

CREATE FUNCTION jobqueue.jobqueue_lock_coordinator(queue_name text, OUT state jobqueue.jobqueue_coordinator) RETURNS jobqueue.jobqueue_coordinator
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(hashtextextended('"jobqueue".jobqueue_coordinator ' || queue_name, 0));
    SELECT * INTO state FROM "jobqueue".jobqueue_get_coordinator(queue_name);
END $$;

CREATE FUNCTION jobqueue.jobqueue_lock_job_to_replace(job_queue text, owner_seq bigint, seen_successor bigint, seen_due_at bigint, now_ms bigint, OUT job_seq bigint, OUT has_saved_work boolean) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    current_due_at bigint;
BEGIN

    SELECT seq INTO job_seq
    FROM "jobqueue".jobqueue_job
    WHERE seq = seen_successor
        AND predecessor = owner_seq
        AND state = 0
    FOR NO KEY UPDATE;
    IF FOUND THEN
        has_saved_work := false;
        RETURN;
    END IF;

    SELECT seq, available_at, has_attachments
    INTO job_seq, current_due_at, has_saved_work
    FROM "jobqueue".jobqueue_job
    WHERE seq = owner_seq
        AND state = 0
        AND predecessor IS NULL
        AND successor IS NOT DISTINCT FROM seen_successor
        AND queue IS NOT DISTINCT FROM job_queue -- `=` could make the planner scan by queue.
    FOR NO KEY UPDATE;

    IF current_due_at <> seen_due_at AND current_due_at <= now_ms THEN
        PERFORM pg_sleep(0.005);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_lock_reservation(worker_id text, job_seq bigint, job_nonce bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM FROM "jobqueue".jobqueue_reserved
    WHERE seq = job_seq
        AND nonce = job_nonce

        AND worker + 0 = (SELECT key FROM "jobqueue".jobqueue_worker WHERE id = worker_id)
    FOR UPDATE;
    RETURN FOUND;
END $$;

CREATE FUNCTION jobqueue.jobqueue_lock_unreserved_jobs(ids text[]) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT (
            SELECT job.seq
            FROM "jobqueue".jobqueue_job AS job
            WHERE job.id = given.id
                AND NOT EXISTS (
                    SELECT FROM "jobqueue".jobqueue_reserved AS reservation WHERE reservation.seq = job.seq OFFSET 0
                )
            FOR UPDATE
        )
        FROM unnest(ids) AS given(id)
    );
END $$;

CREATE FUNCTION jobqueue.jobqueue_maintain(max_jobs bigint, max_stalls bigint, may_rescue boolean, entry_head bytea, entry_tail bytea, due_mark bigint, OUT now_ms bigint, OUT handled bigint, OUT next_due bigint, OUT elapsed_us bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    started timestamptz := clock_timestamp();
    dead_worker record;
    expired bigint[];
BEGIN
    now_ms := "jobqueue".jobqueue_now_ms();
    handled := 0;
    next_due := "jobqueue".jobqueue_next_due(
        include_leases => may_rescue, except_worker => NULL, due_mark => due_mark, now_ms => now_ms
    );
    elapsed_us := "jobqueue".jobqueue_microseconds_since(started);
    IF next_due IS NULL OR next_due > now_ms THEN
        RETURN;
    END IF;

    SET LOCAL synchronous_commit = off;

    handled := "jobqueue".jobqueue_promote_delayed(max_jobs, due_mark, now_ms);

    FOR dead_worker IN
        SELECT worker.key, convert_to(worker.id, 'UTF8') AS id
        FROM "jobqueue".jobqueue_worker AS worker
        WHERE may_rescue
            AND "jobqueue".jobqueue_rescue_time(worker.lease_expires_at, worker.lease) <= now_ms
            AND EXISTS (
                SELECT FROM "jobqueue".jobqueue_reserved AS reservation WHERE reservation.worker = worker.key OFFSET 0
            )
        ORDER BY worker.key
        FOR UPDATE SKIP LOCKED
    LOOP
        EXIT WHEN handled >= max_jobs;
        handled := handled + "jobqueue".jobqueue_rescue(dead_worker.key, max_jobs - handled, max_stalls,

            entry_head || substr(int4send(length(dead_worker.id)), 4) || dead_worker.id
                || coalesce(entry_tail, ''),
            now_ms);
    END LOOP;

    expired := ARRAY(
        SELECT job.seq
        FROM "jobqueue".jobqueue_job AS job
        WHERE job.keep_until > due_mark
            AND job.keep_until <= now_ms
            AND job.state <> 0
        ORDER BY job.keep_until
        LIMIT max_jobs - handled
        FOR UPDATE SKIP LOCKED
    );
    PERFORM "jobqueue".jobqueue_purge_expired(expired, now_ms);
    handled := handled + cardinality(expired);
    next_due := "jobqueue".jobqueue_next_due(
        include_leases => may_rescue, except_worker => NULL, due_mark => due_mark, now_ms => now_ms
    );
END $$;

CREATE FUNCTION jobqueue.jobqueue_mark_cancelled(queue_name text, seqs bigint[], dead_reason bigint, history_entry bytea, keep_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    ids text[];
BEGIN

    IF "jobqueue".jobqueue_journal_changes(seqs, 2, dead_reason) THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms);
    END IF;

    WITH updated AS (
        UPDATE "jobqueue".jobqueue_job AS job
        SET
            state = 4,
            reason = dead_reason,
            died_at = now_ms,
            rescued = false,
            admission = 0,
            cancel = NULL,
            keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
            has_detail = job.has_detail OR history_entry IS NOT NULL
        WHERE job.seq = ANY (seqs)
        RETURNING job.id
    )
    SELECT array_agg(updated.id)
    INTO ids
    FROM updated;
    PERFORM "jobqueue".jobqueue_append_history(seqs, array_fill(history_entry, ARRAY[cardinality(seqs)]));

    IF dead_reason = 11 THEN
        PERFORM "jobqueue".jobqueue_free_capacity(queue_name, cardinality(seqs));
    END IF;
    PERFORM "jobqueue".jobqueue_notify_jobs_ended(ids, now_ms);
END $$;

CREATE FUNCTION jobqueue.jobqueue_merge_arrivals(queue_name text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    WITH merged AS (
        DELETE FROM "jobqueue".jobqueue_journal AS journal
        WHERE journal.queue = queue_name
            AND journal.is_arrival = true
            AND journal.txid = txid_current()
        RETURNING journal.group_name, journal.job_count, journal.first_available_at
    )
    INSERT INTO "jobqueue".jobqueue_journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT
        queue_name AS queue,
        0 AS kind,
        true AS is_arrival,
        merged.group_name,
        sum(merged.job_count) AS job_count,
        min(merged.first_available_at) AS first_available_at
    FROM merged
    GROUP BY merged.group_name;
END $$;

CREATE FUNCTION jobqueue.jobqueue_microseconds_since(started timestamp with time zone) RETURNS bigint
    LANGUAGE sql
    AS $$
    SELECT (date_part('epoch', clock_timestamp() - started) * 1000000)::bigint
$$;

CREATE FUNCTION jobqueue.jobqueue_move_jobs(queue_name text, seqs bigint[], old_lanes bytea[], old_times bigint[], old_flags bigint[], lanes bytea[], times bigint[], flags bigint[], go_first bigint[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    moved bigint[];
    were_ready bigint[];
BEGIN

    PERFORM "jobqueue".jobqueue_find_blocked_gaps(queue_name, ARRAY(SELECT DISTINCT unnest(old_lanes)));

    WITH locked_jobs AS MATERIALIZED (
        SELECT expected.*, job.rank, expected.flags & 1 <> 0 AS was_ready
        FROM
            unnest(seqs, old_lanes, old_times, old_flags)
                AS expected(seq, lane, available_at, flags),
            LATERAL (
                SELECT job.rank
                FROM "jobqueue".jobqueue_job AS job
                WHERE job.seq = expected.seq
                    AND job.group_name = expected.lane
                    AND job.available_at = expected.available_at
                FOR NO KEY UPDATE SKIP LOCKED
            ) AS job
    ), from_ready AS (
        DELETE FROM "jobqueue".jobqueue_ready AS ready
        WHERE ready.ctid = ANY (ARRAY(
            SELECT (
                SELECT candidate.ctid
                FROM "jobqueue".jobqueue_ready AS candidate
                WHERE (candidate.queue, candidate.rank, candidate.available_at, candidate.seq)
                    = (queue_name, job.rank, job.available_at, job.seq)
                FOR UPDATE SKIP LOCKED
            )
            FROM locked_jobs AS job
            WHERE job.was_ready
        ))
        RETURNING ready.seq
    ), from_blocked AS (
        DELETE FROM "jobqueue".jobqueue_blocked AS blocked
        WHERE blocked.ctid = ANY (ARRAY(
            SELECT (
                SELECT candidate.ctid
                FROM "jobqueue".jobqueue_blocked AS candidate
                WHERE candidate.ctid = entry.row_id
                FOR UPDATE SKIP LOCKED
            )
            FROM locked_jobs AS job,
                "jobqueue".jobqueue_blocked_entry(queue_name, job.lane, job.rank, job.available_at, job.seq) AS entry
            WHERE NOT job.was_ready
        ))
        RETURNING blocked.seq
    )
    SELECT
        ARRAY(TABLE from_ready) AS were_ready,
        ARRAY(TABLE from_ready) || ARRAY(TABLE from_blocked) AS moved
    INTO were_ready, moved;

    IF were_ready <> '{}' THEN
        PERFORM "jobqueue".jobqueue_journal_changes(were_ready, 0);
    END IF;

    WITH updated AS (
        UPDATE "jobqueue".jobqueue_job AS job
        SET

            rank = job.rank | 1,
            (group_name, available_at, admission) = (
                SELECT lanes[i], times[i], flags[i] FROM array_position(seqs, job.seq) AS i
            )
        WHERE job.seq = ANY (moved)
        RETURNING
            job.group_name,

            CASE
                WHEN go_first[array_position(seqs, job.seq)] = 1 THEN job.rank - 20
                ELSE job.rank
            END AS place,
            job.available_at,
            job.seq
    ), entries AS (
        INSERT INTO "jobqueue".jobqueue_blocked (queue, group_name, place, available_at, seq)
        SELECT
            queue_name AS queue,
            updated.group_name,
            updated.place,
            updated.available_at,
            updated.seq
        FROM updated
        ON CONFLICT DO NOTHING
    )
    INSERT INTO "jobqueue".jobqueue_journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT
        queue_name AS queue,
        0 AS kind,
        true AS is_arrival,
        updated.group_name,
        count(*) AS job_count,
        min(updated.available_at) AS first_available_at
    FROM updated
    GROUP BY updated.group_name;
END $$;

CREATE FUNCTION jobqueue.jobqueue_new_id() RETURNS text
    LANGUAGE sql
    AS $$
    SELECT concat_ws('-', substr(time_hex, 1, 8), substr(time_hex, 9, 4),
        '7' || substr(random_hex, 1, 3),
        substr('89ab', 1 + get_byte(decode(substr(random_hex, 4, 2), 'hex'), 0) % 4, 1)
            || substr(random_hex, 6, 3),
        substr(random_hex, 9, 12))
    FROM (SELECT lpad(to_hex("jobqueue".jobqueue_now_ms()), 12, '0') AS time_hex,
        md5(random()::text || random()::text || clock_timestamp()::text || pg_backend_pid()::text ||
            pg_postmaster_start_time()::text) AS random_hex) parts
$$;

CREATE FUNCTION jobqueue.jobqueue_next_due(include_leases boolean, except_worker text, due_mark bigint, now_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN least(
        (
            SELECT min("jobqueue".jobqueue_rescue_time(worker.lease_expires_at, worker.lease))
            FROM "jobqueue".jobqueue_worker AS worker
            WHERE include_leases
                AND worker.id IS DISTINCT FROM except_worker

                AND (
                    worker.lease_expires_at > now_ms
                    OR EXISTS (
                        SELECT FROM "jobqueue".jobqueue_reserved AS reservation
                        WHERE reservation.worker = worker.key
                        OFFSET 0
                    )
                )
        ),
        (
            SELECT delayed.due
            FROM "jobqueue".jobqueue_delayed AS delayed
            WHERE NOT delayed.is_successor
                AND delayed.due > due_mark
            ORDER BY delayed.due
            LIMIT 1
        ),
        (
            SELECT job.keep_until
            FROM "jobqueue".jobqueue_job AS job
            WHERE job.keep_until > due_mark
            ORDER BY job.keep_until
            LIMIT 1
        )
    );
END $$;

CREATE FUNCTION jobqueue.jobqueue_notify(payload text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF pg_notification_queue_usage() < 0.5 THEN
        PERFORM pg_notify('jobqueue_jobqueue', payload);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_notify_control(is_restart boolean) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO "jobqueue".jobqueue_control AS control (version, generation)
    VALUES (1, CASE WHEN is_restart THEN 1 ELSE 0 END)
    ON CONFLICT (id) DO UPDATE
    SET
        version = control.version + 1,
        generation = control.generation + excluded.generation;
    PERFORM "jobqueue".jobqueue_notify('c');
END $$;

CREATE FUNCTION jobqueue.jobqueue_notify_jobs_ended(ids text[], now_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM "jobqueue".jobqueue_notify('r' || listener.queue)
    FROM "jobqueue".jobqueue_listener AS listener
    WHERE listener.queue = ANY (ARRAY(SELECT chr(2) || unnest(ids)))
        AND listener.expires_at > now_ms;
END $$;

CREATE FUNCTION jobqueue.jobqueue_notify_queue(queue_name text, due_at bigint, now_ms bigint, job_count bigint DEFAULT 1, always boolean DEFAULT false, is_push boolean DEFAULT false) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    max_wakeups CONSTANT int := 12;

    queue ALIAS FOR queue_name;

    listeners bigint[] := ARRAY(
        SELECT listener.key
        FROM "jobqueue".jobqueue_listener AS listener
        WHERE listener.queue = queue_name
            AND listener.expires_at > now_ms
        ORDER BY listener.busy, listener.key
    );
BEGIN

    IF 0 > ANY (listeners) THEN
        listeners := "jobqueue".jobqueue_resolve_watches(queue_name, listeners, now_ms);
    END IF;

    IF listeners = '{}' AND NOT always THEN
        RETURN;
    ELSIF is_push AND NOT (pg_try_advisory_xact_lock(hashtext('jobqueue_jobqueue'), hashtext(queue) & 1023) AND CASE WHEN current_setting('jobqueue.notifies', true) = 'jobqueue_jobqueue' THEN true WHEN pg_try_advisory_xact_lock(hashtext('jobqueue_jobqueue'), -1) THEN true WHEN pg_try_advisory_xact_lock(hashtext('jobqueue_jobqueue'), -2) OR pg_try_advisory_xact_lock(hashtext('jobqueue_jobqueue'), -3) THEN set_config('jobqueue.notifies', 'jobqueue_jobqueue', true) IS NOT NULL ELSE false END) THEN
        RETURN;
    ELSIF due_at > now_ms THEN

        IF always
            OR NOT EXISTS (
                SELECT FROM "jobqueue".jobqueue_delayed AS delayed
                WHERE NOT delayed.is_successor
                    AND delayed.due > now_ms
                    AND delayed.due < due_at
            )
        THEN
            PERFORM "jobqueue".jobqueue_notify('d' || queue_name);
        END IF;
    ELSIF job_count < least(cardinality(listeners), max_wakeups) THEN

        FOR i IN 1 .. job_count LOOP
            PERFORM "jobqueue".jobqueue_notify(
                'w' || concat_ws(' ', listeners[i], txid_current(), queue_name));
        END LOOP;
    ELSE
        PERFORM "jobqueue".jobqueue_notify('r' || queue_name);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_now_ms() RETURNS bigint
    LANGUAGE sql
    AS $$
    SELECT pg_catalog.floor(
        pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) OPERATOR(pg_catalog.*) 1000
    )::bigint
$$;

CREATE FUNCTION jobqueue.jobqueue_overwrite(job_seq bigint, job_name text, job_version integer, job_rank smallint, due_at bigint, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, max_wait bigint, now_ms bigint) RETURNS text
    LANGUAGE plpgsql
    AS $$
DECLARE
    job record;
BEGIN

    PERFORM "jobqueue".jobqueue_journal_changes(ARRAY[job_seq], 0);

    UPDATE "jobqueue".jobqueue_job SET
        name = job_name,
        version = job_version,
        rank = job_rank,
        header = job_header,
        body = job_body,
        group_name = job_group,
        tracked = tracked OR is_tracked,
        available_at = CASE
            WHEN max_wait > 0 THEN least(due_at, greatest(enqueued_at + max_wait, now_ms))
            ELSE due_at
        END,
        deadline_base = "jobqueue".jobqueue_now_ms(), -- Relative deadlines count from this time.

        admission = 0,
        rescued = false,
        cancel = NULL,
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
    RETURNING id, queue, available_at, predecessor, group_name, has_attachments INTO job;

    IF job.has_attachments THEN
        PERFORM "jobqueue".jobqueue_delete_attachments(job.queue, job_seq);
        UPDATE "jobqueue".jobqueue_job SET has_attachments = false WHERE seq = job_seq;
    END IF;
    UPDATE "jobqueue".jobqueue_job_detail SET result = NULL WHERE seq = job_seq AND result IS NOT NULL;

    PERFORM "jobqueue".jobqueue_add_entry(job_seq, job.queue, job_rank, job.available_at, length(job_body), now_ms,
        needs_admission => job.group_name IS NOT NULL,
        successor => "jobqueue".jobqueue_is_successor(job.predecessor));
    RETURN job.id;
END $$;

CREATE FUNCTION jobqueue.jobqueue_peek(queue_name text, lanes bytea[], limits bigint[], below_priority bigint, with_bodies boolean) RETURNS TABLE(range_index bigint, id text, name text, header bytea, lane bytea, admission smallint, was_attempted boolean, enqueued_at bigint, due_since bigint, goes_first boolean, rank integer, available_at bigint, seq bigint, body bytea)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    arrival_lanes bytea[];
    arrival_times bigint[];
    ignores_gaps boolean;
BEGIN

    IF lanes[1] IS NULL THEN
        RETURN QUERY
        SELECT
            0::bigint AS range_index,
            peeked.*,
            false AS goes_first,
            entry.rank::int,
            entry.available_at,
            entry.seq,
            NULL::bytea AS body
        FROM generate_series(0, below_priority::int - 1) AS lower(priority),
            LATERAL (
                SELECT *
                FROM "jobqueue".jobqueue_ready AS ready
                WHERE ready.queue = queue_name
                    AND ready.rank = 2 * (9 - lower.priority)
                ORDER BY ready.available_at, ready.seq
                OFFSET 0
            ) AS entry,
            "jobqueue".jobqueue_peeked_job(entry.seq) AS peeked
        WHERE peeked.lane IS NOT NULL
        LIMIT limits[1];
        RETURN;
    END IF;

    IF EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_gap AS gap WHERE gap.queue = queue_name) THEN
        SELECT
            array_agg(arrival.group_name) AS arrival_lanes,
            array_agg(arrival.available_at) AS arrival_times,
            bool_or(arrival.is_incomplete) AS ignores_gaps
        INTO arrival_lanes, arrival_times, ignores_gaps
        FROM "jobqueue".jobqueue_get_coordinator(queue_name) AS state,
            "jobqueue".jobqueue_earliest_arrivals(queue_name, state.floor_txid, state.pending_txids) AS arrival;
    END IF;

    RETURN QUERY
    SELECT request.ordinal - 1 AS range_index, head.*
    FROM unnest(lanes, limits) WITH ORDINALITY AS request(lane, max_jobs, ordinal),
        LATERAL (
            SELECT
                peeked.*,
                entry.place < 0 AS goes_first,
                CASE WHEN entry.place < 0 THEN entry.place + 20 ELSE entry.place END AS rank,
                entry.available_at,
                entry.seq,
                CASE
                    WHEN with_bodies
                        THEN (SELECT job.body FROM "jobqueue".jobqueue_job AS job WHERE job.seq = entry.seq)
                END AS body
            FROM
                "jobqueue".jobqueue_scan_blocked(
                    queue_name,
                    request.lane,
                    max_rows => NULL,
                    arrived_at => CASE
                        WHEN ignores_gaps THEN 0
                        ELSE arrival_times[array_position(arrival_lanes, request.lane)]
                    END
                ) AS entry,
                "jobqueue".jobqueue_peeked_job(entry.seq) AS peeked
            LIMIT request.max_jobs
        ) AS head;
END $$;

CREATE FUNCTION jobqueue.jobqueue_peeked_job(job_seq bigint) RETURNS TABLE(id text, name text, header bytea, lane bytea, admission smallint, was_attempted boolean, enqueued_at bigint, due_since bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT
        job.id,
        job.name,
        job.header,
        job.group_name AS lane,
        job.admission,
        greatest(job.failures, job.crashes, job.releases, job.suspensions) > 0 AS was_attempted,
        job.enqueued_at,
        job.due_since
    FROM "jobqueue".jobqueue_job AS job
    WHERE job.seq = job_seq
    OFFSET 0
$$;

CREATE FUNCTION jobqueue.jobqueue_poll(queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[], listener_key bigint, listener_ttl bigint, due_mark bigint, OUT now_ms bigint, OUT ready boolean, OUT next_delayed bigint, OUT elapsed_us bigint, OUT control_version bigint, OUT round_at bigint, OUT listener_position bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    started timestamptz := clock_timestamp();
BEGIN
    now_ms := "jobqueue".jobqueue_now_ms();
    IF listener_ttl IS NOT NULL THEN
        SET LOCAL synchronous_commit = off;
        DELETE FROM "jobqueue".jobqueue_listener AS listener WHERE listener.key = listener_key;
        INSERT INTO "jobqueue".jobqueue_listener (key, expires_at, queue)
        SELECT
            listener_key AS key,
            now_ms + listener_ttl AS expires_at,
            queue_name AS queue
        FROM unnest(queues) AS queue_name
        ON CONFLICT DO NOTHING;
    END IF;

    SELECT min((
        SELECT count(*)
        FROM "jobqueue".jobqueue_listener AS listener
        WHERE listener.queue = queue_name
            AND listener.key BETWEEN 0 AND listener_key - 1
            AND listener.expires_at > now_ms
            AND NOT listener.busy
    ))
    INTO listener_position
    FROM unnest(queues) AS queue_name;

    ready := false;
    FOR i IN 1 .. cardinality(queues) LOOP
        ready := "jobqueue".jobqueue_has_ready(
            queues[i], epochs[i], "jobqueue".jobqueue_queue_marks(marks_at, i), "jobqueue".jobqueue_queue_marks(marks_seq, i));
        EXIT WHEN ready;
        round_at := least(
            round_at, (SELECT status.round_at FROM "jobqueue".jobqueue_queue_status(queues[i], now_ms) AS status)
        );
    END LOOP;

    SELECT delayed.due
    INTO next_delayed
    FROM "jobqueue".jobqueue_delayed AS delayed
    WHERE NOT delayed.is_successor
        AND delayed.due > due_mark
    ORDER BY delayed.due
    LIMIT 1;
    SELECT control.version INTO control_version FROM "jobqueue".jobqueue_control AS control;
    elapsed_us := "jobqueue".jobqueue_microseconds_since(started);
END $$;

CREATE FUNCTION jobqueue.jobqueue_pop_activity(of_kind bigint, queue_name text, max_weight bigint, max_entries bigint) RETURNS SETOF jobqueue.jobqueue_activity
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    entry "jobqueue".jobqueue_activity;
BEGIN
    SET LOCAL synchronous_commit = off;
    FOR i IN 1..max_entries LOOP
        DELETE FROM "jobqueue".jobqueue_activity AS activity
        WHERE activity.ctid = (
            SELECT candidate.ctid
            FROM "jobqueue".jobqueue_activity AS candidate
            WHERE candidate.kind = of_kind
                AND candidate.queue = queue_name
            ORDER BY candidate.at, candidate.label
            LIMIT 1
            FOR UPDATE SKIP LOCKED
        )
        RETURNING
            activity.kind,
            activity.at,
            activity.weight,
            activity.sum1,
            activity.sum2,
            activity.sum3,
            activity.sum4,
            activity.peak,
            activity.queue,
            activity.label,
            ''::bytea AS data
        INTO entry;
        EXIT WHEN NOT FOUND;
        RETURN NEXT entry;
        max_weight := max_weight - greatest(entry.weight, 1);
        EXIT WHEN max_weight <= 0;
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_promote_delayed(max_jobs bigint, due_mark bigint, now_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    promoted record;
    total bigint := 0;
BEGIN
    FOR promoted IN
        WITH moved AS (
            DELETE FROM "jobqueue".jobqueue_delayed AS delayed
            WHERE delayed.ctid = ANY (ARRAY(
                SELECT candidate.ctid
                FROM "jobqueue".jobqueue_delayed AS candidate
                WHERE NOT candidate.is_successor
                    AND candidate.due > due_mark
                    AND candidate.due <= now_ms

                    AND (
                        NOT candidate.has_group
                        OR (
                            SELECT true
                            FROM "jobqueue".jobqueue_job AS job
                            WHERE job.seq = candidate.seq
                            FOR NO KEY UPDATE SKIP LOCKED
                        )
                        OR NOT EXISTS (
                            SELECT FROM "jobqueue".jobqueue_job AS job WHERE job.seq = candidate.seq OFFSET 0
                        )
                    )
                ORDER BY candidate.due, candidate.seq
                LIMIT max_jobs
                FOR UPDATE SKIP LOCKED
            ))
            RETURNING
                delayed.queue,
                delayed.rank,
                delayed.due,
                delayed.seq,
                delayed.size,
                delayed.has_group
        ), inserted AS (
            INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
            SELECT moved.queue, moved.rank, moved.due AS available_at, moved.seq, moved.size
            FROM moved
            WHERE NOT moved.has_group
            ON CONFLICT DO NOTHING
        )
        SELECT
            moved.queue,
            count(*) AS job_count,
            min(moved.due) FILTER (WHERE NOT moved.has_group) AS earliest,
            array_agg(moved.seq) FILTER (WHERE moved.has_group) AS grouped
        FROM moved
        GROUP BY moved.queue
        ORDER BY moved.queue
    LOOP
        IF promoted.grouped IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_block_jobs(promoted.grouped);
        END IF;

        IF promoted.earliest < now_ms - 800 THEN
            PERFORM "jobqueue".jobqueue_advance_scan_epoch(ARRAY[promoted.queue]);
        END IF;
        PERFORM "jobqueue".jobqueue_notify_queue(promoted.queue, now_ms, now_ms, promoted.job_count);
        total := total + promoted.job_count;
    END LOOP;
    RETURN total;
END $$;

CREATE FUNCTION jobqueue.jobqueue_promote_successors(owners bigint[], successors bigint[], now_ms bigint) RETURNS void
    LANGUAGE plpgsql
    SET lock_timeout TO '0'
    AS $$
DECLARE
    job record;
BEGIN
    FOR job IN
        UPDATE "jobqueue".jobqueue_job SET predecessor = NULL
        WHERE seq = ANY (successors)
            AND predecessor = ANY (owners)
            AND state = 0
        RETURNING seq, queue, rank, available_at,
            length(body) AS size,
            group_name IS NOT NULL AS has_group
    LOOP
        DELETE FROM "jobqueue".jobqueue_delayed
        WHERE is_successor
            AND due = job.available_at
            AND seq = job.seq;
        PERFORM "jobqueue".jobqueue_add_entry(job.seq, job.queue, job.rank, job.available_at, job.size, now_ms,
            needs_admission => job.has_group);

        IF job.available_at < now_ms - 800 AND NOT job.has_group THEN
            PERFORM "jobqueue".jobqueue_advance_scan_epoch(ARRAY[job.queue]);
        END IF;
        PERFORM "jobqueue".jobqueue_notify_queue(job.queue, job.available_at, now_ms);
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_purge_expired(seqs bigint[], now_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    deleted_seqs bigint[];
    dead_job_queues text[];
    journaled_queues text[];
    attached_queues text[];
    attached_seqs bigint[];
BEGIN
    WITH deleted AS (
        DELETE FROM "jobqueue".jobqueue_job AS job
        WHERE job.seq = ANY (seqs)
            AND coalesce(job.keep_until <= now_ms, false)
        RETURNING
            job.seq,
            job.queue,
            job.state,
            job.journaled,
            job.group_name,
            job.id,
            job.header,
            job.has_attachments,
            job.reason
    ), reported AS (
        INSERT INTO "jobqueue".jobqueue_journal (queue, kind, event, group_name, id, header)
        SELECT
            deleted.queue,
            1 AS kind,
            5 AS event,
            deleted.group_name,
            deleted.id,
            deleted.header
        FROM deleted
        WHERE deleted.journaled
            AND deleted.state = 4
        RETURNING queue
    )
    SELECT
        array_agg(deleted.seq) AS deleted_seqs,
        array_agg(deleted.queue) FILTER (
            WHERE deleted.state = 4
            AND deleted.reason <> 11
        ) AS dead_job_queues,
        ARRAY(SELECT DISTINCT reported.queue FROM reported) AS journaled_queues,
        array_agg(deleted.queue) FILTER (WHERE deleted.has_attachments) AS attached_queues,
        array_agg(deleted.seq) FILTER (WHERE deleted.has_attachments) AS attached_seqs
    INTO deleted_seqs, dead_job_queues, journaled_queues, attached_queues, attached_seqs
    FROM deleted;

    FOR i IN 1 .. coalesce(cardinality(attached_seqs), 0) LOOP
        PERFORM "jobqueue".jobqueue_delete_attachments(attached_queues[i], attached_seqs[i]);
    END LOOP;

    PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms) FROM unnest(journaled_queues) AS queue_name;
    DELETE FROM "jobqueue".jobqueue_job_detail AS detail WHERE detail.seq = ANY (deleted_seqs);

    PERFORM "jobqueue".jobqueue_free_capacity(queue_name, count(*))
    FROM unnest(dead_job_queues) AS queue_name
    GROUP BY queue_name;
END $$;

CREATE FUNCTION jobqueue.jobqueue_push(queue text, name text, payload jsonb, delay interval DEFAULT NULL::interval, at timestamp with time zone DEFAULT NULL::timestamp with time zone, priority integer DEFAULT NULL::integer, version integer DEFAULT NULL::integer, group_name text DEFAULT NULL::text, INOUT id text DEFAULT NULL::text, OUT result text) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET standard_conforming_strings TO 'on'
    AS $_$
DECLARE
    json_header constant bytea := '\x016a'; -- the protocol version 1, and "j" for a JSON body
    body bytea := convert_to(coalesce(payload, 'null')::text, 'UTF8');
    delay_ms numeric := ceil(extract(epoch FROM delay) * 1000);
    at_ms numeric := ceil(extract(epoch FROM at) * 1000);
BEGIN
    id := coalesce(id, "jobqueue".jobqueue_new_id());
    PERFORM "jobqueue".jobqueue_check_label('queue', queue, 128);
    PERFORM "jobqueue".jobqueue_check_label('name', name, 255);
    IF group_name IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_check_label('group_name', group_name, 128);
    END IF;
    PERFORM "jobqueue".jobqueue_check_json(coalesce(payload, 'null'));
    IF queue ~ '^[ \u00a0\u2003\u3000]|[ \u00a0\u2003\u3000]$|,' THEN
        PERFORM "jobqueue".jobqueue_reject('queue', 'free of commas and of leading or trailing spaces');
    ELSIF length(body) > 67108864 THEN
        PERFORM "jobqueue".jobqueue_reject('payload', 'at most 67108864 bytes');
    ELSIF delay_ms NOT BETWEEN 0 AND 315619200 * 1000::bigint THEN
        PERFORM "jobqueue".jobqueue_reject('delay', 'from 0 to ten years');
    ELSIF at IS NOT NULL AND delay IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_reject('at', 'used without delay');
    ELSIF at_ms NOT BETWEEN 0 AND "jobqueue".jobqueue_now_ms() + 315619200 * 1000::bigint THEN
        PERFORM "jobqueue".jobqueue_reject('at', 'after 1970 and within ten years from now');
    ELSIF priority NOT BETWEEN 0 AND 9 THEN
        PERFORM "jobqueue".jobqueue_reject('priority', 'from 0 to ' || 9);
    ELSIF version < 1 THEN
        PERFORM "jobqueue".jobqueue_reject('version', 'at least 1');
    ELSIF strpos(group_name, '*') > 0 THEN
        PERFORM "jobqueue".jobqueue_reject('group_name', 'free of *');
    ELSIF id !~ '^[A-Za-z0-9][A-Za-z0-9_.:-]{0,127}$' THEN
        PERFORM "jobqueue".jobqueue_reject('id',
            '1 to 128 characters from A-Z a-z 0-9 _ . : - and begin with a letter or digit');
    END IF;

    result := ("jobqueue".jobqueue_push_message(id, queue, name, coalesce(version, 1), coalesce(priority, 0),
        coalesce(at_ms, -delay_ms, 0)::bigint, json_header, body, convert_to(group_name, 'UTF8'),
        is_journaled => 0, is_tracked => 0, dedup_ms => 0)).result;
END $_$;

CREATE FUNCTION jobqueue.jobqueue_push_each(ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], flags smallint[], dedups_ms bigint[], check_keys_first boolean, limited_queues text[], has_groups boolean, now_ms bigint) RETURNS TABLE(item integer, result integer, owner_id text)
    LANGUAGE plpgsql
    AS $$
DECLARE
    item_queue text;
    item_flags smallint;

    remaining bigint[];
    initially_remaining bigint[];

    limited_index int;
BEGIN
    remaining := ARRAY(
        SELECT "jobqueue".jobqueue_remaining_capacity(queue, cardinality(ids)) FROM unnest(limited_queues) queue);
    initially_remaining := remaining;

    FOR i IN 1 .. cardinality(ids) LOOP
        item_queue := "jobqueue".jobqueue_item_value(queues, i);
        item_flags := "jobqueue".jobqueue_item_value(flags, i);

        IF check_keys_first AND max_waits[i] IS NULL THEN
            RETURN QUERY
            SELECT i AS item, 1 AS result, job.id AS owner_id
            FROM "jobqueue".jobqueue_job job
            WHERE job.queue = item_queue
                AND job.unique_key = "jobqueue".jobqueue_item_value(keys, i)
                AND job.state = 0
                AND job.predecessor IS NULL -- It owns the key, and does not just wait for it.
                AND NOT "jobqueue".jobqueue_is_ending(job.queue, job.seq, job.cancel, job.has_attachments);
            CONTINUE WHEN FOUND;
        END IF;

        limited_index := array_position(limited_queues, item_queue);
        SELECT i, pushed.result, pushed.owner_id
        INTO item, result, owner_id
        FROM "jobqueue".jobqueue_push_one(
            job_queue => item_queue,
            job_id => ids[i],
            job_name => "jobqueue".jobqueue_item_value(names, i),
            job_version => "jobqueue".jobqueue_item_value(versions, i),
            job_rank => "jobqueue".jobqueue_item_value(ranks, i),
            due_at => "jobqueue".jobqueue_item_due_at(times[i], delays[i], now_ms),
            key => "jobqueue".jobqueue_item_value(keys, i),
            job_header => "jobqueue".jobqueue_item_value(headers, i),
            job_body => bodies[i],
            job_group => "jobqueue".jobqueue_item_value(group_names, i),
            is_journaled => (item_flags & 1) <> 0,
            is_tracked => (item_flags & 4) <> 0,
            job_dedup_ms => dedups_ms[i],
            remaining => CASE
                WHEN (item_flags & 2) = 0 THEN remaining[limited_index]
                ELSE NULL -- unlimited
            END,
            max_wait => max_waits[i],
            now_ms => now_ms
        ) pushed;

        IF limited_index IS NOT NULL
            AND (result = 0 OR (result = 2 AND owner_id = ids[i]))
        THEN
            remaining[limited_index] := remaining[limited_index] - 1;
        END IF;
        IF result <> 0 THEN
            RETURN NEXT;
        END IF;
    END LOOP;

    INSERT INTO "jobqueue".jobqueue_size_delta (queue, delta)
    SELECT queue, free_before - free_after AS delta
    FROM unnest(limited_queues, initially_remaining, remaining)
        AS limited(queue, free_before, free_after)
    WHERE free_before > free_after;

    PERFORM "jobqueue".jobqueue_merge_arrivals(queue)
    FROM unnest(queues) queue
    WHERE has_groups
    GROUP BY queue;

    PERFORM "jobqueue".jobqueue_await_standbys();
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_failure_hooks(positions integer[], numbers bigint[], strings bytea[]) RETURNS void
    LANGUAGE plpgsql STRICT
    AS $$
BEGIN
    PERFORM "jobqueue".jobqueue_push_items(
        ids => array_agg(hook.id),
        queues => array_agg(hook.queue),
        names => array_agg(hook.name),
        versions => array_agg(hook.version),
        ranks => array_agg(hook.rank),
        keys => array_agg(hook.unique_key),
        headers => array_agg(hook.header),
        bodies => array_agg(hook.body),
        times => CASE
            WHEN bool_and(hook.due = 0) THEN '{}' -- All are due now.
            ELSE array_agg("jobqueue".jobqueue_resolve_due(hook.due, "jobqueue".jobqueue_now_ms()))
        END,

        delays => '{}',
        max_waits => NULL,
        group_names => NULL,
        flags => ARRAY[0::smallint],
        dedups_ms => '{}')
    FROM (
        SELECT
            numbers[first_number + 0] AS request_position,
            numbers[first_number + 1]::int AS version,
            numbers[first_number + 2]::smallint AS rank,
            numbers[first_number + 3] AS due,
            convert_from(strings[first_string + 0], 'UTF8') AS id,
            convert_from(strings[first_string + 1], 'UTF8') AS queue,
            convert_from(strings[first_string + 2], 'UTF8') AS name,
            strings[first_string + 3] AS unique_key,
            strings[first_string + 4] AS header,
            strings[first_string + 5] AS body
        FROM (

            SELECT
                i * 4 + 1 AS first_number,
                i * 6 + 1 AS first_string
            FROM generate_series(0, cardinality(numbers) / 4 - 1) i
        ) starts
    ) hook
    WHERE hook.request_position = ANY (positions)

    HAVING count(*) > 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_items(ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], flags smallint[], dedups_ms bigint[], check_keys_first boolean DEFAULT false, may_notify boolean DEFAULT true) RETURNS TABLE(item integer, result integer, owner_id text)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    has_delays boolean := delays <> '{}' OR times <> '{}';

    earliest_due_at bigint := now_ms;

    common_queue text := CASE WHEN cardinality(queues) = 1 THEN queues[1] END;
    common_name text := CASE WHEN cardinality(names) = 1 THEN names[1] END;
    common_version int := CASE WHEN cardinality(versions) = 1 THEN versions[1] END;
    common_rank smallint := CASE WHEN cardinality(ranks) = 1 THEN ranks[1] END;
    common_key bytea := CASE WHEN cardinality(keys) = 1 THEN keys[1] END;
    common_header bytea := CASE WHEN cardinality(headers) = 1 THEN headers[1] END;
    common_group bytea := CASE WHEN cardinality(group_names) = 1 THEN group_names[1] END;
    common_flags smallint := CASE WHEN cardinality(flags) = 1 THEN flags[1] END;

    has_groups boolean := cardinality(group_names) > 1 OR common_group IS NOT NULL;
    seqs_to_block bigint[];
    limited_queues text[] := ARRAY(
        SELECT c.queue FROM "jobqueue".jobqueue_capacity c WHERE c.queue = ANY (queues) AND c.value > 0);
    one_by_one boolean := limited_queues <> '{}'
        OR max_waits IS NOT NULL
        OR (check_keys_first AND num_nonnulls(VARIADIC keys) > 0);
BEGIN

    IF NOT one_by_one THEN

        BEGIN
            WITH inserted AS (
                INSERT INTO "jobqueue".jobqueue_job (queue, rank, version, available_at, enqueued_at, id, name,
                    unique_key, header, body, group_name, journaled, tracked, dedup_ms)
                SELECT
                    coalesce(common_queue, own.queue) AS queue,
                    coalesce(common_rank, own.rank) AS rank,
                    coalesce(common_version, own.version) AS version,
                    "jobqueue".jobqueue_item_due_at(own.due, own.delay, now_ms) AS available_at,
                    now_ms AS enqueued_at,
                    own.id,
                    coalesce(common_name, own.name) AS name,
                    coalesce(common_key, own.key) AS unique_key,
                    coalesce(common_header, own.header) AS header,
                    own.body,
                    coalesce(common_group, own.group_name) AS group_name,
                    (coalesce(common_flags, own.flags) & 1) <> 0 AS journaled,
                    (coalesce(common_flags, own.flags) & 4) <> 0 AS tracked,
                    own.dedup_ms
                FROM (

                    SELECT
                        unnest(ids) AS id,
                        unnest(queues) AS queue,
                        unnest(names) AS name,
                        unnest(versions) AS version,
                        unnest(ranks) AS rank,
                        unnest(delays) AS delay,
                        unnest(times) AS due,
                        unnest(keys) AS key,
                        unnest(headers) AS header,
                        unnest(bodies) AS body,
                        unnest(group_names) AS group_name,
                        unnest(flags) AS flags,
                        unnest(dedups_ms) AS dedup_ms
                ) own
                RETURNING queue, rank, available_at, seq,
                    coalesce(length(body), 0) AS size,
                    group_name IS NOT NULL AS has_group
            ), insert_ready AS (
                INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
                SELECT queue, rank, available_at, seq, size
                FROM inserted
                WHERE available_at <= now_ms
                    AND NOT has_group
            ), insert_delayed AS (
                INSERT INTO "jobqueue".jobqueue_delayed (queue, rank, due, seq, size, has_group)
                SELECT queue, rank, available_at AS due, seq, size, has_group
                FROM inserted
                WHERE has_delays
                    AND available_at > now_ms
            )
            SELECT
                coalesce(min(available_at), now_ms),
                array_agg(seq) FILTER (WHERE has_group AND available_at <= now_ms)
            INTO earliest_due_at, seqs_to_block
            FROM inserted

            WHERE has_delays OR has_groups;
        EXCEPTION WHEN unique_violation THEN

            one_by_one := true;
        END;
    END IF;

    IF seqs_to_block IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_block_jobs(seqs_to_block);
    END IF;

    IF one_by_one THEN
        RETURN QUERY SELECT * FROM "jobqueue".jobqueue_push_each(ids, queues, names, versions, ranks, delays, times,
            keys, headers, bodies, max_waits, group_names, flags, dedups_ms,
            check_keys_first, limited_queues, has_groups, now_ms);
    END IF;

    PERFORM "jobqueue".jobqueue_notify_queue(queue, earliest_due_at, now_ms,
        job_count => CASE WHEN has_delays THEN NULL ELSE cardinality(ids) END, is_push => true)
    FROM unnest(queues) queue
    WHERE may_notify
    GROUP BY queue;
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_message(message_id text, queue text, name text, version bigint, priority bigint, due bigint, header bytea, body bytea, job_group bytea, is_journaled bigint, is_tracked bigint, dedup_ms bigint, may_notify boolean DEFAULT true, OUT id text, OUT result text) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    pushed record := "jobqueue".jobqueue_push_single(
        job_id => message_id,
        queue_name => queue,
        job_name => name,
        job_version => version,

        job_rank => 2 * (9 - priority) + 1,
        due => due,
        job_header => header,
        job_body => body,
        job_group => job_group,
        is_journaled => is_journaled <> 0,
        is_tracked => is_tracked <> 0,
        job_dedup_ms => nullif(dedup_ms, 0),

        key => NULL,
        max_wait => NULL,
        from_application => true,
        may_notify => may_notify);
BEGIN
    id := message_id;
    result := CASE pushed.result
        WHEN 0 THEN 'stored'
        WHEN -11 THEN 'duplicate'
        WHEN -15 THEN 'full'
    END;
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_one(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_journaled boolean, is_tracked boolean, job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint, OUT result integer, OUT owner_id text) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    new_seq bigint;
    existing record;
BEGIN

    FOR attempt IN 1 .. 10 LOOP
        IF remaining IS NULL OR remaining > 0 THEN
            INSERT INTO "jobqueue".jobqueue_job (
                queue, rank, version, available_at, enqueued_at, id, name, unique_key, header, body,
                group_name, journaled, tracked, dedup_ms
            )
            VALUES (
                job_queue, job_rank, job_version, due_at, now_ms, job_id, job_name, key, job_header,
                job_body, job_group, is_journaled, is_tracked, job_dedup_ms
            )
            ON CONFLICT DO NOTHING
            RETURNING seq
            INTO new_seq;
            IF FOUND THEN
                PERFORM "jobqueue".jobqueue_add_entry(new_seq, job_queue, job_rank, due_at, length(job_body), now_ms,
                    needs_admission => job_group IS NOT NULL);
                result := 0;
                RETURN;
            END IF;
        END IF;

        SELECT job.seq, job.keep_until INTO existing FROM "jobqueue".jobqueue_job AS job WHERE job.id = job_id;
        IF existing.keep_until <= now_ms THEN

            PERFORM "jobqueue".jobqueue_purge_expired(ARRAY[existing.seq], now_ms);
            CONTINUE;
        ELSIF FOUND THEN
            result := -11;
        ELSIF key IS NOT NULL AND max_wait IS NOT NULL THEN
            SELECT replaced.result, replaced.owner_id
            INTO result, owner_id
            FROM "jobqueue".jobqueue_replace(
                job_queue, job_id, job_name, job_version, job_rank, due_at, key, job_header,
                job_body, job_group, is_tracked, job_dedup_ms, remaining, max_wait, now_ms
            ) AS replaced;
        ELSE
            SELECT kept.result, kept.owner_id
            INTO result, owner_id
            FROM "jobqueue".jobqueue_keep_or_add_successor(
                job_queue, job_id, job_name, job_version, job_rank, due_at, key, job_header,
                job_body, job_group, is_tracked, job_dedup_ms, remaining, now_ms
            ) AS kept;
        END IF;

        IF result IS NULL AND remaining <= 0 THEN
            result := -15;
        END IF;

        IF result IS NOT NULL AND result <> 3 THEN
            RETURN;
        END IF;
    END LOOP;
    RAISE serialization_failure
        USING MESSAGE = format('jobqueue: cannot push job %s: too many conflicts', job_id);
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_plain(job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint, job_header bytea, job_body bytea) RETURNS integer
    LANGUAGE plpgsql
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    new_seq bigint;
    has_listeners boolean;
BEGIN

    INSERT INTO "jobqueue".jobqueue_job (queue, rank, version, available_at, enqueued_at, id, name, header, body)
    SELECT
        queue_name AS queue,
        job_rank AS rank,
        job_version AS version,
        now_ms AS available_at,
        now_ms AS enqueued_at,
        job_id AS id,
        job_name AS name,
        job_header AS header,
        job_body AS body
    WHERE due = 0
        AND NOT EXISTS (SELECT FROM "jobqueue".jobqueue_capacity AS capacity WHERE capacity.queue = queue_name)
    RETURNING seq
    INTO new_seq;
    IF NOT FOUND THEN
        RETURN ("jobqueue".jobqueue_push_single(job_id, queue_name, job_name, job_version, job_rank, due,
            key => NULL, job_header => job_header, job_body => job_body, max_wait => NULL)).result;
    END IF;

    INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
    VALUES (queue_name, job_rank, now_ms, new_seq, coalesce(length(job_body), 0))
    RETURNING EXISTS (SELECT FROM "jobqueue".jobqueue_listener AS listener WHERE listener.queue = queue_name)
    INTO has_listeners;
    IF has_listeners THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms, is_push => true);
    END IF;
    RETURN 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_single(job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint, key bytea, job_header bytea, job_body bytea, max_wait bigint, job_group bytea DEFAULT NULL::bytea, is_journaled boolean DEFAULT false, is_tracked boolean DEFAULT false, job_dedup_ms bigint DEFAULT NULL::bigint, from_application boolean DEFAULT false, may_notify boolean DEFAULT true, OUT result integer, OUT owner_id text) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    due_at bigint := "jobqueue".jobqueue_resolve_due(due, now_ms);
    remaining bigint := "jobqueue".jobqueue_remaining_capacity(queue_name, 1);
    pushed record := "jobqueue".jobqueue_push_one(queue_name, job_id, job_name, job_version::int, job_rank::smallint,
        due_at, key, job_header, job_body, job_group, is_journaled, is_tracked, job_dedup_ms,

        CASE WHEN NOT (from_application AND is_journaled) THEN remaining END, max_wait, now_ms);
BEGIN
    result := pushed.result;
    owner_id := pushed.owner_id;
    IF result IN (1, -11) THEN

        PERFORM "jobqueue".jobqueue_await_standbys();
    ELSIF result IN (0, 2) THEN

        IF remaining IS NOT NULL AND (result = 0 OR owner_id = job_id) THEN
            INSERT INTO "jobqueue".jobqueue_size_delta (queue, delta) VALUES (queue_name, 1);
        END IF;
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, due_at, now_ms,
            always => from_application, is_push => true)
        WHERE may_notify;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_queue_counts(queue_name text, OUT now_ms bigint, OUT ready bigint, OUT delayed bigint, OUT reserved bigint, OUT dead bigint, OUT oldest_ready_at bigint, OUT capacity bigint, OUT blocked bigint, OUT cancelled bigint, OUT retrying bigint) RETURNS record
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    now_ms := "jobqueue".jobqueue_now_ms();
    SELECT *
    INTO now_ms, ready, delayed, reserved, dead, oldest_ready_at, capacity, blocked, cancelled,
        retrying
    FROM (SELECT now_ms, live.ready, live.delayed, live.reserved, dead.total AS dead, live.oldest_ready_at, (SELECT value FROM "jobqueue".jobqueue_capacity WHERE queue = queue_name) AS capacity, (SELECT count(*) FROM "jobqueue".jobqueue_blocked WHERE queue = queue_name) AS blocked, dead.cancelled, (SELECT count(*) FROM "jobqueue".jobqueue_job j WHERE j.queue = queue_name AND (failures > 0 OR crashes > 0 OR suspensions > 0) AND state = 0 AND awaited IS NULL AND CASE WHEN j.failures > 0 OR j.crashes > 0 THEN j.seq NOT IN (SELECT reservation.seq FROM "jobqueue".jobqueue_queue_reservations(queue_name) reservation WHERE reservation.lease_expires_at > now_ms) ELSE coalesce(j.releases, 0) = 0 AND j.available_at > now_ms AND (SELECT detail.error IS NOT NULL FROM "jobqueue".jobqueue_job_detail detail WHERE detail.seq = j.seq) END) AS retrying FROM (SELECT count(*) FILTER (WHERE state = 0) AS ready, count(*) FILTER (WHERE state = 1) AS delayed, count(*) FILTER (WHERE state = 2) AS reserved, min(available_at) FILTER (WHERE state = 0) AS oldest_ready_at FROM (SELECT 0, available_at FROM "jobqueue".jobqueue_ready WHERE queue = queue_name UNION ALL SELECT 0, available_at FROM "jobqueue".jobqueue_rescued WHERE queue = queue_name UNION ALL SELECT CASE WHEN is_successor OR due > now_ms THEN 1 ELSE 0 END AS state, due AS available_at FROM "jobqueue".jobqueue_delayed WHERE queue = queue_name UNION ALL SELECT CASE WHEN lease_expires_at > now_ms THEN 2 ELSE 0 END AS state, (SELECT available_at FROM "jobqueue".jobqueue_job WHERE seq = reservation.seq) AS available_at FROM "jobqueue".jobqueue_queue_reservations(queue_name) reservation) unfinished(state, available_at)) live, (SELECT count(*) AS total, count(*) FILTER (WHERE reason = 11) AS cancelled FROM "jobqueue".jobqueue_job WHERE queue = queue_name AND died_at IS NOT NULL) dead) counts;
END $$;

CREATE FUNCTION jobqueue.jobqueue_queue_marks(marks bigint[], queue_index integer) RETURNS bigint[]
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT marks[(queue_index - 1) * 20 + 1 : queue_index * 20]
$$;

CREATE FUNCTION jobqueue.jobqueue_queue_reservations(queue_name text) RETURNS TABLE(seq bigint, lease_expires_at bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT reservation.seq, holder.lease_expires_at
    FROM "jobqueue".jobqueue_worker holder, LATERAL (
        SELECT seq
        FROM "jobqueue".jobqueue_reserved
        WHERE worker = holder.key
            AND queue = queue_name
        OFFSET 0
    ) reservation
$$;

CREATE FUNCTION jobqueue.jobqueue_queue_status(queue_name text, now_ms bigint) RETURNS TABLE(flags integer, due_at bigint, claimed_until bigint, round_at bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT
        status.flags,
        status.due_at,
        status.claimed_until,
        CASE
            WHEN next_round.wanted_at < status.claimed_until THEN status.claimed_until
            ELSE next_round.wanted_at
        END AS round_at
    FROM
        (
            SELECT
                state.flags,
                CASE
                    WHEN state.claimed_until > now_ms THEN state.claimed_until
                END AS claimed_until,
                least(
                    nullif(state.wake_at, 0),
                    state.recount_at,

                    (
                        SELECT now_ms
                        FROM (VALUES (false), (true)) AS part(arrivals),
                            "jobqueue".jobqueue_scan_journal(
                                queue_name, part.arrivals, state.floor_txid, state.pending_txids,
                                max_rows => 1
                            ) AS entry
                        LIMIT 1
                    )
                ) AS due_at

            FROM "jobqueue".jobqueue_get_coordinator(queue_name) AS state
            OFFSET 0
        ) AS status,
        LATERAL (
            SELECT least(
                status.due_at, CASE WHEN status.flags & 1 <> 0 THEN now_ms END
            ) AS wanted_at
        ) AS next_round
$$;

CREATE FUNCTION jobqueue.jobqueue_raise_floor(INOUT state jobqueue.jobqueue_coordinator) RETURNS jobqueue.jobqueue_coordinator
    LANGUAGE plpgsql
    AS $$
DECLARE

    own_txid bigint := txid_current();
BEGIN

    WITH unfinished(txid) AS MATERIALIZED (
        SELECT entry.txid
        FROM (VALUES (false), (true)) AS part(arrivals),
            "jobqueue".jobqueue_scan_journal(
                state.queue, part.arrivals, state.floor_txid, state.pending_txids, max_rows => 1
            ) AS entry
    ), new_floor(txid) AS MATERIALIZED (
        SELECT least(own_txid, txid_snapshot_xmax(txid_current_snapshot()), min(unfinished.txid))
        FROM unfinished
        WHERE unfinished.txid >= state.floor_txid
    )
    SELECT
        new_floor.txid AS floor_txid,
        ARRAY(
            SELECT candidate.txid
            FROM (
                SELECT * FROM unfinished UNION SELECT txid_snapshot_xip(txid_current_snapshot())
            ) AS candidate
            WHERE candidate.txid < new_floor.txid
        ) AS pending_txids
    INTO state.floor_txid, state.pending_txids
    FROM new_floor;
END $$;

CREATE TABLE jobqueue.jobqueue_journal (
    txid bigint DEFAULT txid_current() NOT NULL,
    seq bigint NOT NULL,
    job_count bigint,
    mark bigint,
    first_available_at bigint,
    kind smallint NOT NULL,
    old_admission smallint,
    new_admission smallint,
    event smallint,
    reason smallint,
    is_arrival boolean DEFAULT false NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    group_name bytea,
    id text COLLATE pg_catalog."C",
    header bytea,
    data bytea,
    CONSTRAINT jobqueue_journal_check CHECK ((is_arrival = (kind = 0))),
    CONSTRAINT jobqueue_journal_check1 CHECK (((NOT is_arrival) OR ((COALESCE(length(group_name), 0) >= 1) AND (COALESCE(length(group_name), 0) <= 248)))),
    CONSTRAINT jobqueue_journal_kind_check CHECK (((kind >= 0) AND (kind <= 255)))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');

CREATE FUNCTION jobqueue.jobqueue_read_journal(state jobqueue.jobqueue_coordinator, arrivals boolean, after_group bytea, max_rows bigint) RETURNS SETOF jobqueue.jobqueue_journal
    LANGUAGE plpgsql STABLE
    SET enable_sort TO 'off'
    AS $$
DECLARE
    max_sorted CONSTANT int := 2000;
    total bigint;
    first_txid bigint;
BEGIN
    SELECT count(*) AS total, min(entry.txid) AS first_txid
    INTO total, first_txid
    FROM "jobqueue".jobqueue_scan_journal(state.queue, arrivals, state.floor_txid, state.pending_txids, max_sorted)
        AS entry;

    IF total = 0 THEN
        RETURN;
    ELSIF total < max_sorted THEN

        RETURN QUERY
        SELECT entry.*
        FROM "jobqueue".jobqueue_scan_journal(state.queue, arrivals, state.floor_txid, state.pending_txids, total)
            AS entry
        WHERE NOT arrivals
            OR entry.group_name > after_group
        ORDER BY CASE WHEN arrivals THEN entry.group_name END, entry.seq
        LIMIT max_rows;
    ELSIF arrivals THEN

        RETURN QUERY
        SELECT entry.*
        FROM "jobqueue".jobqueue_journal AS entry
        WHERE entry.queue = state.queue
            AND entry.kind = 0
            AND entry.txid >= first_txid
            AND entry.group_name > after_group
        ORDER BY entry.group_name, entry.seq
        LIMIT max_rows;
    ELSE
        RETURN QUERY
        SELECT entry.*
        FROM "jobqueue".jobqueue_journal AS entry
        WHERE entry.queue = state.queue
            AND entry.kind <> 0
            AND entry.txid >= first_txid
        ORDER BY entry.seq
        LIMIT max_rows;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_ready_ranges(mark_at bigint[], mark_seq bigint[]) RETURNS TABLE(rank integer, after_at bigint, after_seq bigint)
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT
        i - 1 AS rank, -- Ranks count from 0, and arrays from 1.
        coalesce(mark_at[i], -1) AS after_at,
        coalesce(mark_seq[i], -1) AS after_seq
    FROM generate_series(1, 20) i
$$;

CREATE FUNCTION jobqueue.jobqueue_recount_blocked(queue_name text, job_group bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN

    DELETE FROM "jobqueue".jobqueue_blocked AS blocked
    WHERE blocked.ctid = ANY (ARRAY(
        SELECT waiting.row_id
        FROM "jobqueue".jobqueue_scan_blocked(queue_name, job_group, max_rows => 1000) AS waiting
        WHERE (
            SELECT job.state = 0 AND job.available_at = waiting.available_at
            FROM "jobqueue".jobqueue_job AS job
            WHERE job.seq = waiting.seq
        ) IS NOT TRUE
    ));
    INSERT INTO "jobqueue".jobqueue_journal (queue, kind, is_arrival, group_name, job_count)
    SELECT
        queue_name AS queue,
        0 AS kind,
        true AS is_arrival,
        job_group AS group_name,
        count(*) AS job_count
    FROM "jobqueue".jobqueue_blocked AS blocked
    WHERE blocked.queue = queue_name
        AND blocked.group_name = job_group
    HAVING count(*) > 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_register_watch(queues text[], listener_key bigint, ttl bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
BEGIN
    SET LOCAL synchronous_commit = off;

    DELETE FROM "jobqueue".jobqueue_listener WHERE key = ~listener_key;

    INSERT INTO "jobqueue".jobqueue_listener (key, expires_at, queue)
    SELECT ~listener_key AS key, now_ms + ttl AS expires_at, queue
    FROM unnest(queues) queue
    ON CONFLICT DO NOTHING;
END $$;

CREATE FUNCTION jobqueue.jobqueue_reject(name text, allowed text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    RAISE EXCEPTION 'jobqueue: % must be %', name, allowed
        USING ERRCODE = 'invalid_parameter_value';
END $$;

CREATE FUNCTION jobqueue.jobqueue_release_claim(INOUT state jobqueue.jobqueue_coordinator, new_wake_at bigint, new_flags bigint, wrote_nothing boolean) RETURNS jobqueue.jobqueue_coordinator
    LANGUAGE plpgsql
    AS $$
BEGIN

    IF wrote_nothing
        AND new_wake_at = state.wake_at
        AND new_flags = state.flags
        AND current_setting('synchronous_standby_names') = ''
    THEN
        SET LOCAL synchronous_commit = off;
    END IF;

    state := "jobqueue".jobqueue_raise_floor(state);
    state.claim := 0;
    state.claimed_until := 0;
    state.wake_at := new_wake_at;
    state.flags := new_flags;
END $$;

CREATE FUNCTION jobqueue.jobqueue_remaining_capacity(queue_name text, wanted bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    max_deltas CONSTANT int := 100;
    large_size CONSTANT int := 10000;
    capacity bigint;
    known record;
    actual record;
BEGIN
    SELECT capacity.value
    INTO capacity
    FROM "jobqueue".jobqueue_capacity AS capacity
    WHERE capacity.queue = queue_name
        AND capacity.value > 0;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;

    SELECT
        sum(change.delta) AS size,
        bool_or(change.counted) AS counted,
        count(*) AS deltas,
        max(change.valid_until) AS valid_until
    INTO known
    FROM "jobqueue".jobqueue_size_delta AS change
    WHERE change.queue = queue_name;
    IF known.deltas >= max_deltas THEN
        PERFORM "jobqueue".jobqueue_compact_size_deltas(queue_name);
    END IF;
    IF known.counted AND (known.size + wanted <= capacity OR known.valid_until > "jobqueue".jobqueue_now_ms()) THEN
        RETURN capacity - known.size;
    END IF;

    IF current_setting('transaction_isolation') <> 'read committed'
        OR NOT pg_try_advisory_xact_lock(hashtextextended('"jobqueue".jobqueue_capacity ' || queue_name, 0))
    THEN
        RETURN capacity - "jobqueue".jobqueue_count_jobs(queue_name);
    END IF;
    SELECT
        "jobqueue".jobqueue_count_jobs(queue_name) AS size,
        coalesce(sum(change.delta), 0) AS recorded
    INTO actual
    FROM "jobqueue".jobqueue_size_delta AS change
    WHERE change.queue = queue_name;

    INSERT INTO "jobqueue".jobqueue_size_delta (queue, delta, counted, valid_until)
    SELECT
        queue_name AS queue,
        actual.size - actual.recorded AS delta,
        true AS counted,
        CASE
            WHEN actual.size >= large_size THEN "jobqueue".jobqueue_now_ms() + least(actual.size / 300, 1000)
        END AS valid_until
    WHERE actual.size <> actual.recorded
        OR actual.size >= large_size
        OR known.counted IS NOT TRUE;
    RETURN capacity - actual.size;
END $$;

CREATE FUNCTION jobqueue.jobqueue_remove_entries(VARIADIC seqs bigint[], OUT removed bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
BEGIN

    WITH job AS (
        SELECT seq, queue, rank, available_at, predecessor, group_name
        FROM "jobqueue".jobqueue_job
        WHERE seq = ANY (seqs)
    ), from_ready AS (
        DELETE FROM "jobqueue".jobqueue_ready
        WHERE ctid = ANY (ARRAY(
            SELECT (
                SELECT ctid FROM "jobqueue".jobqueue_ready
                WHERE (queue, rank, available_at, seq)
                    = (job.queue, job.rank, job.available_at, job.seq))
            FROM job))
        RETURNING seq
    ), from_rescued AS (
        DELETE FROM "jobqueue".jobqueue_rescued
        WHERE ctid = ANY (ARRAY(
            SELECT (
                SELECT ctid FROM "jobqueue".jobqueue_rescued
                WHERE (queue, rank, available_at, seq)
                    = (job.queue, job.rank, job.available_at, job.seq))
            FROM job))
        RETURNING seq
    ), from_delayed AS (
        DELETE FROM "jobqueue".jobqueue_delayed
        WHERE ctid = ANY (ARRAY(
            SELECT (
                SELECT ctid FROM "jobqueue".jobqueue_delayed
                WHERE (is_successor, due, seq)
                    = ("jobqueue".jobqueue_is_successor(job.predecessor), job.available_at, job.seq))
            FROM job))
        RETURNING seq
    ), from_blocked AS (
        DELETE FROM "jobqueue".jobqueue_blocked
        WHERE ctid = ANY (ARRAY(
            SELECT entry.row_id
            FROM job, "jobqueue".jobqueue_blocked_entry(queue, group_name, rank, available_at, seq) entry
            WHERE job.group_name IS NOT NULL))
        RETURNING seq
    )
    SELECT ARRAY(SELECT seq FROM from_ready)
        || ARRAY(SELECT seq FROM from_rescued)
        || ARRAY(SELECT seq FROM from_delayed)
        || ARRAY(SELECT seq FROM from_blocked)
    INTO removed;
END $$;

CREATE FUNCTION jobqueue.jobqueue_remove_waiting_entries(seqs bigint[], OUT removed bigint[], OUT reserved bigint[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    missing bigint[] := seqs;
BEGIN
    FOR attempt IN 1 .. 100 LOOP
        removed := removed || "jobqueue".jobqueue_remove_entries(VARIADIC missing);
        reserved := reserved || ARRAY(SELECT seq FROM "jobqueue".jobqueue_reserved WHERE seq = ANY (missing));
        missing := ARRAY(SELECT unnest(missing) EXCEPT SELECT unnest(removed || reserved));
        IF missing = '{}' THEN
            RETURN;
        END IF;
    END LOOP;
    RAISE serialization_failure USING MESSAGE = format(
        'jobqueue: cannot change job %s: its state keeps changing',
        (SELECT id FROM "jobqueue".jobqueue_job WHERE seq = missing[1]));
END $$;

CREATE FUNCTION jobqueue.jobqueue_renew(worker_id text, lease_ms bigint, running_seqs bigint[], running_nonces bigint[], new_host text, new_pid bigint, new_queues text, new_handlers text, new_processes bigint, new_label text, new_status text, new_schedules text, OUT now_ms bigint, OUT reserved_count bigint, OUT was_rescued boolean, OUT control_version bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    has_description boolean := new_host IS NOT NULL;
    worker_key int;
BEGIN
    now_ms := "jobqueue".jobqueue_now_ms();
    SELECT worker.key, worker.rescued
    INTO worker_key, was_rescued
    FROM "jobqueue".jobqueue_worker AS worker
    WHERE worker.id = worker_id
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        INSERT INTO "jobqueue".jobqueue_worker (id, lease_expires_at, lease, started_at)
        SELECT
            worker_id AS id,
            now_ms + lease_ms AS lease_expires_at,
            lease_ms AS lease,
            now_ms AS started_at
        RETURNING key, rescued
        INTO worker_key, was_rescued;
    END IF;

    UPDATE "jobqueue".jobqueue_worker AS worker
    SET
        lease_expires_at = now_ms + lease_ms,
        lease = lease_ms,
        rescued = false,
        running_seq = running_seqs,
        running_nonce = running_nonces,
        host = CASE WHEN has_description THEN new_host ELSE worker.host END,
        pid = CASE WHEN has_description THEN new_pid ELSE worker.pid END,
        queues = CASE WHEN has_description THEN new_queues ELSE worker.queues END,
        handlers = CASE WHEN has_description THEN new_handlers ELSE worker.handlers END,
        label = CASE WHEN has_description THEN new_label ELSE worker.label END,
        status = CASE WHEN has_description THEN new_status ELSE worker.status END,
        schedules = CASE WHEN has_description THEN new_schedules ELSE worker.schedules END,
        processes = CASE WHEN has_description THEN new_processes ELSE worker.processes END
    WHERE worker.key = worker_key;

    SELECT count(*)
    INTO reserved_count
    FROM "jobqueue".jobqueue_reserved AS reservation
    WHERE reservation.worker = worker_key;
    SELECT control.version INTO control_version FROM "jobqueue".jobqueue_control AS control;
END $$;

CREATE FUNCTION jobqueue.jobqueue_replace(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint, OUT result integer, OUT owner_id text) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    key_owner record;
    target record;
BEGIN

    SELECT seq, successor, available_at INTO key_owner
    FROM "jobqueue".jobqueue_job
    WHERE queue = job_queue
        AND unique_key = key
        AND state = 0
        AND predecessor IS NULL;
    IF NOT FOUND THEN
        RETURN;
    END IF;

    target := "jobqueue".jobqueue_lock_job_to_replace(
        job_queue, key_owner.seq, key_owner.successor, key_owner.available_at, now_ms);
    IF target.job_seq IS NULL THEN
        result := 3;
        RETURN;
    END IF;

    IF EXISTS (SELECT FROM "jobqueue".jobqueue_job WHERE id = job_id) THEN
        result := -11;
        RETURN;
    END IF;

    IF NOT target.has_saved_work THEN

        IF "jobqueue".jobqueue_remove_entries(target.job_seq) <> '{}' THEN
            result := 2;
            owner_id := "jobqueue".jobqueue_overwrite(target.job_seq, job_name, job_version, job_rank, due_at,
                job_header, job_body, job_group, is_tracked, max_wait, now_ms);
            RETURN;
        END IF;

        IF NOT EXISTS (SELECT FROM "jobqueue".jobqueue_reserved WHERE seq = key_owner.seq) THEN
            result := 3;
            RETURN;
        END IF;
    END IF;

    IF remaining <= 0 THEN
        result := -15;
    ELSIF "jobqueue".jobqueue_add_successor(key_owner.seq, job_queue, job_id, job_name, job_version, job_rank, due_at,
        key, job_header, job_body, job_group, is_tracked, job_dedup_ms, now_ms)
    THEN
        result := 2;
        owner_id := job_id;
    ELSE
        result := -11;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_reschedule(ids text[], new_rank bigint, due_at bigint) RETURNS SETOF integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    seqs bigint[] := "jobqueue".jobqueue_lock_unreserved_jobs(ids);
    results int[] := array_fill(-12, ARRAY[cardinality(ids)]);
    changed_queues text[];
    candidate record;
BEGIN

    FOR candidate IN
        SELECT
            given.i,
            j.seq,
            j.queue,
            CASE
                WHEN "jobqueue".jobqueue_is_successor(j.predecessor) THEN -11
                WHEN j.admission & 2 <> 0 THEN -23

                WHEN (
                    SELECT true
                    FROM "jobqueue".jobqueue_blocked AS entry
                    WHERE (entry.queue, entry.group_name, entry.place, entry.available_at, entry.seq)
                        = (j.queue, j.group_name, j.rank - 20, j.available_at, j.seq)
                ) THEN -23
                WHEN due_at <> 0 AND j.awaited IS NOT NULL THEN -1
                ELSE 0
            END AS result
        FROM unnest(seqs) WITH ORDINALITY AS given(seq, i),
            LATERAL (SELECT * FROM "jobqueue".jobqueue_job AS job WHERE job.seq = given.seq OFFSET 0) AS j
        WHERE j.state = 0
    LOOP
        IF candidate.result <> 0 THEN
            results[candidate.i] := candidate.result;

        ELSIF ("jobqueue".jobqueue_remove_waiting_entries(ARRAY[candidate.seq])).removed <> '{}' THEN
            PERFORM "jobqueue".jobqueue_reschedule_job(candidate.seq, new_rank, due_at);
            results[candidate.i] := 0;
            changed_queues := changed_queues || candidate.queue;
        END IF;
    END LOOP;

    PERFORM "jobqueue".jobqueue_advance_scan_epoch(changed_queues);
    RETURN QUERY SELECT unnest(results);
END $$;

CREATE FUNCTION jobqueue.jobqueue_reschedule_job(job_seq bigint, new_rank bigint, due_at bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    has_ended_admission boolean := "jobqueue".jobqueue_journal_changes(ARRAY[job_seq], 0);
    changed record;
BEGIN
    UPDATE "jobqueue".jobqueue_job AS j
    SET
        rank = CASE WHEN new_rank < 0 THEN "jobqueue".jobqueue_unadmitted_rank(j.rank) ELSE new_rank END,
        available_at = CASE
            WHEN due_at > now_ms THEN due_at

            WHEN j.admission & 1 <> 0 AND j.due_since > 0 THEN j.due_since
            WHEN due_at = 0 THEN j.available_at
            ELSE least(j.available_at, now_ms)
        END,
        due_since = CASE WHEN due_at <= now_ms THEN j.due_since END,
        admission = 0,
        rescued = false
    WHERE j.seq = job_seq
    RETURNING j.queue, j.rank, j.available_at, length(j.body) AS size, j.group_name INTO changed;

    PERFORM "jobqueue".jobqueue_add_entry(job_seq, changed.queue, changed.rank, changed.available_at, changed.size,
        now_ms, needs_admission => changed.group_name IS NOT NULL);

    PERFORM "jobqueue".jobqueue_notify_queue(changed.queue,
        CASE WHEN has_ended_admission THEN now_ms ELSE changed.available_at END, now_ms);
END $$;

CREATE FUNCTION jobqueue.jobqueue_rescue(worker_key integer, max_jobs bigint, max_stalls bigint, crash_entry bytea, now_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    owner record;
    lost record;
    requeued record;
    crashed boolean;
    total bigint := 0;
BEGIN
    SELECT worker.running_seq, worker.running_nonce
    INTO owner
    FROM "jobqueue".jobqueue_worker AS worker
    WHERE worker.key = worker_key;
    FOR lost IN

        DELETE FROM "jobqueue".jobqueue_reserved AS reservation
        WHERE reservation.ctid = ANY (ARRAY(
            SELECT candidate.ctid
            FROM "jobqueue".jobqueue_reserved AS candidate
            WHERE candidate.worker = worker_key
                AND (
                    (
                        SELECT true
                        FROM "jobqueue".jobqueue_job AS job
                        WHERE job.seq = candidate.seq
                        FOR NO KEY UPDATE SKIP LOCKED
                    )
                    OR NOT EXISTS (SELECT FROM "jobqueue".jobqueue_job AS job WHERE job.seq = candidate.seq OFFSET 0)
                )

            ORDER BY candidate.seq + 0
            LIMIT max_jobs
            FOR UPDATE SKIP LOCKED
        ))
        RETURNING reservation.seq, reservation.nonce
    LOOP
        SELECT (max_stalls > 0 AND "jobqueue".jobqueue_increment(job.stalls) >= max_stalls)
            OR EXISTS (
                SELECT FROM unnest(owner.running_seq, owner.running_nonce) AS running(seq, nonce)
                WHERE running.seq = lost.seq
                    AND running.nonce = lost.nonce
            )
        INTO crashed
        FROM "jobqueue".jobqueue_job AS job
        WHERE job.seq = lost.seq
            AND job.state = 0;
        CONTINUE WHEN NOT FOUND;

        UPDATE "jobqueue".jobqueue_job AS job
        SET
            rescued = true,
            fence = "jobqueue".jobqueue_increment(job.fence),
            deliveries = "jobqueue".jobqueue_increment(job.deliveries),
            crashes = CASE WHEN crashed THEN "jobqueue".jobqueue_increment(job.crashes) ELSE job.crashes END,
            stalls = CASE WHEN crashed THEN 0 ELSE "jobqueue".jobqueue_increment(job.stalls) END,
            has_detail = job.has_detail OR (crashed AND crash_entry IS NOT NULL)
        WHERE job.seq = lost.seq
        RETURNING job.queue, job.rank, job.available_at, coalesce(length(job.body), 0) AS size
        INTO requeued;
        INSERT INTO "jobqueue".jobqueue_rescued (queue, rank, available_at, seq, size)
        VALUES (requeued.queue, requeued.rank, requeued.available_at, lost.seq, requeued.size)
        ON CONFLICT DO NOTHING;
        IF crashed THEN
            PERFORM "jobqueue".jobqueue_append_history(ARRAY[lost.seq], ARRAY[crash_entry]);
        END IF;

        PERFORM "jobqueue".jobqueue_notify_queue(requeued.queue, now_ms, now_ms, job_count => NULL);
        total := total + 1;
    END LOOP;

    UPDATE "jobqueue".jobqueue_worker AS worker
    SET rescued = true
    WHERE worker.key = worker_key
        AND NOT worker.rescued
        AND total > 0;
    RETURN total;
END $$;

CREATE FUNCTION jobqueue.jobqueue_rescue_orphans(max_jobs bigint, now_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    worker_retention_ms CONSTANT int := 3600000;
    listener_retention_ms CONSTANT int := 60000;
    worker_key int := -1;
    has_record boolean;
    total bigint := 0;
BEGIN
    SET LOCAL synchronous_commit = off;

    WHILE total < max_jobs LOOP
        SELECT
            reservation.worker AS worker_key,
            EXISTS (
                SELECT FROM "jobqueue".jobqueue_worker AS worker WHERE worker.key = reservation.worker OFFSET 0
            ) AS has_record
        INTO worker_key, has_record
        FROM "jobqueue".jobqueue_reserved AS reservation
        WHERE reservation.worker > worker_key
        ORDER BY reservation.worker
        LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF NOT has_record THEN
            total := total + "jobqueue".jobqueue_rescue(worker_key, max_jobs - total,
                max_stalls => 0, crash_entry => NULL, now_ms => now_ms);
        END IF;
    END LOOP;

    DELETE FROM "jobqueue".jobqueue_worker AS worker
    WHERE worker.key = ANY (ARRAY(
        SELECT candidate.key
        FROM "jobqueue".jobqueue_worker AS candidate
        WHERE candidate.lease_expires_at < now_ms - worker_retention_ms - candidate.lease
            AND NOT EXISTS (
                SELECT FROM "jobqueue".jobqueue_reserved AS reservation
                WHERE reservation.worker = candidate.key
                OFFSET 0
            )
        FOR UPDATE SKIP LOCKED
    ));
    DELETE FROM "jobqueue".jobqueue_listener AS listener WHERE listener.expires_at < now_ms - listener_retention_ms;
    RETURN total;
END $$;

CREATE FUNCTION jobqueue.jobqueue_rescue_time(lease_expires_at bigint, lease bigint) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
    SELECT greatest(lease_expires_at,
        (date_part('epoch', pg_postmaster_start_time()) * 1000)::bigint + lease)
$$;

CREATE FUNCTION jobqueue.jobqueue_reserve(queue_name text, worker_key integer, new_nonce bigint, mark_at bigint[], mark_seq bigint[], max_jobs bigint, max_rescued bigint, max_bytes bigint, OUT seqs bigint[], OUT bytes bigint, OUT rescued_count bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    WITH from_ready AS MATERIALIZED (

        SELECT head.*
        FROM "jobqueue".jobqueue_ready_ranges(mark_at, mark_seq) scan, LATERAL (
            SELECT ctid AS row_id, false AS is_rescued, rank, available_at, seq, size
            FROM "jobqueue".jobqueue_ready
            WHERE queue = queue_name
                AND rank = scan.rank
                AND (available_at, seq) > (scan.after_at, scan.after_seq)
            ORDER BY available_at, seq
            LIMIT max_jobs
            FOR UPDATE SKIP LOCKED
        ) head
        LIMIT max_jobs
    ), from_rescued AS MATERIALIZED (
        SELECT ctid AS row_id, true AS is_rescued, rank, available_at, seq, size
        FROM "jobqueue".jobqueue_rescued
        WHERE queue = queue_name
        ORDER BY rank, available_at, seq
        LIMIT least(max_jobs, max_rescued)
        FOR UPDATE SKIP LOCKED
    ), candidates AS (
        SELECT *,
            row_number() OVER delivery_order AS ordinal,
            (sum(size) OVER delivery_order) - size AS bytes_before
        FROM (SELECT * FROM from_ready UNION ALL SELECT * FROM from_rescued) entry
        WINDOW delivery_order AS (ORDER BY rank, available_at, seq ROWS UNBOUNDED PRECEDING)
    ), chosen AS MATERIALIZED (
        SELECT *
        FROM candidates
        WHERE ordinal <= max_jobs
            AND (max_bytes IS NULL OR bytes_before < max_bytes)
    ), delete_ready AS (
        DELETE FROM "jobqueue".jobqueue_ready
        WHERE ctid = ANY (ARRAY(SELECT row_id FROM chosen WHERE NOT is_rescued))
    ), delete_rescued AS (
        DELETE FROM "jobqueue".jobqueue_rescued
        WHERE ctid = ANY (ARRAY(SELECT row_id FROM chosen WHERE is_rescued))
    ), insert_reserved AS (
        INSERT INTO "jobqueue".jobqueue_reserved (worker, seq, queue, nonce)
        SELECT worker_key, seq, queue_name, new_nonce FROM chosen
    )
    SELECT
        array_agg(seq ORDER BY ordinal),
        sum(size),
        count(*) FILTER (WHERE is_rescued)
    INTO seqs, bytes, rescued_count
    FROM chosen;
END $$;

CREATE FUNCTION jobqueue.jobqueue_resolve_due(due bigint, now_ms bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT CASE WHEN due < 0 THEN now_ms - due ELSE greatest(due, now_ms) END
$$;

CREATE FUNCTION jobqueue.jobqueue_resolve_watches(queue_name text, listeners bigint[], now_ms bigint) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT waiting.key
        FROM unnest(listeners) given_key, LATERAL (
            SELECT *
            FROM "jobqueue".jobqueue_listener
            WHERE key = CASE WHEN given_key < 0 THEN ~given_key ELSE given_key END
                AND expires_at > now_ms
                AND queue = CASE WHEN given_key < 0 THEN '' ELSE queue_name END
            OFFSET 0
        ) waiting
        ORDER BY waiting.busy, waiting.key);
END $$;

CREATE FUNCTION jobqueue.jobqueue_retain_done_jobs(queue_name text, seqs bigint[], adds_detail boolean, expires_at bigint, drop_body boolean, OUT settled bigint[], OUT ids text[], OUT successors bigint[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    with_attachments bigint[];
BEGIN
    WITH updated AS (
        UPDATE "jobqueue".jobqueue_job SET
            state = 3,
            keep_until = expires_at,
            body = CASE WHEN drop_body THEN '' ELSE body END,
            cancel = NULL, -- A request to cancel the job has come too late.
            rescued = false, -- It no longer matters whether an earlier worker died.
            admission = 0, -- The job stops counting against limits.
            deliveries = "jobqueue".jobqueue_increment(deliveries),
            fence = "jobqueue".jobqueue_increment(fence),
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
        PERFORM "jobqueue".jobqueue_delete_attachments(queue_name, seq) FROM unnest(with_attachments) seq;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_retry_dead(job_seq bigint, now_ms bigint, fresh boolean) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    job record;
BEGIN
    PERFORM "jobqueue".jobqueue_journal_changes(ARRAY[job_seq], 4);

    PERFORM "jobqueue".jobqueue_free_capacity(queue, -1)
    FROM "jobqueue".jobqueue_job
    WHERE seq = job_seq
        AND reason = 11;

    UPDATE "jobqueue".jobqueue_job j SET
        state = 0,
        available_at = now_ms,
        deadline_base = now_ms, -- Relative deadlines count from this time.

        rank = "jobqueue".jobqueue_unadmitted_rank(rank),
        group_name = substr(j.group_name, 1, position(set_byte(' ', 0, 2) IN j.group_name || set_byte(' ', 0, 2)) - 1),

        predecessor = NULL,
        successor = NULL,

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
    RETURNING queue, rank, length(body) AS size, group_name, has_attachments INTO job;

    IF fresh AND job.has_attachments THEN
        PERFORM "jobqueue".jobqueue_delete_attachments(job.queue, job_seq);
        UPDATE "jobqueue".jobqueue_job SET has_attachments = false WHERE seq = job_seq;
    END IF;

    PERFORM "jobqueue".jobqueue_add_entry(job_seq, job.queue, job.rank,
        due_at => now_ms,
        body_size => job.size,
        now_ms => now_ms,
        needs_admission => job.group_name IS NOT NULL);
    PERFORM "jobqueue".jobqueue_notify_queue(job.queue, due_at => now_ms, now_ms => now_ms);
END $$;

CREATE FUNCTION jobqueue.jobqueue_save_coordinator(state jobqueue.jobqueue_coordinator) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    DELETE FROM "jobqueue".jobqueue_coordinator AS coordinator
    WHERE coordinator.queue = state.queue
        AND coordinator.version = state.version;
    state.version := state.version + 1;
    state.txid := txid_current();
    INSERT INTO "jobqueue".jobqueue_coordinator SELECT (state).* ON CONFLICT DO NOTHING;
END $$;

CREATE FUNCTION jobqueue.jobqueue_scan_blocked(queue_name text, job_group bytea, max_rows bigint, arrived_at bigint DEFAULT NULL::bigint) RETURNS TABLE(row_id tid, place smallint, available_at bigint, seq bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT outside_gap.*
    FROM (SELECT) AS one_row

    LEFT JOIN LATERAL (
        SELECT gap.place, least(gap.available_at, arrived_at - 1) AS available_at, gap.seq
        FROM "jobqueue".jobqueue_blocked_gap AS gap
        WHERE gap.queue = queue_name
            AND gap.group_name = job_group
        LIMIT 1
    ) AS gap ON true
    CROSS JOIN LATERAL (

        (
            SELECT blocked.ctid, blocked.place, blocked.available_at, blocked.seq
            FROM "jobqueue".jobqueue_blocked AS blocked
            WHERE blocked.queue = queue_name
                AND blocked.group_name = job_group
                AND blocked.place < coalesce(gap.place, 20)
            ORDER BY blocked.place, blocked.available_at, blocked.seq
        )
        UNION ALL

        (
            SELECT blocked.ctid, blocked.place, blocked.available_at, blocked.seq
            FROM "jobqueue".jobqueue_blocked AS blocked
            WHERE blocked.queue = queue_name
                AND blocked.group_name = job_group
                AND (blocked.place, blocked.available_at, blocked.seq)
                    >= (gap.place, gap.available_at, gap.seq)
            ORDER BY blocked.place, blocked.available_at, blocked.seq
        )
        OFFSET 0
    ) AS outside_gap
    LIMIT max_rows
$$;

CREATE FUNCTION jobqueue.jobqueue_scan_journal(queue_name text, arrivals boolean, floor_txid bigint, pending_txids bigint[], max_rows bigint) RETURNS SETOF jobqueue.jobqueue_journal
    LANGUAGE sql STABLE
    AS $$
    (
        SELECT entry.*
        FROM "jobqueue".jobqueue_journal AS entry
        WHERE entry.queue = queue_name
            AND entry.is_arrival = arrivals
            AND entry.txid >= floor_txid
        ORDER BY entry.txid
        LIMIT max_rows
    )
    UNION ALL
    SELECT entry.*
    FROM unnest(pending_txids) AS pending(txid),
        LATERAL (
            SELECT *
            FROM "jobqueue".jobqueue_journal AS journal
            WHERE journal.queue = queue_name
                AND journal.is_arrival = arrivals
                AND journal.txid = pending.txid
            LIMIT max_rows
        ) AS entry
$$;

CREATE FUNCTION jobqueue.jobqueue_set_capacity(queue_name text, new_value bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    old_value bigint := "jobqueue".jobqueue_get_capacity(queue_name);
BEGIN
    INSERT INTO "jobqueue".jobqueue_capacity (queue, value)
    VALUES (queue_name, new_value)
    ON CONFLICT (queue) DO UPDATE
    SET value = excluded.value;

    IF new_value = 0 OR coalesce(old_value, 0) = 0 THEN
        DELETE FROM "jobqueue".jobqueue_size_delta AS change WHERE change.queue = queue_name;
    END IF;
    RETURN new_value;
END $$;

CREATE FUNCTION jobqueue.jobqueue_set_control(action bigint, queue_name text, ttl bigint, new_attribution bytea) RETURNS TABLE(now_ms bigint, control_version bigint, generation bigint, paused_queue text, paused_until bigint, pause_attribution bytea)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    now_ms := "jobqueue".jobqueue_now_ms();
    IF action <> 0 THEN
        PERFORM "jobqueue".jobqueue_notify_control(is_restart => action = 3);

        DELETE FROM "jobqueue".jobqueue_pause AS pause
        WHERE pause.until >= 1
            AND pause.until <= now_ms;
    END IF;
    IF action = 1 THEN
        INSERT INTO "jobqueue".jobqueue_pause (queue, until, attribution)
        SELECT
            queue_name AS queue,
            CASE WHEN ttl > 0 THEN now_ms + ttl ELSE 0 END AS until,
            new_attribution AS attribution
        ON CONFLICT (queue) DO UPDATE
        SET
            until = excluded.until,
            attribution = new_attribution;
    ELSIF action = 2 THEN
        DELETE FROM "jobqueue".jobqueue_pause AS pause WHERE pause.queue = queue_name;
    END IF;

    RETURN QUERY SELECT now_ms, control.version, control.generation, pause.queue, pause.until, pause.attribution FROM (SELECT) AS one_row LEFT JOIN "jobqueue".jobqueue_control AS control ON true LEFT JOIN "jobqueue".jobqueue_pause AS pause ON pause.until = 0 OR pause.until > now_ms ORDER BY pause.queue;
END $$;

CREATE FUNCTION jobqueue.jobqueue_set_queue(job_seq bigint, job_state integer, source text, target text, latest_at bigint, now_ms bigint) RETURNS integer
    LANGUAGE plpgsql
    AS $$
DECLARE
    moved record;
BEGIN
    IF job_state <> 4 AND "jobqueue".jobqueue_remove_entries(job_seq) = '{}' THEN
        RETURN -12;
    END IF;

    IF "jobqueue".jobqueue_journal_changes(ARRAY[job_seq], 0) THEN
        PERFORM "jobqueue".jobqueue_notify_queue(source, now_ms, now_ms);
    END IF;

    UPDATE "jobqueue".jobqueue_job AS j
    SET
        queue = target,

        group_name = nullif(substr(j.group_name, 1, position(set_byte(' ', 0, 2) IN j.group_name || set_byte(' ', 0, 2)) - 1), decode('01', 'hex')),
        available_at = least(j.available_at, latest_at),
        admission = 0,

        rank = j.rank | 1,
        rescued = false
    WHERE j.seq = job_seq
    RETURNING j.rank, j.available_at, length(j.body) AS size, j.group_name, j.has_attachments
    INTO moved;

    IF moved.has_attachments THEN
        UPDATE "jobqueue".jobqueue_attachment AS attachment
        SET queue = target
        WHERE attachment.queue = source
            AND attachment.seq = job_seq;
    END IF;
    IF job_state <> 4 THEN
        PERFORM "jobqueue".jobqueue_add_entry(job_seq, target, moved.rank, moved.available_at, moved.size, now_ms,
            needs_admission => moved.group_name IS NOT NULL);
    END IF;
    RETURN 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_settle_block(seqs bigint[], adds_detail boolean, new_group bytea) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    settled bigint[];
BEGIN
    IF new_group IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_journal_changes(seqs, 0);
    END IF;

    WITH updated AS (
        UPDATE "jobqueue".jobqueue_job SET
            group_name = coalesce(new_group, group_name),
            admission = CASE WHEN new_group IS NULL THEN admission ELSE 0 END,
            rank = "jobqueue".jobqueue_unadmitted_rank(rank), -- Admitting the job had moved it ahead in the queue.
            rescued = false, -- It no longer matters whether an earlier worker died.
            deliveries = "jobqueue".jobqueue_increment(deliveries),
            fence = "jobqueue".jobqueue_increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING seq
    )
    SELECT array_agg(seq) INTO settled FROM updated;

    PERFORM "jobqueue".jobqueue_block_jobs(seqs);
    RETURN settled;
END $$;

CREATE FUNCTION jobqueue.jobqueue_settle_dead(queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint, keep_ms bigint, dead_reason bigint, new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint, new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint, new_due_since bigint, OUT settled bigint[], OUT ids text[], OUT successors bigint[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    cancelled_count bigint;
BEGIN

    PERFORM "jobqueue".jobqueue_journal_changes(seqs, 2, dead_reason);

    WITH updated AS (
        UPDATE "jobqueue".jobqueue_job SET
            state = 4,
            died_at = now_ms,
            keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
            reason = CASE WHEN cancel > 0 THEN 11 ELSE dead_reason END,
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
            deliveries = "jobqueue".jobqueue_increment(deliveries),
            fence = "jobqueue".jobqueue_increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING seq, id, successor, reason
    )
    SELECT
        array_agg(seq),
        array_agg(id),
        array_agg(successor) FILTER (WHERE successor IS NOT NULL),
        count(*) FILTER (WHERE reason = 11)
    INTO settled, ids, successors, cancelled_count
    FROM updated;

    IF cancelled_count > 0 THEN
        PERFORM "jobqueue".jobqueue_free_capacity(queue_name, cancelled_count);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_settle_many(worker_key integer, now_ms bigint, numbers bigint[], errors bytea[], history_entries bytea[], results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[], hook_numbers bigint[], hook_strings bytea[], OUT seqs bigint[], OUT nonces bigint[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    settlement_count int := cardinality(errors);

    base int;

    series_seqs bigint[];
    series_delays bigint[];
    series_errors bytea[];
    series_history bytea[];
    series_results bytea[];
    job_nonce bigint;
    op bigint;
    accepted bigint[];

    accepted_positions int[];
    requeued bigint[];
BEGIN
    FOR i IN 1 .. settlement_count LOOP
        base := (i - 1) * 19 + 1;
        series_seqs := series_seqs || numbers[base + 0];
        series_delays := series_delays || numbers[base + 4];
        series_errors := series_errors || errors[i];
        series_history := series_history || history_entries[i];
        series_results := series_results || results[i];
        CONTINUE WHEN numbers[base + 18] = 0;

        job_nonce := numbers[base + 1];
        op := numbers[base + 2];
        IF op IN (5, 4, 6) THEN

            accepted := NULL;
            IF "jobqueue".jobqueue_update_reserved_job(worker_key, now_ms, series_seqs[1], job_nonce, op,
                progress => results[i])
            THEN
                accepted := series_seqs;
            END IF;
        ELSE
            accepted := "jobqueue".jobqueue_settle_series(worker_key, now_ms, series_seqs, job_nonce, op,
                dead_reason => numbers[base + 3],
                keep_ms => numbers[base + 5],
                new_failures => numbers[base + 6],
                new_crashes => numbers[base + 7],
                new_releases => numbers[base + 8],
                new_stalls => numbers[base + 9],
                new_snoozes => numbers[base + 10],
                new_snoozed_since => numbers[base + 11],
                drop_body => numbers[base + 12] <> 0,
                new_suspensions => numbers[base + 13],
                awaits => numbers[base + 14] <> 0,
                new_snoozed_for => numbers[base + 15],
                new_due_since => numbers[base + 16],
                new_rank => numbers[base + 17],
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

                accepted_positions := accepted_positions || ARRAY(
                    SELECT i - cardinality(series_seqs) + array_position(series_seqs, seq)
                    FROM unnest(accepted) seq);
            END IF;
            seqs := seqs || accepted;
            nonces := nonces || array_fill(job_nonce, ARRAY[cardinality(accepted)]);
            IF op = 2 THEN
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
        PERFORM "jobqueue".jobqueue_push_failure_hooks(accepted_positions, hook_numbers, hook_strings);
    END IF;

    IF requeued IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_advance_scan_epoch(ARRAY(
            SELECT queue FROM "jobqueue".jobqueue_job WHERE seq = ANY (requeued) AND NOT rescued));
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_settle_requeue(queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    settled bigint[];
    any_rescued boolean;
BEGIN
    WITH updated AS (
        UPDATE "jobqueue".jobqueue_job SET
            deliveries = "jobqueue".jobqueue_increment(deliveries),
            fence = "jobqueue".jobqueue_increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING rank, available_at, seq, coalesce(length(body), 0) AS size, rescued
    ), insert_ready AS (
        INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE NOT rescued
        ON CONFLICT DO NOTHING
    ), insert_rescued AS (
        INSERT INTO "jobqueue".jobqueue_rescued (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE rescued
        ON CONFLICT DO NOTHING
    )
    SELECT array_agg(seq), bool_or(rescued) INTO settled, any_rescued FROM updated;

    PERFORM "jobqueue".jobqueue_notify_queue(queue_name, due_at => now_ms, now_ms => now_ms,
        job_count => CASE WHEN NOT any_rescued THEN cardinality(seqs) ELSE NULL END);
    RETURN settled;
END $$;

CREATE FUNCTION jobqueue.jobqueue_settle_retry(queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint, delays_ms bigint[], awaits boolean, new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint, new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint, new_due_since bigint) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    changed record;
BEGIN

    PERFORM "jobqueue".jobqueue_journal_changes(seqs, 0, kept_flags => 2);

    WITH updated AS (
        UPDATE "jobqueue".jobqueue_job SET
            available_at = CASE

                WHEN cancel IS NOT NULL THEN now_ms

                WHEN awaits AND awaited IS NULL THEN now_ms
                ELSE now_ms + greatest(delays_ms[array_position(seqs, seq)], 0)
            END,
            awaited = CASE WHEN awaits THEN awaited ELSE NULL END,
            admission = admission & 2,
            rank = "jobqueue".jobqueue_unadmitted_rank(rank), -- Admitting the job had moved it ahead in the queue.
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
            deliveries = "jobqueue".jobqueue_increment(deliveries),
            fence = "jobqueue".jobqueue_increment(fence),
            has_detail = has_detail OR adds_detail
        WHERE seq = ANY (seqs)
        RETURNING rank, available_at, seq,
            coalesce(length(body), 0) AS size,
            group_name IS NOT NULL AS has_group,
            available_at > now_ms AS is_delayed
    ), insert_ready AS (
        INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
        SELECT queue_name, rank, available_at, seq, size
        FROM updated
        WHERE NOT is_delayed
            AND NOT has_group
        ON CONFLICT DO NOTHING
    ), insert_delayed AS (
        INSERT INTO "jobqueue".jobqueue_delayed (queue, rank, due, seq, size, has_group)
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
        PERFORM "jobqueue".jobqueue_block_jobs(changed.to_block);
    END IF;

    IF changed.due_count > 0 THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, due_at => now_ms, now_ms => now_ms,
            job_count => changed.due_count);
    END IF;
    IF changed.next_due IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, due_at => changed.next_due, now_ms => now_ms);
    END IF;
    RETURN changed.seqs;
END $$;

CREATE FUNCTION jobqueue.jobqueue_settle_series(worker_key integer, now_ms bigint, seqs bigint[], job_nonce bigint, op bigint, keep_ms bigint DEFAULT 0, drop_body boolean DEFAULT false, history_entries bytea[] DEFAULT NULL::bytea[], results bytea[] DEFAULT NULL::bytea[], errors bytea[] DEFAULT NULL::bytea[], dead_reason bigint DEFAULT NULL::bigint, delays_ms bigint[] DEFAULT NULL::bigint[], new_failures bigint DEFAULT NULL::bigint, new_crashes bigint DEFAULT NULL::bigint, new_releases bigint DEFAULT NULL::bigint, new_stalls bigint DEFAULT NULL::bigint, new_snoozes bigint DEFAULT NULL::bigint, new_suspensions bigint DEFAULT NULL::bigint, new_snoozed_since bigint DEFAULT NULL::bigint, new_snoozed_for bigint DEFAULT NULL::bigint, new_due_since bigint DEFAULT NULL::bigint, new_group bytea DEFAULT NULL::bytea, awaits boolean DEFAULT false, new_header bytea DEFAULT NULL::bytea, new_body bytea DEFAULT NULL::bytea, new_rank bigint DEFAULT NULL::bigint) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE

    adds_detail boolean := num_nonnulls(history_entries[1], errors[1], results[1]) > 0;
    queue_name text;
    accepted bigint[];

    settled bigint[];

    ended record;
BEGIN

    WITH deleted AS (
        DELETE FROM "jobqueue".jobqueue_reserved
        WHERE seq = ANY (seqs)
            AND nonce = job_nonce
            AND worker + 0 = worker_key -- `+ 0` makes the planner use the index on seq.
        RETURNING seq, queue
    )
    SELECT array_agg(seq), min(queue) INTO accepted, queue_name FROM deleted;

    IF accepted IS NULL THEN
        RETURN NULL;
    ELSIF cardinality(accepted) < cardinality(seqs) THEN

        accepted := ARRAY(SELECT seq FROM unnest(accepted) seq ORDER BY array_position(seqs, seq));
        history_entries := "jobqueue".jobqueue_items_of_jobs(history_entries, seqs, accepted);
        results := "jobqueue".jobqueue_items_of_jobs(results, seqs, accepted);
        errors := "jobqueue".jobqueue_items_of_jobs(errors, seqs, accepted);
        delays_ms := "jobqueue".jobqueue_items_of_jobs(delays_ms, seqs, accepted);
        seqs := accepted;
    END IF;

    CASE op
    WHEN 0 THEN

        PERFORM "jobqueue".jobqueue_journal_changes(seqs, 1, results => results);
        PERFORM "jobqueue".jobqueue_free_capacity(queue_name, cardinality(seqs));
        IF keep_ms <= 0 THEN
            PERFORM "jobqueue".jobqueue_delete_jobs(seqs, now_ms);
            RETURN seqs;
        END IF;
        ended := "jobqueue".jobqueue_retain_done_jobs(queue_name, seqs, adds_detail, now_ms + keep_ms, drop_body);
        settled := ended.settled;

    WHEN 3 THEN
        ended := "jobqueue".jobqueue_settle_dead(queue_name, seqs, adds_detail, now_ms, keep_ms, dead_reason,
            new_failures, new_crashes, new_releases, new_stalls, new_snoozes, new_suspensions,
            new_snoozed_since, new_snoozed_for, new_due_since);
        settled := ended.settled;

    WHEN 1 THEN
        IF new_body IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_edit_before_retry(seqs, new_header, new_body, new_rank, new_group);
        END IF;
        settled := "jobqueue".jobqueue_settle_retry(queue_name, seqs, adds_detail, now_ms, delays_ms, awaits,
            new_failures, new_crashes, new_releases, new_stalls, new_snoozes, new_suspensions,
            new_snoozed_since, new_snoozed_for, new_due_since);

    WHEN 2 THEN
        settled := "jobqueue".jobqueue_settle_requeue(queue_name, seqs, adds_detail, now_ms);

    WHEN 7 THEN
        settled := "jobqueue".jobqueue_settle_block(seqs, adds_detail, new_group);
    END CASE;

    IF adds_detail THEN
        PERFORM "jobqueue".jobqueue_append_history(seqs, history_entries, errors, results);

        IF cardinality(settled) IS DISTINCT FROM cardinality(seqs) THEN
            DELETE FROM "jobqueue".jobqueue_job_detail
            WHERE seq = ANY (seqs)
                AND seq <> ALL (coalesce(settled, '{}'));
        END IF;
    END IF;

    IF op IN (0, 3) THEN
        PERFORM "jobqueue".jobqueue_notify_jobs_ended(ended.ids, now_ms);
        IF ended.successors IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_promote_successors(seqs, ended.successors, now_ms);
        END IF;
    END IF;
    RETURN settled;
END $$;

CREATE FUNCTION jobqueue.jobqueue_shrink_blocked_gaps(state jobqueue.jobqueue_coordinator) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    arrival record;
BEGIN
    IF NOT EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_gap AS gap WHERE gap.queue = state.queue) THEN
        RETURN;
    END IF;

    FOR arrival IN
        SELECT earliest.*
        FROM "jobqueue".jobqueue_earliest_arrivals(state.queue, state.floor_txid, state.pending_txids) AS earliest
        WHERE earliest.is_incomplete
            OR earliest.available_at <= (
                SELECT gap.available_at
                FROM "jobqueue".jobqueue_blocked_gap AS gap
                WHERE gap.queue = state.queue
                    AND gap.group_name = earliest.group_name
            )
    LOOP
        IF arrival.is_incomplete THEN
            DELETE FROM "jobqueue".jobqueue_blocked_gap AS gap WHERE gap.queue = state.queue;
            RETURN;
        END IF;
        UPDATE "jobqueue".jobqueue_blocked_gap AS gap
        SET
            available_at = arrival.available_at,
            seq = 0
        WHERE gap.queue = state.queue
            AND gap.group_name = arrival.group_name;
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_shrink_key_gaps(state jobqueue.jobqueue_coordinator, keys bytea[], new_values bytea[]) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT least(
            gap.gap_end,
            (
                SELECT written.key
                FROM unnest(keys, new_values) AS written(key, value)
                WHERE written.value IS NOT NULL
                    AND written.key >= gap.gap_start
                ORDER BY written.key
                LIMIT 1
            )
        )
        FROM unnest(state.gap_starts, state.gap_ends) AS gap(gap_start, gap_end)
    );
END $$;

CREATE FUNCTION jobqueue.jobqueue_skip_key_gap(state jobqueue.jobqueue_coordinator, first_key bytea) RETURNS bytea
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT greatest(first_key, state.gap_ends[array_position(state.gap_starts, first_key)])
$$;

CREATE FUNCTION jobqueue.jobqueue_take_claim(queue_name text, new_claim bigint, claim_ms bigint, by_force boolean, range_starts bytea[], range_ends bytea[], OUT state jobqueue.jobqueue_coordinator) RETURNS jobqueue.jobqueue_coordinator
    LANGUAGE plpgsql
    AS $$
BEGIN
    state := "jobqueue".jobqueue_try_lock_coordinator(queue_name);
    IF state IS NULL OR (state.claimed_until > "jobqueue".jobqueue_now_ms() AND NOT by_force) THEN
        RETURN;
    END IF;

    SET LOCAL synchronous_commit = off;

    IF state.recount_at <= "jobqueue".jobqueue_now_ms() THEN
        PERFORM "jobqueue".jobqueue_recount_blocked(queue_name, job_group)
        FROM unnest(state.recount_groups) AS job_group
        GROUP BY job_group;
        state.recount_at := NULL;
        state.recount_groups := NULL;
    END IF;
    state := "jobqueue".jobqueue_find_key_gaps(state, range_starts, range_ends);
    state.claim := new_claim;
    state.claimed_until := "jobqueue".jobqueue_now_ms() + claim_ms;
    PERFORM "jobqueue".jobqueue_save_coordinator(state);
END $$;

CREATE FUNCTION jobqueue.jobqueue_trim_activity(of_kind bigint, queue_name text, since bigint, max_weight bigint, max_expired bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    SET LOCAL synchronous_commit = off;
    DELETE FROM "jobqueue".jobqueue_activity AS activity
    WHERE activity.ctid = ANY (ARRAY(
        SELECT candidate.ctid
        FROM "jobqueue".jobqueue_activity AS candidate
        WHERE candidate.kind = of_kind
            AND candidate.at < since
        ORDER BY candidate.at
        LIMIT max_expired
        FOR UPDATE SKIP LOCKED
    ));

    DELETE FROM "jobqueue".jobqueue_activity AS activity
    WHERE activity.ctid = ANY (ARRAY(
        SELECT candidate.ctid
        FROM "jobqueue".jobqueue_activity AS candidate
        WHERE candidate.ctid = ANY (ARRAY(
            SELECT weighed.row_id
            FROM (
                SELECT
                    entry.ctid AS row_id,
                    sum(entry.weight)
                        OVER (ORDER BY entry.at DESC, entry.label DESC) - entry.weight
                            AS newer_weight
                FROM "jobqueue".jobqueue_activity AS entry
                WHERE entry.kind = of_kind
                    AND entry.queue = queue_name
            ) AS weighed
            WHERE weighed.newer_weight >= max_weight
        ))
        FOR UPDATE SKIP LOCKED
    ));
END $$;

CREATE FUNCTION jobqueue.jobqueue_try_lock_coordinator(queue_name text) RETURNS jobqueue.jobqueue_coordinator
    LANGUAGE plpgsql
    SET lock_timeout TO '250ms'
    AS $$
BEGIN
    RETURN "jobqueue".jobqueue_lock_coordinator(queue_name);
EXCEPTION WHEN lock_not_available THEN
    RETURN NULL;
END $$;

CREATE FUNCTION jobqueue.jobqueue_unadmitted_rank(rank smallint) RETURNS integer
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT rank | 1
$$;

CREATE FUNCTION jobqueue.jobqueue_update_jobs(ids text[], action bigint, states bigint, only_plain boolean, dry_run boolean, fresh boolean, fences bigint[], new_header bytea, new_body bytea, history_entry bytea) RETURNS SETOF integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE

    seqs bigint[] := "jobqueue".jobqueue_lock_unreserved_jobs(ids);
    now_ms bigint := "jobqueue".jobqueue_now_ms();
    results int[] := array_fill(-12, ARRAY[cardinality(ids)]);
    to_delete bigint[];
    not_deleted bigint[];
    job record;
BEGIN
    FOR job IN
        SELECT request.i, j.seq, j.unique_key, j.available_at,
            CASE
                WHEN only_plain AND (j.journaled OR j.has_attachments) THEN -23
                WHEN action = 1 THEN 0
                WHEN j.keep_until <= now_ms THEN -14
                WHEN j.state = 0 AND "jobqueue".jobqueue_is_successor(j.predecessor) THEN -11
                WHEN j.state = 0 AND j.awaited IS NOT NULL THEN -1
                WHEN j.state = 4 AND "jobqueue".jobqueue_key_has_owner(j.queue, j.unique_key) THEN -11
                ELSE 0
            END AS result
        FROM unnest(seqs) WITH ORDINALITY request(seq, i),
            LATERAL (SELECT * FROM "jobqueue".jobqueue_job WHERE seq = request.seq OFFSET 0) j
        WHERE (states & (1 << CASE WHEN j.state <> 0 THEN j.state WHEN "jobqueue".jobqueue_is_successor(j.predecessor) THEN 1 WHEN j.available_at > now_ms AND (SELECT true FROM "jobqueue".jobqueue_delayed delayed_entry WHERE NOT delayed_entry.is_successor AND delayed_entry.due = j.available_at AND delayed_entry.seq = j.seq) THEN 1 WHEN j.group_name IS NOT NULL AND EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq) OFFSET 0) THEN 5 ELSE 0 END)) <> 0
            AND coalesce(j.fence, 0) <= fences[request.i]
    LOOP
        results[job.i] := job.result;
        CONTINUE WHEN job.result <> 0 OR dry_run;

        IF action = 1 THEN
            to_delete := to_delete || job.seq;
        ELSIF action = 2 THEN
            results[job.i] := "jobqueue".jobqueue_edit_and_run_now(
                job.seq, job.available_at, now_ms, new_header, new_body, history_entry);
        ELSIF job.unique_key IS NULL AND new_body IS NULL THEN

            PERFORM "jobqueue".jobqueue_retry_dead(job.seq, now_ms, fresh);
        ELSE
            results[job.i] := "jobqueue".jobqueue_edit_and_retry(
                job.seq, now_ms, fresh, new_header, new_body, history_entry);
        END IF;
    END LOOP;

    not_deleted := "jobqueue".jobqueue_delete_unreserved(to_delete);
    not_deleted := "jobqueue".jobqueue_delete_unreserved(not_deleted);

    RETURN QUERY
    SELECT CASE WHEN seq = ANY (not_deleted) THEN -12 ELSE result END
    FROM unnest(seqs, results) outcome(seq, result);

    IF NOT dry_run THEN
        PERFORM "jobqueue".jobqueue_await_standbys();
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_update_reserved_job(worker_key integer, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint, progress bytea) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    all_flags CONSTANT int := ~0;
    successor_seq bigint;
BEGIN
    PERFORM FROM "jobqueue".jobqueue_reserved
    WHERE seq = job_seq
        AND nonce = job_nonce
        AND worker + 0 = worker_key -- `+ 0` makes the planner use the index on seq.
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    CASE op
    WHEN 5 THEN

        INSERT INTO "jobqueue".jobqueue_job_detail (seq, history, result)
        VALUES (job_seq, '{}', progress)
        ON CONFLICT (seq) DO UPDATE SET result = excluded.result;
        UPDATE "jobqueue".jobqueue_job SET has_detail = true WHERE seq = job_seq AND NOT has_detail;

    WHEN 4 THEN
        UPDATE "jobqueue".jobqueue_job SET predecessor = 0
        WHERE seq = job_seq
            AND predecessor IS NULL
        RETURNING successor INTO successor_seq;
        IF successor_seq IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_promote_successors(ARRAY[job_seq], ARRAY[successor_seq], now_ms);
        END IF;

    WHEN 6 THEN

        IF "jobqueue".jobqueue_journal_changes(ARRAY[job_seq], 0,
            kept_flags => all_flags, added_flags => 8)
        THEN
            UPDATE "jobqueue".jobqueue_job SET admission = admission | 8 WHERE seq = job_seq;
        END IF;
    END CASE;
    RETURN true;
END $$;

CREATE FUNCTION jobqueue.jobqueue_were_scans_slow(started timestamp with time zone, scan_count integer) RETURNS boolean
    LANGUAGE sql
    AS $$
    SELECT "jobqueue".jobqueue_microseconds_since(started) > 250 + 30 * scan_count
$$;

CREATE FUNCTION jobqueue.jobqueue_worker_reservations(worker_id text) RETURNS TABLE(id text, queue text, seq bigint, nonce bigint, uses_journal boolean, cancel smallint)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY
    SELECT
        job.id,
        reservation.queue,
        reservation.seq,
        reservation.nonce,
        false AS uses_journal,
        job.cancel
    FROM "jobqueue".jobqueue_reserved AS reservation,
        LATERAL (SELECT * FROM "jobqueue".jobqueue_job AS job WHERE job.seq = reservation.seq OFFSET 0) AS job
    WHERE reservation.worker = (
        SELECT worker.key FROM "jobqueue".jobqueue_worker AS worker WHERE worker.id = worker_id
    )

    ORDER BY reservation.seq + 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_write_keys_and_journal(queue_name text, keys bytea[], new_values bytea[], entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF keys <> '{}' THEN
        WITH deleted AS (
            DELETE FROM "jobqueue".jobqueue_kv AS kv
            WHERE kv.ctid = ANY (ARRAY(
                SELECT (
                    SELECT candidate.ctid
                    FROM "jobqueue".jobqueue_kv AS candidate
                    WHERE candidate.queue = queue_name
                        AND candidate.key = given.key
                )
                FROM unnest(keys, new_values) AS given(key, value)
                WHERE given.value IS NULL
            ))
        )
        INSERT INTO "jobqueue".jobqueue_kv (queue, key, value)
        SELECT queue_name AS queue, given.key, given.value
        FROM unnest(keys, new_values) AS given(key, value)
        WHERE given.value IS NOT NULL
        ON CONFLICT (queue, key) DO UPDATE
        SET value = excluded.value;
    END IF;
    IF entry_seqs <> '{}' THEN
        DELETE FROM "jobqueue".jobqueue_journal AS journal
        WHERE journal.ctid = ANY (ARRAY(
            SELECT (
                SELECT candidate.ctid
                FROM "jobqueue".jobqueue_journal AS candidate
                WHERE candidate.queue = queue_name
                    AND candidate.is_arrival = (given.kind = 0)
                    AND candidate.txid = given.txid
                    AND candidate.seq = given.seq
            )
            FROM unnest(entry_kinds, entry_txids, entry_seqs) AS given(kind, txid, seq)
        ));
    END IF;
    IF messages <> '{}' THEN
        INSERT INTO "jobqueue".jobqueue_journal (queue, kind, data)
        SELECT
            queue_name AS queue,
            3 AS kind,
            message AS data
        FROM unnest(messages) AS message;
    END IF;
END $$;

CREATE TABLE jobqueue.jobqueue_attachment (
    seq bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    key bytea NOT NULL,
    value bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05');

CREATE TABLE jobqueue.jobqueue_blocked (
    available_at bigint NOT NULL,
    seq bigint NOT NULL,
    place smallint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    group_name bytea NOT NULL,
    CONSTRAINT jobqueue_blocked_group_name_check CHECK (((length(group_name) >= 1) AND (length(group_name) <= 248))),
    CONSTRAINT jobqueue_blocked_place_check CHECK (((place >= '-20'::integer) AND (place <= (20 - 1))))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');

CREATE TABLE jobqueue.jobqueue_blocked_gap (
    available_at bigint NOT NULL,
    seq bigint NOT NULL,
    expires_at bigint NOT NULL,
    place smallint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    group_name bytea NOT NULL
)
WITH (fillfactor='50');

CREATE TABLE jobqueue.jobqueue_capacity (
    queue text NOT NULL COLLATE pg_catalog."C",
    value bigint NOT NULL
);

CREATE TABLE jobqueue.jobqueue_commit_barrier (
    xid bigint NOT NULL
);

CREATE TABLE jobqueue.jobqueue_control (
    id boolean DEFAULT true NOT NULL,
    version bigint NOT NULL,
    generation bigint NOT NULL,
    CONSTRAINT jobqueue_control_generation_check CHECK (((generation >= 0) AND (generation <= ((1)::bigint << 47)))),
    CONSTRAINT jobqueue_control_id_check CHECK (id),
    CONSTRAINT jobqueue_control_version_check CHECK (((version >= 0) AND (version <= ((1)::bigint << 47))))
)
WITH (fillfactor='10');

CREATE TABLE jobqueue.jobqueue_delayed (
    due bigint NOT NULL,
    seq bigint NOT NULL,
    size integer NOT NULL,
    rank smallint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    has_group boolean DEFAULT false NOT NULL,
    is_successor boolean DEFAULT false NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05');

CREATE TABLE jobqueue.jobqueue_job (
    seq bigint NOT NULL,
    available_at bigint NOT NULL,
    enqueued_at bigint NOT NULL,
    version integer NOT NULL,
    rank smallint NOT NULL,
    state smallint DEFAULT 0 NOT NULL,
    reason smallint DEFAULT 0 NOT NULL,
    rescued boolean DEFAULT false NOT NULL,
    has_detail boolean DEFAULT false NOT NULL,
    has_attachments boolean DEFAULT false NOT NULL,
    tracked boolean DEFAULT false NOT NULL,
    admission smallint DEFAULT 0 NOT NULL,
    journaled boolean DEFAULT false NOT NULL,
    deadline_base bigint,
    deliveries bigint,
    failures bigint,
    crashes bigint,
    releases bigint,
    stalls bigint,
    snoozes bigint,
    snoozed_since bigint,
    snoozed_for bigint,
    suspensions bigint,
    due_since bigint,
    fence bigint,
    died_at bigint,
    dedup_ms bigint,
    keep_until bigint,
    predecessor bigint,
    successor bigint,
    cancel smallint,
    queue text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    unique_key bytea,
    group_name bytea,
    awaited bytea,
    header bytea,
    body bytea,
    CONSTRAINT jobqueue_job_check CHECK (((group_name IS NULL) OR (((length(group_name) >= 1) AND (length(group_name) <= 248)) AND ((rank >= 0) AND (rank <= (20 - 1)))))),
    CONSTRAINT jobqueue_job_died_at_check CHECK ((died_at >= 0))
)
WITH (autovacuum_vacuum_scale_factor='0.05', autovacuum_analyze_scale_factor='0.2');

CREATE TABLE jobqueue.jobqueue_job_detail (
    seq bigint NOT NULL,
    error bytea,
    history bytea[],
    result bytea
);

ALTER TABLE jobqueue.jobqueue_job ALTER COLUMN seq ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME jobqueue.jobqueue_job_seq_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);

CREATE TABLE jobqueue.jobqueue_reserved (
    seq bigint NOT NULL,
    nonce bigint NOT NULL,
    worker integer NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C"
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');

CREATE TABLE jobqueue.jobqueue_worker (
    key integer NOT NULL,
    id text NOT NULL COLLATE pg_catalog."C",
    lease_expires_at bigint NOT NULL,
    lease bigint NOT NULL,
    started_at bigint NOT NULL,
    rescued boolean DEFAULT false NOT NULL,
    running_seq bigint[],
    running_nonce bigint[],
    host text,
    pid bigint,
    queues text,
    handlers text,
    label text,
    status text,
    schedules text,
    processes bigint,
    CONSTRAINT jobqueue_worker_lease_check CHECK ((lease < ((1)::bigint << 61)))
)
WITH (fillfactor='50');

CREATE VIEW jobqueue.jobqueue_jobs AS
 SELECT j.id,
    j.queue,
    j.name,
        CASE
            WHEN (j.state = 3) THEN 'done'::text
            WHEN (j.state = 4) THEN 'dead'::text
            WHEN (live_worker.key IS NOT NULL) THEN 'reserved'::text
            WHEN (delayed.is_successor OR (delayed.due > clock.now_ms)) THEN 'delayed'::text
            WHEN ((j.group_name IS NOT NULL) AND (((j.admission)::integer & 1) = 0) AND (delayed.seq IS NULL)) THEN 'blocked'::text
            ELSE 'ready'::text
        END AS state,
    live_worker.id AS reserved_by,
    to_timestamp((((live_worker.lease_expires_at)::numeric / 1000.0))::double precision) AS reserved_until,
    (9 - (j.rank / 2)) AS priority,
    j.version,
    ((LEAST(COALESCE(j.failures, (0)::bigint), '2305843009213693952'::bigint) + LEAST(COALESCE(j.crashes, (0)::bigint), '2305843009213693952'::bigint)) + 1) AS attempt,
        CASE
            WHEN (reservation.seq IS NOT NULL) THEN jobqueue.jobqueue_increment(j.deliveries)
            ELSE LEAST(COALESCE(j.deliveries, (0)::bigint), '2305843009213693952'::bigint)
        END AS deliveries,
    COALESCE(j.failures, (0)::bigint) AS failures,
    COALESCE(j.crashes, (0)::bigint) AS crashes,
    COALESCE(j.releases, (0)::bigint) AS releases,
    COALESCE(j.stalls, (0)::bigint) AS stalls,
        CASE
            WHEN (reservation.seq IS NOT NULL) THEN jobqueue.jobqueue_increment(j.fence)
            ELSE LEAST(COALESCE(j.fence, (0)::bigint), '2305843009213693952'::bigint)
        END AS fence,
    to_timestamp((((j.enqueued_at)::numeric / 1000.0))::double precision) AS enqueued_at,
    to_timestamp((((j.available_at)::numeric / 1000.0))::double precision) AS available_at,
    to_timestamp((((j.died_at)::numeric / 1000.0))::double precision) AS died_at,
        CASE j.reason
            WHEN 0 THEN NULL::text
            WHEN 1 THEN 'attempts_exhausted'::text
            WHEN 2 THEN 'timed_out'::text
            WHEN 3 THEN 'crashed'::text
            WHEN 4 THEN 'deadline_passed'::text
            WHEN 5 THEN 'expired'::text
            WHEN 6 THEN 'undecodable'::text
            WHEN 7 THEN 'unknown_name'::text
            WHEN 8 THEN 'unsupported_version'::text
            WHEN 9 THEN 'failed_by_handler'::text
            WHEN 10 THEN 'not_retryable'::text
            WHEN 11 THEN 'cancelled'::text
            WHEN 12 THEN 'released_too_often'::text
            WHEN 13 THEN 'undo_failed'::text
            ELSE (j.reason)::text
        END AS reason,
    jobqueue.jobqueue_as_text(j.unique_key) AS unique_key,
    NULLIF(jobqueue.jobqueue_as_text(substr(j.group_name, 1, (POSITION((set_byte('\x20'::bytea, 0, 2)) IN ((j.group_name || set_byte('\x20'::bytea, 0, 2)))) - 1))), chr(1)) AS group_name,
    jobqueue.jobqueue_as_json(j.body) AS payload
   FROM ((((jobqueue.jobqueue_job j
     CROSS JOIN jobqueue.jobqueue_now_ms() clock(now_ms))
     LEFT JOIN jobqueue.jobqueue_reserved reservation ON ((reservation.seq = j.seq)))
     LEFT JOIN jobqueue.jobqueue_worker live_worker ON (((live_worker.key = reservation.worker) AND (live_worker.lease_expires_at > clock.now_ms))))
     LEFT JOIN jobqueue.jobqueue_delayed delayed ON (((delayed.is_successor = jobqueue.jobqueue_is_successor(j.predecessor)) AND (delayed.due = j.available_at) AND (delayed.seq = j.seq))))
  WHERE ((NOT starts_with(j.queue, chr(1))) AND (j.enqueued_at >= 0));

ALTER TABLE jobqueue.jobqueue_journal ALTER COLUMN seq ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME jobqueue.jobqueue_journal_seq_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);

CREATE TABLE jobqueue.jobqueue_kv (
    queue text NOT NULL COLLATE pg_catalog."C",
    key bytea NOT NULL,
    value bytea NOT NULL
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');

CREATE UNLOGGED TABLE jobqueue.jobqueue_listener (
    key bigint NOT NULL,
    expires_at bigint NOT NULL,
    busy boolean DEFAULT false NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C"
)
WITH (fillfactor='50');

CREATE TABLE jobqueue.jobqueue_pause (
    queue text NOT NULL COLLATE pg_catalog."C",
    until bigint NOT NULL,
    attribution bytea
);

CREATE TABLE jobqueue.jobqueue_ready (
    available_at bigint NOT NULL,
    seq bigint NOT NULL,
    size integer NOT NULL,
    rank smallint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C"
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');

CREATE TABLE jobqueue.jobqueue_rescued (
    available_at bigint NOT NULL,
    seq bigint NOT NULL,
    size integer NOT NULL,
    rank smallint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C"
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');

CREATE TABLE jobqueue.jobqueue_scan_epoch (
    queue text NOT NULL COLLATE pg_catalog."C",
    txid bigint NOT NULL,
    epoch bigint NOT NULL
)
WITH (fillfactor='50');

CREATE TABLE jobqueue.jobqueue_schema_version (
    version integer DEFAULT 2 NOT NULL,
    compatible_version integer DEFAULT 1
);

CREATE UNLOGGED TABLE jobqueue.jobqueue_size_delta (
    queue text NOT NULL COLLATE pg_catalog."C",
    delta bigint NOT NULL,
    counted boolean DEFAULT false NOT NULL,
    valid_until bigint,
    CONSTRAINT jobqueue_size_delta_delta_check CHECK (((delta >= ((- (1)::bigint) << 47)) AND (delta <= ((1)::bigint << 47))))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000');

ALTER TABLE jobqueue.jobqueue_worker ALTER COLUMN key ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME jobqueue.jobqueue_worker_key
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
    CYCLE
);

COPY jobqueue.jobqueue_activity (kind, at, weight, sum1, sum2, sum3, sum4, peak, queue, label, data) FROM stdin;
3	1433117400000	1	2	0	0	0	0	default	\\x01	\\x
3	1433117400000	1	0	0	0	1	0	default	\\x03	\\x
0	1433117403147	11	7	0	0	0	0	default	\\x73c2acf11a3c69	\\x010001000000abbcd0e3da29bbc9d0e3da29ad0cfb020100fb02e890020804646f6e65046e6f746500001581a130b12868696464656e206236303535393663291a6578616d706c653a32323832353a343361353465653438393963010001000000ebc2d0e3da298bcad0e3da29e206b8020000b802e891020b0a7175657374696f6e2d31046e6f746506016d81a16b080a6275646765743a6164611581a130b12868696464656e203139363734623365291a6578616d706c653a32323832353a343361353465653438393963010001000000ccbcd0e3da29c7cad0e3da29dc0d8d020080b899298d02e89102050a6964656d706f74656e74046e6f746500001581a130b12868696464656e203230303635316138291a6578616d706c653a32323832353a343361353465653438393963010001000000f1c2d0e3da29dbcad0e3da29e207eb010000eb01e891020109636f727265637465640361736b06016d81a16b080a6275646765743a626f620481a130021a6578616d706c653a32323832353a343361353465653438393963010001000000f6bcd0e3da29accbd0e3da29970edb020000db02e891023e076772656574656405677265657400286170695f6b65793a66613737643762646232616536346662643238616465346634373565356337373a83ab637573746f6d65725f6964a3632d37a5656d61696cb12868696464656e20623566633835653529a76170695f6b6579a82868696464656e291a6578616d706c653a32323832353a3433613534656534383939630100010000009ebed0e3da29f0ced0e3da29c510950200009502e89102082430313464616337342d316564302d373763662d386663612d643935373363393063383231046e6f746539016d81a16692d929666c6f777e30313464616337342d316564302d373763662d386663612d643935373363393063383230a764656661756c74001581a130b12868696464656e203965343630363730291a6578616d706c653a32323832353a343361353465653438393963010001000000babed0e3da298bd0d0e3da29c7119c0200009c02e89102082430313464616337342d316632662d373233652d623239642d643935376636316165313433046e6f746539016d81a16692d929666c6f777e30313464616337342d316632662d373233652d623239642d643935376636316165313432a764656661756c74001581a130b12868696464656e203266623365303666291a6578616d706c653a32323832353a343361353465653438393963
0	1433117403331	5	1	0	0	0	0	default	\\x73c2acf11a3c6a	\\x010001000000f7bed0e3da29c3d1d0e3da29a212930200009302e891020b2430313464616337342d316636332d373230382d386538662d643935376231633164343338046e6f74653e016d81a16693d929666c6f777e30313464616337342d316636332d373230382d386538662d643935376231633164343337a764656661756c74a46c656674001581a130b12868696464656e203731646134323964291a6578616d706c653a32323832353a343361353465653438393963
1	1433117400000	1	0	0	1	26153	26153	default	\\x617070726f76616c	\\x
1	1433117400000	1	1	0	1	235	235	default	\\x61736b	\\x
1	1433117400000	1	0	0	1	94464	94464	default	\\x636f6d70617265	\\x
1	1433117400000	1	0	2	2	1105	582	default	\\x6661696c5f6669727374	\\x
1	1433117400000	1	1	0	1	347	347	default	\\x6772656574	\\x
1	1433117400000	1	0	0	1	14998	14998	default	\\x72656d696e646572	\\x
1	1433117400000	1	0	0	1	26105	26105	default	\\x74726970	\\x
4	1433117400000	1	1	2143	0	0	35048	default	\\x617070726f76616c	\\x
4	1433117400000	1	1	235	0	0	35048	default	\\x61736b	\\x
4	1433117400000	1	1	2542	0	0	35048	default	\\x636f6d70617265	\\x
4	1433117400000	1	2	1105	0	0	35048	default	\\x6661696c5f6669727374	\\x
4	1433117400000	1	1	347	0	0	35048	default	\\x6772656574	\\x
4	1433117400000	1	1	1855	0	0	35048	default	\\x72656d696e646572	\\x
4	1433117400000	1	1	1869	0	0	35048	default	\\x74726970	\\x
6	1433117400000	1	0	2	2	1105	1433117403222	default	\\x6661696c5f6669727374	\\x30313464616337342d316632662d373233652d623239642d6439353766363161653134340056616c75654572726f72
5	1433116800000	1	0	0	0	0	0	,all	\\x627564676574	\\x6f3333353534343332
3	1433117400000	1	393332	30882000	19	12	0	default	\\x00	\\x
3	1433117400000	1	0	0	0	14	0	default	\\x02	\\x
3	1433117400000	1	3	0	3	0	0	default	\\x04	\\x
3	1433117400000	1	1	0	1	1	0	default	\\x0a	\\x
3	1433117400000	1	1	4	5	8	0	default	\\x0b	\\x
3	1433117400000	1	551	5657000	2	2	0	limited	\\x00	\\x
3	1433117400000	1	0	0	0	2	0	limited	\\x02	\\x
3	1433117400000	1	0	0	0	2	0	limited	\\x0b	\\x
1	1433117400000	1	9	0	9	2718	379	default	\\x6e6f7465	\\x
1	1433117400000	1	0	0	3	227004	115137	default	\\x6f72646572	\\x
4	1433117400000	1	9	2718	0	0	35048	default	\\x6e6f7465	\\x
4	1433117400000	1	3	9619	0	0	35048	default	\\x6f72646572	\\x
5	1433116800000	1	14	3840	0	0	85797701	,all	\\x	\\x
5	1433116800000	1	12	3200	0	0	85797701	default	\\x	\\x
0	1433117404019	9	4	0	0	0	0	default	\\xdd098701b72460	\\x010001000000d4cdd0e3da29e3d4d0e3da29fe06ca020000ca02e89102082430313464616337342d323663372d373331622d386132652d643935373163313037356134046e6f746539016d81a16692d929666c6f777e30313464616337342d323663372d373331622d386132652d643935373163313037356132a764656661756c74001581a130b12868696464656e203131656437396134291a6578616d706c653a32323832353a343361353465653438393963010001000000aad1d0e3da29a0d5d0e3da29dd03cb010000cb01e891020f2430313464616337342d316632662d373233652d623239642d6439353766363161653133340863616c6c6261636b39016d81a16692d929666c6f777e30313464616337342d316632662d373233652d623239642d643935376636316165313432a764656661756c74001581a130b12868696464656e206466346136383066291a6578616d706c653a32323832353a343361353465653438393963010001000000eed3d0e3da29b0d5d0e3da29c0019d0200009d02e891020c2430313464616337342d323963322d373463642d623537662d643935373332346566333233046e6f746539016d81a16692d929666c6f777e30313464616337342d323963322d373463642d623537662d643935373332346566333232a764656661756c74001581a130b12868696464656e203037386532653662291a6578616d706c653a32323832353a3433613534656534383939630100010000009cd6d0e3da29f3d6d0e3da294bb3020000b302e891020f2430313464616337342d326166372d373064312d393435642d643935373562646565353835046e6f746539016d81a16692d929666c6f777e30313464616337342d326166372d373064312d393435642d643935373562646565353834a764656661756c74001581a130b12868696464656e203039323033333538291a6578616d706c653a32323832353a343361353465653438393963
0	1433117404285	5	2	0	0	0	0	limited	\\x52b30e27ed920b	\\x01000100000099c2d0e3da29f5d7d0e3da29d215880200008802e891020a09726571756573742d31046e6f746506016d81a16b1e056170693a311581a130b12868696464656e206164316239646539291a6578616d706c653a32323832353a343361353465653438393963010001000000aac2d0e3da29fdd8d0e3da29c7169f0200009f02e891020a09726571756573742d32046e6f746506016d81a16b1e056170693a311581a130b12868696464656e206666313465313463291a6578616d706c653a32323832353a343361353465653438393963
1	1433117400000	1	1	0	1	203	203	default	\\x63616c6c6261636b	\\x
1	1433117400000	1	2	0	2	551	287	limited	\\x6e6f7465	\\x
4	1433117400000	1	1	203	0	0	35048	default	\\x63616c6c6261636b	\\x
4	1433117400000	1	2	551	0	0	35048	limited	\\x6e6f7465	\\x
5	1433116800000	1	2	640	0	0	85795851	limited	\\x	\\x
3	1433117400000	1	112176	253000	1	0	0	php	\\x00	\\x
3	1433117400000	1	0	1	1	0	0	php	\\x04	\\x
3	1433117400000	1	0	0	1	0	0	php	\\x09	\\x
3	1433117400000	1	0	0	0	1	0	php	\\x0a	\\x
1	1433117400000	1	0	0	2	112176	74727	php	\\x696e766f696365	\\x
4	1433117400000	1	2	2049	0	0	35048	php	\\x696e766f696365	\\x
\.

COPY jobqueue.jobqueue_attachment (seq, queue, key, value) FROM stdin;
4	default	\\x676561726c79000000000000000000	\\x040100000000000000000000014dac741e900000000000000000000000000000000000000000000000001681a473656e74af6265666f7265207468652077616974ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001a6432fb4dfa34570
4	default	\\x612a000000000000000000	\\x31
5	default	\\x612a000000000000000000	\\x31
5	default	\\x736472616674000000000000000000	\\x000100000000001000000000014dac7426720000014dac7426720000000000000000000000000000000008c406ff6472616674ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000015f3bb4e2bc3fe93b
5	default	\\x73766f7465000000000000000000	\\x020100000000001000010000014dac7426750000014dac7426750000000000000000000000000000000004a3416461ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000014093189fb5ad5fad
5	default	\\x67766f7465000000000000000000	\\x75736564
5	default	\\x73766f7465000000000000000001	\\x020400000000001000020000014dac74267d00000000000000000000014db19a827d00ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff000000000000000000000000000000000101481ac74e437da1
6	default	\\x7373656e64000000000000000000	\\x000100000000001000000000014dac74269b0000014dac74269b000000000000000000000000000000000ad7ffbc1d78803a7b8372ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000011220e02f55e7f5ae
6	default	\\x737061757365000000000000000000	\\x010400000000001000010000014dac7426a400000000000000000000014dad4fe0a400ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001e9d18613dfa1c892
7	default	\\x7371756f746573000000000000000000	\\x030400000000001000000000014dac7426c000000000000000000000000000000000000000000000000005dc0002c0c0ffffffffffffffffffffffffffffffff000000000000002a666c6f777e30313464616337342d323663372d373331622d386132652d6439353731633130373561320000000000000000b60000000000000002000000006437be9a00000000000000000000ffffffffffffffff000000000000002530313464616337342d323663372d373331622d386132652d62666532316331303735613300ffffffffffffffffffffffffffffffff00000000000000010000ffffffffffffffff000000000000002530313464616337342d323663372d373331622d386132652d64393537316331303735613400ffffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000001767d6e305cb51d08
7	default	\\x6d666c6f777e30313464616337342d323663372d373331622d386132652d643935373163313037356132000000000000000000	\\x
8	default	\\x75686f74656c000000000000000000	\\x0600000000000010000000000000000000000000000000000000000000000000000000ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000000000000000000000000000000000000000018ab55a55cd246210
8	default	\\x73686f74656c000000000000000000	\\x000100000000001000000000014dac74273b0000014dac7427480000000000000000000000000000000001c0ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000010906ab072ae8f0cd
8	default	\\x737061796d656e74000000000000000000	\\x020400000000001000010000014dac74274b0000000000000000000000000000000000ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001199fb2c55c532ce7
4	default	\\x7363617264000000000000000000	\\x000200000000001000000000014dac74262e0000014dac74262f000000000000000000ffffffffffffffff0000000000000015666978747572655f6170702e4465636c696e65640000000000000000096e6f2066756e647300ffffffffffffffffffffffffffffffff0000000000000000000000000000000100000000000000437374657020226361726422206174202f6d6e742f74657374732f72656c656173652f636f6d7061746962696c6974792f666978747572655f6170702e70793a3130330000000000000000d054726163656261636b20286d6f737420726563656e742063616c6c206c617374293a0a202046696c6520222f6d6e742f74657374732f72656c656173652f636f6d7061746962696c6974792f666978747572655f6170702e7079222c206c696e65203130332c20696e206465636c696e650a202020207261697365204465636c696e6564287265636f7264282273746570206f66206f726465723a2063617264222c20226e6f2066756e64732229290a666978747572655f6170702e4465636c696e65643a206e6f2066756e64730a00000000000000000001c00101bc2b698fd252b1cd
4	default	\\x736974656d000000000000000000	\\x000100000000002000010000014dac74299f0000014dac7429b8000000000000000000000000000000000101ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001b94aefdb4e83761d
4	default	\\x736974656d000000000000000001	\\x000100000000002000020000014dac7429b90000014dac7429b9000000000000000000000000000000000102ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001b44ceecbe58c5ee2
4	default	\\x736669727374000000000000000000	\\x030100000000002000030000014dac7429bf0000014dac742aef000000000000000000000000000000000fdc0001ab4649525354204348494c44ffffffffffffffffffffffffffffffff000000000000002a666c6f777e30313464616337342d323963322d373463642d623537662d643935373332346566333232000000000000000067000000000000000100000000811c9dc500000000000000000100ffffffffffffffff000000000000002530313464616337342d323963322d373463642d623537662d64393537333234656633323300ffffffffffffffffffffffffffffffff000000000000000c000000000000000000000000000000000139578d237a06a11b
4	default	\\x7372657374000000000000000000	\\x030400000000003000040000014dac742af300000000000000000000000000000000000000000000000005dc0002c0c0ffffffffffffffffffffffffffffffff000000000000002a666c6f777e30313464616337342d326166372d373064312d393435642d6439353735626465653538340000000000000000b6000000000000000200000000811c9dc500000000000000000000ffffffffffffffff000000000000002530313464616337342d326166372d373064312d393435642d64393537356264656535383500ffffffffffffffffffffffffffffffff00000000000000010000ffffffffffffffff000000000000002530313464616337342d326166372d373064312d393435642d62666532356264656535383600ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000015a56e419007b79f0
4	default	\\x6d666c6f777e30313464616337342d326166372d373064312d393435642d643935373562646565353834000000000000000000	\\x
31	php	\\x736e756d626572000000000000000000	\\x000100000000001000000000014dac7430950000014dac743095000000000000000000000000000000000981a66e756d6265722affffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001ad47b61b75b5aaf2
31	php	\\x736d61696c000000000000000000	\\x000200000000001000010000014dac7430a00000014dac7430a6000000000000000000ffffffffffffffff000000000000001152756e74696d65457863657074696f6e0000000000000000136275737920696e2064656c6976657279203100ffffffffffffffffffffffffffffffff0000000000000000000000000000000100000000000000437374657020226d61696c22206174202f6d6e742f74657374732f72656c656173652f636f6d7061746962696c6974792f666978747572655f6170702e7068703a34380000000000000000f02330205b696e7465726e616c2066756e6374696f6e5d3a207b636c6f737572657d28290a2331202f6d6e742f74657374732f72656c656173652f636f6d7061746962696c6974792f666978747572655f6170702e706870283438293a204a6f6251756575655c4a6f622d3e7374657028290a2332205b696e7465726e616c2066756e6374696f6e5d3a207b636c6f737572657d28290a2333202f6d6e742f74657374732f72656c656173652f636f6d7061746962696c6974792f666978747572655f6170702e706870283538293a204a6f6251756575655c576f726b65722d3e72756e28290a2334207b6d61696e7d000000000000000000010001010063bc0e9ac58773
31	php	\\x737061757365000000000000000000	\\x010400000000002000020000014dac74313e00000000000000000000014dacab1fbe00ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001d8d7bf184c581376
8	default	\\x78	\\x0bffffffffffffffff0000014dac74336b000000000000000101fe547af8bd6e0e9c
55	crashed	\\x73726f7773000000000000000000	\\x000000000000001000000000014dac7439e400000000000000000000000000000000000000000000000002ccc8ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000010000000000000000018d4e903d0edaa0ae
55	crashed	\\x76	\\x0000000000000001000000000000000008a7726f772032303101f72a076b0780ffcb
\.

COPY jobqueue.jobqueue_blocked (available_at, seq, place, queue, group_name) FROM stdin;
1433117401399	18	19	limited	\\x6170693a31
1433117401453	20	9	default	\\x6275646765743a616461
1433117407291	52	19	limited	\\x6163636f756e743a37
1433117407304	53	19	limited	\\x6163636f756e743a37
\.

COPY jobqueue.jobqueue_blocked_gap (available_at, seq, expires_at, place, queue, group_name) FROM stdin;
1433117401451	0	1433118002204	19	default	\\x6275646765743a616461
1433117407285	0	1433118007449	19	limited	\\x6163636f756e743a37
\.

COPY jobqueue.jobqueue_capacity (queue, value) FROM stdin;
paused	1
\.

COPY jobqueue.jobqueue_commit_barrier (xid) FROM stdin;
\.

COPY jobqueue.jobqueue_control (id, version, generation) FROM stdin;
t	1	0
\.

COPY jobqueue.jobqueue_coordinator (version, txid, claim, claimed_until, wake_at, recount_at, floor_txid, flags, queue, pending_txids, recount_groups, gap_starts, gap_ends) FROM stdin;
8	789	0	0	0	\N	789	0	,index	{}	\N	\N	\N
12	883	0	0	1433120400000	\N	883	0	periodic	{}	\N	\N	\N
10	943	0	0	0	\N	943	0	later	{}	\N	\N	\N
58	950	0	0	1433117462834	\N	950	0	default	{}	\N	{"\\\\x6f","\\\\x72"}	{"\\\\x6f6c61746572000000000000000001","\\\\x72000000000003744b6275646765743a626f62"}
30	1036	0	0	1433131804202	\N	1036	10	limited	{}	\N	{"\\\\x6f","\\\\x72"}	{"\\\\x70","\\\\x73"}
\.

COPY jobqueue.jobqueue_delayed (due, seq, size, rank, queue, has_group, is_successor) FROM stdin;
1433203802756	5	1	19	default	f	f
1433131802791	6	1	19	default	f	f
1748736602913	7	1	19	default	f	f
1748736603999	4	1	19	default	f	f
1433121005511	31	1	19	php	f	f
1433131805791	38	8	19	default	f	f
1433117406111	44	15	19	default	f	t
1433131807264	50	12	19	crashed	f	f
1433117407683	57	10	19	crashed	f	t
\.

COPY jobqueue.jobqueue_job (seq, available_at, enqueued_at, version, rank, state, reason, rescued, has_detail, has_attachments, tracked, admission, journaled, deadline_base, deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, suspensions, due_since, fence, died_at, dedup_ms, keep_until, predecessor, successor, cancel, queue, id, name, unique_key, group_name, awaited, header, body) FROM stdin;
13	1433117400929	1433117400929	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-1f2f-723e-b29d-bfe2f61ae145	note	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d316632662d373233652d623239642d643935376636316165313432a764656661756c74	\\xa762617463682032
15	1433117401065	1433117401065	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-1f63-7208-8e8f-bfe2b1c1d439	note	\N	\N	\N	\\x016d81a16693d929666c6f777e30313464616337342d316636332d373230382d386538662d643935376231633164343337a764656661756c74a57269676874	\\xab6772617068207269676874
18	1433117401399	1433117401399	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	limited	request-3	note	\N	\\x6170693a31	\N	\\x016d81a16b1e	\\xa9726571756573742033
1	1433117400619	1433117400619	1	19	3	0	f	t	f	t	0	f	\N	1	\N	\N	\N	\N	\N	\N	\N	\N	\N	1	\N	\N	1433121002299	\N	\N	\N	default	done	note	\N	\N	\N	\N	\\xa7747261636b6564
25	1433117403048	1433117403048	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-1ed0-77cf-8fca-bfe23c90c822	collect	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d316564302d373763662d386663612d643935373363393063383230a764656661756c74	\\x9100
12	1433117400890	1433117400890	1	19	4	9	f	t	f	f	0	t	\N	1	1	0	0	0	0	0	0	0	0	1	1433117403222	\N	\N	\N	\N	\N	default	014dac74-1f2f-723e-b29d-d957f61ae144	fail_first	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d316632662d373233652d623239642d643935376636316165313432a764656661756c74	\\xa762617463682031
2	1433117400652	1433117400652	1	19	3	0	f	f	f	f	0	f	\N	1	\N	\N	\N	\N	\N	\N	\N	\N	\N	1	\N	86400000	1433203802439	\N	\N	\N	default	idempotent	note	\N	\N	\N	\N	\\x
30	1433117403976	1433117403976	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-2af7-70d1-945d-bfe25bdee586	note	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d326166372d373064312d393435642d643935373562646565353834a764656661756c74	\\xad77616974696e67206368696c64
3	1433117400654	1433117400654	1	19	4	9	f	t	f	f	0	f	\N	1	1	0	0	0	0	0	0	0	0	1	1433117402501	\N	\N	\N	\N	\N	default	dead	fail_first	\N	\N	\N	\\x016d81a167a6757365723a37	\\xa864656164206a6f62
50	1433131807264	1433117407060	1	19	0	0	f	t	f	f	0	f	\N	1	1	0	0	0	0	0	0	0	0	1	\N	\N	\N	\N	\N	\N	crashed	retried	fail_first	\N	\N	\N	\\x016d81a17405	\\xab72657472696564206a6f62
4	1748736603999	1433117400669	1	19	0	0	f	f	t	f	0	f	\N	3	0	0	0	0	0	0	0	3	0	3	\N	\N	\N	\N	\N	\N	default	order	order	\N	\N	\\x72666c6f777e30313464616337342d326166372d373064312d393435642d643935373562646565353834000000000000000000	\N	\\xc0
20	1433117401453	1433117401453	1	9	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	question-2	note	\N	\\x6275646765743a616461	\N	\\x016d81a16b08	\\xaa7175657374696f6e2032
5	1433203802756	1433117400677	1	19	0	0	f	f	t	f	0	f	\N	1	0	0	0	0	0	0	0	1	0	1	\N	\N	\N	\N	\N	\N	default	approval	approval	\N	\N	\\x67766f7465000000000000000001	\N	\\xc0
6	1433131802791	1433117400681	1	19	0	0	f	f	t	f	0	f	\N	1	0	0	0	0	0	0	0	1	0	1	\N	\N	\N	\N	\N	\N	default	reminder	reminder	\N	\N	\\x2d	\N	\\xc0
24	1433117402896	1433117402896	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-26c7-731b-8a2e-bfe21c1075a3	note	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d323663372d373331622d386132652d643935373163313037356132a764656661756c74	\\xaa627920636f7572696572
7	1748736602913	1433117400689	1	19	0	0	f	f	t	f	0	f	\N	1	0	0	0	0	0	0	0	1	0	1	\N	\N	\N	\N	\N	\N	default	compare	compare	\N	\N	\\x72666c6f777e30313464616337342d323663372d373331622d386132652d643935373163313037356132000000000000000000	\N	\\xc0
40	1433117405928	1433117405928	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	unique	note	\\x6f6e6c79	\N	\N	\N	\\xa6756e69717565
41	1433117405935	1433117405935	1	19	4	11	f	t	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	1433117405959	\N	\N	\N	\N	\N	default	cancelled	note	\N	\N	\N	\N	\\xa963616e63656c6c6564
42	1433117405977	1433117405977	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	014dac74-32fe-72ea-83dd-0facfdf8e613	note	\N	\N	\N	\\x	\\x83a26964a963616e63656c6c6564a6726561736f6ea963616e63656c6c6564a464696564cf0000014dac7432fe
52	1433117407291	1433117407291	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	limited	entry-2	note	\N	\\x6163636f756e743a37	\N	\N	\\xa7656e7472792032
44	1433117406111	1433117406111	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	8	\N	\N	default	after-undo	note	\\x74726970	\N	\N	\N	\\xae61667465722074686520756e646f
8	1433117406091	1433117400692	1	19	0	0	f	t	t	f	0	f	\N	1	0	0	0	0	0	0	0	1	0	1	\N	\N	\N	\N	44	\N	default	trip	trip	\\x74726970	\N	\N	\N	\\xc0
45	1433117406136	1433117406136	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	paused	paused	note	\N	\N	\N	\N	\\xa6706175736564
31	1433121005511	1433117404977	1	19	0	0	f	f	t	f	0	f	\N	2	0	0	0	0	0	0	0	2	0	2	\N	\N	\N	\N	\N	\N	php	invoice	invoice	\N	\N	\\x2d	\N	\\xc0
32	1433117405672	1433117405672	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	php	php-values	values	\N	\N	\N	\N	\\x89a36e696cc0a8626f6f6c65616e7392c3c2a8696e7465676572739700ffcc80ce00010000d38000000000000000cf7fffffffffffffffcfffffffffffffffffa7646f75626c657395cb3ff0000000000000cb8000000000000000cb3fb999999999999acb7ff0000000000000cb7ff8000000000000a7737472696e677393a0a7c3a920f09f92a5a627225c000d0aa5627974657392c403ff0080c40474657874a5656d707479929080a36d61708207ab696e7465676572206b6579a66e657374656481a46c69737492019102a974696d657374616d70d7ffbc1d78803a7b8372
33	1433117405703	1433117405703	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	python	php-values-for-python	values	\N	\N	\N	\N	\\x89a36e696cc0a8626f6f6c65616e7392c3c2a8696e7465676572739700ffcc80ce00010000d38000000000000000cf7fffffffffffffffcfffffffffffffffffa7646f75626c657395cb3ff0000000000000cb8000000000000000cb3fb999999999999acb7ff0000000000000cb7ff8000000000000a7737472696e677393a0a7c3a920f09f92a5a627225c000d0aa5627974657392c403ff0080c40474657874a5656d707479929080a36d61708207ab696e7465676572206b6579a66e657374656481a46c69737492019102a974696d657374616d70d7ffbc1d78803a7b8372
34	1433117405705	1433117405705	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	held	note	\N	\N	\N	\N	\\xb672656c65617365642066726f6d2069747320686f6c64
35	1433117405755	1433117405755	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	ready	note	\N	\N	\N	\\x016d82a16381a57472616365a3616263a167a9757365723a372cc3a9	\\xa57265616479
36	1433117405785	1433117405785	1	1	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	urgent	note	\N	\N	\N	\\x016d83a17407a16fcd7530a16292cd03e8cd07d0	\\xa6757267656e74
37	1433117405787	1433117405787	2	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	version-2	note	\N	\N	\N	\\x016d81a152ce05265c00	\\xa976657273696f6e2032
38	1433131805791	1433117405791	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	delayed	note	\N	\N	\N	\N	\\xa764656c61796564
39	1433117405799	1433117405799	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	expires	note	\N	\N	\N	\\x016d81a158ce0036ee80	\\xa765787069726564
46	1433117406187	1433117406187	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	python	python-values	values	\N	\N	\N	\N	\\x89a36e696cc0a8626f6f6c65616e7392c3c2a8696e7465676572739700ffcc80ce00010000d38000000000000000cf7fffffffffffffffcfffffffffffffffffa7646f75626c657395cb3ff0000000000000cb8000000000000000cb3fb999999999999acb7ff0000000000000cb7ff8000000000000a7737472696e677393a0a7c3a920f09f92a5a627225c000d0aa56279746573c403ff0080a5656d707479929080a36d61708207ab696e7465676572206b6579a66e657374656481a46c69737492019102a974696d657374616d70d7ffbc1d78803a7b8372
47	1433117406195	1433117406195	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	php	python-values-for-php	values	\N	\N	\N	\N	\\x89a36e696cc0a8626f6f6c65616e7392c3c2a8696e7465676572739700ffcc80ce00010000d38000000000000000cf7fffffffffffffffcfffffffffffffffffa7646f75626c657395cb3ff0000000000000cb8000000000000000cb3fb999999999999acb7ff0000000000000cb7ff8000000000000a7737472696e677393a0a7c3a920f09f92a5a627225c000d0aa56279746573c403ff0080a5656d707479929080a36d61708207ab696e7465676572206b6579a66e657374656481a46c69737492019102a974696d657374616d70d7ffbc1d78803a7b8372
48	1433117406207	1433117406207	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	python	typed	typed	\N	\N	\N	\N	\\x83a57072696365a4312e3130a3646179aa323030312d30322d3033a7756e747970656481a674616767656481a82470793a64617465aa323030342d30352d3036
49	1433117406981	1433117406981	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	python	json	values	\N	\N	\N	\N	\\x82a466726f6db074686520636f6d6d616e64206c696e65a56279746573c402ff00
53	1433117407304	1433117407304	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	limited	entry-3	note	\N	\\x6163636f756e743a37	\N	\N	\\xa7656e7472792033
51	1433117407476	1433117407285	1	18	0	0	f	f	f	f	15	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	1433117407285	\N	\N	\N	\N	\N	\N	\N	limited	entry-1	note	\N	\\x6163636f756e743a37	\N	\N	\\xa7656e7472792031
57	1433117407683	1433117407683	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	54	\N	\N	crashed	successor	note	\\x6b6579	\N	\N	\N	\\xa9737563636573736f72
54	1433117407335	1433117407335	1	19	0	0	f	t	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	57	\N	crashed	predecessor	note	\\x6b6579	\N	\N	\N	\\xab7072656465636573736f72
55	1433117407336	1433117407336	1	19	0	0	f	f	t	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	crashed	import	import_rows	\N	\N	\N	\N	\\xc0
\.

COPY jobqueue.jobqueue_job_detail (seq, error, history, result) FROM stdin;
1	\N	{"\\\\x9ad30000014dac742458d30000014dac742458db0000001a6578616d706c653a32323832353a343361353465653438393963db00000004646f6e65c0c0c0c2d3000000000000017bd30000000000008868"}	\\x95c0c000c600000008a7545241434b4544c0
3	\\x94db0000000a56616c75654572726f72db0000001172656a65637465642064656164206a6f62c0db0000001e56616c75654572726f723a2072656a65637465642064656164206a6f620a	{"\\\\x9ad30000014dac74257dd30000014dac74257ddb0000001a6578616d706c653a32323832353a343361353465653438393963db000000066661696c6564db0000000a56616c75654572726f72db0000001172656a65637465642064656164206a6f62c0c2d30000000000000246d300000000000088e8"}	\N
12	\\x94db0000000a56616c75654572726f72db0000001072656a65637465642062617463682031c0db0000001d56616c75654572726f723a2072656a656374656420626174636820310a	{"\\\\x9ad30000014dac74284ed30000014dac74284edb0000001a6578616d706c653a32323832353a343361353465653438393963db000000066661696c6564db0000000a56616c75654572726f72db0000001072656a65637465642062617463682031c0c2d3000000000000020bd300000000000088e8"}	\N
41	\N	{"\\\\x9ad30000014dac7432fed30000014dac7432fec0db0000000773746f70706564c0db0000001b63616e63656c6c6564206265666f72652069742073746172746564c0c2d30000000000000000d30000000000000000"}	\N
50	\\x94db0000000f436f6e6e656374696f6e4572726f72db00000009747279206c61746572c0db0000001b436f6e6e656374696f6e4572726f723a20747279206c617465720a	{"\\\\x9ad30000014dac7437b5d30000014dac7437d8db0000001a6578616d706c653a32323832353a343361353465653438393965db000000066661696c6564db0000000f436f6e6e656374696f6e4572726f72db00000009747279206c61746572db0000001b436f6e6e656374696f6e4572726f723a20747279206c617465720ac2d30000000000000000d30000000000000000"}	\N
54	\N	{}	\\x95cb4044000000000000db0000000670616765203400c0c0
\.

COPY jobqueue.jobqueue_journal (txid, seq, job_count, mark, first_available_at, kind, old_admission, new_admission, event, reason, is_arrival, queue, group_name, id, header, data) FROM stdin;
1001	44	\N	\N	\N	1	16	0	\N	\N	f	default	\\x6275646765743a616461	\N	\N	\N
1001	45	1	\N	1433117401453	0	\N	\N	\N	\N	t	default	\\x6275646765743a616461	\N	\N	\N
1002	46	\N	\N	\N	3	\N	\N	\N	\N	f	default	\N	\N	\N	\\x6c6275646765743a616461680000000000000000000000000000000981a4ed03443362f916
\.

COPY jobqueue.jobqueue_kv (queue, key, value) FROM stdin;
,index	\\x6664656661756c74	\\x
default	\\x4630313464616337342d316564302d373763662d386663612d6439353733633930633832306f0000000000000000	\\xffffffffffffffff00000000000000046e6f7465000000000000000764656661756c740000000000000000ffffffffffffffff0000000000000007636f6c6c65637400000000000000056c6174657200000000000000080000000000000000ffffffffffffffff0000000000000007636f6c6c656374000000000000000764656661756c740000000000000008000000000000000101e2953e1a552d2436
default	\\x4630313464616337342d316564302d373763662d386663612d6439353733633930633832306e0000000000000002	\\x0000000000000000000000000000002430313464616337342d316564302d373763662d386663612d643935373363393063383233000000000000000764656661756c740000000000000007636f6c6c6563740000000000000039016d81a16692d929666c6f777e30313464616337342d316564302d373763662d386663612d643935373363393063383230a764656661756c7400000000000000029101ffffffffffffffffffffffffffffffff0000000000000001000000000000000000000000000000000000000000000000000001000174fd6fef03ffe9ff
default	\\x4630313464616337342d316564302d373763662d386663612d6439353733633930633832306e00000000fffffff0	\\xffffffffffffffff000000000000002430313464616337342d316564302d373763662d386663612d643935373363393063383131000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316564302d373763662d386663612d643935373363393063383230a764656661756c74000000000000000ead7468656e206f6620636861696effffffffffffffffffffffffffffffff0000000000000001000000000000000000000000000000000000000000000000000001000179b762e4a01213b0
default	\\x4630313464616337342d316564302d373763662d386663612d6439353733633930633832306e00000000fffffff1	\\xffffffffffffffff000000000000002430313464616337342d316564302d373763662d386663612d643935373363393063383132000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316564302d373763662d386663612d643935373363393063383230a764656661756c74000000000000000fae6361746368206f6620636861696effffffffffffffffffffffffffffffff0000000000000001000000000000000000000000000000000000000000000000000001000191907aa03bc580cd
default	\\x4630313464616337342d316564302d373763662d386663612d6439353733633930633832306e00000000fffffff2	\\xffffffffffffffff000000000000002430313464616337342d316564302d373763662d386663612d643935373363393063383133000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316564302d373763662d386663612d643935373363393063383230a764656661756c740000000000000011b066696e616c6c79206f6620636861696effffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000100014489ce58c67f0e26
default	\\x4630313464616337342d316564302d373763662d386663612d6439353733633930633832306f0000000003ffffff	\\xffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffffffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffffffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffff0179b43042ab715e4d
default	\\x55666c6f777e30313464616337342d316564302d373763662d386663612d643935373363393063383230	\\x
default	\\x41636861696e	\\x0000000000000029666c6f777e30313464616337342d316564302d373763662d386663612d64393537336339306338323001ef611c0ce88428d5
default	\\x4630313464616337342d316632662d373233652d623239642d6439353766363161653134326e00000000fffffff0	\\xffffffffffffffff000000000000002430313464616337342d316632662d373233652d623239642d643935376636316165313333000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316632662d373233652d623239642d643935376636316165313432a764656661756c74000000000000000ead7468656e206f66206261746368ffffffffffffffffffffffffffffffff0000000000000001000000000000000000000000000000000000000000000000000001000149f98fa7ac94b86f
default	\\x4630313464616337342d316632662d373233652d623239642d6439353766363161653134326e00000000fffffff2	\\xffffffffffffffff000000000000002430313464616337342d316632662d373233652d623239642d643935376636316165313335000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316632662d373233652d623239642d643935376636316165313432a764656661756c740000000000000011b066696e616c6c79206f66206261746368ffffffffffffffffffffffffffffffff0000000000000001000000000000000000000000000000000000000000000000000001000146e0e331fc96a80d
default	\\x4630313464616337342d316632662d373233652d623239642d6439353766363161653134326f0000000003ffffff	\\xffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffffffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffffffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffff0179b43042ab715e4d
default	\\x55666c6f777e30313464616337342d316632662d373233652d623239642d643935376636316165313432	\\x
default	\\x416261746368	\\x0000000000000029666c6f777e30313464616337342d316632662d373233652d623239642d64393537663631616531343201d5181509ca9a0de1
default	\\x4f6c61746572	\\x0000000000000005000000000000000001d2c0a8ee4166ede5
default	\\x4630313464616337342d316564302d373763662d386663612d6439353733633930633832306e0000000000000001	\\x0000000000000010000000000000000200000000000000c901a5aeaa5d98162a0f
default	\\x66cfcecb9b9e9cc8cbd2ce99cd99d2c8cdcc9ad29dcdc69bd29bc6cac899c9ce9e9acecbcd	\\x0000000000000029666c6f777e30313464616337342d316632662d373233652d623239642d64393537663631616531343200000000000000046e6f746500000000000000056261746368000000000000000e64656661756c740a6c617465720affffffffffffffff000000000000002430313464616337342d316632662d373233652d623239642d643935376636316165313434000000000000000131000000000000000a6661696c5f6669727374000000000000001c56616c75654572726f723a2072656a6563746564206261746368203100000000000000010000000000000000000000000000000100000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000030000000000000000000000000000000300000000000000010000000000000001000000000000000000000000000000010000000000000000000000000000000000000000000000d600000000000000d700000000000000d900000000000000020000014dac741f2f0000014dac741f44000000000000000000000000000000000000014dac742aa9000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000011421c8fe3fce05f7
default	\\x66cfcecb9b9e9cc8cbd2ce9a9bcfd2c8c89c99d2c7999c9ed29bc6cac8cc9cc6cf9cc7cdcf	\\x0000000000000029666c6f777e30313464616337342d316564302d373763662d386663612d64393537336339306338323000000000000000046e6f74650000000000000005636861696e000000000000000e64656661756c740a6c617465720affffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000030000000000000000000000000000000200000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000d600000000000000d700000000000000d900000000000000000000014dac741ed70000000000000000000000000000000000000000000000000000014dac74277e00000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000001f8bd5a8232f23432
default	\\x4630313464616337342d316636332d373230382d386538662d6439353762316331643433376f0000000000000000	\\x00000000000000046c65667400000000000000046e6f7465000000000000000764656661756c7400000000000000000000000000000005726967687400000000000000046e6f746500000000000000056c61746572000000000000000000000000000000046a6f696e0000000000000007636f6c6c656374000000000000000764656661756c7400000000000000100000000000000000000000000000000101f7aa9fd35aa21c19
default	\\x4630313464616337342d316636332d373230382d386538662d6439353762316331643433376e0000000000000001	\\x0000000000000010000000000000000200000000000000d801a57bae5d97ead742
default	\\x4630313464616337342d316636332d373230382d386538662d6439353762316331643433376e0000000000000002	\\x0000000000000000000000000000002430313464616337342d316636332d373230382d386538662d643935376231633164343361000000000000000764656661756c740000000000000007636f6c6c656374000000000000003e016d81a16693d929666c6f777e30313464616337342d316636332d373230382d386538662d643935376231633164343337a764656661756c74a46a6f696e000000000000000c92a46c656674a57269676874ffffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000000000000000000000000010001ef0c774595e78638
default	\\x4630313464616337342d316636332d373230382d386538662d6439353762316331643433376e00000000fffffff0	\\xffffffffffffffff000000000000002430313464616337342d316636332d373230382d386538662d643935376231633164343238000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316636332d373230382d386538662d643935376231633164343337a764656661756c74000000000000000ead7468656e206f66206772617068ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000100019bede253fe84aa53
default	\\x4630313464616337342d316636332d373230382d386538662d6439353762316331643433376e00000000fffffff1	\\xffffffffffffffff000000000000002430313464616337342d316636332d373230382d386538662d643935376231633164343239000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316636332d373230382d386538662d643935376231633164343337a764656661756c74000000000000000fae6361746368206f66206772617068ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000100015f8d30d5f8ce3908
default	\\x4630313464616337342d316636332d373230382d386538662d6439353762316331643433376e00000000fffffff2	\\xffffffffffffffff000000000000002430313464616337342d316636332d373230382d386538662d643935376231633164343261000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316636332d373230382d386538662d643935376231633164343337a764656661756c740000000000000011b066696e616c6c79206f66206772617068ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000100011814f56346fae52c
default	\\x4630313464616337342d316636332d373230382d386538662d6439353762316331643433376f0000000003ffffff	\\xffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffffffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffffffffffffffffffff000000000000000863616c6c6261636b000000000000000764656661756c74ffffffffffffffff0179b43042ab715e4d
default	\\x55666c6f777e30313464616337342d316636332d373230382d386538662d643935376231633164343337	\\x
default	\\x416772617068	\\x0000000000000029666c6f777e30313464616337342d316636332d373230382d386538662d64393537623163316434333701d623a8b5264dda89
limited	\\x4c	\\x0000000000000005000000000000000000000000000000640000000000dbba0000000000000000000000000000000000370000014dac74205d000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff000000000000000300000000000000046170693a0000000000000000000000000000000200000000000000000000000000dbba0000000000000000030000000000000000370000014dac7420a7000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff0000000000000000000000000000000001965f59f540efe483
limited	\\x6c6163636f756e743a37	\\x000000000000000000000000000000000000000000000000000000000000000000000000000000000200000000000000370000014dac7420ea000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff01d1e6e3705a8f8638
default	\\x4c	\\x0000000000000000000000000000000000000000000000000000000000000000000000000000000000ffffffffffffffff000000000000000300000000000000076275646765743a00000000000000000000000000000000000000000000000a0000000000dbba0000000000000000000000000000000000370000014dac74214c000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff0000000000000000000000000000000001c0e60a0d24d63cb1
,index	\\x73706572696f646963	\\x
,index	\\x6e686f75726c79	\\x0000000000000008706572696f646963ffffffffffffffffffffffffffffffff00000000000000000146205fc7164e176f
periodic	\\x740000014daca1e28073686f75726c79	\\x01f99a09e5ce27230f
periodic	\\x73686f75726c79	\\x0000000000000006686f75726c79ffffffffffffffff0000000000000008706572696f6469630000000000000008706572696f646963ffffffffffffffff0000000000000001c0ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000000000000000000000930202a202a202a202a0000000000000003555443000000000000000002000000000000014daca1e2800000000000000000000000000000000001fe45592d7e9042da
default	\\x71	\\x0000000000046f9c00000000000000010000000000000000ffffffffffffffff000000000000000000000000000000000000ffffffffffffffff00000000000000000000000000000000000000000000000000000000000000000000007700000000000000080000014dac7426140000000000000011811e0a50e105b4bdbe
default	\\x66cfcecb9b9e9cc8cbd2ce99c9ccd2c8cdcfc7d2c79ac799d29bc6cac89dce9cce9bcbccc8	\\x0000000000000029666c6f777e30313464616337342d316636332d373230382d386538662d64393537623163316434333700000000000000046e6f746500000000000000056772617068000000000000000e64656661756c740a6c617465720affffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000020000000000000000000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000030000000000000000000000000000000200000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000d600000000000000d700000000000000d900000000000000000000014dac741f6f0000014dac741f7d000000000000000000000000000000000000014dac7428cc0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000188db9312f8efdcc9
default	\\x4630313464616337342d316636332d373230382d386538662d643935376231633164343337750000000000000002	\\x000000000000000101e6011d3a248d4849
later	\\x4964656661756c74	\\x0000000000000005000000000000000001d2c0a8ee4166ede5
,index	\\x6e696e74657276616c	\\x0000000000000008706572696f646963ffffffffffffffffffffffffffffffff00000000000000000146205fc7164e176f
periodic	\\x740000014dace1fec773696e74657276616c	\\x01ee627fb7ef084c66
periodic	\\x73696e74657276616c	\\x0000000000000008696e74657276616cffffffffffffffff0000000000000008706572696f6469630000000000000008706572696f646963ffffffffffffffff000000000000000481a16e01ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000003000000ffffffffffffffffffffffffffffffff00000000006ddd0000000000000000014dace1fec70000000000000000000000000000000001710d275b3d6d5904
,index	\\x6e6265726c696e	\\x0000000000000008706572696f646963ffffffffffffffffffffffffffffffff00000000000000000146205fc7164e176f
periodic	\\x740000014dad9913c0736265726c696e	\\x01e38b91737ecfa338
periodic	\\x736265726c696e	\\x00000000000000066265726c696effffffffffffffff0000000000000008706572696f6469630000000000000008706572696f646963ffffffffffffffff0000000000000001c0ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000000000000000000000a33302037202a202a202a000000000000000d4575726f70652f4265726c696e000000000000000000000000000000014dad9913c0000000000000000000000000000000000191a4133f82e9bb6b
,index	\\x6e706175736564	\\x0000000000000008706572696f646963ffffffffffffffffffffffffffffffff00000000000000000146205fc7164e176f
periodic	\\x73706175736564	\\x0000000000000006706175736564ffffffffffffffff0000000000000008706572696f6469630000000000000008706572696f646963ffffffffffffffff0000000000000001c0000000000000000f7363686564756c653a706175736564ffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000000ffffffffffffffffffffffffffffffff000000000000ea6001010001000000014dac750cf800000000000000000000000000000000016b158ab3239177b2
periodic	\\x53	\\x0000014dac7422b7ffffffffffffffff018e9c626f8bd7b59f
default	\\x740000014dad50c88a6c6275646765743a6164610271756f7461	\\x0155caeb369cb8baf6
default	\\x740000014dad50c97f6c6275646765743a626f620271756f7461	\\x01a0738bec0633a449
default	\\x636275646765743a626f62	\\x000000000000000000000000000000100000014dac74251f0000000000000002000000014dad50c97f01a3be14026a63330f
default	\\x676275646765743a616461	\\x0000000000000006000000000000000500000000000c56a700000000000000000000000000000000000000000000000000000000000000000000000000000000000001946ffc0ea98ace4a
default	\\x636275646765743a616461	\\x000000000000000800000000000000100000014dac74242a0000000000000008010000014dad50c88a01701735b028bf8020
default	\\x4630313464616337342d323663372d373331622d386132652d6439353731633130373561326f0000000000000000	\\x0000000000000007636f7572696572ffffffffffffffffffffffffffffffffffffffffffffffff0000000000000004706f7374ffffffffffffffffffffffffffffffffffffffffffffffff01180d12deb8a1aa70
default	\\x740000014dac75113266500000000000000029666c6f777e30313464616337342d323663372d373331622d386132652d64393537316331303735613200000000000000000000000000000000	\\x01fb77e6d72224fd99
default	\\x55666c6f777e30313464616337342d323663372d373331622d386132652d643935373163313037356132	\\x
default	\\x4630313464616337342d316564302d373763662d386663612d6439353733633930633832307230	\\x97c0c000c600000008a7434841494e2030c0db000000046e6f7465d30000000000000000017004cb8c2cebde33
default	\\x66cfcecb9b9e9cc8cbd2cdc99cc8d2c8ccce9dd2c79ecd9ad29bc6cac8ce9ccecfc8ca9ecd	\\x0000000000000029666c6f777e30313464616337342d323663372d373331622d386132652d6439353731633130373561320000000000000007636f6d70617265ffffffffffffffff000000000000000e6c617465720a64656661756c740a0000000000000007636f6d70617265ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000020000000000000000000000000000000200000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000014dac7426d20000000000000000000000000000000000000000000000000000014dac742a7c000000000000000000000000000000000000000000000008000000000000000000000000000000000000000000000000016e88d771873c396a
default	\\x4630313464616337342d316632662d373233652d623239642d6439353766363161653134327230	\\x97c0c000c600000008a742415443482030c0db000000046e6f7465d3000000000000000001353a5feacb82d09e
default	\\x4630313464616337342d316632662d373233652d623239642d6439353766363161653134327231	\\x6661696c656401d027382418761c4f
default	\\x4630313464616337342d316632662d373233652d623239642d6439353766363161653134326430313464616337342d316632662d373233652d623239642d643935376636316165313434	\\x
default	\\x4630313464616337342d316636332d373230382d386538662d643935376231633164343337726c656674	\\x97c0c000c60000000baa4752415048204c454654c0db000000046e6f7465d300000000000000000129b6497c04b0fed9
default	\\x740000014dac75143b66500000000000000029666c6f777e30313464616337342d323963322d373463642d623537662d64393537333234656633323200000000000000000000000000000000	\\x017c59cd4b33dc36a5
default	\\x4630313464616337342d323663372d373331622d386132652d6439353731633130373561327231	\\x97c0c000c600000008a7425920504f5354c0db000000046e6f7465d3000000000000000001a3f6f6fa11484dcb
default	\\x66cfcecb9b9e9cc8cbd2cdc69ccdd2c8cb9c9bd29dcac899d29bc6cac8cccdcb9a99cccdcd	\\x0000000000000029666c6f777e30313464616337342d323963322d373463642d623537662d64393537333234656633323200000000000000056f72646572ffffffffffffffff000000000000000864656661756c740a00000000000000056f72646572ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000010000000000000001000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000010000000000000000000000000000000100000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000014dac7429db00000000000000000000014dac742abe0000014db19a86be0000014dac742abe00000000000000000000000000000001000000000000000c000000000000000000000000000000000000000000000000010c050877f1d13e87
default	\\x740000014db19a86be66650000000000000029666c6f777e30313464616337342d323963322d373463642d623537662d64393537333234656633323200000000000000000000000000000000	\\x0123687ecfa09372b3
default	\\x4630313464616337342d323963322d373463642d623537662d6439353733323465663332327230	\\x97c0c000c60000000cab4649525354204348494c44c0db000000046e6f7465d30000000000000000016dd0ee81cdbf95ae
default	\\x740000014dac75156d66500000000000000029666c6f777e30313464616337342d326166372d373064312d393435642d64393537356264656535383400000000000000000000000000000000	\\x01a147acf730d47661
default	\\x55666c6f777e30313464616337342d326166372d373064312d393435642d643935373562646565353834	\\x
default	\\x66cfcecb9b9e9cc8cbd2cd9e99c8d2c8cf9bced2c6cbca9bd29bc6cac8ca9d9b9a9acac7cb	\\x0000000000000029666c6f777e30313464616337342d326166372d373064312d393435642d64393537356264656535383400000000000000056f72646572ffffffffffffffff000000000000000e64656661756c740a6c617465720a00000000000000056f72646572ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000020000000000000000000000000000000200000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000014dac742b0d0000000000000000000000000000000000000000000000000000014dac742b8d00000000000000000000000000000000000000000000000f0000000000000000000000000000000000000000000000000135cb30948c2d47d4
default	\\x4630313464616337342d326166372d373064312d393435642d6439353735626465653538347230	\\x97c0c000c60000000fae46494e4953484544204348494c44c0db000000046e6f7465d30000000000000000012f0ba0cfb88fdab8
limited	\\x676170693a31	\\x0000000000000005000000000000000000000000000adeeb0000000000000000000000000000000000000000000000000000000000000000000000014dad4fe62a000000014dac742cb00000000000000002010a9c6bb488214be4
limited	\\x71	\\x00000000000b546b00000000000000020000000000000000ffffffffffffffff00000000000000000000000000000000000000000000000000100000014dac742c29000000000000003c00000000000000000001000000000000000000000000000000000000000000000000007700000000000000080000014dac742ca900000000000000118181821f152b9af659
limited	\\x740000014dad4fe62a6c6170693a31	\\x013900d0cb83fb86eb
limited	\\x676163636f756e743a37	\\x0000000000000004000000000000000000000000001653bb000000000000000000000000000000000100000000000000000000000000000000000000000000000000016810a7e3dbcdd2df
\.

COPY jobqueue.jobqueue_listener (key, expires_at, busy, queue) FROM stdin;
\.

COPY jobqueue.jobqueue_pause (queue, until, attribution) FROM stdin;
paused	0	\\x0000014dac7433d3000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff
\.

COPY jobqueue.jobqueue_ready (available_at, seq, size, rank, queue) FROM stdin;
1433117400929	13	8	19	later
1433117401065	15	12	19	later
1433117402896	24	11	19	later
1433117403048	25	2	19	later
1433117403976	30	14	19	later
1433117405672	32	225	19	php
1433117405703	33	225	19	python
1433117405705	34	23	19	default
1433117405755	35	6	19	default
1433117405785	36	7	1	default
1433117405787	37	10	19	default
1433117405799	39	8	19	default
1433117405928	40	7	19	default
1433117405977	42	45	19	default
1433117406091	8	1	19	default
1433117406136	45	7	19	paused
1433117406187	46	218	19	python
1433117406195	47	218	19	php
1433117406207	48	64	19	python
1433117406981	49	33	19	python
\.

COPY jobqueue.jobqueue_rescued (available_at, seq, size, rank, queue) FROM stdin;
\.

COPY jobqueue.jobqueue_reserved (seq, nonce, worker, queue) FROM stdin;
51	582404763508078702	3	limited
54	4329399337486686756	4	crashed
55	4286066802386679542	5	crashed
\.

COPY jobqueue.jobqueue_scan_epoch (queue, txid, epoch) FROM stdin;
default	1001	1
\.

COPY jobqueue.jobqueue_schema_version (version, compatible_version) FROM stdin;
\.

COPY jobqueue.jobqueue_size_delta (queue, delta, counted, valid_until) FROM stdin;
paused	0	t	\N
paused	1	f	\N
\.

COPY jobqueue.jobqueue_worker (key, id, lease_expires_at, lease, started_at, rescued, running_seq, running_nonce, host, pid, queues, handlers, label, status, schedules, processes) FROM stdin;
3	example:22825:43a54ee4899e	1433117410570	3000	1433117407134	f	{51}	{582404763508078702}	example	0	crashed\nlimited\n	\N	\N	\N	\N	0
4	example:22825:43a54ee4899f	1433117410621	3000	1433117407588	f	{54}	{4329399337486686756}	example	0	crashed\nlimited\n	\N	\N	\N	\N	0
5	example:22825:43a54ee489a0	1433117410663	3000	1433117407637	f	{55}	{4286066802386679542}	example	0	crashed\nlimited\n	\N	\N	\N	\N	0
\.

SELECT pg_catalog.setval('jobqueue.jobqueue_job_seq_seq', 57, true);

SELECT pg_catalog.setval('jobqueue.jobqueue_journal_seq_seq', 51, true);

SELECT pg_catalog.setval('jobqueue.jobqueue_worker_key', 5, true);

ALTER TABLE ONLY jobqueue.jobqueue_activity
    ADD CONSTRAINT jobqueue_activity_pkey PRIMARY KEY (kind, queue, at, label);

ALTER TABLE ONLY jobqueue.jobqueue_attachment
    ADD CONSTRAINT jobqueue_attachment_pkey PRIMARY KEY (queue, seq, key);

ALTER TABLE ONLY jobqueue.jobqueue_blocked_gap
    ADD CONSTRAINT jobqueue_blocked_gap_pkey PRIMARY KEY (queue, group_name);

ALTER TABLE ONLY jobqueue.jobqueue_blocked
    ADD CONSTRAINT jobqueue_blocked_pkey PRIMARY KEY (queue, group_name, place, available_at, seq);

ALTER TABLE ONLY jobqueue.jobqueue_capacity
    ADD CONSTRAINT jobqueue_capacity_pkey PRIMARY KEY (queue);

ALTER TABLE ONLY jobqueue.jobqueue_commit_barrier
    ADD CONSTRAINT jobqueue_commit_barrier_pkey PRIMARY KEY (xid);

ALTER TABLE ONLY jobqueue.jobqueue_schema_version
    ADD CONSTRAINT jobqueue_compatible_1 PRIMARY KEY (version);

ALTER TABLE ONLY jobqueue.jobqueue_control
    ADD CONSTRAINT jobqueue_control_pkey PRIMARY KEY (id);

ALTER TABLE ONLY jobqueue.jobqueue_coordinator
    ADD CONSTRAINT jobqueue_coordinator_pkey PRIMARY KEY (queue, version);

ALTER TABLE ONLY jobqueue.jobqueue_delayed
    ADD CONSTRAINT jobqueue_delayed_pkey PRIMARY KEY (is_successor, due, seq);

ALTER TABLE ONLY jobqueue.jobqueue_job_detail
    ADD CONSTRAINT jobqueue_job_detail_pkey PRIMARY KEY (seq);

ALTER TABLE ONLY jobqueue.jobqueue_job
    ADD CONSTRAINT jobqueue_job_pkey PRIMARY KEY (seq);

ALTER TABLE ONLY jobqueue.jobqueue_journal
    ADD CONSTRAINT jobqueue_journal_pkey PRIMARY KEY (queue, is_arrival, txid, seq);

ALTER TABLE ONLY jobqueue.jobqueue_kv
    ADD CONSTRAINT jobqueue_kv_pkey PRIMARY KEY (queue, key);

ALTER TABLE ONLY jobqueue.jobqueue_listener
    ADD CONSTRAINT jobqueue_listener_pkey PRIMARY KEY (queue, key);

ALTER TABLE ONLY jobqueue.jobqueue_pause
    ADD CONSTRAINT jobqueue_pause_pkey PRIMARY KEY (queue);

ALTER TABLE ONLY jobqueue.jobqueue_ready
    ADD CONSTRAINT jobqueue_ready_pkey PRIMARY KEY (queue, rank, available_at, seq);

ALTER TABLE ONLY jobqueue.jobqueue_rescued
    ADD CONSTRAINT jobqueue_rescued_pkey PRIMARY KEY (queue, rank, available_at, seq);

ALTER TABLE ONLY jobqueue.jobqueue_reserved
    ADD CONSTRAINT jobqueue_reserved_pkey PRIMARY KEY (seq);

ALTER TABLE ONLY jobqueue.jobqueue_scan_epoch
    ADD CONSTRAINT jobqueue_scan_epoch_pkey PRIMARY KEY (queue, txid);

ALTER TABLE ONLY jobqueue.jobqueue_worker
    ADD CONSTRAINT jobqueue_worker_id_key UNIQUE (id);

ALTER TABLE ONLY jobqueue.jobqueue_worker
    ADD CONSTRAINT jobqueue_worker_pkey PRIMARY KEY (key);

CREATE INDEX jobqueue_activity_at ON jobqueue.jobqueue_activity USING btree (kind, at);

CREATE INDEX jobqueue_delayed_queue ON jobqueue.jobqueue_delayed USING btree (queue, due, seq) INCLUDE (is_successor) WHERE (queue IS NOT NULL);

CREATE INDEX jobqueue_job_dead ON jobqueue.jobqueue_job USING btree (reason, died_at, seq) WHERE ((died_at IS NOT NULL) AND (state = 4));

CREATE INDEX jobqueue_job_done_by_queue ON jobqueue.jobqueue_job USING btree (queue, seq) WHERE (state = 3);

CREATE INDEX jobqueue_job_expiry ON jobqueue.jobqueue_job USING btree (keep_until) WHERE (keep_until IS NOT NULL);

CREATE UNIQUE INDEX jobqueue_job_id ON jobqueue.jobqueue_job USING btree (id);

CREATE INDEX jobqueue_job_queue ON jobqueue.jobqueue_job USING btree (queue, seq) WHERE (enqueued_at >= 0);

CREATE INDEX jobqueue_job_queue_dead ON jobqueue.jobqueue_job USING btree (queue, reason, died_at, seq) WHERE (died_at IS NOT NULL);

CREATE INDEX jobqueue_job_retrying ON jobqueue.jobqueue_job USING btree (queue, seq) WHERE (((failures > 0) OR (crashes > 0) OR (suspensions > 0)) AND (state = 0) AND (awaited IS NULL));

CREATE UNIQUE INDEX jobqueue_job_unique ON jobqueue.jobqueue_job USING btree (queue, unique_key) WHERE ((unique_key IS NOT NULL) AND (state = 0) AND (predecessor IS NULL));

CREATE INDEX jobqueue_journal_arrival ON jobqueue.jobqueue_journal USING btree (queue, group_name, seq, txid) WHERE (kind = 0);

CREATE INDEX jobqueue_journal_job ON jobqueue.jobqueue_journal USING btree (id) WHERE (kind = 3);

CREATE INDEX jobqueue_journal_order ON jobqueue.jobqueue_journal USING btree (queue, seq, txid) WHERE (kind <> 0);

CREATE INDEX jobqueue_listener_key ON jobqueue.jobqueue_listener USING btree (key);

CREATE INDEX jobqueue_reserved_worker ON jobqueue.jobqueue_reserved USING btree (worker, queue);

CREATE INDEX jobqueue_size_delta_queue ON jobqueue.jobqueue_size_delta USING btree (queue);

REVOKE ALL ON FUNCTION jobqueue.jobqueue_acknowledge_wakeups(wakeups text[], listener_key bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_add_activity(queues text[], labels bytea[], all_data bytea[], numbers bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_add_entry(job_seq bigint, job_queue text, job_rank smallint, due_at bigint, body_size integer, now_ms bigint, needs_admission boolean, successor boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_add_message(queue_name text, job_id text, message bytea, may_notify boolean, OUT id text, OUT result text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_add_successor(owner_seq bigint, job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, job_dedup_ms bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_admit(queue_name text, group_names bytea[], counts bigint[], marks bigint[], admissions bigint[], OUT admitted_count bigint, OUT recount_groups bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_advance_scan_epoch(queues text[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_append_history(seqs bigint[], entries bytea[], errors bytea[], results bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_attachments(queue_name text, job_id text, worker_id text, job_seq bigint, job_nonce bigint, keys bytea[], new_values bytea[], only_new boolean, awaited_key bytea, read_all boolean, no_wait boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_await_standbys() FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_block_jobs(seqs bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_blocked_entry(job_queue text, job_group bytea, job_rank smallint, due_at bigint, job_seq bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_cancel(ids text[], request bigint, dead_reason bigint, history_entry bytea, hook_numbers bigint[], hook_strings bytea[], keeps_ms bigint[], deletes boolean, skip_locked boolean, only_reserved boolean, withdraws boolean, skip_with_attachments boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_cancel_waiting(seqs bigint[], waiting bigint[], deletes boolean, keeps_ms bigint[], dead_reason bigint, history_entry bytea, hook_numbers bigint[], hook_strings bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_change_queue(source text, target text, dead boolean, dry_run boolean, ids text[], fences bigint[], times bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_check_commit(queue_name text, own_claim bigint, current_claim bigint, must_fit bigint, expected_key bytea, expected_value bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_check_json(value jsonb) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_check_label(name text, value text, max_bytes integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_clear(queue_name text, max_jobs bigint, keeps_attached boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_compact_size_deltas(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_complete_many(worker_key integer, now_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[], OUT seqs bigint[], OUT nonces bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_count_backlog(queue_name text, part text, max_jobs bigint, after_lane bytea, after_rank bigint, after_time bigint, after_seq bigint, OUT total bigint, OUT last_lane bytea, OUT last_rank bigint, OUT last_time bigint, OUT last_seq bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_count_jobs(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_dead_reasons(reason_filter bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_deferred_queues() FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_delete_attachments(queue_name text, job_seq bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_delete_jobs(seqs bigint[], now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_delete_stale_entries(queues text[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_delete_unreserved(seqs bigint[], OUT kept bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_deregister(worker_id text, listener_key bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_discard_jobs(queue_name text, seqs bigint[], job_event integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_done(job_id text, worker_id text, job_seq bigint, job_nonce bigint, keep_ms bigint, drop_body bigint, job_result bytea, history_entry bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_earliest_arrivals(queue_name text, floor_txid bigint, pending_txids bigint[], max_arrivals integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_edit_and_retry(job_seq bigint, now_ms bigint, fresh boolean, new_header bytea, new_body bytea, history_entry bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_edit_and_run_now(job_seq bigint, due_at bigint, now_ms bigint, new_header bytea, new_body bytea, history_entry bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_edit_before_retry(seqs bigint[], new_header bytea, new_body bytea, new_rank bigint, new_group bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_edit_job(job_seq bigint, new_header bytea, new_body bytea, history_entry bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_end_delay(job_seq bigint, due_at bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_exchange(worker_id text, lease_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[], settlement_numbers bigint[], errors bytea[], history_entries bytea[], results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[], hook_numbers bigint[], hook_strings bytea[], queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[], max_jobs bigint, max_rescued bigint, max_bytes bigint, new_nonce bigint, due_mark bigint, listener_key bigint, deregister boolean, wakeups text[], running_seqs bigint[], running_nonces bigint[], max_started bigint, skip_locked boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_blocked_gaps(queue_name text, group_names bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_key_gaps(INOUT state jobqueue.jobqueue_coordinator, range_starts bytea[], range_ends bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_seqs(job_ids text[], queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_work(ahead_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_worker(worker_id text, now_ms bigint, OUT key integer, OUT expired boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_first_key(state jobqueue.jobqueue_coordinator, range_start bytea, range_end bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_free_capacity(queue_name text, job_count bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_get_activity(of_kind bigint, queue_name text, since bigint, max_weight bigint, before_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_get_capacity(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_get_coordinator(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_has_ended(job_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_has_key_in_gap(queue_name text, keys bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_has_ready(queue_name text, known_epoch bigint, mark_at bigint[], mark_seq bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_is_ending(job_queue text, job_seq bigint, cancel_request integer, has_attachments boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_is_time(string text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_is_valid_entry(queue_name text, job_rank smallint, due_at bigint, job_seq bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_item_due_at(time_ms bigint, delay_ms bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_item_value(items anyarray, i integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_items_of_jobs(items anyarray, seqs bigint[], wanted bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_job_info(seqs bigint[], ranks integer[], times bigint[], keys_only boolean, omits_large boolean, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_journal_changes(seqs bigint[], job_event integer, dead_reason bigint, results bytea[], kept_flags integer, added_flags integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_keep_or_add_successor(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, job_dedup_ms bigint, remaining bigint, now_ms bigint, OUT result integer, OUT owner_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_key_has_owner(queue_name text, key bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_kv_commit(queue_name text, own_claim bigint, new_wake_at bigint, new_flags bigint, keys bytea[], new_values bytea[], entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[], admit_groups bytea[], admit_counts bigint[], admit_marks bigint[], admit_flags bigint[], must_fit bigint, ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], unique_keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], push_flags smallint[], dedups_ms bigint[], expected_key bytea, expected_value bytea, no_wait boolean, may_notify boolean, move_seqs bigint[], move_old_lanes bytea[], move_old_times bigint[], move_old_flags bigint[], move_lanes bytea[], move_times bigint[], move_flags bigint[], move_first bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_kv_read(queue_name text, new_claim bigint, claim_ms bigint, by_force boolean, keys bytea[], range_starts bytea[], range_ends bytea[], range_limits bigint[], max_entries bigint, max_arrivals bigint, arrivals_after bytea, max_bytes bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_latest_future_time(queue_name text, job_group bytea, job_rank smallint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_blocked(queue_name text, max_jobs bigint, after_place bigint, after_time bigint, after_seq bigint, after_group bytea, only_group bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_dead(queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, reason_filter bigint, min_age bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_delayed(queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_jobs(wanted_state bigint, queue_name text, max_jobs bigint, after_rank bigint, after_time bigint, after_seq bigint, reason_filter bigint, min_age bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_queues() FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_ready(queue_name text, max_jobs bigint, after_rank bigint, after_time bigint, after_seq bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_workers() FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_lock_coordinator(queue_name text, OUT state jobqueue.jobqueue_coordinator) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_lock_job_to_replace(job_queue text, owner_seq bigint, seen_successor bigint, seen_due_at bigint, now_ms bigint, OUT job_seq bigint, OUT has_saved_work boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_lock_reservation(worker_id text, job_seq bigint, job_nonce bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_lock_unreserved_jobs(ids text[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_maintain(max_jobs bigint, max_stalls bigint, may_rescue boolean, entry_head bytea, entry_tail bytea, due_mark bigint, OUT now_ms bigint, OUT handled bigint, OUT next_due bigint, OUT elapsed_us bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_mark_cancelled(queue_name text, seqs bigint[], dead_reason bigint, history_entry bytea, keep_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_merge_arrivals(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_microseconds_since(started timestamp with time zone) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_move_jobs(queue_name text, seqs bigint[], old_lanes bytea[], old_times bigint[], old_flags bigint[], lanes bytea[], times bigint[], flags bigint[], go_first bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_new_id() FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_next_due(include_leases boolean, except_worker text, due_mark bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_notify(payload text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_notify_control(is_restart boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_notify_jobs_ended(ids text[], now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_notify_queue(queue_name text, due_at bigint, now_ms bigint, job_count bigint, always boolean, is_push boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_overwrite(job_seq bigint, job_name text, job_version integer, job_rank smallint, due_at bigint, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, max_wait bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_peek(queue_name text, lanes bytea[], limits bigint[], below_priority bigint, with_bodies boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_peeked_job(job_seq bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_poll(queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[], listener_key bigint, listener_ttl bigint, due_mark bigint, OUT now_ms bigint, OUT ready boolean, OUT next_delayed bigint, OUT elapsed_us bigint, OUT control_version bigint, OUT round_at bigint, OUT listener_position bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_pop_activity(of_kind bigint, queue_name text, max_weight bigint, max_entries bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_promote_delayed(max_jobs bigint, due_mark bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_promote_successors(owners bigint[], successors bigint[], now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_purge_expired(seqs bigint[], now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push(queue text, name text, payload jsonb, delay interval, at timestamp with time zone, priority integer, version integer, group_name text, INOUT id text, OUT result text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_each(ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], flags smallint[], dedups_ms bigint[], check_keys_first boolean, limited_queues text[], has_groups boolean, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_failure_hooks(positions integer[], numbers bigint[], strings bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_items(ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], flags smallint[], dedups_ms bigint[], check_keys_first boolean, may_notify boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_message(message_id text, queue text, name text, version bigint, priority bigint, due bigint, header bytea, body bytea, job_group bytea, is_journaled bigint, is_tracked bigint, dedup_ms bigint, may_notify boolean, OUT id text, OUT result text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_one(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_journaled boolean, is_tracked boolean, job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint, OUT result integer, OUT owner_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_plain(job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint, job_header bytea, job_body bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_single(job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint, key bytea, job_header bytea, job_body bytea, max_wait bigint, job_group bytea, is_journaled boolean, is_tracked boolean, job_dedup_ms bigint, from_application boolean, may_notify boolean, OUT result integer, OUT owner_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_queue_counts(queue_name text, OUT now_ms bigint, OUT ready bigint, OUT delayed bigint, OUT reserved bigint, OUT dead bigint, OUT oldest_ready_at bigint, OUT capacity bigint, OUT blocked bigint, OUT cancelled bigint, OUT retrying bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_queue_marks(marks bigint[], queue_index integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_queue_reservations(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_queue_status(queue_name text, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_raise_floor(INOUT state jobqueue.jobqueue_coordinator) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_read_journal(state jobqueue.jobqueue_coordinator, arrivals boolean, after_group bytea, max_rows bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_ready_ranges(mark_at bigint[], mark_seq bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_recount_blocked(queue_name text, job_group bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_register_watch(queues text[], listener_key bigint, ttl bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_reject(name text, allowed text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_release_claim(INOUT state jobqueue.jobqueue_coordinator, new_wake_at bigint, new_flags bigint, wrote_nothing boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_remaining_capacity(queue_name text, wanted bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_remove_entries(VARIADIC seqs bigint[], OUT removed bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_remove_waiting_entries(seqs bigint[], OUT removed bigint[], OUT reserved bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_renew(worker_id text, lease_ms bigint, running_seqs bigint[], running_nonces bigint[], new_host text, new_pid bigint, new_queues text, new_handlers text, new_processes bigint, new_label text, new_status text, new_schedules text, OUT now_ms bigint, OUT reserved_count bigint, OUT was_rescued boolean, OUT control_version bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_replace(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint, OUT result integer, OUT owner_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_reschedule(ids text[], new_rank bigint, due_at bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_reschedule_job(job_seq bigint, new_rank bigint, due_at bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_rescue(worker_key integer, max_jobs bigint, max_stalls bigint, crash_entry bytea, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_rescue_orphans(max_jobs bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_rescue_time(lease_expires_at bigint, lease bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_reserve(queue_name text, worker_key integer, new_nonce bigint, mark_at bigint[], mark_seq bigint[], max_jobs bigint, max_rescued bigint, max_bytes bigint, OUT seqs bigint[], OUT bytes bigint, OUT rescued_count bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_resolve_due(due bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_resolve_watches(queue_name text, listeners bigint[], now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_retain_done_jobs(queue_name text, seqs bigint[], adds_detail boolean, expires_at bigint, drop_body boolean, OUT settled bigint[], OUT ids text[], OUT successors bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_retry_dead(job_seq bigint, now_ms bigint, fresh boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_save_coordinator(state jobqueue.jobqueue_coordinator) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_scan_blocked(queue_name text, job_group bytea, max_rows bigint, arrived_at bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_scan_journal(queue_name text, arrivals boolean, floor_txid bigint, pending_txids bigint[], max_rows bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_set_capacity(queue_name text, new_value bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_set_control(action bigint, queue_name text, ttl bigint, new_attribution bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_set_queue(job_seq bigint, job_state integer, source text, target text, latest_at bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_settle_block(seqs bigint[], adds_detail boolean, new_group bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_settle_dead(queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint, keep_ms bigint, dead_reason bigint, new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint, new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint, new_due_since bigint, OUT settled bigint[], OUT ids text[], OUT successors bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_settle_many(worker_key integer, now_ms bigint, numbers bigint[], errors bytea[], history_entries bytea[], results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[], hook_numbers bigint[], hook_strings bytea[], OUT seqs bigint[], OUT nonces bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_settle_requeue(queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_settle_retry(queue_name text, seqs bigint[], adds_detail boolean, now_ms bigint, delays_ms bigint[], awaits boolean, new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint, new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint, new_due_since bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_settle_series(worker_key integer, now_ms bigint, seqs bigint[], job_nonce bigint, op bigint, keep_ms bigint, drop_body boolean, history_entries bytea[], results bytea[], errors bytea[], dead_reason bigint, delays_ms bigint[], new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint, new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint, new_due_since bigint, new_group bytea, awaits boolean, new_header bytea, new_body bytea, new_rank bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_shrink_blocked_gaps(state jobqueue.jobqueue_coordinator) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_shrink_key_gaps(state jobqueue.jobqueue_coordinator, keys bytea[], new_values bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_skip_key_gap(state jobqueue.jobqueue_coordinator, first_key bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_take_claim(queue_name text, new_claim bigint, claim_ms bigint, by_force boolean, range_starts bytea[], range_ends bytea[], OUT state jobqueue.jobqueue_coordinator) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_trim_activity(of_kind bigint, queue_name text, since bigint, max_weight bigint, max_expired bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_try_lock_coordinator(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_unadmitted_rank(rank smallint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_update_jobs(ids text[], action bigint, states bigint, only_plain boolean, dry_run boolean, fresh boolean, fences bigint[], new_header bytea, new_body bytea, history_entry bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_update_reserved_job(worker_key integer, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint, progress bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_were_scans_slow(started timestamp with time zone, scan_count integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_worker_reservations(worker_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_write_keys_and_journal(queue_name text, keys bytea[], new_values bytea[], entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[]) FROM PUBLIC;

