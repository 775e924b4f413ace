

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
        IF chosen_key <> listener_key THEN

            UPDATE "jobqueue".jobqueue_listener l SET busy = true WHERE l.ctid = ANY (ARRAY(
                SELECT x.ctid FROM "jobqueue".jobqueue_listener x WHERE x.key = chosen_key AND NOT x.busy
                FOR UPDATE SKIP LOCKED));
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
    INSERT INTO "jobqueue".jobqueue_activity AS a (kind, at, weight, sum1, sum2, sum3, sum4, peak, queue, label, data)
    SELECT numbers[base + 1] AS kind, numbers[base + 2] AS at, numbers[base + 3] AS weight,
        numbers[base + 4] AS sum1, numbers[base + 5] AS sum2, numbers[base + 6] AS sum3,
        numbers[base + 7] AS sum4, numbers[base + 8] AS peak, entry.queue, entry.label, entry.data
    FROM (
        SELECT u.*, (u.i - 1) * 8 AS base
        FROM unnest(queues, labels, all_data) WITH ORDINALITY u(queue, label, data, i)) entry
    ON CONFLICT (kind, queue, at, label) DO UPDATE SET sum1 = a.sum1 + excluded.sum1,
        sum2 = a.sum2 + excluded.sum2, sum3 = a.sum3 + excluded.sum3,
        sum4 = a.sum4 + excluded.sum4, peak = greatest(a.peak, excluded.peak),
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

CREATE FUNCTION jobqueue.jobqueue_add_message(queue_name text, job_id text, message bytea, OUT id text, OUT result text) RETURNS record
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
    VALUES (queue_name, 3, job_id, "jobqueue".jobqueue_now_ms(), message);
    PERFORM "jobqueue".jobqueue_notify_queue(queue_name, 0, "jobqueue".jobqueue_now_ms(), always => true);
    id := job_id;
    result := 'stored';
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
            SELECT a.*, head.seqs, head.row_ids, a.wanted - head.job_count AS missing
            FROM unnest(group_names, counts, marks, admissions) a(group_name, wanted, mark, flags),
            LATERAL (
                SELECT array_agg(f.seq) AS seqs, array_agg(f.row_id) AS row_ids,
                    count(*) AS job_count
                FROM (

                    SELECT e.* FROM "jobqueue".jobqueue_scan_blocked(queue_name, a.group_name,
                        CASE WHEN a.flags & 2 <> 0 THEN a.wanted END) e

                    WHERE EXISTS (
                        SELECT FROM "jobqueue".jobqueue_job j
                        WHERE j.seq = e.seq AND j.state = 0 AND j.available_at = e.available_at
                        FOR NO KEY UPDATE SKIP LOCKED)
                    AND EXISTS (SELECT FROM "jobqueue".jobqueue_blocked x WHERE x.ctid = e.row_id
                        FOR UPDATE SKIP LOCKED)
                    LIMIT a.wanted) f
            ) head
        ), deleted AS (

            DELETE FROM "jobqueue".jobqueue_blocked e
            WHERE e.ctid = ANY (ARRAY(SELECT unnest(c.row_ids) FROM chosen c))
        ), shortfalls AS (
            INSERT INTO "jobqueue".jobqueue_journal (queue, kind, group_name, job_count, mark, old_admission)
            SELECT queue_name, 2, c.group_name, c.missing, c.mark, c.flags
            FROM chosen c WHERE c.missing > 0
        )

        SELECT c.flags, array_remove(array_agg(u.seq), NULL) AS seqs,
            array_agg(c.group_name) FILTER (WHERE c.has_skipped_jobs) AS groups_to_recount
        FROM (

            SELECT x.*, x.missing > 0 AND EXISTS (
                SELECT FROM "jobqueue".jobqueue_scan_blocked(queue_name, x.group_name, NULL)
                OFFSET x.wanted - x.missing) AS has_skipped_jobs
            FROM chosen x OFFSET 0
        ) c LEFT JOIN unnest(c.seqs) u(seq) ON true
        GROUP BY c.flags
    LOOP

        WITH updated AS (
            UPDATE "jobqueue".jobqueue_job j SET admission = batch.flags, rank = j.rank & ~1, available_at = now_ms
            WHERE j.seq = ANY (batch.seqs)
            RETURNING j.queue, j.rank, j.available_at, j.seq, coalesce(length(j.body), 0))
        INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size) TABLE updated
        ON CONFLICT DO NOTHING;
        admitted_count := admitted_count + cardinality(batch.seqs);
        recount_groups := recount_groups || batch.groups_to_recount;
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_advance_scan_epoch(queues text[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO "jobqueue".jobqueue_scan_epoch AS s (queue, txid, epoch)
    SELECT q, coalesce(
        (SELECT x.txid FROM "jobqueue".jobqueue_scan_epoch x WHERE x.queue = q LIMIT 1 FOR UPDATE SKIP LOCKED),
        txid_current()), 1
    FROM (SELECT DISTINCT unnest(queues) AS q) names
    ON CONFLICT (queue, txid) DO UPDATE SET epoch = s.epoch + 1;
END $$;

CREATE FUNCTION jobqueue.jobqueue_append_history(seqs bigint[], entries bytea[], errors bytea[] DEFAULT NULL::bytea[], results bytea[] DEFAULT NULL::bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO "jobqueue".jobqueue_job_detail AS d (seq, error, history, result)
    SELECT u.seq, u.error, array_remove(ARRAY[u.entry], NULL), u.result
    FROM (SELECT unnest(seqs) AS seq, unnest(entries) AS entry, unnest(errors) AS error,
        unnest(results) AS result) u
    WHERE num_nonnulls(u.entry, u.error, u.result) > 0
    ON CONFLICT (seq) DO UPDATE SET
        error = coalesce(excluded.error, d.error),
        result = coalesce(excluded.result, d.result),
        history = (d.history || excluded.history)[greatest(
            1, cardinality(d.history) + cardinality(excluded.history) - 10 + 1):];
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
    has_writes boolean := cardinality(keys) > 0;

    is_change boolean := has_writes OR (worker_id IS NOT NULL AND awaited_key IS NOT NULL);
    job record;
BEGIN

    result := 0;
    IF worker_id IS NULL THEN
        job_seq := "jobqueue".jobqueue_find_seq(job_id, queue_name);
    ELSIF NOT "jobqueue".jobqueue_lock_reservation(worker_id, job_seq, job_nonce) THEN
        job_seq := NULL;
    END IF;

    IF no_wait THEN
        SET LOCAL lock_timeout = '10ms';
    END IF;
    IF is_change THEN
        SELECT j.queue, j.available_at, j.awaited INTO job FROM "jobqueue".jobqueue_job j
        WHERE j.seq = job_seq AND j.state <> 3 FOR NO KEY UPDATE;
        SET LOCAL lock_timeout TO DEFAULT;
    ELSE

        SET LOCAL synchronous_commit = off;
        SELECT j.queue INTO job FROM "jobqueue".jobqueue_job j WHERE j.seq = job_seq;
    END IF;

    IF NOT FOUND OR job.queue <> queue_name THEN
        result := CASE WHEN worker_id IS NULL THEN -12 ELSE -13 END;
    ELSIF only_new THEN
        PERFORM FROM unnest(keys) k(key), LATERAL (
            SELECT FROM "jobqueue".jobqueue_attachment a
            WHERE (a.queue, a.seq, a.key) = (job.queue, job_seq, k.key) LIMIT 1) existing;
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
            DELETE FROM "jobqueue".jobqueue_attachment a
            WHERE (a.queue, a.seq, a.key) = (job.queue, job_seq, keys[i]);
        ELSE
            INSERT INTO "jobqueue".jobqueue_attachment (queue, seq, key, value)
            VALUES (job.queue, job_seq, keys[i], new_values[i])
            ON CONFLICT (queue, seq, key) DO UPDATE SET value = excluded.value;
        END IF;
    END LOOP;

    IF awaited_key IS NOT NULL THEN
        SELECT a.value INTO item_value FROM "jobqueue".jobqueue_attachment a
        WHERE (a.queue, a.seq, a.key) = (job.queue, job_seq, awaited_key);
    END IF;

    IF is_change THEN
        UPDATE "jobqueue".jobqueue_job j SET
            has_attachments = j.has_attachments OR has_writes,
            awaited = CASE

                WHEN worker_id IS NOT NULL THEN CASE WHEN item_value IS NULL THEN awaited_key END

                WHEN j.awaited <> ALL (keys) THEN j.awaited END
        WHERE j.seq = job_seq;

        IF worker_id IS NULL AND job.awaited = ANY (keys) THEN
            PERFORM "jobqueue".jobqueue_end_delay(job_seq, job.available_at, now_ms);
        END IF;
    END IF;
    RETURN NEXT;

    IF read_all THEN
        RETURN QUERY SELECT NULL::int, NULL::bigint, a.key, a.value FROM "jobqueue".jobqueue_attachment a
        WHERE a.queue = job.queue AND a.seq = job_seq ORDER BY a.key;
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
    admitted bigint[];
BEGIN

    IF current_setting('transaction_isolation') <> 'serializable' THEN
        UPDATE "jobqueue".jobqueue_job j SET available_at = "jobqueue".jobqueue_future_of_group(j.queue, j.group_name, j.rank, now_ms)
        WHERE j.seq = ANY (seqs)
            AND j.available_at < "jobqueue".jobqueue_future_of_group(j.queue, j.group_name, j.rank, now_ms);
    END IF;
    WITH jobs AS MATERIALIZED (
        SELECT j.queue, j.group_name, j.rank, j.available_at, j.seq, j.admission
        FROM "jobqueue".jobqueue_job j WHERE j.seq = ANY (seqs)
    ), entries AS (
        INSERT INTO "jobqueue".jobqueue_blocked (queue, group_name, place, available_at, seq)

        SELECT j.queue, j.group_name, j.rank - CASE WHEN j.admission = 0 THEN 0 ELSE 20 END,
            j.available_at, j.seq
        FROM jobs j ON CONFLICT DO NOTHING
    ), arrivals AS (
        INSERT INTO "jobqueue".jobqueue_journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
        SELECT j.queue, 0, true, j.group_name, count(*), min(j.available_at)
        FROM jobs j GROUP BY j.queue, j.group_name
    )
    SELECT array_agg(j.seq) INTO admitted FROM jobs j WHERE j.admission <> 0;
    IF admitted IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_journal_changes(admitted, 0);
        UPDATE "jobqueue".jobqueue_job j SET admission = 0 WHERE j.seq = ANY (admitted);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_blocked_entry(job_queue text, job_group bytea, job_rank smallint, due_at bigint, job_seq bigint) RETURNS TABLE(row_id tid)
    LANGUAGE sql STABLE
    AS $$
    SELECT e.row_id FROM (VALUES (job_rank), (job_rank - 20)) v(place), LATERAL (
        SELECT x.ctid AS row_id FROM "jobqueue".jobqueue_blocked x
        WHERE (x.queue, x.group_name, x.place, x.available_at, x.seq)
            = (job_queue, job_group, v.place, due_at, job_seq)
        LIMIT 1) e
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

    seqs bigint[] := ARRAY(SELECT CASE WHEN skip_locked
        THEN (SELECT j.seq FROM "jobqueue".jobqueue_job j WHERE j.id = u.id AND j.state = 0
            AND NOT (skip_with_attachments AND j.has_attachments) FOR NO KEY UPDATE SKIP LOCKED)
        ELSE (SELECT j.seq FROM "jobqueue".jobqueue_job j WHERE j.id = u.id AND j.state = 0
            AND NOT (skip_with_attachments AND j.has_attachments) FOR NO KEY UPDATE)
        END FROM unnest(ids) u(id));

    jobs record;
    part record;

    positions int[];

    successors bigint[];
BEGIN
    IF only_reserved THEN

        seqs := ARRAY(
            SELECT (SELECT r.seq FROM "jobqueue".jobqueue_reserved r WHERE r.seq = u.seq) FROM unnest(seqs) u(seq));
        SELECT '{}'::bigint[] AS removed, array_remove(seqs, NULL) AS reserved INTO jobs;
    ELSE
        jobs := "jobqueue".jobqueue_remove_waiting_entries(array_remove(seqs, NULL));
    END IF;

    FOR part IN
        SELECT j.queue, CASE WHEN NOT deletes THEN u.keep_ms END AS keep_ms,
            array_agg(u.seq) AS seqs, array_agg(u.i::int) AS positions,
            array_agg(j.successor) FILTER (WHERE j.successor IS NOT NULL) AS successors
        FROM unnest(seqs, keeps_ms) WITH ORDINALITY u(seq, keep_ms, i),
            LATERAL (SELECT * FROM "jobqueue".jobqueue_job x WHERE x.seq = u.seq OFFSET 0) j
        WHERE u.seq = ANY (jobs.removed) GROUP BY 1, 2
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
        PERFORM "jobqueue".jobqueue_promote_successors(jobs.removed, successors, "jobqueue".jobqueue_now_ms());
    END IF;
    PERFORM "jobqueue".jobqueue_push_failure_hooks(positions, hook_numbers, hook_strings);

    IF withdraws THEN
        UPDATE "jobqueue".jobqueue_job j SET cancel = NULL WHERE j.seq = ANY (jobs.reserved);
    ELSIF request > 0 AND jobs.reserved <> '{}' THEN
        UPDATE "jobqueue".jobqueue_job j SET cancel = greatest(j.cancel, request) WHERE j.seq = ANY (jobs.reserved);
        PERFORM "jobqueue".jobqueue_notify_control(is_restart => false);
    END IF;

    IF array_position(seqs, NULL) IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_await_standbys();
    END IF;
    RETURN QUERY SELECT CASE WHEN u.seq IS NULL THEN -12
        WHEN u.seq = ANY (jobs.reserved) THEN -11 ELSE 0 END
    FROM unnest(seqs) u(seq);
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
        SELECT u.i, j.seq, j.unique_key, j.admission, j.reason, CASE WHEN j.state <> 0 THEN j.state WHEN "jobqueue".jobqueue_is_successor(j.predecessor) OR j.available_at > now_ms AND (SELECT true FROM "jobqueue".jobqueue_delayed e WHERE NOT e.is_successor AND e.due = j.available_at AND e.seq = j.seq) THEN 1 WHEN j.group_name IS NOT NULL AND EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq) OFFSET 0) THEN 5 ELSE 0 END AS state,
            CASE

                WHEN dead OR j.unique_key IS NULL OR j.predecessor = 0 THEN 0
                WHEN j.predecessor IS NOT NULL THEN -23
                WHEN (SELECT s.predecessor = j.seq AND s.state = 0
                    FROM "jobqueue".jobqueue_job s WHERE s.seq = j.successor) THEN -23
                WHEN "jobqueue".jobqueue_key_has_owner(target, j.unique_key) THEN -11
                ELSE 0
            END AS result
        FROM unnest(seqs) WITH ORDINALITY u(seq, i),
            LATERAL (SELECT * FROM "jobqueue".jobqueue_job x WHERE x.seq = u.seq OFFSET 0) j
        WHERE j.queue = source AND j.state = CASE WHEN dead THEN 4 ELSE 0 END
            AND NOT (j.has_attachments AND coalesce(j.fence, 0) > fences[u.i])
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
        FOR number IN SELECT (x #>> '{}')::numeric
            FROM jsonb_path_query(value, 'strict $.** ? ((@).type() == "number")') x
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
        FOR tag, tagged IN SELECT e.key, e.value
            FROM jsonb_path_query(value, 'strict $.** ? ((@).type() == "object")') x,
                jsonb_each(x) e
            WHERE (SELECT count(*) FROM jsonb_object_keys(x)) = 1
                AND e.key IN ('$bytes', '$time', '$double', '$map')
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

    FOR source IN SELECT * FROM (VALUES
        ('"jobqueue".jobqueue_ready', 'rank, available_at'), ('"jobqueue".jobqueue_rescued', 'rank, available_at'),
        ('"jobqueue".jobqueue_delayed', 'due'), ('"jobqueue".jobqueue_blocked', 'group_name, place, available_at')
    ) v(table_name, sort_key) LOOP
        EXECUTE format($query$
            WITH deleted AS (
                DELETE FROM %1$s WHERE ctid = ANY (ARRAY(
                    SELECT e.ctid FROM %1$s e

                    WHERE e.queue BETWEEN $1 AND $1 AND EXISTS (
                        SELECT FROM "jobqueue".jobqueue_job j WHERE j.seq = e.seq AND NOT ($3 AND j.has_attachments)
                        FOR UPDATE SKIP LOCKED)
                    ORDER BY queue, %2$s, seq LIMIT $2 FOR UPDATE SKIP LOCKED))
                RETURNING seq)
            SELECT array_agg(seq) FROM deleted
        $query$, source.table_name, source.sort_key)
        INTO seqs USING queue_name, max_jobs - cardinality(cleared), keeps_attached;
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
            DELETE FROM "jobqueue".jobqueue_size_delta d WHERE d.ctid = ANY (ARRAY(
                SELECT x.ctid FROM "jobqueue".jobqueue_size_delta x WHERE x.queue = queue_name
                LIMIT 1000 FOR UPDATE SKIP LOCKED))
            RETURNING d.*)
        INSERT INTO "jobqueue".jobqueue_size_delta (queue, delta, counted, valid_until)
        SELECT queue_name, sum(m.delta), bool_or(m.counted), max(m.valid_until) FROM merged m
        HAVING count(*) > 0;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_complete_many(worker_key integer, now_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[], OUT seqs bigint[], OUT nonces bigint[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    batch record;
    completed record;
    deleted_count bigint;
BEGIN

    FOR batch IN
        SELECT u.nonce, array_agg(u.seq) AS members
        FROM unnest(done_seqs, done_nonces) u(seq, nonce) GROUP BY u.nonce
    LOOP
        FOR completed IN
            WITH deleted AS (
                DELETE FROM "jobqueue".jobqueue_reserved r
                WHERE r.seq = ANY (batch.members) AND r.nonce = batch.nonce
                    AND r.worker + 0 = worker_key
                RETURNING r.seq, r.queue)
            SELECT d.queue, array_agg(d.seq) AS members FROM deleted d GROUP BY d.queue
        LOOP
            seqs := seqs || completed.members;
            nonces := nonces || array_fill(batch.nonce, ARRAY[cardinality(completed.members)]);
            PERFORM "jobqueue".jobqueue_free_capacity(completed.queue, cardinality(completed.members));
        END LOOP;
    END LOOP;

    DELETE FROM "jobqueue".jobqueue_job j WHERE j.seq = ANY (seqs) AND NOT j.has_detail AND NOT j.has_attachments
        AND j.admission = 0 AND NOT j.journaled;
    GET DIAGNOSTICS deleted_count = ROW_COUNT;
    IF deleted_count < cardinality(seqs) THEN

        PERFORM "jobqueue".jobqueue_journal_changes(array_agg(s.seq ORDER BY s.ordinal), 1,
            results => array_agg(s.result ORDER BY s.ordinal))
        FROM (
            SELECT DISTINCT ON (u.seq) u.*
            FROM unnest(done_seqs, done_nonces, done_results)
                WITH ORDINALITY u(seq, nonce, result, ordinal)
            WHERE (u.seq, u.nonce) IN (SELECT * FROM unnest(seqs, nonces))
            ORDER BY u.seq, u.ordinal) s;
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
        total := (SELECT count(*) FROM "jobqueue".jobqueue_rescued e WHERE e.queue = queue_name)
            + (SELECT count(*) FROM "jobqueue".jobqueue_queue_reservations(queue_name));
        RETURN;
    END IF;

    SELECT count(*) OVER (), page.* INTO total, last_lane, last_rank, last_time, last_seq FROM (
        (SELECT ''::bytea, e.rank, e.available_at, e.seq FROM "jobqueue".jobqueue_ready e
            WHERE part = 'ready' AND e.queue = queue_name
                AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
            ORDER BY e.rank, e.available_at, e.seq LIMIT max_jobs)
        UNION ALL
        (SELECT ''::bytea, 0::smallint, e.due, e.seq FROM "jobqueue".jobqueue_delayed e
            WHERE part = 'delayed' AND e.queue = queue_name
                AND (e.due, e.seq) > (after_time, after_seq)
            ORDER BY e.due, e.seq LIMIT max_jobs)
        UNION ALL
        (SELECT e.group_name, e.place, e.available_at, e.seq FROM "jobqueue".jobqueue_blocked e
            WHERE part = 'blocked' AND e.queue = queue_name
                AND (e.group_name, e.place, e.available_at, e.seq)
                    > (after_lane, after_rank, after_time, after_seq)
            ORDER BY e.group_name, e.place, e.available_at, e.seq LIMIT max_jobs)
    ) page ORDER BY 2 DESC, 3 DESC, 4 DESC, 5 DESC LIMIT 1;
END $$;

CREATE FUNCTION jobqueue.jobqueue_count_jobs(queue_name text) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN (SELECT count(*) FROM "jobqueue".jobqueue_ready e WHERE e.queue = queue_name)
        + (SELECT count(*) FROM "jobqueue".jobqueue_rescued e WHERE e.queue = queue_name)
        + (SELECT count(*) FROM "jobqueue".jobqueue_delayed e WHERE e.queue = queue_name)
        + (SELECT count(*) FROM "jobqueue".jobqueue_blocked e WHERE e.queue = queue_name)
        + (SELECT count(*) FROM "jobqueue".jobqueue_queue_reservations(queue_name))
        + (SELECT count(*) FROM "jobqueue".jobqueue_job j WHERE j.queue = queue_name AND j.died_at IS NOT NULL
            AND j.reason <> 11);
END $$;

CREATE FUNCTION jobqueue.jobqueue_dead_reasons(reason_filter bigint) RETURNS SETOF smallint
    LANGUAGE plpgsql STABLE ROWS 1
    AS $$
DECLARE

    code smallint := -32768;
BEGIN
    LOOP
        SELECT j.reason INTO code FROM "jobqueue".jobqueue_job j
        WHERE j.state = 4 AND j.died_at IS NOT NULL AND j.reason > code
        ORDER BY j.reason LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF reason_filter IN (0, code)
            OR reason_filter = 255 AND code <> 11 THEN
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
    RETURN QUERY SELECT DISTINCT e.queue FROM "jobqueue".jobqueue_journal e
    WHERE e.kind = 3 AND e.id IS NOT NULL;
END $$;

CREATE FUNCTION jobqueue.jobqueue_delete_attachments(queue_name text, job_seq bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    DELETE FROM "jobqueue".jobqueue_attachment a WHERE a.queue = queue_name AND a.seq = job_seq;
END $$;

CREATE FUNCTION jobqueue.jobqueue_delete_jobs(seqs bigint[], now_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    successors bigint[];
    job record;
BEGIN
    FOR job IN
        WITH deleted AS (
            DELETE FROM "jobqueue".jobqueue_job j WHERE j.seq = ANY (seqs)
            RETURNING j.queue, j.seq, j.successor, j.has_attachments)
        SELECT * FROM deleted d WHERE d.successor IS NOT NULL OR d.has_attachments
    LOOP
        IF job.successor IS NOT NULL THEN
            successors := successors || job.successor;
        END IF;
        IF job.has_attachments THEN
            PERFORM "jobqueue".jobqueue_delete_attachments(job.queue, job.seq);
        END IF;
    END LOOP;
    DELETE FROM "jobqueue".jobqueue_job_detail d WHERE d.seq = ANY (seqs);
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
    DELETE FROM "jobqueue".jobqueue_rescued e
    WHERE e.queue = ANY (queues) AND NOT "jobqueue".jobqueue_is_valid_entry(e.queue, e.rank, e.available_at, e.seq);
    DELETE FROM "jobqueue".jobqueue_ready e
    WHERE e.queue = ANY (queues) AND (
        NOT "jobqueue".jobqueue_is_valid_entry(e.queue, e.rank, e.available_at, e.seq) OR EXISTS (
            SELECT FROM "jobqueue".jobqueue_rescued r
            WHERE (r.queue, r.rank, r.available_at, r.seq)
                = (e.queue, e.rank, e.available_at, e.seq)
            OFFSET 0));
END $$;

CREATE FUNCTION jobqueue.jobqueue_delete_unreserved(seqs bigint[], OUT kept bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    part record;
    removed bigint[];
BEGIN
    FOR part IN SELECT j.queue, j.state, array_agg(j.seq) AS seqs FROM "jobqueue".jobqueue_job j
        WHERE j.seq = ANY (seqs) GROUP BY 1, 2
    LOOP
        removed := CASE part.state WHEN 0 THEN "jobqueue".jobqueue_remove_entries(VARIADIC part.seqs)
            ELSE part.seqs END;
        kept := kept || ARRAY(SELECT unnest(part.seqs) EXCEPT SELECT unnest(removed));
        PERFORM "jobqueue".jobqueue_discard_jobs(part.queue, removed, CASE part.state
            WHEN 0 THEN 3 WHEN 4 THEN 5
            ELSE 0 END);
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
    DELETE FROM "jobqueue".jobqueue_worker w WHERE w.id = worker_id

        AND NOT EXISTS (SELECT FROM "jobqueue".jobqueue_reserved r WHERE r.worker = w.key OFFSET 0);
    DELETE FROM "jobqueue".jobqueue_listener l WHERE l.key IN (listener_key, ~listener_key);
END $$;

CREATE FUNCTION jobqueue.jobqueue_discard_jobs(queue_name text, seqs bigint[], job_event integer) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    now_ms bigint := "jobqueue".jobqueue_now_ms();
BEGIN
    IF "jobqueue".jobqueue_journal_changes(seqs, job_event) THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms);
    END IF;
    PERFORM "jobqueue".jobqueue_free_capacity(queue_name, CASE job_event
        WHEN 0 THEN 0 WHEN 3 THEN cardinality(seqs)
        ELSE (SELECT count(*) FROM "jobqueue".jobqueue_job j
            WHERE j.seq = ANY (seqs) AND j.reason <> 11) END);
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

    worker_key int := (SELECT w.key FROM "jobqueue".jobqueue_worker w WHERE w.id = worker_id);
BEGIN

    PERFORM "jobqueue".jobqueue_notify('d' || j.queue)
    FROM "jobqueue".jobqueue_job j WHERE j.seq = job_seq AND j.successor IS NOT NULL;
    PERFORM "jobqueue".jobqueue_notify_queue(j.queue, now_ms, now_ms, always => true)
    FROM "jobqueue".jobqueue_job j WHERE j.seq = job_seq AND (j.admission <> 0 OR j.journaled);
    IF "jobqueue".jobqueue_settle_series(worker_key, now_ms, ARRAY[job_seq], job_nonce, 0, keep_ms,
        drop_body <> 0, ARRAY[history_entry], ARRAY[job_result]) IS NULL
    THEN
        RAISE object_not_in_prerequisite_state
            USING MESSAGE = format('jobqueue: the lease of job %s is lost', job_id);
    END IF;
    RETURN true;
END $$;

CREATE FUNCTION jobqueue.jobqueue_earliest_arrivals(queue_name text, floor_txid bigint, pending_txids bigint[], max_arrivals integer DEFAULT 2000) RETURNS TABLE(group_name bytea, available_at bigint, is_incomplete boolean)
    LANGUAGE sql STABLE
    AS $$
    SELECT e.group_name, min(e.first_available_at), sum(count(*)) OVER () >= max_arrivals
    FROM "jobqueue".jobqueue_scan_journal(queue_name, true, floor_txid, pending_txids, max_arrivals) e
    GROUP BY e.group_name
$$;

CREATE FUNCTION jobqueue.jobqueue_edit_job(job_seq bigint, new_header bytea, new_body bytea, history_entry bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF new_body IS NOT NULL THEN
        UPDATE "jobqueue".jobqueue_job j SET header = new_header, body = new_body, has_detail = true
        WHERE j.seq = job_seq;
        PERFORM "jobqueue".jobqueue_append_history(ARRAY[job_seq], ARRAY[history_entry]);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_end_delay(job_seq bigint, due_at bigint, now_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    entry record;
BEGIN
    DELETE FROM "jobqueue".jobqueue_delayed d WHERE NOT d.is_successor AND d.due = due_at AND d.seq = job_seq
    RETURNING d.queue, d.rank, d.size, d.has_group INTO entry;
    IF FOUND THEN

        due_at := least(due_at, now_ms);
        UPDATE "jobqueue".jobqueue_job j SET available_at = due_at WHERE j.seq = job_seq;

        PERFORM "jobqueue".jobqueue_add_entry(
            job_seq, entry.queue, entry.rank, due_at, entry.size, now_ms, entry.has_group);

        IF due_at < now_ms - 800 THEN
            PERFORM "jobqueue".jobqueue_advance_scan_epoch(ARRAY[entry.queue]);
        END IF;
        PERFORM "jobqueue".jobqueue_notify_queue(entry.queue, now_ms, now_ms);
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_exchange(worker_id text, lease_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[], settlement_numbers bigint[], errors bytea[], history_entries bytea[], results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[], hook_numbers bigint[], hook_strings bytea[], queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[], max_jobs bigint, max_rescued bigint, max_bytes bigint, new_nonce bigint, due_mark bigint, listener_key bigint, deregister boolean, wakeups text[], running_seqs bigint[], running_nonces bigint[], skip_locked boolean DEFAULT false) RETURNS TABLE(summary bigint[], queue_index integer, rank smallint, available_at bigint, seq bigint, id text, name text, version integer, unique_key bytea, deliveries bigint, failures bigint, crashes bigint, releases bigint, stalls bigint, snoozes bigint, snoozed_since bigint, snoozed_for bigint, fence bigint, enqueued_at bigint, deadline_base bigint, suspensions bigint, rescued boolean, cancel smallint, header bytea, body bytea, group_name bytea, admission smallint, journaled boolean, tracked boolean, dedup_ms bigint, has_attachments boolean)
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
    worker record := "jobqueue".jobqueue_find_worker(worker_id, now_ms);

    worker_key int := coalesce(worker.key, nextval('"jobqueue".jobqueue_worker_key'));
    settlement_count int := coalesce(cardinality(done_seqs), 0) + coalesce(cardinality(errors), 0);
    running_stored boolean := false;
    settled record;
    settled_seqs bigint[] := '{}';
    settled_nonces bigint[] := '{}';
    fetched record;
    reserved_seqs bigint[] := '{}';
    reserved_queues int[] := '{}';
    bytes_left bigint := nullif(max_bytes, 0);
    batch_is_full boolean := false;
    i int;
    from_start boolean;
    scan_started timestamptz;

    scans bigint[] := '{}';
    statuses bigint[] := '{}';
    status record;

    round_at bigint;
    returned_count bigint;
BEGIN

    IF cardinality(running_seqs) > 0 THEN
        UPDATE "jobqueue".jobqueue_worker w SET running_seq = running_seqs, running_nonce = running_nonces
        WHERE w.key = worker_key AND NOT w.rescued;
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
        SELECT s.*, q.index,
            (SELECT coalesce(sum(e.epoch), 0)::bigint FROM "jobqueue".jobqueue_scan_epoch e WHERE e.queue = q.name)
                AS epoch,
            clock_timestamp() AS check_started,

            CASE WHEN max_jobs > 0
                AND coalesce(scan_modes[q.index], 2) = 2
            THEN coalesce(
                (SELECT false FROM "jobqueue".jobqueue_ready e WHERE e.queue = q.name LIMIT 1),
                (SELECT false FROM "jobqueue".jobqueue_rescued e WHERE e.queue = q.name LIMIT 1), true)
            END AS is_empty,
            clock_timestamp() AS check_ended
        FROM unnest(queues) WITH ORDINALITY q(name, index), "jobqueue".jobqueue_queue_status(q.name, now_ms) s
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

    IF reserved_seqs <> '{}' AND worker.key IS NULL THEN
        INSERT INTO "jobqueue".jobqueue_worker (key, id, lease_expires_at, lease, started_at)
        VALUES (worker_key, worker_id, now_ms + lease_ms, lease_ms, now_ms);
    ELSIF reserved_seqs <> '{}' AND worker.expired THEN
        UPDATE "jobqueue".jobqueue_worker w SET lease_expires_at = now_ms + lease_ms, lease = lease_ms
        WHERE w.key = worker_key;
    END IF;

    IF deregister THEN
        DELETE FROM "jobqueue".jobqueue_listener l WHERE l.key = listener_key;
    ELSIF listener_key IS NOT NULL AND (reserved_seqs <> '{}' OR settlement_count > 0) THEN

        UPDATE "jobqueue".jobqueue_listener l SET busy = NOT l.busy
        WHERE l.key = listener_key AND l.busy <> (reserved_seqs <> '{}');
    END IF;
    IF wakeups <> '{}' THEN

        PERFORM "jobqueue".jobqueue_acknowledge_wakeups(wakeups, listener_key);

        PERFORM "jobqueue".jobqueue_notify_queue(queues[n], now_ms, now_ms) FROM generate_subscripts(queues, 1) n
        WHERE batch_is_full AND ("jobqueue".jobqueue_has_ready(queues[n], NULL, NULL, NULL) OR (
            statuses[n * 3 - 2] < 0 -- the flags, which are the first of the queue's three fields
            AND (SELECT s.round_at FROM "jobqueue".jobqueue_queue_status(queues[n], now_ms) s) <= now_ms));
    END IF;

    summary := ARRAY[
        now_ms,

        "jobqueue".jobqueue_next_due(true, worker_id, due_mark, now_ms),

        least(round_at,
            (SELECT d.due FROM "jobqueue".jobqueue_delayed d WHERE NOT d.is_successor AND d.due > due_mark
                ORDER BY d.due LIMIT 1)),

        (SELECT c.version FROM "jobqueue".jobqueue_control c),
        running_stored::int
    ] || statuses || scans || settled_seqs || settled_nonces;
    RETURN NEXT;
    IF reserved_seqs = '{}' THEN
        RETURN;
    END IF;

    RETURN QUERY
    SELECT NULL::bigint[], u.queue_index, j.rank, j.available_at, j.seq, j.id, j.name, j.version,
        j.unique_key, "jobqueue".jobqueue_increment(j.deliveries), j.failures, j.crashes, j.releases, j.stalls,
        j.snoozes, j.snoozed_since, j.snoozed_for, "jobqueue".jobqueue_increment(j.fence), j.enqueued_at,
        j.deadline_base, j.suspensions, j.rescued, j.cancel, j.header, j.body, j.group_name,
        j.admission, j.journaled, j.tracked, j.dedup_ms, j.has_attachments
    FROM unnest(reserved_seqs, reserved_queues) WITH ORDINALITY u(seq, queue_index, ordinal),

        LATERAL (SELECT * FROM "jobqueue".jobqueue_job x WHERE x.seq = u.seq OFFSET 0) j
    ORDER BY u.ordinal;
    GET DIAGNOSTICS returned_count = ROW_COUNT;
    IF returned_count < cardinality(reserved_seqs) THEN

        DELETE FROM "jobqueue".jobqueue_reserved r WHERE r.seq = ANY (reserved_seqs)
            AND NOT EXISTS (SELECT FROM "jobqueue".jobqueue_job j WHERE j.seq = r.seq OFFSET 0);
        PERFORM "jobqueue".jobqueue_notify('r' || q) FROM unnest(queues) q;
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
    PERFORM count(e.seq) FROM unnest(group_names) g, "jobqueue".jobqueue_scan_blocked(queue_name, g, 1) e;
    IF "jobqueue".jobqueue_were_scans_slow(started, cardinality(group_names)) THEN
        DELETE FROM "jobqueue".jobqueue_blocked_gap x WHERE x.queue = queue_name AND x.expires_at <= now_ms;
        INSERT INTO "jobqueue".jobqueue_blocked_gap (queue, group_name, place, available_at, seq, expires_at)
        SELECT queue_name, g, e.place, e.available_at, e.seq, now_ms + retention_ms
        FROM unnest(group_names) g, "jobqueue".jobqueue_scan_blocked(queue_name, g, 1) e
        ON CONFLICT (queue, group_name) DO UPDATE SET
            place = excluded.place, available_at = excluded.available_at, seq = excluded.seq,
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
    gap int;
BEGIN
    FOR i IN 1 .. cardinality(range_starts) LOOP
        started := clock_timestamp();

        PERFORM "jobqueue".jobqueue_first_key(state, range_starts[i], range_ends[i]);

        CONTINUE WHEN NOT "jobqueue".jobqueue_were_scans_slow(started, 1)
            OR current_setting('transaction_isolation') <> 'read committed';
        CONTINUE WHEN NOT pg_try_advisory_xact_lock(hashtextextended('"jobqueue".jobqueue_kv ' || state.queue, 0));
        gap_end := coalesce("jobqueue".jobqueue_first_key(state, range_starts[i], range_ends[i]), range_ends[i]);

        gap := coalesce(array_position(state.gap_starts, range_starts[i]),
            least(coalesce(cardinality(state.gap_starts), 0) + 1, max_gaps));
        state.gap_starts := state.gap_starts[:gap - 1] || range_starts[i]
            || state.gap_starts[gap + 1:];
        state.gap_ends := state.gap_ends[:gap - 1] || gap_end || state.gap_ends[gap + 1:];
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_find_seq(job_id text, queue_name text) RETURNS bigint
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN (SELECT j.seq FROM "jobqueue".jobqueue_job j
        WHERE j.id = job_id AND (queue_name IS NULL OR j.queue = queue_name));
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
    RETURN QUERY WITH RECURSIVE in_ready(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM in_ready previous, LATERAL (
            SELECT e.queue FROM "jobqueue".jobqueue_ready e WHERE e.queue > previous.queue
            ORDER BY e.queue LIMIT 1) n
    ), in_rescued(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM in_rescued previous, LATERAL (
            SELECT e.queue FROM "jobqueue".jobqueue_rescued e WHERE e.queue > previous.queue
            ORDER BY e.queue LIMIT 1) n
    ), in_journal(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM in_journal previous, LATERAL (
            SELECT e.queue FROM "jobqueue".jobqueue_journal e WHERE e.queue > previous.queue
            ORDER BY e.queue LIMIT 1) n
    )

    SELECT q.queue, 0::bigint, 0::bigint FROM (TABLE in_ready UNION ALL TABLE in_rescued) q
    WHERE q.queue <> ''
    UNION ALL

    SELECT q.queue, 0, c.claimed_until - now_ms FROM in_journal q, "jobqueue".jobqueue_get_coordinator(q.queue) c
    WHERE q.queue <> ''
    UNION ALL

    SELECT c.queue, r.due_at - now_ms, c.claimed_until - now_ms
    FROM "jobqueue".jobqueue_coordinator c, LATERAL (
        SELECT least(nullif(c.wake_at, 0), c.recount_at,
            CASE WHEN c.flags & 1 <> 0 THEN now_ms END)) r(due_at)
    WHERE r.due_at <= now_ms + ahead_ms;
END $$;

CREATE FUNCTION jobqueue.jobqueue_find_worker(worker_id text, now_ms bigint, OUT key integer, OUT expired boolean) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    SELECT w.key, w.lease_expires_at <= now_ms INTO key, expired
    FROM "jobqueue".jobqueue_worker w WHERE w.id = worker_id;
    IF expired THEN
        SELECT w.key INTO key FROM "jobqueue".jobqueue_worker w WHERE w.id = worker_id FOR NO KEY UPDATE;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_first_key(state jobqueue.jobqueue_coordinator, range_start bytea, range_end bytea) RETURNS bytea
    LANGUAGE plpgsql
    AS $$
BEGIN
    range_start := "jobqueue".jobqueue_skip_key_gap(state, range_start);
    RETURN (SELECT k.key FROM "jobqueue".jobqueue_kv k
        WHERE k.queue = state.queue AND k.key >= range_start AND k.key < range_end
        ORDER BY k.key LIMIT 1);
END $$;

CREATE FUNCTION jobqueue.jobqueue_free_capacity(queue_name text, job_count bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF job_count <> 0
        AND EXISTS (SELECT FROM "jobqueue".jobqueue_capacity c WHERE c.queue = queue_name AND c.value > 0)
    THEN
        INSERT INTO "jobqueue".jobqueue_size_delta (queue, delta) VALUES (queue_name, -job_count);

        IF random() < 0.02 THEN
            PERFORM "jobqueue".jobqueue_compact_size_deltas(queue_name);
        END IF;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_future_of_group(queue_name text, job_group bytea, job_rank smallint, now_ms bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN (SELECT e.available_at FROM "jobqueue".jobqueue_blocked e
        WHERE e.queue = queue_name AND e.group_name = job_group AND e.place = job_rank
            AND e.available_at > now_ms
        ORDER BY e.available_at DESC LIMIT 1);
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
        OPEN newest FOR SELECT * FROM "jobqueue".jobqueue_activity a
            WHERE a.kind = of_kind AND a.at >= since AND a.at < before_ms
            ORDER BY a.at DESC;
    ELSE
        OPEN newest FOR SELECT * FROM "jobqueue".jobqueue_activity a
            WHERE a.kind = of_kind AND a.queue = queue_name AND a.at >= since AND a.at < before_ms
            ORDER BY a.at DESC, a.label DESC;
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
    RETURN (SELECT c.value FROM "jobqueue".jobqueue_capacity c WHERE c.queue = queue_name);
END $$;

CREATE FUNCTION jobqueue.jobqueue_get_coordinator(queue_name text) RETURNS SETOF jobqueue.jobqueue_coordinator
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce(c.version, 0), c.txid, coalesce(c.claim, 0), coalesce(c.claimed_until, 0),
        coalesce(c.wake_at, 0), c.recount_at, CASE WHEN c.is_local THEN c.floor_txid ELSE 0 END,
        coalesce(c.flags, 0), queue_name, CASE WHEN c.is_local THEN c.pending_txids END,
        c.recount_groups, c.gap_starts, c.gap_ends
    FROM (SELECT) one_row LEFT JOIN (

        SELECT x.*, x.xmin::text::bigint = x.txid % 4294967296 AS is_local
        FROM "jobqueue".jobqueue_coordinator x WHERE x.queue = queue_name ORDER BY x.version DESC LIMIT 1
    ) c ON true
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
    RETURN NOT EXISTS (SELECT FROM "jobqueue".jobqueue_job j WHERE j.id = job_id AND j.state = 0);
END $$;

CREATE FUNCTION jobqueue.jobqueue_has_key_in_gap(queue_name text, keys bytea[]) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(hashtextextended('"jobqueue".jobqueue_kv ' || queue_name, 0));
    RETURN current_setting('transaction_isolation') <> 'read committed' OR EXISTS (
        SELECT FROM "jobqueue".jobqueue_get_coordinator(queue_name) c,
            unnest(c.gap_starts, c.gap_ends) g(gap_start, gap_end), unnest(keys) k
        WHERE k >= g.gap_start AND k < g.gap_end);
END $$;

CREATE FUNCTION jobqueue.jobqueue_has_ready(queue_name text, known_epoch bigint, mark_at bigint[], mark_seq bigint[]) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF known_epoch
        <> (SELECT coalesce(sum(s.epoch), 0) FROM "jobqueue".jobqueue_scan_epoch s WHERE s.queue = queue_name)
    THEN
        mark_at := NULL;
    END IF;
    RETURN EXISTS (SELECT FROM "jobqueue".jobqueue_rescued e WHERE e.queue = queue_name) OR EXISTS (
        SELECT FROM "jobqueue".jobqueue_ready_ranges(mark_at, mark_seq) r, LATERAL (
            SELECT FROM "jobqueue".jobqueue_ready e
            WHERE e.queue = queue_name AND e.rank = r.rank
                AND (e.available_at, e.seq) > (r.after_at, r.after_seq)
            LIMIT 1) head);
END $$;

CREATE FUNCTION jobqueue.jobqueue_increment(counter bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT least(coalesce(counter, 0), 2305843009213693952) OPERATOR(pg_catalog.+) 1
$$;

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
    RETURN NOT EXISTS (SELECT FROM "jobqueue".jobqueue_reserved r WHERE r.seq = job_seq) AND (
        SELECT (j.state, j.queue, j.rank, j.available_at) = (0, queue_name, job_rank, due_at)
        FROM "jobqueue".jobqueue_job j WHERE j.seq = job_seq) IS TRUE;
END $$;

CREATE FUNCTION jobqueue.jobqueue_items_of_jobs(items anyarray, seqs bigint[], wanted bigint[]) RETURNS anyarray
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT ARRAY(SELECT items[array_position(seqs, w)] FROM unnest(wanted) w)
$$;

CREATE FUNCTION jobqueue.jobqueue_job_info(seqs bigint[], ranks integer[], times bigint[], keys_only boolean, omits_large boolean, now_ms bigint) RETURNS TABLE(queue text, state integer, rank smallint, available_at bigint, id text, name text, version integer, unique_key bytea, deliveries bigint, failures bigint, crashes bigint, releases bigint, stalls bigint, snoozes bigint, snoozed_since bigint, snoozed_for bigint, fence bigint, enqueued_at bigint, deadline_base bigint, suspensions bigint, died_at bigint, reason smallint, rescued boolean, reserved_by text, reserved_until bigint, cancel smallint, header bytea, body bytea, error bytea, history bytea[], result bytea, keep_until bigint, group_name bytea, admission smallint, journaled boolean, tracked boolean, dedup_ms bigint, unique_role integer, goes_first boolean, has_attachments boolean, awaited bytea, job_seq bigint, omitted_bytes integer, key_rank integer, key_time bigint, key_seq bigint)
    LANGUAGE plpgsql STABLE ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY SELECT j.queue,

        CASE WHEN w.id IS NOT NULL THEN 2 ELSE CASE WHEN j.state <> 0 THEN j.state WHEN "jobqueue".jobqueue_is_successor(j.predecessor) OR j.available_at > now_ms AND (SELECT true FROM "jobqueue".jobqueue_delayed e WHERE NOT e.is_successor AND e.due = j.available_at AND e.seq = j.seq) THEN 1 WHEN j.group_name IS NOT NULL AND EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq) OFFSET 0) THEN 5 ELSE 0 END END,
        j.rank, j.available_at, j.id, j.name, j.version, j.unique_key,

        CASE WHEN r.worker IS NULL THEN j.deliveries ELSE "jobqueue".jobqueue_increment(j.deliveries) END,
        j.failures, j.crashes, j.releases, j.stalls, j.snoozes, j.snoozed_since, j.snoozed_for,
        CASE WHEN r.worker IS NULL THEN j.fence ELSE "jobqueue".jobqueue_increment(j.fence) END,
        j.enqueued_at, coalesce(j.deadline_base, j.enqueued_at), j.suspensions,
        j.died_at, j.reason, j.rescued,

        w.id, w.lease_expires_at, j.cancel,
        CASE WHEN NOT keys_only THEN j.header END,
        CASE WHEN NOT (keys_only OR omits_large AND length(j.body) > 4096) THEN j.body END,
        d.error, d.history,
        CASE WHEN NOT (omits_large AND j.state = 3 AND length(d.result) > 4096)
            THEN d.result END,
        j.keep_until, j.group_name, j.admission, j.journaled, j.tracked, j.dedup_ms,

        CASE WHEN j.state <> 0 OR j.unique_key IS NULL THEN 0
            WHEN j.predecessor IS NULL THEN 1
            WHEN "jobqueue".jobqueue_is_successor(j.predecessor) THEN 2 END,

        k.rank < 0, j.has_attachments, j.awaited, j.seq,

        CASE WHEN omits_large AND length(j.body) > 4096 THEN length(j.body) END,
        k.rank, k.time, k.seq
    FROM unnest(seqs, ranks, times) k(seq, rank, time)

    CROSS JOIN LATERAL (SELECT * FROM "jobqueue".jobqueue_job x WHERE x.seq = abs(k.seq) OFFSET 0) j
    LEFT JOIN LATERAL (
        SELECT * FROM "jobqueue".jobqueue_job_detail x WHERE x.seq = j.seq AND NOT keys_only OFFSET 0) d ON true
    LEFT JOIN LATERAL (
        SELECT * FROM "jobqueue".jobqueue_reserved x WHERE x.seq = j.seq AND j.state = 0 OFFSET 0) r ON true
    LEFT JOIN LATERAL (
        SELECT * FROM "jobqueue".jobqueue_worker x WHERE x.key = r.worker AND x.lease_expires_at > now_ms OFFSET 0
    ) w ON true;
END $$;

CREATE FUNCTION jobqueue.jobqueue_journal_changes(seqs bigint[], job_event integer, dead_reason bigint DEFAULT 0, results bytea[] DEFAULT NULL::bytea[], kept_flags integer DEFAULT 0, added_flags integer DEFAULT 0) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO "jobqueue".jobqueue_journal
        (queue, kind, group_name, old_admission, new_admission, event, reason, id, header, data)
    SELECT j.queue, 1, j.group_name, j.admission, j.new_admission,
        CASE WHEN j.has_event THEN job_event END, CASE WHEN j.has_event THEN j.reason END,
        CASE WHEN j.has_event THEN j.id END, CASE WHEN j.has_event THEN j.header END,
        CASE WHEN j.has_event THEN u.result END
    FROM unnest(seqs, results) u(seq, result), LATERAL (
        SELECT x.queue, x.group_name, x.admission, x.id, x.header,
            CASE WHEN job_event = 2 AND x.cancel > 0 THEN 11
                ELSE dead_reason END AS reason,
            x.journaled AND job_event <> 0 AS has_event,
            CASE WHEN x.admission = 0 THEN 0 ELSE (x.admission & kept_flags) | added_flags END
                AS new_admission

        FROM "jobqueue".jobqueue_job x WHERE x.seq = u.seq OFFSET 0) j
    WHERE j.has_event OR j.admission <> j.new_admission;
    RETURN FOUND;
END $$;

CREATE FUNCTION jobqueue.jobqueue_key_has_owner(queue_name text, key bytea) RETURNS boolean
    LANGUAGE plpgsql STABLE STRICT
    AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM "jobqueue".jobqueue_job j
        WHERE j.queue = queue_name AND j.unique_key = key
            AND j.state = 0 AND j.predecessor IS NULL);
END $$;

CREATE FUNCTION jobqueue.jobqueue_kv_commit(queue_name text, own_claim bigint, new_wake_at bigint, new_flags bigint, keys bytea[], new_values bytea[], entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[], admit_groups bytea[], admit_counts bigint[], admit_marks bigint[], admit_flags bigint[], must_fit bigint, ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], unique_keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], push_flags smallint[], dedups_ms bigint[], expected_key bytea DEFAULT NULL::bytea, expected_value bytea DEFAULT NULL::bytea, no_wait boolean DEFAULT false, move_seqs bigint[] DEFAULT NULL::bigint[], move_old_lanes bytea[] DEFAULT NULL::bytea[], move_old_times bigint[] DEFAULT NULL::bigint[], move_old_flags bigint[] DEFAULT NULL::bigint[], move_lanes bytea[] DEFAULT NULL::bytea[], move_times bigint[] DEFAULT NULL::bigint[], move_flags bigint[] DEFAULT NULL::bigint[], move_first bigint[] DEFAULT NULL::bigint[]) RETURNS TABLE(result integer, owner_id text, item integer, summary bigint[])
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

    IF own_claim <> 0 AND own_claim <> state.claim THEN
        summary := ARRAY[1, "jobqueue".jobqueue_now_ms()];
    ELSIF must_fit > 0 AND "jobqueue".jobqueue_remaining_capacity(queue_name, must_fit) < must_fit THEN
        summary := ARRAY[-15, "jobqueue".jobqueue_now_ms()];
    ELSIF expected_key IS NOT NULL THEN

        INSERT INTO "jobqueue".jobqueue_kv AS k (queue, key, value) VALUES (queue_name, expected_key, expected_value)
        ON CONFLICT (queue, key) DO UPDATE SET value = k.value WHERE k.value = expected_value;
        IF NOT FOUND THEN
            summary := ARRAY[1, "jobqueue".jobqueue_now_ms()];
        END IF;
    END IF;
    IF summary IS NOT NULL THEN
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
        RETURN QUERY SELECT p.result, p.owner_id, p.item, NULL::bigint[]
        FROM "jobqueue".jobqueue_push_items(ids, queues, names, versions, ranks, delays, times, unique_keys, headers,
            bodies, max_waits, group_names, push_flags, dedups_ms, check_keys_first => true) p;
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

        IF keys = '{}' AND entry_seqs = '{}' AND messages = '{}' AND ids = '{}'
            AND move_seqs IS NULL
            AND admit_groups = '{}' AND (new_wake_at, new_flags) = (state.wake_at, state.flags)
            AND current_setting('synchronous_standby_names') = ''
        THEN
            SET LOCAL synchronous_commit = off;
        END IF;

        state := "jobqueue".jobqueue_raise_floor(state);
        state.claim := 0;
        state.claimed_until := 0;
        state.wake_at := new_wake_at;
        state.flags := new_flags;
    END IF;
    IF needs_lock THEN
        PERFORM "jobqueue".jobqueue_save_coordinator(state);
    END IF;

    now_ms := "jobqueue".jobqueue_now_ms();
    SELECT * INTO status FROM "jobqueue".jobqueue_queue_status(queue_name, now_ms);
    IF status.round_at <= now_ms OR messages <> '{}' OR state.recount_at IS NOT NULL

        OR (state.wake_at > 0 AND old_wake_at NOT BETWEEN 1 AND state.wake_at)
    THEN
        workers_to_wake := workers_to_wake + 1;
    END IF;
    IF workers_to_wake > 0 THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms, workers_to_wake);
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

    RETURN QUERY SELECT 1, ARRAY[u.ordinal], NULL::bytea, k.value, NULL::text, NULL::bytea
    FROM unnest(keys) WITH ORDINALITY u(key, ordinal),

        LATERAL (SELECT * FROM "jobqueue".jobqueue_kv x WHERE x.queue = queue_name AND x.key = u.key OFFSET 0) k;

    FOR i IN 1 .. cardinality(range_limits) LOOP
        first_key := "jobqueue".jobqueue_skip_key_gap(state, range_starts[i]);
        RETURN QUERY SELECT 2, ARRAY[i::bigint], CASE WHEN r.fits THEN r.key END,
            CASE WHEN r.fits THEN r.value END, NULL::text, NULL::bytea
        FROM (
            SELECT k.key, k.value, row_number() OVER w <= range_limits[i]
                AND sum(k.size) OVER w - k.size < greatest(max_bytes, 1) AS fits
            FROM (
                SELECT x.key, x.value, length(x.key) + length(x.value) AS size FROM "jobqueue".jobqueue_kv x
                WHERE x.queue = queue_name AND x.key >= first_key AND x.key < range_ends[i]
                ORDER BY x.key LIMIT range_limits[i] + 1) k
            WINDOW w AS (ORDER BY k.key ROWS UNBOUNDED PRECEDING)) r;
    END LOOP;

    RETURN QUERY SELECT CASE WHEN v.arrivals THEN 4 ELSE 3 END,
        ARRAY[e.txid, e.seq, e.kind, e.old_admission, e.new_admission, e.event, e.reason,
            e.job_count, e.mark],
        e.group_name, e.data, e.id, e.header
    FROM (VALUES (false, max_entries), (true, max_arrivals)) v(arrivals, max_rows), LATERAL (
        SELECT x.*, sum(coalesce(length(x.header), 0) + coalesce(length(x.data), 0))
            OVER (ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
        FROM "jobqueue".jobqueue_read_journal(state, v.arrivals, coalesce(arrivals_after, ''), v.max_rows) x) e
    WHERE v.max_rows > 0 AND coalesce(e.bytes_before, 0) < greatest(max_bytes, 1);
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
    RETURN QUERY SELECT e.place::int, e.available_at, e.seq FROM "jobqueue".jobqueue_blocked e
    WHERE e.queue = queue_name AND e.group_name < end_group
        AND (e.group_name, e.place, e.available_at, e.seq)
            > (after_group, after_place, after_time, after_seq)
    ORDER BY e.group_name, e.place, e.available_at, e.seq LIMIT max_jobs;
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

    IF wanted_state = 4 AND min_age > 0 AND -after_time > now_ms - min_age THEN
        after_time := -(now_ms - min_age + 1);
        after_seq := 0;
    END IF;

    IF wanted_state = 0 THEN

        RETURN QUERY
        (SELECT e.rank::int, e.available_at, e.seq FROM "jobqueue".jobqueue_ready e
            WHERE e.queue = queue_name
                AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
            ORDER BY e.rank, e.available_at, e.seq LIMIT max_jobs)
        UNION ALL
        (SELECT e.rank, e.available_at, e.seq FROM "jobqueue".jobqueue_rescued e
            WHERE e.queue = queue_name
                AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
            ORDER BY e.rank, e.available_at, e.seq LIMIT max_jobs)
        UNION ALL

        (SELECT e.rank, e.due, e.seq FROM "jobqueue".jobqueue_delayed e
            WHERE e.queue = queue_name AND (e.due, e.seq) > (after_time, after_seq)
                AND e.due <= now_ms AND e.is_successor IS NOT TRUE
                AND e.rank = after_rank AND after_rank >= 0
            ORDER BY e.due, e.seq LIMIT max_jobs)
        UNION ALL

        SELECT e.rank, e.due, e.seq FROM "jobqueue".jobqueue_delayed e
            WHERE e.queue = queue_name AND e.due <= now_ms

                AND e.is_successor IS NOT TRUE AND e.rank > after_rank AND after_rank < 20 - 1
        UNION ALL
        SELECT j.rank, j.available_at, j.seq FROM "jobqueue".jobqueue_queue_reservations(queue_name) r,
                LATERAL (SELECT * FROM "jobqueue".jobqueue_job x WHERE x.seq = r.seq OFFSET 0) j
            WHERE r.lease_expires_at <= now_ms
                AND (j.rank, j.available_at, j.seq) > (after_rank, after_time, after_seq)
        ORDER BY 1, 2, 3 LIMIT max_jobs;
    ELSIF wanted_state = 1 THEN

        RETURN QUERY (SELECT 0, e.due, e.seq FROM "jobqueue".jobqueue_delayed e
            WHERE e.is_successor AND (e.due, e.seq) > (after_time, after_seq) AND e.due <= now_ms
                AND e.queue || '' = queue_name
            ORDER BY e.due, e.seq LIMIT max_jobs)
        UNION ALL
        (SELECT 0, e.due, e.seq FROM "jobqueue".jobqueue_delayed e

            WHERE e.queue <= queue_name AND (e.queue, e.due, e.seq) > (queue_name,
                greatest(after_time, now_ms + 1),
                CASE WHEN after_time > now_ms THEN after_seq ELSE 0 END)
            ORDER BY e.queue, e.due, e.seq LIMIT max_jobs)
        ORDER BY 2, 3 LIMIT max_jobs;
    ELSIF wanted_state = -1 THEN
        RETURN QUERY SELECT 0, 0::bigint, j.seq FROM "jobqueue".jobqueue_job j
        WHERE (j.queue, j.seq) > (queue_name, after_seq) AND j.queue <= queue_name AND (failures > 0 OR crashes > 0 OR suspensions > 0) AND state = 0 AND awaited IS NULL AND CASE WHEN j.failures > 0 OR j.crashes > 0 THEN j.seq NOT IN (SELECT r.seq FROM "jobqueue".jobqueue_queue_reservations(queue_name) r WHERE r.lease_expires_at > now_ms) ELSE coalesce(j.releases, 0) = 0 AND j.available_at > now_ms AND (SELECT d.error IS NOT NULL FROM "jobqueue".jobqueue_job_detail d WHERE d.seq = j.seq) END
        ORDER BY j.queue, j.seq LIMIT max_jobs;
    ELSIF wanted_state = 2 THEN
        RETURN QUERY SELECT 0, 0::bigint, r.seq FROM "jobqueue".jobqueue_queue_reservations(queue_name) r
        WHERE r.lease_expires_at > now_ms AND r.seq > after_seq ORDER BY r.seq LIMIT max_jobs;
    ELSIF wanted_state = 3 THEN
        RETURN QUERY SELECT 0, 0::bigint, j.seq FROM "jobqueue".jobqueue_job j
        WHERE j.state = 3 AND (j.queue, j.seq) > (queue_name, after_seq)
            AND j.queue <= queue_name
        ORDER BY j.queue, j.seq LIMIT max_jobs;
    ELSIF queue_name IS NULL THEN

        RETURN QUERY SELECT 0, -k.died_at, -k.seq FROM "jobqueue".jobqueue_dead_reasons(reason_filter) code, LATERAL (

            SELECT j.died_at, j.seq FROM "jobqueue".jobqueue_job j
            WHERE j.state = 4 AND j.died_at IS NOT NULL AND j.reason >= code
                AND (j.reason, j.died_at, j.seq) < (code, -after_time, -after_seq)
            ORDER BY j.reason DESC, j.died_at DESC, j.seq DESC LIMIT max_jobs) k
        ORDER BY 2, 3 LIMIT max_jobs;
    ELSE

        RETURN QUERY SELECT 0, -k.died_at, -k.seq FROM "jobqueue".jobqueue_dead_reasons(reason_filter) code, LATERAL (
            SELECT j.died_at, j.seq FROM "jobqueue".jobqueue_job j
            WHERE j.queue = queue_name AND j.died_at IS NOT NULL AND j.reason = code
                AND (j.died_at, j.seq) < (-after_time, -after_seq)
            ORDER BY j.died_at DESC, j.seq DESC LIMIT max_jobs) k
        ORDER BY 2, 3 LIMIT max_jobs;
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
    RETURN QUERY WITH RECURSIVE with_jobs(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM with_jobs previous, LATERAL (

            SELECT j.queue FROM "jobqueue".jobqueue_job j WHERE j.enqueued_at >= 0 AND j.queue > previous.queue
            ORDER BY j.queue LIMIT 1) n
    ), with_metrics(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM with_metrics previous, LATERAL (
            SELECT m.queue FROM "jobqueue".jobqueue_activity m

            WHERE m.kind = 3 AND m.queue > previous.queue AND m.at + 0 > expired_at
            ORDER BY m.queue LIMIT 1) n
    ), with_keys(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM with_keys previous, LATERAL (
            SELECT k.queue FROM "jobqueue".jobqueue_kv k WHERE k.queue > previous.queue ORDER BY k.queue LIMIT 1) n
    ), with_entries(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM with_entries previous, LATERAL (
            SELECT e.queue FROM "jobqueue".jobqueue_journal e WHERE e.queue > previous.queue
            ORDER BY e.queue LIMIT 1) n
    )
    TABLE with_jobs
    UNION TABLE with_metrics
    UNION TABLE with_keys
    UNION TABLE with_entries
    UNION SELECT c.queue FROM "jobqueue".jobqueue_capacity c WHERE c.value > 0
    EXCEPT SELECT ''
    ORDER BY 1;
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
    RETURN QUERY SELECT w.id, w.host, w.queues, w.handlers, w.label, w.status, w.schedules, w.pid,
        w.processes, w.started_at, w.lease_expires_at, w.lease, cardinality(w.running_seq),
        (SELECT count(*) FROM "jobqueue".jobqueue_reserved r WHERE r.worker = w.key)
    FROM "jobqueue".jobqueue_worker w
    WHERE w.lease_expires_at > (SELECT "jobqueue".jobqueue_now_ms())
        OR EXISTS (SELECT FROM "jobqueue".jobqueue_reserved r WHERE r.worker = w.key OFFSET 0)
    ORDER BY w.key;
END $$;

CREATE FUNCTION jobqueue.jobqueue_lock_coordinator(queue_name text, OUT state jobqueue.jobqueue_coordinator) RETURNS jobqueue.jobqueue_coordinator
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(hashtextextended('"jobqueue".jobqueue_coordinator ' || queue_name, 0));
    SELECT * INTO state FROM "jobqueue".jobqueue_get_coordinator(queue_name);
END $$;

CREATE FUNCTION jobqueue.jobqueue_lock_reservation(worker_id text, job_seq bigint, job_nonce bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM FROM "jobqueue".jobqueue_reserved r
    WHERE r.seq = job_seq AND r.nonce = job_nonce

        AND r.worker + 0 = (SELECT w.key FROM "jobqueue".jobqueue_worker w WHERE w.id = worker_id)
    FOR UPDATE;
    RETURN FOUND;
END $$;

CREATE FUNCTION jobqueue.jobqueue_lock_unreserved_jobs(ids text[]) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT (
            SELECT j.seq FROM "jobqueue".jobqueue_job j
            WHERE j.id = u.id AND NOT EXISTS (SELECT FROM "jobqueue".jobqueue_reserved r WHERE r.seq = j.seq OFFSET 0)
            FOR UPDATE)
        FROM unnest(ids) u(id));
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
    worker record;
    expired bigint[];
BEGIN
    now_ms := "jobqueue".jobqueue_now_ms();
    handled := 0;
    next_due := "jobqueue".jobqueue_next_due(may_rescue, NULL, due_mark, now_ms);
    elapsed_us := "jobqueue".jobqueue_microseconds_since(started);
    IF next_due IS NULL OR next_due > now_ms THEN
        RETURN;
    END IF;

    SET LOCAL synchronous_commit = off;

    handled := "jobqueue".jobqueue_promote_delayed(max_jobs, due_mark, now_ms);
    FOR worker IN
        SELECT w.key, convert_to(w.id, 'UTF8') AS id FROM "jobqueue".jobqueue_worker w
        WHERE may_rescue AND "jobqueue".jobqueue_rescue_time(w.lease_expires_at, w.lease) <= now_ms
            AND EXISTS (SELECT FROM "jobqueue".jobqueue_reserved r WHERE r.worker = w.key OFFSET 0)
        ORDER BY w.key FOR UPDATE SKIP LOCKED
    LOOP
        EXIT WHEN handled >= max_jobs;
        handled := handled + "jobqueue".jobqueue_rescue(worker.key, max_jobs - handled, max_stalls,

            entry_head || substr(int4send(length(worker.id)), 4) || worker.id
                || coalesce(entry_tail, ''),
            now_ms);
    END LOOP;
    expired := ARRAY(
        SELECT j.seq FROM "jobqueue".jobqueue_job j
        WHERE j.keep_until > due_mark AND j.keep_until <= now_ms AND j.state <> 0
        ORDER BY j.keep_until LIMIT max_jobs - handled FOR UPDATE SKIP LOCKED);
    PERFORM "jobqueue".jobqueue_purge_expired(expired, now_ms);
    handled := handled + cardinality(expired);
    next_due := "jobqueue".jobqueue_next_due(may_rescue, NULL, due_mark, now_ms);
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
        UPDATE "jobqueue".jobqueue_job j SET
            state = 4, reason = dead_reason, died_at = now_ms, rescued = false, admission = 0,
            cancel = NULL, keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
            has_detail = j.has_detail OR history_entry IS NOT NULL
        WHERE j.seq = ANY (seqs) RETURNING j.id)
    SELECT array_agg(u.id) INTO ids FROM updated u;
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
        DELETE FROM "jobqueue".jobqueue_journal e WHERE e.queue = queue_name AND e.is_arrival = true
            AND e.txid = txid_current()
        RETURNING e.group_name, e.job_count, e.first_available_at)
    INSERT INTO "jobqueue".jobqueue_journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT queue_name, 0, true, m.group_name, sum(m.job_count),
        min(m.first_available_at)
    FROM merged m GROUP BY m.group_name;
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

    WITH jobs AS MATERIALIZED (
        SELECT expected.*, j.rank, expected.flags & 1 <> 0 AS was_ready
        FROM unnest(seqs, old_lanes, old_times, old_flags)
            expected(seq, lane, available_at, flags),
        LATERAL (
            SELECT x.rank FROM "jobqueue".jobqueue_job x
            WHERE x.seq = expected.seq AND x.group_name = expected.lane
                AND x.available_at = expected.available_at
            FOR NO KEY UPDATE SKIP LOCKED) j
    ), from_ready AS (
        DELETE FROM "jobqueue".jobqueue_ready e WHERE e.ctid = ANY (ARRAY(
            SELECT (SELECT x.ctid FROM "jobqueue".jobqueue_ready x
                WHERE (x.queue, x.rank, x.available_at, x.seq)
                    = (queue_name, j.rank, j.available_at, j.seq)
                FOR UPDATE SKIP LOCKED)
            FROM jobs j WHERE j.was_ready))
        RETURNING e.seq
    ), from_blocked AS (
        DELETE FROM "jobqueue".jobqueue_blocked e WHERE e.ctid = ANY (ARRAY(
            SELECT (SELECT x.ctid FROM "jobqueue".jobqueue_blocked x WHERE x.ctid = b.row_id FOR UPDATE SKIP LOCKED)
            FROM jobs j, "jobqueue".jobqueue_blocked_entry(queue_name, j.lane, j.rank, j.available_at, j.seq) b
            WHERE NOT j.was_ready))
        RETURNING e.seq)
    SELECT ARRAY(TABLE from_ready), ARRAY(TABLE from_ready) || ARRAY(TABLE from_blocked)
    INTO were_ready, moved;

    IF were_ready <> '{}' THEN
        PERFORM "jobqueue".jobqueue_journal_changes(were_ready, 0);
    END IF;

    WITH updated AS (
        UPDATE "jobqueue".jobqueue_job j SET rank = j.rank | 1, (group_name, available_at, admission) = (
            SELECT lanes[i], times[i], flags[i] FROM array_position(seqs, j.seq) i)
        WHERE j.seq = ANY (moved)
        RETURNING j.group_name, j.rank - 20 * go_first[array_position(seqs, j.seq)] AS place,
            j.available_at, j.seq
    ), entries AS (
        INSERT INTO "jobqueue".jobqueue_blocked (queue, group_name, place, available_at, seq)
        SELECT queue_name, u.* FROM updated u ON CONFLICT DO NOTHING)
    INSERT INTO "jobqueue".jobqueue_journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT queue_name, 0, true, u.group_name, count(*), min(u.available_at)
    FROM updated u GROUP BY u.group_name;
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
        (SELECT min("jobqueue".jobqueue_rescue_time(w.lease_expires_at, w.lease)) FROM "jobqueue".jobqueue_worker w
            WHERE include_leases AND w.id IS DISTINCT FROM except_worker
                AND (w.lease_expires_at > now_ms

                    OR EXISTS (SELECT FROM "jobqueue".jobqueue_reserved r WHERE r.worker = w.key OFFSET 0))),
        (SELECT d.due FROM "jobqueue".jobqueue_delayed d WHERE NOT d.is_successor AND d.due > due_mark
            ORDER BY d.due LIMIT 1),
        (SELECT j.keep_until FROM "jobqueue".jobqueue_job j WHERE j.keep_until > due_mark
            ORDER BY j.keep_until LIMIT 1));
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
    INSERT INTO "jobqueue".jobqueue_control AS c (version, generation) VALUES (1, is_restart::int)
    ON CONFLICT (id) DO UPDATE
        SET version = c.version + 1, generation = c.generation + excluded.generation;
    PERFORM "jobqueue".jobqueue_notify('c');
END $$;

CREATE FUNCTION jobqueue.jobqueue_notify_jobs_ended(ids text[], now_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM "jobqueue".jobqueue_notify('r' || l.queue) FROM "jobqueue".jobqueue_listener l
    WHERE l.queue = ANY (ARRAY(SELECT chr(2) || unnest(ids))) AND l.expires_at > now_ms;
END $$;

CREATE FUNCTION jobqueue.jobqueue_notify_queue(queue_name text, due_at bigint, now_ms bigint, job_count bigint DEFAULT 1, always boolean DEFAULT false) RETURNS void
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

    listeners bigint[] := ARRAY(
        SELECT l.key FROM "jobqueue".jobqueue_listener l WHERE l.queue = queue_name AND l.expires_at > now_ms
        ORDER BY l.busy, random());
BEGIN

    IF 0 > ANY (listeners) THEN
        listeners := ARRAY(
            SELECT l.key FROM unnest(listeners) k, LATERAL (
                SELECT * FROM "jobqueue".jobqueue_listener x
                WHERE x.key = greatest(k, ~k) AND x.expires_at > now_ms
                    AND x.queue = CASE WHEN k < 0 THEN '' ELSE queue_name END
                OFFSET 0) l
            ORDER BY l.busy, random());
    END IF;

    IF listeners = '{}' AND NOT always THEN
        RETURN;
    ELSIF due_at > now_ms THEN

        IF always
            OR NOT EXISTS (SELECT FROM "jobqueue".jobqueue_delayed d
                WHERE NOT d.is_successor AND d.due > now_ms AND d.due < due_at)
        THEN
            PERFORM "jobqueue".jobqueue_notify('d' || queue_name);
        END IF;
    ELSIF job_count < least(cardinality(listeners), max_wakeups) THEN

        FOR i IN 1 .. job_count LOOP
            PERFORM "jobqueue".jobqueue_notify('w' || concat_ws(
                ' ', listeners[i], txid_current(), cardinality(listeners), queue_name));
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
    UPDATE "jobqueue".jobqueue_job j SET
        group_name = job_group, admission = 0,
        name = job_name, version = job_version, rank = job_rank, body = job_body,
        header = job_header, tracked = j.tracked OR is_tracked,
        available_at = CASE WHEN max_wait > 0
            THEN least(due_at, greatest(j.enqueued_at + max_wait, now_ms)) ELSE due_at END,

        deadline_base = "jobqueue".jobqueue_now_ms(), rescued = false, cancel = NULL,
        deliveries = NULL, failures = NULL, crashes = NULL, releases = NULL, stalls = NULL,
        snoozes = NULL, snoozed_since = NULL, snoozed_for = NULL, suspensions = NULL, awaited = NULL
    WHERE j.seq = job_seq
    RETURNING j.id, j.queue, j.available_at, j.predecessor, j.group_name, j.has_attachments
    INTO job;
    IF job.has_attachments THEN
        PERFORM "jobqueue".jobqueue_delete_attachments(job.queue, job_seq);
        UPDATE "jobqueue".jobqueue_job j SET has_attachments = false WHERE j.seq = job_seq;
    END IF;
    UPDATE "jobqueue".jobqueue_job_detail d SET result = NULL WHERE d.seq = job_seq AND d.result IS NOT NULL;
    PERFORM "jobqueue".jobqueue_add_entry(job_seq, job.queue, job_rank, job.available_at, length(job_body), now_ms,
        job.group_name IS NOT NULL, "jobqueue".jobqueue_is_successor(job.predecessor));
    RETURN job.id;
END $$;

CREATE FUNCTION jobqueue.jobqueue_peek(queue_name text, lanes bytea[], limits bigint[], below_priority bigint, with_bodies boolean) RETURNS TABLE(range_index bigint, id text, name text, header bytea, lane bytea, admission smallint, was_attempted boolean, enqueued_at bigint, goes_first boolean, rank integer, available_at bigint, seq bigint, body bytea)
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
        RETURN QUERY SELECT 0::bigint, peeked.*, false, entry.rank::int,
            entry.available_at, entry.seq, NULL::bytea
        FROM generate_series(0, below_priority::int - 1) p(priority), LATERAL (
            SELECT * FROM "jobqueue".jobqueue_ready x
            WHERE x.queue = queue_name AND x.rank = 2 * (9 - p.priority)
            ORDER BY x.available_at, x.seq OFFSET 0) entry, "jobqueue".jobqueue_peeked_job(entry.seq) peeked
        WHERE peeked.lane IS NOT NULL LIMIT limits[1];
        RETURN;
    END IF;

    IF EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_gap x WHERE x.queue = queue_name) THEN
        SELECT array_agg(a.group_name), array_agg(a.available_at), bool_or(a.is_incomplete)
        INTO arrival_lanes, arrival_times, ignores_gaps
        FROM "jobqueue".jobqueue_get_coordinator(queue_name) c,
            "jobqueue".jobqueue_earliest_arrivals(queue_name, c.floor_txid, c.pending_txids) a;
    END IF;

    RETURN QUERY SELECT request.ordinal - 1, head.*
    FROM unnest(lanes, limits) WITH ORDINALITY request(lane, max_jobs, ordinal), LATERAL (
        SELECT peeked.*, entry.place < 0 AS goes_first, (entry.place + 20) % 20 AS rank,
            entry.available_at, entry.seq,
            CASE WHEN with_bodies THEN (SELECT x.body FROM "jobqueue".jobqueue_job x WHERE x.seq = entry.seq) END
        FROM "jobqueue".jobqueue_scan_blocked(queue_name, request.lane, NULL, CASE WHEN ignores_gaps THEN 0
                ELSE arrival_times[array_position(arrival_lanes, request.lane)] END) entry,
            "jobqueue".jobqueue_peeked_job(entry.seq) peeked
        LIMIT request.max_jobs) head;
END $$;

CREATE FUNCTION jobqueue.jobqueue_peeked_job(job_seq bigint) RETURNS TABLE(id text, name text, header bytea, lane bytea, admission smallint, was_attempted boolean, enqueued_at bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT j.id, j.name, j.header, j.group_name, j.admission,
        greatest(j.failures, j.crashes, j.releases, j.suspensions) > 0, j.enqueued_at
    FROM "jobqueue".jobqueue_job j WHERE j.seq = job_seq OFFSET 0
$$;

CREATE FUNCTION jobqueue.jobqueue_poll(queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[], listener_key bigint, listener_ttl bigint, due_mark bigint, OUT now_ms bigint, OUT ready boolean, OUT next_delayed bigint, OUT elapsed_us bigint, OUT control_version bigint, OUT round_at bigint) RETURNS record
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
    IF listener_key IS NOT NULL THEN
        SET LOCAL synchronous_commit = off;
        DELETE FROM "jobqueue".jobqueue_listener l WHERE l.key = listener_key;
        INSERT INTO "jobqueue".jobqueue_listener (key, expires_at, queue)
        SELECT listener_key, now_ms + listener_ttl, q FROM unnest(queues) q
        ON CONFLICT DO NOTHING;
    END IF;
    ready := false;
    FOR i IN 1 .. cardinality(queues) LOOP
        ready := "jobqueue".jobqueue_has_ready(
            queues[i], epochs[i], "jobqueue".jobqueue_queue_marks(marks_at, i), "jobqueue".jobqueue_queue_marks(marks_seq, i));
        EXIT WHEN ready;
        round_at := least(round_at, (SELECT s.round_at FROM "jobqueue".jobqueue_queue_status(queues[i], now_ms) s));
    END LOOP;
    SELECT d.due INTO next_delayed FROM "jobqueue".jobqueue_delayed d
    WHERE NOT d.is_successor AND d.due > due_mark ORDER BY d.due LIMIT 1;
    SELECT c.version INTO control_version FROM "jobqueue".jobqueue_control c;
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
        DELETE FROM "jobqueue".jobqueue_activity a WHERE a.ctid = (
            SELECT x.ctid FROM "jobqueue".jobqueue_activity x WHERE x.kind = of_kind AND x.queue = queue_name
            ORDER BY x.at, x.label LIMIT 1 FOR UPDATE SKIP LOCKED)
        RETURNING a.kind, a.at, a.weight, a.sum1, a.sum2, a.sum3, a.sum4, a.peak, a.queue, a.label,
            ''::bytea INTO entry;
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
            DELETE FROM "jobqueue".jobqueue_delayed d WHERE d.ctid = ANY (ARRAY(
                SELECT x.ctid FROM "jobqueue".jobqueue_delayed x
                WHERE NOT x.is_successor AND x.due > due_mark AND x.due <= now_ms

                    AND (NOT x.has_group OR (
                        SELECT true FROM "jobqueue".jobqueue_job j WHERE j.seq = x.seq FOR NO KEY UPDATE SKIP LOCKED
                    ) OR NOT EXISTS (SELECT FROM "jobqueue".jobqueue_job j WHERE j.seq = x.seq OFFSET 0))
                ORDER BY x.due, x.seq LIMIT max_jobs FOR UPDATE SKIP LOCKED))
            RETURNING d.queue, d.rank, d.due, d.seq, d.size, d.has_group
        ), inserted AS (
            INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
            SELECT m.queue, m.rank, m.due, m.seq, m.size FROM moved m WHERE NOT m.has_group
            ON CONFLICT DO NOTHING
        )
        SELECT m.queue, count(*) AS job_count,
            min(m.due) FILTER (WHERE NOT m.has_group) AS earliest,
            array_agg(m.seq) FILTER (WHERE m.has_group) AS grouped
        FROM moved m GROUP BY m.queue ORDER BY m.queue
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
        UPDATE "jobqueue".jobqueue_job j SET predecessor = NULL
        WHERE j.seq = ANY (successors) AND j.predecessor = ANY (owners) AND j.state = 0
        RETURNING j.seq, j.queue, j.rank, j.available_at, length(j.body) AS size,
            j.group_name IS NOT NULL AS has_group
    LOOP
        DELETE FROM "jobqueue".jobqueue_delayed d
        WHERE d.is_successor AND d.due = job.available_at AND d.seq = job.seq;
        PERFORM "jobqueue".jobqueue_add_entry(
            job.seq, job.queue, job.rank, job.available_at, job.size, now_ms, job.has_group);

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
    dead_job_queues text[];
    journaled_queues text[];
    attached_queues text[];
    attached_seqs bigint[];
BEGIN
    WITH deleted AS (
        DELETE FROM "jobqueue".jobqueue_job j WHERE j.seq = ANY (seqs) AND coalesce(j.keep_until <= now_ms, false)
        RETURNING j.seq, j.queue, j.state, j.journaled, j.group_name, j.id, j.header,
            j.has_attachments, j.reason
    ), reported AS (

        INSERT INTO "jobqueue".jobqueue_journal (queue, kind, event, group_name, id, header)
        SELECT d.queue, 1, 5, d.group_name, d.id, d.header
        FROM deleted d WHERE d.journaled AND d.state = 4
        RETURNING queue
    )

    SELECT array_agg(d.seq),
        array_agg(d.queue) FILTER (WHERE d.state = 4 AND d.reason <> 11),
        ARRAY(SELECT DISTINCT r.queue FROM reported r),
        array_agg(d.queue) FILTER (WHERE d.has_attachments),
        array_agg(d.seq) FILTER (WHERE d.has_attachments)
    INTO seqs, dead_job_queues, journaled_queues, attached_queues, attached_seqs FROM deleted d;

    FOR i IN 1 .. coalesce(cardinality(attached_seqs), 0) LOOP
        PERFORM "jobqueue".jobqueue_delete_attachments(attached_queues[i], attached_seqs[i]);
    END LOOP;

    PERFORM "jobqueue".jobqueue_notify_queue(q, now_ms, now_ms) FROM unnest(journaled_queues) q;
    DELETE FROM "jobqueue".jobqueue_job_detail d WHERE d.seq = ANY (seqs);

    PERFORM "jobqueue".jobqueue_free_capacity(q, count(*)) FROM unnest(dead_job_queues) q GROUP BY q;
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

CREATE FUNCTION jobqueue.jobqueue_push_failure_hooks(positions integer[], numbers bigint[], strings bytea[]) RETURNS void
    LANGUAGE plpgsql STRICT
    AS $$
BEGIN
    PERFORM "jobqueue".jobqueue_push_items(
        versions => array_agg(numbers[first_number + 1]::int),
        ranks => array_agg(numbers[first_number + 2]::smallint),
        delays => '{}',
        times => CASE WHEN bool_and(numbers[first_number + 3] = 0) THEN '{}'
            ELSE array_agg("jobqueue".jobqueue_resolve_due(numbers[first_number + 3], "jobqueue".jobqueue_now_ms())) END,
        ids => array_agg(convert_from(strings[first_string + 0], 'UTF8')),
        queues => array_agg(convert_from(strings[first_string + 1], 'UTF8')),
        names => array_agg(convert_from(strings[first_string + 2], 'UTF8')),
        keys => array_agg(strings[first_string + 3]),
        headers => array_agg(strings[first_string + 4]),
        bodies => array_agg(strings[first_string + 5]),
        max_waits => NULL, group_names => NULL, flags => ARRAY[0::smallint], dedups_ms => '{}')
    FROM (
        SELECT i * 4 + 1 AS first_number,
            i * 6 + 1 AS first_string
        FROM generate_series(0, cardinality(numbers) / 4 - 1) i) hook
    WHERE numbers[first_number + 0] = ANY (positions)
    HAVING count(*) > 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_items(ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], flags smallint[], dedups_ms bigint[], check_keys_first boolean DEFAULT false) RETURNS TABLE(item integer, result integer, owner_id text)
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

    earliest bigint := now_ms;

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
    item_flags smallint;

    limited_queues text[] := ARRAY(
        SELECT c.queue FROM "jobqueue".jobqueue_capacity c WHERE c.queue = ANY (queues) AND c.value > 0);
    one_by_one boolean := limited_queues <> '{}' OR max_waits IS NOT NULL
        OR (check_keys_first AND num_nonnulls(VARIADIC keys) > 0);

    remaining bigint[];
    initially_remaining bigint[];
    limited_index int;
BEGIN

    IF NOT one_by_one THEN

        BEGIN
            WITH inserted AS (
                INSERT INTO "jobqueue".jobqueue_job AS j (queue, rank, version, available_at, enqueued_at, id, name,
                    unique_key, header, body, group_name, journaled, tracked, dedup_ms)
                SELECT coalesce(common_queue, u.queue), coalesce(common_rank, u.rank),
                    coalesce(common_version, u.version),
                    greatest(now_ms, coalesce(nullif(u.due, 0), now_ms + u.delay)), now_ms, u.id,
                    coalesce(common_name, u.name), coalesce(common_key, u.key),
                    coalesce(common_header, u.header), u.body,
                    coalesce(common_group, u.group_name),
                    coalesce(common_flags, u.flags) & 1 <> 0,
                    coalesce(common_flags, u.flags) & 4 <> 0, u.dedup_ms

                FROM (SELECT unnest(ids) AS id, unnest(queues) AS queue, unnest(names) AS name,
                    unnest(versions) AS version, unnest(ranks) AS rank, unnest(delays) AS delay,
                    unnest(times) AS due, unnest(keys) AS key, unnest(headers) AS header,
                    unnest(bodies) AS body, unnest(group_names) AS group_name,
                    unnest(flags) AS flags, unnest(dedups_ms) AS dedup_ms) u
                RETURNING j.queue, j.rank, j.available_at, j.seq,
                    coalesce(length(j.body), 0) AS size, j.group_name IS NOT NULL AS has_group
            ), ready_entries AS (
                INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
                SELECT n.queue, n.rank, n.available_at, n.seq, n.size FROM inserted n
                WHERE n.available_at <= now_ms AND NOT n.has_group
            ), delayed_entries AS (
                INSERT INTO "jobqueue".jobqueue_delayed (queue, rank, due, seq, size, has_group)
                SELECT * FROM inserted n WHERE has_delays AND n.available_at > now_ms
            )

            SELECT coalesce(min(n.available_at), now_ms),
                array_agg(n.seq) FILTER (WHERE n.has_group AND n.available_at <= now_ms)
            INTO earliest, seqs_to_block FROM inserted n WHERE has_delays OR has_groups;
        EXCEPTION WHEN unique_violation THEN
            one_by_one := true;
        END;
    END IF;

    IF seqs_to_block IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_block_jobs(seqs_to_block);
    END IF;

    IF one_by_one THEN
        remaining := ARRAY(
            SELECT "jobqueue".jobqueue_remaining_capacity(q, cardinality(ids)) FROM unnest(limited_queues) q);
        initially_remaining := remaining;
        FOR i IN 1 .. cardinality(ids) LOOP

            IF check_keys_first AND max_waits[i] IS NULL THEN
                RETURN QUERY SELECT i, 1, j.id FROM "jobqueue".jobqueue_job j
                WHERE j.queue = coalesce(common_queue, queues[i])
                    AND j.unique_key = coalesce(common_key, keys[i])
                    AND j.state = 0 AND j.predecessor IS NULL;
                CONTINUE WHEN FOUND;
            END IF;

            limited_index := array_position(limited_queues, coalesce(common_queue, queues[i]));
            item_flags := coalesce(common_flags, flags[i]);
            SELECT i, p.result, p.owner_id INTO item, result, owner_id
            FROM "jobqueue".jobqueue_push_one(coalesce(common_queue, queues[i]), ids[i],
                coalesce(common_name, names[i]), coalesce(common_version, versions[i]),
                coalesce(common_rank, ranks[i]),
                greatest(now_ms, coalesce(nullif(times[i], 0), now_ms + delays[i])),
                coalesce(common_key, keys[i]), coalesce(common_header, headers[i]), bodies[i],
                coalesce(common_group, group_names[i]), item_flags & 1 <> 0,
                item_flags & 4 <> 0, dedups_ms[i],
                CASE WHEN item_flags & 2 = 0
                    THEN remaining[limited_index] END,
                max_waits[i], now_ms) p;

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
        SELECT u.queue, u.initial - u.final
        FROM unnest(limited_queues, initially_remaining, remaining) u(queue, initial, final)
        WHERE u.initial > u.final;

        PERFORM "jobqueue".jobqueue_merge_arrivals(q) FROM unnest(queues) q WHERE has_groups GROUP BY q;

        PERFORM "jobqueue".jobqueue_await_standbys();
    END IF;

    PERFORM "jobqueue".jobqueue_notify_queue(q, earliest, now_ms,
        CASE WHEN NOT has_delays THEN cardinality(ids) END)
    FROM unnest(queues) q GROUP BY q;
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_message(message_id text, queue text, name text, version bigint, priority bigint, due bigint, header bytea, body bytea, job_group bytea, is_journaled bigint, is_tracked bigint, dedup_ms bigint, OUT id text, OUT result text) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE

    pushed record := "jobqueue".jobqueue_push_single(message_id, queue, name, version,
        2 * (9 - priority) + 1, due, NULL, header, body, NULL, job_group,
        is_journaled <> 0, is_tracked <> 0, nullif(dedup_ms, 0), from_application => true);
BEGIN
    id := message_id;
    result := CASE pushed.result
        WHEN 0 THEN 'stored'
        WHEN -11 THEN 'duplicate'
        WHEN -15 THEN 'full' END;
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
            INSERT INTO "jobqueue".jobqueue_job (queue, rank, version, available_at, enqueued_at, id, name,
                unique_key, header, body, group_name, journaled, tracked, dedup_ms)
            VALUES (job_queue, job_rank, job_version, due_at, now_ms, job_id, job_name,
                key, job_header, job_body, job_group, is_journaled, is_tracked, job_dedup_ms)
            ON CONFLICT DO NOTHING RETURNING seq INTO new_seq;
            IF FOUND THEN
                PERFORM "jobqueue".jobqueue_add_entry(new_seq, job_queue, job_rank, due_at, length(job_body), now_ms,
                    job_group IS NOT NULL);
                result := 0;
                RETURN;
            END IF;
        END IF;

        SELECT j.seq, j.keep_until INTO existing FROM "jobqueue".jobqueue_job j WHERE j.id = job_id;
        IF existing.keep_until <= now_ms THEN

            PERFORM "jobqueue".jobqueue_purge_expired(ARRAY[existing.seq], now_ms);
            CONTINUE;
        ELSIF FOUND THEN
            result := -11;
        ELSIF key IS NOT NULL AND max_wait IS NOT NULL THEN
            SELECT r.result, r.owner_id INTO result, owner_id
            FROM "jobqueue".jobqueue_replace(job_queue, job_id, job_name, job_version, job_rank, due_at, key,
                job_header, job_body, job_group, is_tracked, job_dedup_ms, remaining, max_wait,
                now_ms) r;
        ELSE
            SELECT 1, j.id INTO result, owner_id FROM "jobqueue".jobqueue_job j
            WHERE j.queue = job_queue AND j.unique_key = key
                AND j.state = 0 AND j.predecessor IS NULL;
        END IF;

        IF result IS NULL AND remaining <= 0 THEN
            result := -15;
        END IF;

        IF result <> 3 THEN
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
    SELECT queue_name, job_rank, job_version, now_ms, now_ms, job_id, job_name, job_header, job_body
    WHERE due = 0 AND NOT EXISTS (SELECT FROM "jobqueue".jobqueue_capacity c WHERE c.queue = queue_name)
    RETURNING seq INTO new_seq;
    IF NOT FOUND THEN
        RETURN ("jobqueue".jobqueue_push_single(job_id, queue_name, job_name, job_version, job_rank, due, NULL,
            job_header, job_body, NULL)).result;
    END IF;
    INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
    VALUES (queue_name, job_rank, now_ms, new_seq, coalesce(length(job_body), 0))
    RETURNING EXISTS (SELECT FROM "jobqueue".jobqueue_listener l WHERE l.queue = queue_name) INTO has_listeners;
    IF has_listeners THEN
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms);
    END IF;
    RETURN 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_push_single(job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint, key bytea, job_header bytea, job_body bytea, max_wait bigint, job_group bytea DEFAULT NULL::bytea, is_journaled boolean DEFAULT false, is_tracked boolean DEFAULT false, job_dedup_ms bigint DEFAULT NULL::bigint, from_application boolean DEFAULT false, OUT result integer, OUT owner_id text) RETURNS record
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
        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, due_at, now_ms, always => from_application);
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
    SELECT count(*) FILTER (WHERE live.state = 0),
        count(*) FILTER (WHERE live.state = 1),
        count(*) FILTER (WHERE live.state = 2),
        min(live.available_at) FILTER (WHERE live.state = 0)
    INTO ready, delayed, reserved, oldest_ready_at
    FROM (
        SELECT 0 AS state, e.available_at FROM "jobqueue".jobqueue_ready e WHERE e.queue = queue_name
        UNION ALL
        SELECT 0, e.available_at FROM "jobqueue".jobqueue_rescued e WHERE e.queue = queue_name
        UNION ALL
        SELECT CASE WHEN e.is_successor OR e.due > now_ms THEN 1 ELSE 0 END, e.due
        FROM "jobqueue".jobqueue_delayed e WHERE e.queue = queue_name
        UNION ALL
        SELECT CASE WHEN r.lease_expires_at > now_ms THEN 2 ELSE 0 END,
            (SELECT j.available_at FROM "jobqueue".jobqueue_job j WHERE j.seq = r.seq)
        FROM "jobqueue".jobqueue_queue_reservations(queue_name) r
    ) live;
    SELECT count(*), count(*) FILTER (WHERE j.reason = 11) INTO dead, cancelled
    FROM "jobqueue".jobqueue_job j WHERE j.queue = queue_name AND j.died_at IS NOT NULL;
    SELECT count(*) INTO blocked FROM "jobqueue".jobqueue_blocked e WHERE e.queue = queue_name;
    SELECT count(*) INTO retrying FROM "jobqueue".jobqueue_job j WHERE j.queue = queue_name AND (failures > 0 OR crashes > 0 OR suspensions > 0) AND state = 0 AND awaited IS NULL AND CASE WHEN j.failures > 0 OR j.crashes > 0 THEN j.seq NOT IN (SELECT r.seq FROM "jobqueue".jobqueue_queue_reservations(queue_name) r WHERE r.lease_expires_at > now_ms) ELSE coalesce(j.releases, 0) = 0 AND j.available_at > now_ms AND (SELECT d.error IS NOT NULL FROM "jobqueue".jobqueue_job_detail d WHERE d.seq = j.seq) END;
    capacity := "jobqueue".jobqueue_get_capacity(queue_name);
END $$;

CREATE FUNCTION jobqueue.jobqueue_queue_marks(marks bigint[], queue_index integer) RETURNS bigint[]
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT marks[(queue_index - 1) * 20 + 1 : queue_index * 20]
$$;

CREATE FUNCTION jobqueue.jobqueue_queue_reservations(queue_name text) RETURNS TABLE(seq bigint, lease_expires_at bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT r.seq, w.lease_expires_at
    FROM "jobqueue".jobqueue_worker w, LATERAL (

        SELECT x.seq FROM "jobqueue".jobqueue_reserved x WHERE x.worker = w.key AND x.queue = queue_name OFFSET 0
    ) r
$$;

CREATE FUNCTION jobqueue.jobqueue_queue_status(queue_name text, now_ms bigint) RETURNS TABLE(flags integer, due_at bigint, claimed_until bigint, round_at bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT s.flags, s.due_at, s.claimed_until,
        CASE WHEN r.wanted_at < s.claimed_until THEN s.claimed_until ELSE r.wanted_at END
    FROM (
        SELECT c.flags,
            CASE WHEN c.claimed_until > now_ms THEN c.claimed_until END AS claimed_until,
            least(nullif(c.wake_at, 0), c.recount_at, (
                SELECT now_ms FROM (VALUES (false), (true)) v(arrivals),
                    "jobqueue".jobqueue_scan_journal(queue_name, v.arrivals, c.floor_txid, c.pending_txids, 1) e
                LIMIT 1)) AS due_at

        FROM "jobqueue".jobqueue_get_coordinator(queue_name) c OFFSET 0
    ) s, LATERAL (
        SELECT least(s.due_at, CASE WHEN s.flags & 1 <> 0 THEN now_ms END)
    ) r(wanted_at)
$$;

CREATE FUNCTION jobqueue.jobqueue_raise_floor(INOUT state jobqueue.jobqueue_coordinator) RETURNS jobqueue.jobqueue_coordinator
    LANGUAGE plpgsql
    AS $$
DECLARE

    own_txid bigint := txid_current();
BEGIN

    WITH unfinished(txid) AS MATERIALIZED (
        SELECT e.txid FROM (VALUES (false), (true)) v(arrivals),
            "jobqueue".jobqueue_scan_journal(state.queue, v.arrivals, state.floor_txid, state.pending_txids, 1) e
    ), new_floor(txid) AS MATERIALIZED (
        SELECT least(own_txid, txid_snapshot_xmax(txid_current_snapshot()), min(u.txid))
        FROM unfinished u WHERE u.txid >= state.floor_txid
    )
    SELECT f.txid, ARRAY(
        SELECT p.txid
        FROM (TABLE unfinished UNION SELECT txid_snapshot_xip(txid_current_snapshot())) p
        WHERE p.txid < f.txid)
    INTO state.floor_txid, state.pending_txids FROM new_floor f;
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
    SELECT count(*), min(e.txid) INTO total, first_txid
    FROM "jobqueue".jobqueue_scan_journal(state.queue, arrivals, state.floor_txid, state.pending_txids, max_sorted) e;
    IF total = 0 THEN
        RETURN;
    ELSIF total < max_sorted THEN
        RETURN QUERY SELECT e.*
        FROM "jobqueue".jobqueue_scan_journal(state.queue, arrivals, state.floor_txid, state.pending_txids, total) e
        WHERE NOT arrivals OR e.group_name > after_group
        ORDER BY CASE WHEN arrivals THEN e.group_name END, e.seq LIMIT max_rows;
    ELSIF arrivals THEN
        RETURN QUERY SELECT e.* FROM "jobqueue".jobqueue_journal e
        WHERE e.queue = state.queue AND e.kind = 0 AND e.txid >= first_txid
            AND e.group_name > after_group
        ORDER BY e.group_name, e.seq LIMIT max_rows;
    ELSE
        RETURN QUERY SELECT e.* FROM "jobqueue".jobqueue_journal e
        WHERE e.queue = state.queue AND e.kind <> 0 AND e.txid >= first_txid
        ORDER BY e.seq LIMIT max_rows;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_ready_ranges(mark_at bigint[], mark_seq bigint[]) RETURNS TABLE(rank integer, after_at bigint, after_seq bigint)
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT n - 1, coalesce(mark_at[n], -1), coalesce(mark_seq[n], -1)
    FROM generate_series(1, 20) n
$$;

CREATE FUNCTION jobqueue.jobqueue_recount_blocked(queue_name text, job_group bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN

    DELETE FROM "jobqueue".jobqueue_blocked e WHERE e.ctid = ANY (ARRAY(
        SELECT x.row_id FROM "jobqueue".jobqueue_scan_blocked(queue_name, job_group, 1000) x
        WHERE (SELECT j.state = 0 AND j.available_at = x.available_at
            FROM "jobqueue".jobqueue_job j WHERE j.seq = x.seq) IS NOT TRUE));
    INSERT INTO "jobqueue".jobqueue_journal (queue, kind, is_arrival, group_name, job_count)
    SELECT queue_name, 0, true, job_group, count(*)
    FROM "jobqueue".jobqueue_blocked e WHERE e.queue = queue_name AND e.group_name = job_group HAVING count(*) > 0;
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
    DELETE FROM "jobqueue".jobqueue_listener l WHERE l.key = ~listener_key;
    INSERT INTO "jobqueue".jobqueue_listener (key, expires_at, queue)
    SELECT ~listener_key, now_ms + ttl, q FROM unnest(queues) q
    ON CONFLICT DO NOTHING;
END $$;

CREATE FUNCTION jobqueue.jobqueue_reject(name text, allowed text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    RAISE EXCEPTION 'jobqueue: % must be %', name, allowed
        USING ERRCODE = 'invalid_parameter_value';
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
    SELECT c.value INTO capacity FROM "jobqueue".jobqueue_capacity c WHERE c.queue = queue_name AND c.value > 0;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    SELECT sum(d.delta) AS size, bool_or(d.counted) AS counted, count(*) AS deltas,
        max(d.valid_until) AS valid_until
    INTO known FROM "jobqueue".jobqueue_size_delta d WHERE d.queue = queue_name;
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
    SELECT "jobqueue".jobqueue_count_jobs(queue_name) AS size, coalesce(sum(d.delta), 0) AS recorded
    INTO actual FROM "jobqueue".jobqueue_size_delta d WHERE d.queue = queue_name;

    INSERT INTO "jobqueue".jobqueue_size_delta (queue, delta, counted, valid_until)
    SELECT queue_name, actual.size - actual.recorded, true,
        CASE WHEN actual.size >= large_size THEN "jobqueue".jobqueue_now_ms() + least(actual.size / 300, 1000) END
    WHERE actual.size <> actual.recorded OR actual.size >= large_size OR known.counted IS NOT TRUE;
    RETURN capacity - actual.size;
END $$;

CREATE FUNCTION jobqueue.jobqueue_remove_entries(VARIADIC seqs bigint[], OUT removed bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
BEGIN

    WITH j AS (
        SELECT x.seq, x.queue, x.rank, x.available_at, x.predecessor, x.group_name
        FROM "jobqueue".jobqueue_job x WHERE x.seq = ANY (seqs)
    ), ready AS (
        DELETE FROM "jobqueue".jobqueue_ready WHERE ctid = ANY (ARRAY(SELECT (SELECT ctid FROM "jobqueue".jobqueue_ready
            WHERE (queue, rank, available_at, seq) = (j.queue, j.rank, j.available_at, j.seq)
        ) FROM j)) RETURNING seq
    ), rescued AS (
        DELETE FROM "jobqueue".jobqueue_rescued WHERE ctid = ANY (ARRAY(SELECT (SELECT ctid FROM "jobqueue".jobqueue_rescued
            WHERE (queue, rank, available_at, seq) = (j.queue, j.rank, j.available_at, j.seq)
        ) FROM j)) RETURNING seq
    ), delayed AS (
        DELETE FROM "jobqueue".jobqueue_delayed WHERE ctid = ANY (ARRAY(SELECT (SELECT ctid FROM "jobqueue".jobqueue_delayed
            WHERE (is_successor, due, seq) = ("jobqueue".jobqueue_is_successor(j.predecessor), j.available_at, j.seq)
        ) FROM j)) RETURNING seq
    ), blocked AS (
        DELETE FROM "jobqueue".jobqueue_blocked WHERE ctid = ANY (ARRAY(
            SELECT row_id FROM j, "jobqueue".jobqueue_blocked_entry(queue, group_name, rank, available_at, seq)
            WHERE group_name IS NOT NULL))
        RETURNING seq)
    SELECT ARRAY(TABLE ready) || ARRAY(TABLE rescued) || ARRAY(TABLE delayed)
        || ARRAY(TABLE blocked) INTO removed;
END $$;

CREATE FUNCTION jobqueue.jobqueue_remove_waiting_entries(seqs bigint[], OUT removed bigint[], OUT reserved bigint[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    FOR attempt IN 1 .. 100 LOOP
        removed := removed || "jobqueue".jobqueue_remove_entries(VARIADIC seqs);
        reserved := reserved || ARRAY(SELECT r.seq FROM "jobqueue".jobqueue_reserved r WHERE r.seq = ANY (seqs));
        seqs := ARRAY(SELECT unnest(seqs) EXCEPT SELECT unnest(removed || reserved));
        IF seqs = '{}' THEN
            RETURN;
        END IF;
    END LOOP;
    RAISE serialization_failure USING MESSAGE = format(
        'jobqueue: cannot cancel job %s: its state keeps changing',
        (SELECT j.id FROM "jobqueue".jobqueue_job j WHERE j.seq = seqs[1]));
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
    worker_key int;
BEGIN
    now_ms := "jobqueue".jobqueue_now_ms();
    SELECT w.key, w.rescued INTO worker_key, was_rescued FROM "jobqueue".jobqueue_worker w WHERE w.id = worker_id
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        INSERT INTO "jobqueue".jobqueue_worker (id, lease_expires_at, lease, started_at)
        VALUES (worker_id, now_ms + lease_ms, lease_ms, now_ms)
        RETURNING key, rescued INTO worker_key, was_rescued;
    END IF;
    UPDATE "jobqueue".jobqueue_worker w SET
        lease_expires_at = now_ms + lease_ms, lease = lease_ms, rescued = false,
        running_seq = running_seqs, running_nonce = running_nonces,
        host = coalesce(new_host, w.host),
        pid = CASE WHEN new_host IS NULL THEN w.pid ELSE new_pid END,
        queues = CASE WHEN new_host IS NULL THEN w.queues ELSE new_queues END,
        handlers = CASE WHEN new_host IS NULL THEN w.handlers ELSE new_handlers END,
        label = CASE WHEN new_host IS NULL THEN w.label ELSE new_label END,
        status = CASE WHEN new_host IS NULL THEN w.status ELSE new_status END,
        schedules = CASE WHEN new_host IS NULL THEN w.schedules ELSE new_schedules END,
        processes = CASE WHEN new_host IS NULL THEN w.processes ELSE new_processes END
    WHERE w.key = worker_key;
    SELECT count(*) INTO reserved_count FROM "jobqueue".jobqueue_reserved r WHERE r.worker = worker_key;
    SELECT c.version INTO control_version FROM "jobqueue".jobqueue_control c;
END $$;

CREATE FUNCTION jobqueue.jobqueue_replace(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint, OUT result integer, OUT owner_id text) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    key_owner record;
    target bigint;
    new_seq bigint;
    owner_due_at bigint;
    owner_has_attachments boolean := false;
    was_waiting boolean := false;
BEGIN

    SELECT j.seq, j.successor, j.available_at INTO key_owner FROM "jobqueue".jobqueue_job j
    WHERE j.queue = job_queue AND j.unique_key = key AND j.state = 0 AND j.predecessor IS NULL;
    IF NOT FOUND THEN
        RETURN;
    END IF;

    SELECT j.seq INTO target FROM "jobqueue".jobqueue_job j
    WHERE j.seq = key_owner.successor AND j.predecessor = key_owner.seq AND j.state = 0
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN

        SELECT j.seq, j.available_at, j.has_attachments
        INTO target, owner_due_at, owner_has_attachments FROM "jobqueue".jobqueue_job j
        WHERE j.seq = key_owner.seq AND j.state = 0 AND j.predecessor IS NULL
            AND j.successor IS NOT DISTINCT FROM key_owner.successor
            AND j.queue IS NOT DISTINCT FROM job_queue -- `=` could make the planner scan by queue
        FOR NO KEY UPDATE;

        PERFORM pg_sleep(0.005)
        WHERE owner_due_at <> key_owner.available_at AND owner_due_at <= now_ms;
    END IF;
    IF target IS NULL THEN
        result := 3;
        RETURN;
    END IF;

    IF EXISTS (SELECT FROM "jobqueue".jobqueue_job j WHERE j.id = job_id) THEN
        result := -11;
        RETURN;
    END IF;

    IF NOT owner_has_attachments THEN
        was_waiting := "jobqueue".jobqueue_remove_entries(target) <> '{}';
    END IF;
    IF was_waiting THEN
        result := 2;
        owner_id := "jobqueue".jobqueue_overwrite(target, job_name, job_version, job_rank, due_at,
            job_header, job_body, job_group, is_tracked, max_wait, now_ms);
    ELSIF NOT owner_has_attachments
        AND NOT EXISTS (SELECT FROM "jobqueue".jobqueue_reserved r WHERE r.seq = key_owner.seq)
    THEN

        result := 3;
    ELSIF remaining <= 0 THEN
        result := -15;
    ELSE
        INSERT INTO "jobqueue".jobqueue_job (queue, rank, version, available_at, enqueued_at, id, name, unique_key,
            header, body, group_name, tracked, dedup_ms, predecessor)
        VALUES (job_queue, job_rank, job_version, due_at, now_ms, job_id, job_name, key,
            job_header, job_body, job_group, is_tracked, job_dedup_ms, key_owner.seq)
        ON CONFLICT DO NOTHING RETURNING seq INTO new_seq;
        IF NOT FOUND THEN
            result := -11;
            RETURN;
        END IF;

        UPDATE "jobqueue".jobqueue_job j SET successor = new_seq, has_detail = true WHERE j.seq = key_owner.seq;
        PERFORM "jobqueue".jobqueue_add_entry(new_seq, job_queue, job_rank, due_at, length(job_body), now_ms,
            job_group IS NOT NULL, successor => true);
        result := 2;
        owner_id := job_id;
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_rescue(worker_key integer, max_jobs bigint, max_stalls bigint, crash_entry bytea, now_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    worker record;
    reservation record;
    job record;
    crashed boolean;
    total bigint := 0;
BEGIN
    SELECT w.running_seq, w.running_nonce INTO worker FROM "jobqueue".jobqueue_worker w WHERE w.key = worker_key;
    FOR reservation IN

        DELETE FROM "jobqueue".jobqueue_reserved r WHERE r.ctid = ANY (ARRAY(
            SELECT x.ctid FROM "jobqueue".jobqueue_reserved x WHERE x.worker = worker_key
                AND ((SELECT true FROM "jobqueue".jobqueue_job j WHERE j.seq = x.seq FOR NO KEY UPDATE SKIP LOCKED)
                    OR NOT EXISTS (SELECT FROM "jobqueue".jobqueue_job j WHERE j.seq = x.seq OFFSET 0))

            ORDER BY x.seq + 0 LIMIT max_jobs FOR UPDATE SKIP LOCKED))
        RETURNING r.seq, r.nonce
    LOOP

        SELECT (max_stalls > 0 AND "jobqueue".jobqueue_increment(j.stalls) >= max_stalls) OR EXISTS (
            SELECT FROM unnest(worker.running_seq, worker.running_nonce) running(seq, nonce)
            WHERE running.seq = reservation.seq AND running.nonce = reservation.nonce)
        INTO crashed FROM "jobqueue".jobqueue_job j WHERE j.seq = reservation.seq AND j.state = 0;
        CONTINUE WHEN NOT FOUND;

        UPDATE "jobqueue".jobqueue_job j SET
            rescued = true, fence = "jobqueue".jobqueue_increment(j.fence), deliveries = "jobqueue".jobqueue_increment(j.deliveries),
            crashes = CASE WHEN crashed THEN "jobqueue".jobqueue_increment(j.crashes) ELSE j.crashes END,
            stalls = CASE WHEN crashed THEN 0 ELSE "jobqueue".jobqueue_increment(j.stalls) END,
            has_detail = j.has_detail OR (crashed AND crash_entry IS NOT NULL)
        WHERE j.seq = reservation.seq
        RETURNING j.queue, j.rank, j.available_at, coalesce(length(j.body), 0) AS size INTO job;
        INSERT INTO "jobqueue".jobqueue_rescued (queue, rank, available_at, seq, size)
        VALUES (job.queue, job.rank, job.available_at, reservation.seq, job.size)
        ON CONFLICT DO NOTHING;
        IF crashed THEN
            PERFORM "jobqueue".jobqueue_append_history(ARRAY[reservation.seq], ARRAY[crash_entry]);
        END IF;

        PERFORM "jobqueue".jobqueue_notify_queue(job.queue, now_ms, now_ms, job_count => NULL);
        total := total + 1;
    END LOOP;

    UPDATE "jobqueue".jobqueue_worker w SET rescued = true WHERE w.key = worker_key AND NOT w.rescued AND total > 0;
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
        SELECT r.worker, EXISTS (SELECT FROM "jobqueue".jobqueue_worker w WHERE w.key = r.worker OFFSET 0)
        INTO worker_key, has_record
        FROM "jobqueue".jobqueue_reserved r WHERE r.worker > worker_key ORDER BY r.worker LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF NOT has_record THEN
            total := total + "jobqueue".jobqueue_rescue(worker_key, max_jobs - total, 0, NULL, now_ms);
        END IF;
    END LOOP;
    DELETE FROM "jobqueue".jobqueue_worker w WHERE w.key = ANY (ARRAY(
        SELECT x.key FROM "jobqueue".jobqueue_worker x
        WHERE x.lease_expires_at < now_ms - worker_retention_ms - x.lease
            AND NOT EXISTS (SELECT FROM "jobqueue".jobqueue_reserved r WHERE r.worker = x.key OFFSET 0)
        FOR UPDATE SKIP LOCKED));
    DELETE FROM "jobqueue".jobqueue_listener l WHERE l.expires_at < now_ms - listener_retention_ms;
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
        SELECT head.* FROM "jobqueue".jobqueue_ready_ranges(mark_at, mark_seq) r, LATERAL (
            SELECT e.ctid AS row_id, false AS rescued, e.rank, e.available_at, e.seq, e.size
            FROM "jobqueue".jobqueue_ready e
            WHERE e.queue = queue_name AND e.rank = r.rank
                AND (e.available_at, e.seq) > (r.after_at, r.after_seq)
            ORDER BY e.available_at, e.seq LIMIT max_jobs FOR UPDATE SKIP LOCKED) head
        LIMIT max_jobs
    ), from_rescued AS MATERIALIZED (
        SELECT e.ctid AS row_id, true AS rescued, e.rank, e.available_at, e.seq, e.size
        FROM "jobqueue".jobqueue_rescued e WHERE e.queue = queue_name
        ORDER BY e.rank, e.available_at, e.seq LIMIT least(max_jobs, max_rescued)
        FOR UPDATE SKIP LOCKED
    ), candidates AS (
        SELECT c.*, row_number() OVER w AS ordinal, sum(c.size) OVER w - c.size AS bytes_before
        FROM (TABLE from_ready UNION ALL TABLE from_rescued) c
        WINDOW w AS (ORDER BY c.rank, c.available_at, c.seq ROWS UNBOUNDED PRECEDING)
    ), chosen AS MATERIALIZED (
        SELECT * FROM candidates c
        WHERE c.ordinal <= max_jobs AND (max_bytes IS NULL OR c.bytes_before < max_bytes)
    ), delete_ready AS (
        DELETE FROM "jobqueue".jobqueue_ready e
        WHERE e.ctid = ANY (ARRAY(SELECT c.row_id FROM chosen c WHERE NOT c.rescued))
    ), delete_rescued AS (
        DELETE FROM "jobqueue".jobqueue_rescued e
        WHERE e.ctid = ANY (ARRAY(SELECT c.row_id FROM chosen c WHERE c.rescued))
    ), insert_reserved AS (
        INSERT INTO "jobqueue".jobqueue_reserved (worker, seq, queue, nonce)
        SELECT worker_key, c.seq, queue_name, new_nonce FROM chosen c
    )
    SELECT array_agg(c.seq ORDER BY c.ordinal), sum(c.size), count(*) FILTER (WHERE c.rescued)
    INTO seqs, bytes, rescued_count FROM chosen c;
END $$;

CREATE FUNCTION jobqueue.jobqueue_resolve_due(due bigint, now_ms bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT CASE WHEN due < 0 THEN now_ms - due ELSE greatest(due, now_ms) END
$$;

CREATE FUNCTION jobqueue.jobqueue_retry_dead(job_seq bigint, now_ms bigint, fresh boolean) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    job record;
BEGIN
    PERFORM "jobqueue".jobqueue_journal_changes(ARRAY[job_seq], 4);

    PERFORM "jobqueue".jobqueue_free_capacity(j.queue, -1) FROM "jobqueue".jobqueue_job j
    WHERE j.seq = job_seq AND j.reason = 11;
    UPDATE "jobqueue".jobqueue_job j SET
        state = 0, reason = 0, died_at = NULL, keep_until = NULL, rescued = false,

        rank = j.rank | 1, group_name = substr(j.group_name, 1, position(set_byte(' ', 0, 2) IN j.group_name || set_byte(' ', 0, 2)) - 1),
        deadline_base = now_ms, available_at = now_ms, predecessor = NULL, successor = NULL,
        deliveries = NULL, failures = NULL, crashes = NULL, releases = NULL, stalls = NULL,
        snoozes = NULL, snoozed_since = NULL, snoozed_for = NULL, suspensions = NULL, awaited = NULL
    WHERE j.seq = job_seq
    RETURNING j.queue, j.rank, length(j.body) AS size, j.group_name, j.has_attachments INTO job;
    IF fresh AND job.has_attachments THEN
        PERFORM "jobqueue".jobqueue_delete_attachments(job.queue, job_seq);
        UPDATE "jobqueue".jobqueue_job j SET has_attachments = false WHERE j.seq = job_seq;
    END IF;
    PERFORM "jobqueue".jobqueue_add_entry(
        job_seq, job.queue, job.rank, now_ms, job.size, now_ms, job.group_name IS NOT NULL);
    PERFORM "jobqueue".jobqueue_notify_queue(job.queue, now_ms, now_ms);
END $$;

CREATE FUNCTION jobqueue.jobqueue_save_coordinator(state jobqueue.jobqueue_coordinator) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    DELETE FROM "jobqueue".jobqueue_coordinator c WHERE c.queue = state.queue AND c.version = state.version;
    state.version := state.version + 1;
    state.txid := txid_current();
    INSERT INTO "jobqueue".jobqueue_coordinator SELECT (state).* ON CONFLICT DO NOTHING;
END $$;

CREATE FUNCTION jobqueue.jobqueue_scan_blocked(queue_name text, job_group bytea, max_rows bigint, arrived_at bigint DEFAULT NULL::bigint) RETURNS TABLE(row_id tid, place smallint, available_at bigint, seq bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT e.* FROM (SELECT) one_row
    LEFT JOIN LATERAL (
        SELECT x.place, least(x.available_at, arrived_at - 1) AS available_at, x.seq
        FROM "jobqueue".jobqueue_blocked_gap x WHERE x.queue = queue_name AND x.group_name = job_group
        LIMIT 1) gap ON true,
    LATERAL (
        (SELECT x.ctid, x.place, x.available_at, x.seq FROM "jobqueue".jobqueue_blocked x
            WHERE x.queue = queue_name AND x.group_name = job_group
                AND x.place < coalesce(gap.place, 20)
            ORDER BY x.place, x.available_at, x.seq)
        UNION ALL
        (SELECT x.ctid, x.place, x.available_at, x.seq FROM "jobqueue".jobqueue_blocked x
            WHERE x.queue = queue_name AND x.group_name = job_group
                AND (x.place, x.available_at, x.seq) >= (gap.place, gap.available_at, gap.seq)
            ORDER BY x.place, x.available_at, x.seq)
        OFFSET 0) e
    LIMIT max_rows
$$;

CREATE FUNCTION jobqueue.jobqueue_scan_journal(queue_name text, arrivals boolean, floor_txid bigint, pending_txids bigint[], max_rows bigint) RETURNS SETOF jobqueue.jobqueue_journal
    LANGUAGE sql STABLE
    AS $$
    (SELECT e.* FROM "jobqueue".jobqueue_journal e
        WHERE e.queue = queue_name AND e.is_arrival = arrivals AND e.txid >= floor_txid
        ORDER BY e.txid LIMIT max_rows)
    UNION ALL
    SELECT e.* FROM unnest(pending_txids) pending(txid), LATERAL (
        SELECT * FROM "jobqueue".jobqueue_journal x
        WHERE x.queue = queue_name AND x.is_arrival = arrivals AND x.txid = pending.txid
        LIMIT max_rows) e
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
    INSERT INTO "jobqueue".jobqueue_capacity (queue, value) VALUES (queue_name, new_value)
    ON CONFLICT (queue) DO UPDATE SET value = excluded.value;

    IF new_value = 0 OR coalesce(old_value, 0) = 0 THEN
        DELETE FROM "jobqueue".jobqueue_size_delta d WHERE d.queue = queue_name;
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
        PERFORM "jobqueue".jobqueue_notify_control(action = 3);

        DELETE FROM "jobqueue".jobqueue_pause p WHERE p.until BETWEEN 1 AND now_ms;
    END IF;
    IF action = 1 THEN
        INSERT INTO "jobqueue".jobqueue_pause (queue, until, attribution)
        VALUES (queue_name, CASE WHEN ttl > 0 THEN now_ms + ttl ELSE 0 END, new_attribution)
        ON CONFLICT (queue) DO UPDATE SET until = excluded.until, attribution = new_attribution;
    ELSIF action = 2 THEN
        DELETE FROM "jobqueue".jobqueue_pause p WHERE p.queue = queue_name;
    END IF;
    SELECT c.version, c.generation INTO control_version, generation FROM "jobqueue".jobqueue_control c;
    RETURN QUERY SELECT now_ms, control_version, generation, p.queue, p.until, p.attribution
    FROM (SELECT) one_row LEFT JOIN "jobqueue".jobqueue_pause p ON p.until = 0 OR p.until > now_ms ORDER BY p.queue;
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

    UPDATE "jobqueue".jobqueue_job j SET
        queue = target, group_name = nullif(substr(j.group_name, 1, position(set_byte(' ', 0, 2) IN j.group_name || set_byte(' ', 0, 2)) - 1), decode('01', 'hex')),
        available_at = least(j.available_at, latest_at), admission = 0, rank = j.rank | 1,
        rescued = false
    WHERE j.seq = job_seq
    RETURNING j.rank, j.available_at, length(j.body) AS size, j.group_name, j.has_attachments
    INTO moved;

    IF moved.has_attachments THEN
        UPDATE "jobqueue".jobqueue_attachment a SET queue = target WHERE a.queue = source AND a.seq = job_seq;
    END IF;
    IF job_state <> 4 THEN
        PERFORM "jobqueue".jobqueue_add_entry(job_seq, target, moved.rank, moved.available_at, moved.size, now_ms,
            needs_admission => moved.group_name IS NOT NULL);
    END IF;
    RETURN 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_settle_many(worker_key integer, now_ms bigint, numbers bigint[], errors bytea[], history_entries bytea[], results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[], hook_numbers bigint[], hook_strings bytea[], OUT seqs bigint[], OUT nonces bigint[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE

    base int;
    series_seqs bigint[];
    series_delays bigint[];
    series_errors bytea[];
    series_entries bytea[];
    series_results bytea[];
    job_nonce bigint;
    op bigint;
    accepted bigint[];

    accepted_positions int[];
    requeued bigint[];
BEGIN
    FOR i IN 1 .. cardinality(errors) LOOP
        base := (i - 1) * 18 + 1;
        series_seqs := series_seqs || numbers[base + 0];
        series_delays := series_delays || numbers[base + 4];
        series_errors := series_errors || errors[i];
        series_entries := series_entries || history_entries[i];
        series_results := series_results || results[i];
        CONTINUE WHEN numbers[base + 17] = 0;

        job_nonce := numbers[base + 1];
        op := numbers[base + 2];
        IF op IN (5, 4, 6) THEN

            accepted := CASE WHEN "jobqueue".jobqueue_update_reserved_job(
                worker_key, now_ms, series_seqs[1], job_nonce, op, results[i]) THEN series_seqs END;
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
                new_rank => numbers[base + 16],
                new_header => new_headers[i],
                new_body => new_bodies[i],
                new_group => group_names[i], delays_ms => series_delays, errors => series_errors,
                history_entries => series_entries, results => series_results);
        END IF;

        IF accepted IS NOT NULL THEN
            IF hook_numbers IS NOT NULL THEN

                accepted_positions := accepted_positions || ARRAY(
                    SELECT i - cardinality(series_seqs) + array_position(series_seqs, a)
                    FROM unnest(accepted) a);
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
        series_entries := NULL;
        series_results := NULL;
    END LOOP;
    IF accepted_positions IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_push_failure_hooks(accepted_positions, hook_numbers, hook_strings);
    END IF;

    IF requeued IS NOT NULL THEN
        PERFORM "jobqueue".jobqueue_advance_scan_epoch(ARRAY(
            SELECT j.queue FROM "jobqueue".jobqueue_job j WHERE j.seq = ANY (requeued) AND NOT j.rescued));
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_settle_series(worker_key integer, now_ms bigint, seqs bigint[], job_nonce bigint, op bigint, keep_ms bigint DEFAULT 0, drop_body boolean DEFAULT false, history_entries bytea[] DEFAULT NULL::bytea[], results bytea[] DEFAULT NULL::bytea[], errors bytea[] DEFAULT NULL::bytea[], dead_reason bigint DEFAULT NULL::bigint, delays_ms bigint[] DEFAULT NULL::bigint[], new_failures bigint DEFAULT NULL::bigint, new_crashes bigint DEFAULT NULL::bigint, new_releases bigint DEFAULT NULL::bigint, new_stalls bigint DEFAULT NULL::bigint, new_snoozes bigint DEFAULT NULL::bigint, new_suspensions bigint DEFAULT NULL::bigint, new_snoozed_since bigint DEFAULT NULL::bigint, new_snoozed_for bigint DEFAULT NULL::bigint, new_group bytea DEFAULT NULL::bytea, awaits boolean DEFAULT false, new_header bytea DEFAULT NULL::bytea, new_body bytea DEFAULT NULL::bytea, new_rank bigint DEFAULT NULL::bigint) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE

    adds_detail boolean := num_nonnulls(history_entries[1], errors[1], results[1]) > 0;
    queue_name text;
    accepted bigint[];

    changed record;
BEGIN

    WITH deleted AS (
        DELETE FROM "jobqueue".jobqueue_reserved r
        WHERE r.seq = ANY (seqs) AND r.nonce = job_nonce AND r.worker + 0 = worker_key
        RETURNING r.seq, r.queue)
    SELECT array_agg(d.seq), min(d.queue) INTO accepted, queue_name FROM deleted d;
    IF accepted IS NULL THEN
        RETURN NULL;
    ELSIF cardinality(accepted) < cardinality(seqs) THEN

        accepted := ARRAY(SELECT a FROM unnest(accepted) a ORDER BY array_position(seqs, a));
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
        WITH updated AS (
            UPDATE "jobqueue".jobqueue_job j SET
                state = 3, keep_until = now_ms + keep_ms, cancel = NULL, rescued = false,
                admission = 0, body = CASE WHEN drop_body THEN '' ELSE j.body END,
                fence = "jobqueue".jobqueue_increment(j.fence), deliveries = "jobqueue".jobqueue_increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs) RETURNING j.seq, j.id, j.successor, j.has_attachments)
        SELECT array_agg(u.seq) AS seqs, array_agg(u.id) AS ids,
            array_agg(u.successor) FILTER (WHERE u.successor IS NOT NULL) AS successors,
            array_agg(u.seq) FILTER (WHERE u.has_attachments) AS with_attachments
        INTO changed FROM updated u;
        IF drop_body AND changed.with_attachments IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_delete_attachments(queue_name, s) FROM unnest(changed.with_attachments) s;
        END IF;

    WHEN 3 THEN
        PERFORM "jobqueue".jobqueue_journal_changes(seqs, 2, dead_reason);
        WITH updated AS (
            UPDATE "jobqueue".jobqueue_job j SET
                state = 4, died_at = now_ms, cancel = NULL, rescued = false, admission = 0,

                reason = CASE WHEN j.cancel > 0 THEN 11 ELSE dead_reason END,
                keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
                failures = new_failures, crashes = new_crashes, releases = new_releases,
                stalls = new_stalls, snoozes = new_snoozes, suspensions = new_suspensions,
                snoozed_since = new_snoozed_since, snoozed_for = new_snoozed_for,
                fence = "jobqueue".jobqueue_increment(j.fence), deliveries = "jobqueue".jobqueue_increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs) RETURNING j.seq, j.id, j.successor, j.reason)
        SELECT array_agg(u.seq) AS seqs, array_agg(u.id) AS ids,
            array_agg(u.successor) FILTER (WHERE u.successor IS NOT NULL) AS successors,
            count(*) FILTER (WHERE u.reason = 11) AS cancelled
        INTO changed FROM updated u;

        IF changed.cancelled > 0 THEN
            PERFORM "jobqueue".jobqueue_free_capacity(queue_name, changed.cancelled);
        END IF;

    WHEN 1 THEN

        IF new_body IS NOT NULL THEN
            IF new_group IS NOT NULL THEN
                PERFORM "jobqueue".jobqueue_journal_changes(seqs, 0);
            END IF;
            UPDATE "jobqueue".jobqueue_job j SET
                header = new_header, body = new_body, rank = new_rank,
                admission = CASE WHEN new_group IS NULL THEN j.admission ELSE 0 END,
                group_name = coalesce(new_group, j.group_name)
            WHERE j.seq = ANY (seqs);
        END IF;

        PERFORM "jobqueue".jobqueue_journal_changes(seqs, 0, kept_flags => 2);

        WITH updated AS (
            UPDATE "jobqueue".jobqueue_job j SET

                available_at = now_ms + CASE
                    WHEN j.cancel IS NOT NULL OR (awaits AND j.awaited IS NULL) THEN 0
                    ELSE greatest(delays_ms[array_position(seqs, j.seq)], 0) END,
                awaited = CASE WHEN awaits THEN j.awaited END,
                failures = new_failures, crashes = new_crashes, releases = new_releases,
                stalls = new_stalls, snoozes = new_snoozes, suspensions = new_suspensions,
                snoozed_since = new_snoozed_since, snoozed_for = new_snoozed_for, rescued = false,

                admission = j.admission & 2, rank = j.rank | 1,
                fence = "jobqueue".jobqueue_increment(j.fence), deliveries = "jobqueue".jobqueue_increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs)
            RETURNING j.rank, j.available_at, j.seq, coalesce(length(j.body), 0) AS size,
                j.group_name IS NOT NULL AS has_group, j.available_at > now_ms AS is_delayed
        ), ready_entries AS (
            INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
            SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
            WHERE NOT u.is_delayed AND NOT u.has_group ON CONFLICT DO NOTHING
        ), delayed_entries AS (
            INSERT INTO "jobqueue".jobqueue_delayed (queue, rank, due, seq, size, has_group)
            SELECT queue_name, u.rank, u.available_at, u.seq, u.size, u.has_group FROM updated u
            WHERE u.is_delayed ON CONFLICT DO NOTHING
        )
        SELECT array_agg(u.seq) AS seqs, count(*) FILTER (WHERE NOT u.is_delayed) AS due_count,
            min(u.available_at) FILTER (WHERE u.is_delayed) AS next_due,
            array_agg(u.seq) FILTER (WHERE u.has_group AND NOT u.is_delayed) AS to_block
        INTO changed FROM updated u;
        IF changed.to_block IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_block_jobs(changed.to_block);
        END IF;

        IF changed.due_count > 0 THEN
            PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms, changed.due_count);
        END IF;
        IF changed.next_due IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_notify_queue(queue_name, changed.next_due, now_ms);
        END IF;

    WHEN 2 THEN

        WITH updated AS (
            UPDATE "jobqueue".jobqueue_job j SET
                fence = "jobqueue".jobqueue_increment(j.fence), deliveries = "jobqueue".jobqueue_increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs)
            RETURNING j.rank, j.available_at, j.seq, coalesce(length(j.body), 0) AS size, j.rescued
        ), ready_entries AS (
            INSERT INTO "jobqueue".jobqueue_ready (queue, rank, available_at, seq, size)
            SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
            WHERE NOT u.rescued ON CONFLICT DO NOTHING
        ), rescued_entries AS (
            INSERT INTO "jobqueue".jobqueue_rescued (queue, rank, available_at, seq, size)
            SELECT queue_name, u.rank, u.available_at, u.seq, u.size FROM updated u
            WHERE u.rescued ON CONFLICT DO NOTHING
        )
        SELECT array_agg(u.seq) AS seqs, bool_or(u.rescued) AS any_rescued
        INTO changed FROM updated u;

        PERFORM "jobqueue".jobqueue_notify_queue(queue_name, now_ms, now_ms,
            job_count => CASE WHEN NOT changed.any_rescued THEN cardinality(seqs) END);

    WHEN 7 THEN

        IF new_group IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_journal_changes(seqs, 0);
        END IF;
        WITH updated AS (
            UPDATE "jobqueue".jobqueue_job j SET
                admission = CASE WHEN new_group IS NULL THEN j.admission ELSE 0 END,
                group_name = coalesce(new_group, j.group_name), rescued = false, rank = j.rank | 1,
                fence = "jobqueue".jobqueue_increment(j.fence), deliveries = "jobqueue".jobqueue_increment(j.deliveries),
                has_detail = j.has_detail OR adds_detail
            WHERE j.seq = ANY (seqs) RETURNING j.seq)
        SELECT array_agg(u.seq) AS seqs INTO changed FROM updated u;
        PERFORM "jobqueue".jobqueue_block_jobs(seqs);
    END CASE;

    IF adds_detail THEN
        PERFORM "jobqueue".jobqueue_append_history(seqs, history_entries, errors, results);

        IF cardinality(changed.seqs) IS DISTINCT FROM cardinality(seqs) THEN
            DELETE FROM "jobqueue".jobqueue_job_detail d
            WHERE d.seq = ANY (seqs) AND d.seq <> ALL (coalesce(changed.seqs, '{}'));
        END IF;
    END IF;

    IF op IN (0, 3) THEN
        PERFORM "jobqueue".jobqueue_notify_jobs_ended(changed.ids, now_ms);
        IF changed.successors IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_promote_successors(seqs, changed.successors, now_ms);
        END IF;
    END IF;
    RETURN changed.seqs;
END $$;

CREATE FUNCTION jobqueue.jobqueue_shrink_blocked_gaps(state jobqueue.jobqueue_coordinator) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    arrival record;
BEGIN
    IF NOT EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_gap x WHERE x.queue = state.queue) THEN
        RETURN;
    END IF;
    FOR arrival IN
        SELECT a.* FROM "jobqueue".jobqueue_earliest_arrivals(state.queue, state.floor_txid, state.pending_txids) a
        WHERE a.is_incomplete OR a.available_at <= (
            SELECT x.available_at FROM "jobqueue".jobqueue_blocked_gap x
            WHERE x.queue = state.queue AND x.group_name = a.group_name)
    LOOP
        IF arrival.is_incomplete THEN
            DELETE FROM "jobqueue".jobqueue_blocked_gap x WHERE x.queue = state.queue;
            RETURN;
        END IF;
        UPDATE "jobqueue".jobqueue_blocked_gap x SET available_at = arrival.available_at, seq = 0
        WHERE x.queue = state.queue AND x.group_name = arrival.group_name;
    END LOOP;
END $$;

CREATE FUNCTION jobqueue.jobqueue_shrink_key_gaps(state jobqueue.jobqueue_coordinator, keys bytea[], new_values bytea[]) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT least(g.gap_end, (
            SELECT u.key FROM unnest(keys, new_values) u(key, value)
            WHERE u.value IS NOT NULL AND u.key >= g.gap_start ORDER BY u.key LIMIT 1))
        FROM unnest(state.gap_starts, state.gap_ends) g(gap_start, gap_end));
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
        PERFORM "jobqueue".jobqueue_recount_blocked(queue_name, g) FROM unnest(state.recount_groups) g GROUP BY g;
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
    DELETE FROM "jobqueue".jobqueue_activity a WHERE a.ctid = ANY (ARRAY(
        SELECT x.ctid FROM "jobqueue".jobqueue_activity x WHERE x.kind = of_kind AND x.at < since
        ORDER BY x.at LIMIT max_expired FOR UPDATE SKIP LOCKED));

    DELETE FROM "jobqueue".jobqueue_activity a WHERE a.ctid = ANY (ARRAY(
        SELECT x.ctid FROM "jobqueue".jobqueue_activity x WHERE x.ctid = ANY (ARRAY(
            SELECT w.id FROM (
                SELECT e.ctid AS id,
                    sum(e.weight) OVER (ORDER BY e.at DESC, e.label DESC) - e.weight
                        AS newer_weight
                FROM "jobqueue".jobqueue_activity e WHERE e.kind = of_kind AND e.queue = queue_name) w
            WHERE w.newer_weight >= max_weight))
        FOR UPDATE SKIP LOCKED));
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
        SELECT u.i, j.seq, j.unique_key, j.available_at, CASE
            WHEN only_plain AND (j.journaled OR j.has_attachments) THEN -23
            WHEN action = 1 THEN 0
            WHEN j.keep_until <= now_ms THEN -14
            WHEN j.state = 0 AND "jobqueue".jobqueue_is_successor(j.predecessor) THEN -11
            WHEN j.state = 0 AND j.awaited IS NOT NULL THEN -1
            WHEN j.state = 4 AND "jobqueue".jobqueue_key_has_owner(j.queue, j.unique_key) THEN -11
            ELSE 0 END AS result
        FROM unnest(seqs) WITH ORDINALITY u(seq, i),
            LATERAL (SELECT * FROM "jobqueue".jobqueue_job x WHERE x.seq = u.seq OFFSET 0) j
        WHERE states & (1 << CASE WHEN j.state <> 0 THEN j.state WHEN "jobqueue".jobqueue_is_successor(j.predecessor) OR j.available_at > now_ms AND (SELECT true FROM "jobqueue".jobqueue_delayed e WHERE NOT e.is_successor AND e.due = j.available_at AND e.seq = j.seq) THEN 1 WHEN j.group_name IS NOT NULL AND EXISTS (SELECT FROM "jobqueue".jobqueue_blocked_entry(j.queue, j.group_name, j.rank, j.available_at, j.seq) OFFSET 0) THEN 5 ELSE 0 END) <> 0 AND coalesce(j.fence, 0) <= fences[u.i]
    LOOP
        results[job.i] := job.result;
        CONTINUE WHEN job.result <> 0 OR dry_run;

        IF action = 1 THEN
            to_delete := to_delete || job.seq;
        ELSIF action = 2 THEN
            IF new_body IS NOT NULL THEN
                UPDATE "jobqueue".jobqueue_delayed d SET size = length(new_body)
                WHERE NOT d.is_successor AND d.due = job.available_at AND d.seq = job.seq;
                IF NOT FOUND THEN -- It has just become due, and a worker may have the old payload.
                    results[job.i] := -12;
                    CONTINUE;
                END IF;
                PERFORM "jobqueue".jobqueue_edit_job(job.seq, new_header, new_body, history_entry);
            END IF;
            PERFORM "jobqueue".jobqueue_end_delay(job.seq, job.available_at, now_ms);
        ELSIF job.unique_key IS NULL AND new_body IS NULL THEN

            PERFORM "jobqueue".jobqueue_retry_dead(job.seq, now_ms, fresh);
        ELSE
            BEGIN
                PERFORM "jobqueue".jobqueue_edit_job(job.seq, new_header, new_body, history_entry);
                PERFORM "jobqueue".jobqueue_retry_dead(job.seq, now_ms, fresh);
            EXCEPTION WHEN unique_violation THEN

                results[job.i] := -11;
            END;
        END IF;
    END LOOP;

    not_deleted := "jobqueue".jobqueue_delete_unreserved(to_delete);
    not_deleted := "jobqueue".jobqueue_delete_unreserved(not_deleted);
    RETURN QUERY SELECT CASE WHEN u.seq = ANY (not_deleted) THEN -12 ELSE u.result END
    FROM unnest(seqs, results) u(seq, result);

    IF NOT dry_run THEN
        PERFORM "jobqueue".jobqueue_await_standbys();
    END IF;
END $$;

CREATE FUNCTION jobqueue.jobqueue_update_reserved_job(worker_key integer, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint, progress bytea) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    successor_seq bigint;
BEGIN
    PERFORM FROM "jobqueue".jobqueue_reserved r
    WHERE r.seq = job_seq AND r.nonce = job_nonce AND r.worker + 0 = worker_key FOR UPDATE;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    CASE op
    WHEN 5 THEN
        INSERT INTO "jobqueue".jobqueue_job_detail (seq, history, result) VALUES (job_seq, '{}', progress)
        ON CONFLICT (seq) DO UPDATE SET result = excluded.result;
        UPDATE "jobqueue".jobqueue_job j SET has_detail = true WHERE j.seq = job_seq AND NOT j.has_detail;

    WHEN 4 THEN

        UPDATE "jobqueue".jobqueue_job j SET predecessor = 0
        WHERE j.seq = job_seq AND j.predecessor IS NULL RETURNING j.successor INTO successor_seq;
        IF successor_seq IS NOT NULL THEN
            PERFORM "jobqueue".jobqueue_promote_successors(ARRAY[job_seq], ARRAY[successor_seq], now_ms);
        END IF;

    WHEN 6 THEN

        IF "jobqueue".jobqueue_journal_changes(ARRAY[job_seq], 0,
            kept_flags => ~0, added_flags => 8)
        THEN
            UPDATE "jobqueue".jobqueue_job j SET admission = j.admission | 8 WHERE j.seq = job_seq;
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
    RETURN QUERY SELECT j.id, r.queue, r.seq, r.nonce, false, j.cancel
    FROM "jobqueue".jobqueue_reserved r, LATERAL (SELECT * FROM "jobqueue".jobqueue_job x WHERE x.seq = r.seq OFFSET 0) j
    WHERE r.worker = (SELECT w.key FROM "jobqueue".jobqueue_worker w WHERE w.id = worker_id)

    ORDER BY r.seq + 0;
END $$;

CREATE FUNCTION jobqueue.jobqueue_write_keys_and_journal(queue_name text, keys bytea[], new_values bytea[], entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF keys <> '{}' THEN
        WITH deleted AS (
            DELETE FROM "jobqueue".jobqueue_kv k WHERE k.ctid = ANY (ARRAY(
                SELECT (SELECT x.ctid FROM "jobqueue".jobqueue_kv x WHERE x.queue = queue_name AND x.key = u.key)
                FROM unnest(keys, new_values) u(key, value) WHERE u.value IS NULL)))
        INSERT INTO "jobqueue".jobqueue_kv (queue, key, value)
        SELECT queue_name, u.key, u.value FROM unnest(keys, new_values) u(key, value)
        WHERE u.value IS NOT NULL
        ON CONFLICT (queue, key) DO UPDATE SET value = excluded.value;
    END IF;
    IF entry_seqs <> '{}' THEN
        DELETE FROM "jobqueue".jobqueue_journal e WHERE e.ctid = ANY (ARRAY(
            SELECT (SELECT x.ctid FROM "jobqueue".jobqueue_journal x
                WHERE x.queue = queue_name AND x.is_arrival = (u.kind = 0)
                    AND x.txid = u.txid AND x.seq = u.seq)
            FROM unnest(entry_kinds, entry_txids, entry_seqs) u(kind, txid, seq)));
    END IF;
    IF messages <> '{}' THEN
        INSERT INTO "jobqueue".jobqueue_journal (queue, kind, data)
        SELECT queue_name, 3, m FROM unnest(messages) m;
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
            WHEN (w.key IS NOT NULL) THEN 'reserved'::text
            WHEN (d.is_successor OR (d.due > t.now_ms)) THEN 'delayed'::text
            WHEN ((j.group_name IS NOT NULL) AND (((j.admission)::integer & 1) = 0) AND (d.seq IS NULL)) THEN 'blocked'::text
            ELSE 'ready'::text
        END AS state,
    w.id AS reserved_by,
    to_timestamp((((w.lease_expires_at)::numeric / 1000.0))::double precision) AS reserved_until,
    (9 - (j.rank / 2)) AS priority,
    j.version,
    ((jobqueue.jobqueue_increment(j.failures) + jobqueue.jobqueue_increment(j.crashes)) - 1) AS attempt,
    (jobqueue.jobqueue_increment(j.deliveries) - ((r.seq IS NULL))::integer) AS deliveries,
    COALESCE(j.failures, (0)::bigint) AS failures,
    COALESCE(j.crashes, (0)::bigint) AS crashes,
    COALESCE(j.releases, (0)::bigint) AS releases,
    COALESCE(j.stalls, (0)::bigint) AS stalls,
    (jobqueue.jobqueue_increment(j.fence) - ((r.seq IS NULL))::integer) AS fence,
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
     CROSS JOIN jobqueue.jobqueue_now_ms() t(now_ms))
     LEFT JOIN jobqueue.jobqueue_reserved r ON ((r.seq = j.seq)))
     LEFT JOIN jobqueue.jobqueue_worker w ON (((w.key = r.worker) AND (w.lease_expires_at > t.now_ms))))
     LEFT JOIN jobqueue.jobqueue_delayed d ON (((d.is_successor = jobqueue.jobqueue_is_successor(j.predecessor)) AND (d.due = j.available_at) AND (d.seq = j.seq))))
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
    version integer DEFAULT 7 NOT NULL,
    compatible_version integer DEFAULT 7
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
3	1433117400000	1	39227	2540000	13	8	0	default	\\x00	\\x
3	1433117400000	1	2	0	0	0	0	default	\\x01	\\x
3	1433117400000	1	0	10	1	1	0	default	\\x02	\\x
3	1433117400000	1	1	1	1	0	0	default	\\x03	\\x
3	1433117400000	1	0	0	0	1	0	default	\\x08	\\x
3	1433117400000	1	0	2	1	0	0	default	\\x09	\\x
3	1433117400000	1	1	7	3	0	0	default	\\x0a	\\x
3	1433117400000	1	629	97000	2	2	0	limited	\\x00	\\x
3	1433117400000	1	0	2	0	0	0	limited	\\x02	\\x
3	1433117400000	1	0	0	0	2	0	limited	\\x09	\\x
0	1433117400562	10	8	1367	0	0	0	default	\\xd6e3f5256bdb6b	\\x010001000000deb8d0e3da29c8bad0e3da29d601930301009303ac92020804646f6e65046e6f746500000fde0001d90130d907747261636b6564196578616d706c653a353732323a316238376137353133326562010001000000ecb8d0e3da29d5bad0e3da29dd01d9020080b89929d902ac9202050a6964656d706f74656e74046e6f746500000cde0001d90130d9046f6e6365196578616d706c653a353732323a31623837613735313332656201000100000090b9d0e3da2985bbd0e3da29f401f6010000f601ac9202082430313464616337342d316337662d373361312d386236342d643935373339313365303230046e6f746539016d81a16692d929666c6f777e30313464616337342d316337662d373361312d386236342d643935373339313365303166a764656661756c74000fde0001d90130d907636861696e2030196578616d706c653a353732323a31623837613735313332656201000100000099b9d0e3da2998bbd0e3da29fc01a8020000a802ac9202082430313464616337342d316339342d373239622d383534352d643935373939613262393664046e6f746539016d81a16692d929666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663a764656661756c74000fde0001d90130d90762617463682030196578616d706c653a353732323a316238376137353133326562010001000000abb9d0e3da29a6bbd0e3da29f801c5010000c501ac92020b2430313464616337342d316361392d373065612d623261342d643935376364663038383466046e6f74653e016d81a16693d929666c6f777e30313464616337342d316361392d373065612d623261342d643935376364663038383465a764656661756c74a46c6566740012de0001d90130d90a6772617068206c656674196578616d706c653a353732323a316238376137353133326562010001000000a5bbd0e3da29bbbbd0e3da2915af010000af01ac92020f2430313464616337342d316339342d373239622d383534352d6439353739396132623935650863616c6c6261636b39016d81a16692d929666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663a764656661756c740016de0001d90130d90e6361746368206f66206261746368196578616d706c653a353732323a316238376137353133326562010001000000b2bbd0e3da29c2bbd0e3da290f900200009002ac92020c2430313464616337342d316461652d373564312d613565392d643935376132336537643934046e6f746539016d81a16692d929666c6f777e30313464616337342d316461652d373564312d613565392d643935376132336537643933a764656661756c740013de0001d90130d90b6669727374206368696c64196578616d706c653a353732323a316238376137353133326562010001000000e2bbd0e3da29f2bbd0e3da290eb0020000b002ac92020f2430313464616337342d316464662d373063382d396435342d643935376431613838363033046e6f746539016d81a16692d929666c6f777e30313464616337342d316464662d373063382d396435342d643935376431613838363032a764656661756c740016de0001d90130d90e66696e6973686564206368696c64196578616d706c653a353732323a316238376137353133326562
0	1433117400580	2	2	318	0	0	0	limited	\\xf414a0dfb166b2	\\x010001000000c0b9d0e3da29fcbbd0e3da292dd8020000d802ac92020a09726571756573742d31046e6f746500056170693a3111de0001d90130d909726571756573742031196578616d706c653a353732323a316238376137353133326562010001000000c3b9d0e3da2984bcd0e3da29349d0200009d02ac92020a09726571756573742d32046e6f746500056170693a3111de0001d90130d909726571756573742032196578616d706c653a353732323a316238376137353133326562
1	1433117400000	1	0	0	1	2363	2363	default	\\x617070726f76616c	\\x
1	1433117400000	1	1	0	1	175	175	default	\\x63616c6c6261636b	\\x
1	1433117400000	1	0	2	2	1016	566	default	\\x6661696c5f6669727374	\\x
1	1433117400000	1	7	0	7	2063	403	default	\\x6e6f7465	\\x
1	1433117400000	1	0	0	3	32000	16667	default	\\x6f72646572	\\x
1	1433117400000	1	0	0	1	1610	1610	default	\\x72656d696e646572	\\x
1	1433117400000	1	2	0	2	629	344	limited	\\x6e6f7465	\\x
4	1433117400000	1	1	1013	0	0	35116	default	\\x617070726f76616c	\\x
4	1433117400000	1	1	175	0	0	35116	default	\\x63616c6c6261636b	\\x
4	1433117400000	1	2	1016	0	0	35116	default	\\x6661696c5f6669727374	\\x
4	1433117400000	1	7	2063	0	0	35116	default	\\x6e6f7465	\\x
4	1433117400000	1	3	6401	0	0	35116	default	\\x6f72646572	\\x
4	1433117400000	1	1	789	0	0	35116	default	\\x72656d696e646572	\\x
4	1433117400000	1	2	629	0	0	35116	limited	\\x6e6f7465	\\x
5	1433116800000	1	8	1367	0	0	85799608	default	\\x	\\x38
5	1433116800000	1	2	318	0	0	85799428	limited	\\x	\\x38
6	1433117400000	1	0	2	2	1016	1433117400480	default	\\x6661696c5f6669727374	\\x30313464616337342d316339342d373239622d383534352d6439353739396132623936650056616c75654572726f72
3	1433117400000	1	6988	51000	1	0	0	php	\\x00	\\x
3	1433117400000	1	0	0	0	1	0	php	\\x02	\\x
3	1433117400000	1	1	0	0	0	0	php	\\x03	\\x
3	1433117400000	1	0	1	0	0	0	php	\\x08	\\x
3	1433117400000	1	0	0	0	1	0	php	\\x09	\\x
1	1433117400000	1	0	0	2	6988	4987	php	\\x696e766f696365	\\x
4	1433117400000	1	2	1219	0	0	35116	php	\\x696e766f696365	\\x
\.

COPY jobqueue.jobqueue_attachment (seq, queue, key, value) FROM stdin;
4	default	\\x676561726c79000000000000000000	\\x040100000000000000000000014dac741c7a0000000000000000000000000000000000000000000000001681a473656e74af6265666f7265207468652077616974ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000011cecba788e8d43fc
4	default	\\x612a000000000000000000	\\x31
5	default	\\x612a000000000000000000	\\x31
5	default	\\x736472616674000000000000000000	\\x000100000000001000000000014dac741d770000014dac741d770000000000000000000000000000000008c406ff6472616674ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001c7fbb3355ed26def
5	default	\\x73766f7465000000000000000000	\\x020100000000001000010000014dac741d770000014dac741d770000000000000000000000000000000004a3416461ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000011a774d90e9bfd9c5
5	default	\\x67766f7465000000000000000000	\\x75736564
5	default	\\x73766f7465000000000000000001	\\x020400000000001000020000014dac741d7800000000000000000000014db19a797800ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001696421e341fbf909
6	default	\\x7373656e64000000000000000000	\\x000100000000001000000000014dac741d7f0000014dac741d7f000000000000000000000000000000000ad7ffbc1d78803a7b8372ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001b3ae4c94892238ba
6	default	\\x737061757365000000000000000000	\\x010400000000001000010000014dac741d7f00000000000000000000014dad4fd77f00ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff000000000000000000000000000000000165eaaf38b51e7ff6
4	default	\\x7363617264000000000000000000	\\x000200000000001000000000014dac741d630000014dac741d66000000000000000000ffffffffffffffff0000000000000015666978747572655f6170702e4465636c696e65640000000000000000096e6f2066756e647300ffffffffffffffffffffffffffffffff00000000000000000000000000000001000000000000003a7374657020226361726422206174202f6d6e742f74657374732f636f6d7061746962696c6974792f666978747572655f6170702e70793a39340000000000000000c754726163656261636b20286d6f737420726563656e742063616c6c206c617374293a0a202046696c6520222f6d6e742f74657374732f636f6d7061746962696c6974792f666978747572655f6170702e7079222c206c696e652039342c20696e206465636c696e650a202020207261697365204465636c696e6564287265636f7264282273746570206f66206f726465723a2063617264222c20226e6f2066756e64732229290a666978747572655f6170702e4465636c696e65643a206e6f2066756e64730a00000000000000000001c0013fcac2b60fc035d4
4	default	\\x736974656d000000000000000000	\\x000100000000002000010000014dac741dac0000014dac741dad000000000000000000000000000000000101ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001063de71e72c4c48b
4	default	\\x736974656d000000000000000001	\\x000100000000002000020000014dac741dad0000014dac741dad000000000000000000000000000000000102ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001e27084278bce2f72
4	default	\\x736669727374000000000000000000	\\x030100000000002000030000014dac741dae0000014dac741dde000000000000000000000000000000000fdc0001ab4649525354204348494c44ffffffffffffffffffffffffffffffff000000000000002a666c6f777e30313464616337342d316461652d373564312d613565392d643935376132336537643933000000000000000067000000000000000100000000811c9dc500000000000000000100ffffffffffffffff000000000000002530313464616337342d316461652d373564312d613565392d64393537613233653764393400ffffffffffffffffffffffffffffffff000000000000000c000000000000000000000000000000000161c753c7eb2e9a48
4	default	\\x7372657374000000000000000000	\\x030400000000003000040000014dac741ddf00000000000000000000000000000000000000000000000005dc0002c0c0ffffffffffffffffffffffffffffffff000000000000002a666c6f777e30313464616337342d316464662d373063382d396435342d6439353764316138383630320000000000000000b6000000000000000200000000811c9dc500000000000000000000ffffffffffffffff000000000000002530313464616337342d316464662d373063382d396435342d64393537643161383836303300ffffffffffffffffffffffffffffffff00000000000000010000ffffffffffffffff000000000000002530313464616337342d316464662d373063382d396435342d62666532643161383836303400ffffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000001a96837b7c49ea384
4	default	\\x6d666c6f777e30313464616337342d316464662d373063382d396435342d643935376431613838363032000000000000000000	\\x
23	php	\\x736e756d626572000000000000000000	\\x000100000000001000000000014dac741ecd0000014dac741ecd000000000000000000000000000000000981a66e756d6265722affffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000018f4f115cee8ce832
23	php	\\x736d61696c000000000000000000	\\x000200000000001000010000014dac741ecf0000014dac741ed0000000000000000000ffffffffffffffff000000000000001152756e74696d65457863657074696f6e0000000000000000136275737920696e2064656c6976657279203100ffffffffffffffffffffffffffffffff00000000000000000000000000000001000000000000003b7374657020226d61696c22206174202f6d6e742f74657374732f636f6d7061746962696c6974792f666978747572655f6170702e7068703a33370000000000000000e02330205b696e7465726e616c2066756e6374696f6e5d3a207b636c6f737572657d28290a2331202f6d6e742f74657374732f636f6d7061746962696c6974792f666978747572655f6170702e706870283337293a204a6f6251756575655c4a6f622d3e7374657028290a2332205b696e7465726e616c2066756e6374696f6e5d3a207b636c6f737572657d28290a2333202f6d6e742f74657374732f636f6d7061746962696c6974792f666978747572655f6170702e706870283437293a204a6f6251756575655c576f726b65722d3e72756e28290a2334207b6d61696e7d0000000000000000000100016fcbe081b786d67b
23	php	\\x737061757365000000000000000000	\\x010400000000002000020000014dac741edc00000000000000000000014dacab0d5c00ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001c5812708ac974b43
44	crashed	\\x73726f7773000000000000000000	\\x000000000000001000000000014dac741fd400000000000000000000000000000000000000000000000002ccc8ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff0000000000000000000000000000000001000000000000000001c92ae3cd5a238100
\.

COPY jobqueue.jobqueue_blocked (available_at, seq, place, queue, group_name) FROM stdin;
1433117400260	15	19	limited	\\x6170693a31
1433117401002	41	19	limited	\\x6163636f756e743a37
1433117401003	42	19	limited	\\x6163636f756e743a37
\.

COPY jobqueue.jobqueue_blocked_gap (available_at, seq, expires_at, place, queue, group_name) FROM stdin;
1433117400256	13	1433118000523	19	limited	\\x6170693a31
1433117401000	40	1433118001026	19	limited	\\x6163636f756e743a37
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
8	781	0	0	0	\N	781	0	,index	{}	\N	\N	\N
12	866	0	0	1433120400000	\N	866	0	periodic	{}	\N	\N	\N
8	883	0	0	0	\N	883	0	later	{}	\N	{"\\\\x6f"}	{"\\\\x70"}
36	891	0	0	1433117460497	\N	891	0	default	{}	\N	{"\\\\x6f","\\\\x72"}	{"\\\\x6f6c61746572000000000000000001","\\\\x73"}
18	956	0	0	1433131800576	\N	956	10	limited	{}	\N	{"\\\\x72"}	{"\\\\x73"}
\.

COPY jobqueue.jobqueue_delayed (due, seq, size, rank, queue, has_group, is_successor) FROM stdin;
1433203800441	5	1	19	default	f	f
1433131800448	6	1	19	default	f	f
1748736600557	4	1	19	default	f	f
1433121000798	23	1	19	php	f	f
1433131800850	29	8	19	default	f	f
1433131800993	39	12	19	crashed	f	f
1433117401039	46	10	19	crashed	f	t
\.

COPY jobqueue.jobqueue_job (seq, available_at, enqueued_at, version, rank, state, reason, rescued, has_detail, has_attachments, tracked, admission, journaled, deadline_base, deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, suspensions, fence, died_at, dedup_ms, keep_until, predecessor, successor, cancel, queue, id, name, unique_key, group_name, awaited, header, body) FROM stdin;
10	1433117400231	1433117400231	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-1c94-729b-8545-bfe299a2b96f	note	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663a764656661756c74	\\xa762617463682032
12	1433117400245	1433117400245	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-1ca9-70ea-b2a4-bfe2cdf08850	note	\N	\N	\N	\\x016d81a16693d929666c6f777e30313464616337342d316361392d373065612d623261342d643935376364663038383465a764656661756c74a57269676874	\\xab6772617068207269676874
15	1433117400260	1433117400260	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	limited	request-3	note	\N	\\x6170693a31	\N	\N	\\xa9726571756573742033
1	1433117400158	1433117400158	1	19	3	0	f	t	f	t	0	f	\N	1	\N	\N	\N	\N	\N	\N	\N	\N	1	\N	\N	1433121000392	\N	\N	\N	default	done	note	\N	\N	\N	\N	\\xa7747261636b6564
2	1433117400172	1433117400172	1	19	3	0	f	f	f	f	0	f	\N	1	\N	\N	\N	\N	\N	\N	\N	\N	1	\N	86400000	1433203800405	\N	\N	\N	default	idempotent	note	\N	\N	\N	\N	\\x
3	1433117400176	1433117400176	1	19	4	9	f	t	f	f	0	f	\N	1	1	0	0	0	0	0	0	0	1	1433117400408	\N	\N	\N	\N	\N	default	dead	fail_first	\N	\N	\N	\\x016d81a167a6757365723a37	\\xa864656164206a6f62
22	1433117400551	1433117400551	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-1ddf-70c8-9d54-bfe2d1a88604	note	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d316464662d373063382d396435342d643935376431613838363032a764656661756c74	\\xad77616974696e67206368696c64
4	1748736600557	1433117400178	1	19	0	0	f	f	t	f	0	f	\N	3	0	0	0	0	0	0	0	3	3	\N	\N	\N	\N	\N	\N	default	order	order	\N	\N	\\x72666c6f777e30313464616337342d316464662d373063382d396435342d643935376431613838363032000000000000000000	\N	\\xc0
5	1433203800441	1433117400179	1	19	0	0	f	f	t	f	0	f	\N	1	0	0	0	0	0	0	0	1	1	\N	\N	\N	\N	\N	\N	default	approval	approval	\N	\N	\\x67766f7465000000000000000001	\N	\\xc0
6	1433131800448	1433117400180	1	19	0	0	f	f	t	f	0	f	\N	1	0	0	0	0	0	0	0	1	1	\N	\N	\N	\N	\N	\N	default	reminder	reminder	\N	\N	\\x2d	\N	\\xc0
17	1433117400467	1433117400467	1	19	0	0	f	f	f	f	0	t	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	later	014dac74-1c7f-73a1-8b64-bfe23913e021	collect	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d316337662d373361312d386236342d643935373339313365303166a764656661756c74	\\x9100
9	1433117400217	1433117400217	1	19	4	9	f	t	f	f	0	t	\N	1	1	0	0	0	0	0	0	0	1	1433117400480	\N	\N	\N	\N	\N	default	014dac74-1c94-729b-8545-d95799a2b96e	fail_first	\N	\N	\N	\\x016d81a16692d929666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663a764656661756c74	\\xa762617463682031
23	1433121000798	1433117400718	1	19	0	0	f	f	t	f	0	f	\N	2	0	0	0	0	0	0	0	2	2	\N	\N	\N	\N	\N	\N	php	invoice	invoice	\N	\N	\\x2d	\N	\\xc0
24	1433117400814	1433117400814	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	php	php-values	values	\N	\N	\N	\N	\\x89a36e696cc0a8626f6f6c65616e7392c3c2a8696e7465676572739700ffcc80ce00010000d38000000000000000cf7fffffffffffffffcfffffffffffffffffa7646f75626c657395cb3ff0000000000000cb8000000000000000cb3fb999999999999acb7ff0000000000000cb7ff8000000000000a7737472696e677393a0a7c3a920f09f92a5a627225c000d0aa5627974657392c403ff0080c40474657874a5656d707479929080a36d61708207ab696e7465676572206b6579a66e657374656481a46c69737492019102a974696d657374616d70d7ffbc1d78803a7b8372
25	1433117400819	1433117400819	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	python	php-values-for-python	values	\N	\N	\N	\N	\\x89a36e696cc0a8626f6f6c65616e7392c3c2a8696e7465676572739700ffcc80ce00010000d38000000000000000cf7fffffffffffffffcfffffffffffffffffa7646f75626c657395cb3ff0000000000000cb8000000000000000cb3fb999999999999acb7ff0000000000000cb7ff8000000000000a7737472696e677393a0a7c3a920f09f92a5a627225c000d0aa5627974657392c403ff0080c40474657874a5656d707479929080a36d61708207ab696e7465676572206b6579a66e657374656481a46c69737492019102a974696d657374616d70d7ffbc1d78803a7b8372
26	1433117400834	1433117400834	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	ready	note	\N	\N	\N	\\x016d82a16381a57472616365a3616263a167a9757365723a372cc3a9	\\xa57265616479
27	1433117400848	1433117400848	1	1	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	urgent	note	\N	\N	\N	\\x016d83a17407a16fcd7530a16292cd03e8cd07d0	\\xa6757267656e74
28	1433117400849	1433117400849	2	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	version-2	note	\N	\N	\N	\\x016d81a152ce05265c00	\\xa976657273696f6e2032
29	1433131800850	1433117400850	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	delayed	note	\N	\N	\N	\N	\\xa764656c61796564
30	1433117400851	1433117400851	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	expires	note	\N	\N	\N	\\x016d81a158ce0036ee80	\\xa765787069726564
31	1433117400852	1433117400852	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	unique	note	\\x6f6e6c79	\N	\N	\N	\\xa6756e69717565
32	1433117400853	1433117400853	1	19	4	11	f	t	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	1433117400864	\N	\N	\N	\N	\N	default	cancelled	note	\N	\N	\N	\N	\\xa963616e63656c6c6564
33	1433117400873	1433117400873	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	default	014dac74-1f1a-7170-875b-0fac3d7b5f2f	note	\N	\N	\N	\\x	\\x83a26964a963616e63656c6c6564a6726561736f6ea963616e63656c6c6564a464696564cf0000014dac741f1a
34	1433117400883	1433117400883	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	paused	paused	note	\N	\N	\N	\N	\\xa6706175736564
35	1433117400889	1433117400889	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	python	python-values	values	\N	\N	\N	\N	\\x89a36e696cc0a8626f6f6c65616e7392c3c2a8696e7465676572739700ffcc80ce00010000d38000000000000000cf7fffffffffffffffcfffffffffffffffffa7646f75626c657395cb3ff0000000000000cb8000000000000000cb3fb999999999999acb7ff0000000000000cb7ff8000000000000a7737472696e677393a0a7c3a920f09f92a5a627225c000d0aa56279746573c403ff0080a5656d707479929080a36d61708207ab696e7465676572206b6579a66e657374656481a46c69737492019102a974696d657374616d70d7ffbc1d78803a7b8372
36	1433117400890	1433117400890	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	php	python-values-for-php	values	\N	\N	\N	\N	\\x89a36e696cc0a8626f6f6c65616e7392c3c2a8696e7465676572739700ffcc80ce00010000d38000000000000000cf7fffffffffffffffcfffffffffffffffffa7646f75626c657395cb3ff0000000000000cb8000000000000000cb3fb999999999999acb7ff0000000000000cb7ff8000000000000a7737472696e677393a0a7c3a920f09f92a5a627225c000d0aa56279746573c403ff0080a5656d707479929080a36d61708207ab696e7465676572206b6579a66e657374656481a46c69737492019102a974696d657374616d70d7ffbc1d78803a7b8372
37	1433117400891	1433117400891	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	python	typed	typed	\N	\N	\N	\N	\\x83a57072696365a4312e3130a3646179aa323030312d30322d3033a7756e747970656481a674616767656481a82470793a64617465aa323030342d30352d3036
38	1433117400966	1433117400966	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	python	json	values	\N	\N	\N	\N	\\x82a466726f6db074686520636f6d6d616e64206c696e65a56279746573c402ff00
39	1433131800993	1433117400976	1	19	0	0	f	t	f	f	0	f	\N	1	1	0	0	0	0	0	0	0	1	\N	\N	\N	\N	\N	\N	crashed	retried	fail_first	\N	\N	\N	\\x016d81a17405	\\xab72657472696564206a6f62
41	1433117401002	1433117401002	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	limited	entry-2	note	\N	\\x6163636f756e743a37	\N	\N	\\xa7656e7472792032
42	1433117401003	1433117401003	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	limited	entry-3	note	\N	\\x6163636f756e743a37	\N	\N	\\xa7656e7472792033
40	1433117401028	1433117401000	1	18	0	0	f	f	f	f	3	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	limited	entry-1	note	\N	\\x6163636f756e743a37	\N	\N	\\xa7656e7472792031
46	1433117401039	1433117401039	1	19	0	0	f	f	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	43	\N	\N	crashed	successor	note	\\x6b6579	\N	\N	\N	\\xa9737563636573736f72
43	1433117401004	1433117401004	1	19	0	0	f	t	f	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	46	\N	crashed	predecessor	note	\\x6b6579	\N	\N	\N	\\xab7072656465636573736f72
44	1433117401008	1433117401008	1	19	0	0	f	f	t	f	0	f	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	crashed	import	import_rows	\N	\N	\N	\N	\\xc0
\.

COPY jobqueue.jobqueue_job_detail (seq, error, history, result) FROM stdin;
1	\N	{"\\\\x9ad30000014dac741d34d30000014dac741d34db000000196578616d706c653a353732323a316238376137353133326562db00000004646f6e65c0c0c0c2d30000000000000193d3000000000000892c"}	\\x95c0c000c600000008a7545241434b4544c0
3	\\x94db0000000a56616c75654572726f72db0000001172656a65637465642064656164206a6f62c0db0000001e56616c75654572726f723a2072656a65637465642064656164206a6f620a	{"\\\\x9ad30000014dac741d56d30000014dac741d56db000000196578616d706c653a353732323a316238376137353133326562db000000066661696c6564db0000000a56616c75654572726f72db0000001172656a65637465642064656164206a6f62c0c2d30000000000000236d3000000000000892c"}	\N
9	\\x94db0000000a56616c75654572726f72db0000001072656a65637465642062617463682031c0db0000001d56616c75654572726f723a2072656a656374656420626174636820310a	{"\\\\x9ad30000014dac741d9bd30000014dac741d9bdb000000196578616d706c653a353732323a316238376137353133326562db000000066661696c6564db0000000a56616c75654572726f72db0000001072656a65637465642062617463682031c0c2d300000000000001c2d3000000000000892c"}	\N
32	\N	{"\\\\x9ad30000014dac741f1ad30000014dac741f1ac0db0000000773746f70706564c0db0000001b63616e63656c6c6564206265666f72652069742073746172746564c0c2d30000000000000000d30000000000000000"}	\N
39	\\x94db0000000f436f6e6e656374696f6e4572726f72db00000009747279206c61746572c0db0000001b436f6e6e656374696f6e4572726f723a20747279206c617465720a	{"\\\\x9ad30000014dac741f99d30000014dac741f9adb000000196578616d706c653a353732323a316238376137353133326564db000000066661696c6564db0000000f436f6e6e656374696f6e4572726f72db00000009747279206c61746572db0000001b436f6e6e656374696f6e4572726f723a20747279206c617465720ac2d30000000000000000d30000000000000000"}	\N
43	\N	{}	\\x95cb4044000000000000db0000000670616765203400c0c0
\.

COPY jobqueue.jobqueue_journal (txid, seq, job_count, mark, first_available_at, kind, old_admission, new_admission, event, reason, is_arrival, queue, group_name, id, header, data) FROM stdin;
\.

COPY jobqueue.jobqueue_kv (queue, key, value) FROM stdin;
,index	\\x6664656661756c74	\\x
default	\\x4630313464616337342d316337662d373361312d386236342d6439353733393133653031666f0000000000000000	\\xffffffffffffffff00000000000000046e6f7465000000000000000764656661756c740000000000000000ffffffffffffffff0000000000000007636f6c6c65637400000000000000056c6174657200000000000000080000000000000000ffffffffffffffff0000000000000007636f6c6c656374000000000000000764656661756c740000000000000008000000000000000101e2953e1a552d2436
default	\\x4630313464616337342d316337662d373361312d386236342d6439353733393133653031666e0000000000000002	\\x0000000000000000000000000000002430313464616337342d316337662d373361312d386236342d643935373339313365303232000000000000000764656661756c740000000000000007636f6c6c6563740000000000000039016d81a16692d929666c6f777e30313464616337342d316337662d373361312d386236342d643935373339313365303166a764656661756c7400000000000000029101ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000100011bdcaea848c56d45
default	\\x4630313464616337342d316337662d373361312d386236342d6439353733393133653031666e00000000fffffff0	\\xffffffffffffffff000000000000002430313464616337342d316337662d373361312d386236342d643935373339313365303130000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316337662d373361312d386236342d643935373339313365303166a764656661756c74000000000000000ead7468656e206f6620636861696effffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000000000000000000000000010001f3fbf0338ad59952
default	\\x4630313464616337342d316337662d373361312d386236342d6439353733393133653031666e00000000fffffff1	\\xffffffffffffffff000000000000002430313464616337342d316337662d373361312d386236342d643935373339313365303131000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316337662d373361312d386236342d643935373339313365303166a764656661756c74000000000000000fae6361746368206f6620636861696effffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000000000000000000000000010001fb1bee0cf9629a65
default	\\x4630313464616337342d316337662d373361312d386236342d6439353733393133653031666e00000000fffffff2	\\xffffffffffffffff000000000000002430313464616337342d316337662d373361312d386236342d643935373339313365303132000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316337662d373361312d386236342d643935373339313365303166a764656661756c740000000000000011b066696e616c6c79206f6620636861696effffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000000000000000000000000010001a92d55f5a79b9600
default	\\x55666c6f777e30313464616337342d316337662d373361312d386236342d643935373339313365303166	\\x
default	\\x41636861696e	\\x0000000000000029666c6f777e30313464616337342d316337662d373361312d386236342d64393537333931336530316601b2b21e875050baf5
default	\\x4630313464616337342d316339342d373239622d383534352d6439353739396132623936636e00000000fffffff0	\\xffffffffffffffff000000000000002430313464616337342d316339342d373239622d383534352d643935373939613262393564000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663a764656661756c74000000000000000ead7468656e206f66206261746368ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000100018f3dfa2c39a4aee5
default	\\x4630313464616337342d316339342d373239622d383534352d6439353739396132623936636e00000000fffffff2	\\xffffffffffffffff000000000000002430313464616337342d316339342d373239622d383534352d643935373939613262393566000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663a764656661756c740000000000000011b066696e616c6c79206f66206261746368ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000100015d8b6e6dd18ba503
default	\\x55666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663	\\x
default	\\x416261746368	\\x0000000000000029666c6f777e30313464616337342d316339342d373239622d383534352d64393537393961326239366301d4b9dec0d3899b28
default	\\x416772617068	\\x0000000000000029666c6f777e30313464616337342d316361392d373065612d623261342d64393537636466303838346501c83514808172560c
default	\\x66cfcecb9b9e9cc8cbd2ce9cc6cbd2c8cdc69dd2c7cacbcad29bc6cac8c6c69ecd9dc6c99c	\\x0000000000000029666c6f777e30313464616337342d316339342d373239622d383534352d64393537393961326239366300000000000000046e6f746500000000000000056261746368000000000000000e64656661756c740a6c617465720affffffffffffffff000000000000002430313464616337342d316339342d373239622d383534352d643935373939613262393665000000000000000131000000000000000a6661696c5f6669727374000000000000001c56616c75654572726f723a2072656a6563746564206261746368203100000000000000010000000000000000000000000000000100000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000030000000000000000000000000000000300000000000000010000000000000001000000000000000000000000000000010000000000000000000000000000000000000000000000d600000000000000d700000000000000d900000000000000020000014dac741c970000014dac741c9c000000000000000000000000000000000000014dac741dbf0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000194decc86c01b549a
default	\\x4f6c61746572	\\x0000000000000004000000000000000001eb65c7f1c4b70cc8
default	\\x66cfcecb9b9e9cc8cbd2ce9cc899d2c8cc9eced2c79dc9cbd29bc6cac8ccc6cecc9acfce99	\\x0000000000000029666c6f777e30313464616337342d316337662d373361312d386236342d64393537333931336530316600000000000000046e6f74650000000000000005636861696e000000000000000e64656661756c740a6c617465720affffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000000000000000000000000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000030000000000000000000000000000000200000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000d600000000000000d700000000000000d900000000000000000000014dac741c820000000000000000000000000000000000000000000000000000014dac741d8900000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000001d7972fdbb035fc9c
default	\\x4630313464616337342d316337662d373361312d386236342d6439353733393133653031666e0000000000000001	\\x0000000000000010000000000000000200000000000000c901a5aeaa5d98162a0f
later	\\x4964656661756c74	\\x0000000000000004000000000000000001eb65c7f1c4b70cc8
default	\\x4630313464616337342d316361392d373065612d623261342d6439353763646630383834656f0000000000000000	\\x00000000000000046c65667400000000000000046e6f7465000000000000000764656661756c7400000000000000000000000000000005726967687400000000000000046e6f746500000000000000056c61746572000000000000000000000000000000046a6f696e0000000000000007636f6c6c656374000000000000000764656661756c7400000000000000100000000000000000000000000000000101f7aa9fd35aa21c19
default	\\x4630313464616337342d316361392d373065612d623261342d6439353763646630383834656e0000000000000001	\\x0000000000000010000000000000000200000000000000d801a57bae5d97ead742
default	\\x4630313464616337342d316361392d373065612d623261342d6439353763646630383834656e0000000000000002	\\x0000000000000000000000000000002430313464616337342d316361392d373065612d623261342d643935376364663038383531000000000000000764656661756c740000000000000007636f6c6c656374000000000000003e016d81a16693d929666c6f777e30313464616337342d316361392d373065612d623261342d643935376364663038383465a764656661756c74a46a6f696e000000000000000c92a46c656674a57269676874ffffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000000000000000000000000010001182530e02a3c321f
default	\\x4630313464616337342d316361392d373065612d623261342d6439353763646630383834656e00000000fffffff0	\\xffffffffffffffff000000000000002430313464616337342d316361392d373065612d623261342d643935376364663038383366000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316361392d373065612d623261342d643935376364663038383465a764656661756c74000000000000000ead7468656e206f66206772617068ffffffffffffffffffffffffffffffff0000000000000001000000000000000000000000000000000000000000000000000001000110205e5659067291
default	\\x4630313464616337342d316361392d373065612d623261342d6439353763646630383834656e00000000fffffff1	\\xffffffffffffffff000000000000002430313464616337342d316361392d373065612d623261342d643935376364663038383430000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316361392d373065612d623261342d643935376364663038383465a764656661756c74000000000000000fae6361746368206f66206772617068ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000100013c3699d9a5cd2100
default	\\x4630313464616337342d316361392d373065612d623261342d6439353763646630383834656e00000000fffffff2	\\xffffffffffffffff000000000000002430313464616337342d316361392d373065612d623261342d643935376364663038383431000000000000000764656661756c74000000000000000863616c6c6261636b0000000000000039016d81a16692d929666c6f777e30313464616337342d316361392d373065612d623261342d643935376364663038383465a764656661756c740000000000000011b066696e616c6c79206f66206772617068ffffffffffffffffffffffffffffffff0000000000000001000000000000000000000000000000000000000000000000000001000191a638c5beb2bb47
default	\\x55666c6f777e30313464616337342d316361392d373065612d623261342d643935376364663038383465	\\x
limited	\\x4c	\\x00000000000000050000000000000000000000000000000000000000000000000000000000000000370000014dac741cb7000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff000000000000000300000000000000046170693a000000000000000000000000000000020000000000dbba0000000000000000030000000000000000370000014dac741cbb000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff000000000000000001f236fa60bf888788
limited	\\x6c6163636f756e743a37	\\x00000000000000000000000000000000000000000000000000000000000000000200000000000000370000014dac741cbe000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff018473a8ac177b4b60
,index	\\x73706572696f646963	\\x
,index	\\x6e686f75726c79	\\x0000000000000008706572696f646963ffffffffffffffffffffffffffffffff00000000000000000146205fc7164e176f
periodic	\\x740000014daca1e28073686f75726c79	\\x01f99a09e5ce27230f
periodic	\\x73686f75726c79	\\x0000000000000006686f75726c79ffffffffffffffff0000000000000008706572696f6469630000000000000008706572696f646963ffffffffffffffff0000000000000001c0ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000000000000000000000930202a202a202a202a0000000000000003555443000000000000000002000000000000014daca1e2800000000000000000000000000000000001fe45592d7e9042da
,index	\\x6e696e74657276616c	\\x0000000000000008706572696f646963ffffffffffffffffffffffffffffffff00000000000000000146205fc7164e176f
periodic	\\x740000014dace1f9d473696e74657276616c	\\x01bf9b4a05e9767de4
periodic	\\x73696e74657276616c	\\x0000000000000008696e74657276616cffffffffffffffff0000000000000008706572696f6469630000000000000008706572696f646963ffffffffffffffff000000000000000481a16e01ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000003000000ffffffffffffffffffffffffffffffff00000000006ddd0000000000000000014dace1f9d4000000000000000000000000000000000143be8f4a4ebcd55e
default	\\x66cfcecb9b9e9cc8cbd2ce9c9ec6d2c8cf9a9ed29dcd9ecbd29bc6cac89c9b99cfc7c7cb9a	\\x0000000000000029666c6f777e30313464616337342d316361392d373065612d623261342d64393537636466303838346500000000000000046e6f746500000000000000056772617068000000000000000e64656661756c740a6c617465720affffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000020000000000000000000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000030000000000000000000000000000000200000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000d600000000000000d700000000000000d900000000000000000000014dac741ca90000014dac741cac000000000000000000000000000000000000014dac741da70000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000163795cd3f7d22781
,index	\\x6e6265726c696e	\\x0000000000000008706572696f646963ffffffffffffffffffffffffffffffff00000000000000000146205fc7164e176f
periodic	\\x740000014dad9913c0736265726c696e	\\x01e38b91737ecfa338
periodic	\\x736265726c696e	\\x00000000000000066265726c696effffffffffffffff0000000000000008706572696f6469630000000000000008706572696f646963ffffffffffffffff0000000000000001c0ffffffffffffffffffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000000000000000000000a33302037202a202a202a000000000000000d4575726f70652f4265726c696e000000000000000000000000000000014dad9913c0000000000000000000000000000000000191a4133f82e9bb6b
default	\\x4630313464616337342d316361392d373065612d623261342d643935376364663038383465750000000000000002	\\x000000000000000101e6011d3a248d4849
,index	\\x6e706175736564	\\x0000000000000008706572696f646963ffffffffffffffffffffffffffffffff00000000000000000146205fc7164e176f
periodic	\\x53	\\x0000014dac741ce0ffffffffffffffff0187f14396227b28ea
periodic	\\x73706175736564	\\x0000000000000006706175736564ffffffffffffffff0000000000000008706572696f6469630000000000000008706572696f646963ffffffffffffffff0000000000000001c0000000000000000f7363686564756c653a706175736564ffffffffffffffff000000000000000100000000000000000000000000000000000000000000000000000000ffffffffffffffffffffffffffffffff000000000000ea6001010001000000014dac75073e0000000000000000000000000000000001e901532846b08d1d
default	\\x4630313464616337342d316337662d373361312d386236342d6439353733393133653031667230	\\x98c0c000c600000008a7434841494e2030c0db000000046e6f7465d30000000000000001c6000000d3000000000000002430313464616337342d316337662d373361312d386236342d643935373339313365303230000000000000000764656661756c7400000000000000046e6f74650000000000000039016d81a16692d929666c6f777e30313464616337342d316337662d373361312d386236342d643935373339313365303166a764656661756c74000000000000000fde0001d90130d907636861696e2030ffffffffffffffffffffffffffffffff00000000000000000000000000000000000000000000000000000000000000000000000001d90d7f46bd746ca7
default	\\x4630313464616337342d316339342d373239622d383534352d6439353739396132623936637230	\\x98c0c000c600000008a742415443482030c0db000000046e6f7465d30000000000000000c6000000d3000000000000002430313464616337342d316339342d373239622d383534352d643935373939613262393664000000000000000764656661756c7400000000000000046e6f74650000000000000039016d81a16692d929666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663a764656661756c74000000000000000fde0001d90130d90762617463682030ffffffffffffffffffffffffffffffff000000000000000000000000000000000000000000000000000000000000000000000000013ee2f991b9316870
default	\\x4630313464616337342d316339342d373239622d383534352d64393537393961326239366366	\\x98c0c000c0db0000001c56616c75654572726f723a2072656a65637465642062617463682031db0000000a6661696c5f6669727374d30000000000000000c6000000d9000000000000002430313464616337342d316339342d373239622d383534352d643935373939613262393665000000000000000764656661756c74000000000000000a6661696c5f66697273740000000000000039016d81a16692d929666c6f777e30313464616337342d316339342d373239622d383534352d643935373939613262393663a764656661756c74000000000000000fde0001d90130d90762617463682031ffffffffffffffffffffffffffffffff0000000000000000000000000000000000000000000000000000000000000000000000000173ca8c3b4ded46ca
default	\\x4630313464616337342d316339342d373239622d383534352d6439353739396132623936637231	\\x6661696c656401d027382418761c4f
default	\\x4630313464616337342d316339342d373239622d383534352d6439353739396132623936636430313464616337342d316339342d373239622d383534352d643935373939613262393665	\\x
default	\\x4630313464616337342d316361392d373065612d623261342d643935376364663038383465726c656674	\\x98c0c000c60000000baa4752415048204c454654c0db000000046e6f7465d30000000000000000c6000000db000000000000002430313464616337342d316361392d373065612d623261342d643935376364663038383466000000000000000764656661756c7400000000000000046e6f7465000000000000003e016d81a16693d929666c6f777e30313464616337342d316361392d373065612d623261342d643935376364663038383465a764656661756c74a46c6566740000000000000012de0001d90130d90a6772617068206c656674ffffffffffffffffffffffffffffffff00000000000000000000000000000000000000000000000000000000000000000000000001dc3446d6b34305af
default	\\x740000014dac75081166500000000000000029666c6f777e30313464616337342d316461652d373564312d613565392d64393537613233653764393300000000000000000000000000000000	\\x01c83dd55d2d4f6ece
default	\\x4630313464616337342d316461652d373564312d613565392d64393537613233653764393370	\\x98c0c000c0c0db000000056f72646572d30000000000000000c60000007000000000000000056f72646572000000000000000764656661756c7400000000000000056f72646572ffffffffffffffff0000000000000003de0000ffffffffffffffffffffffffffffffff000000000000000000000000000000000000000000000000000000000000000000000000016341da77acb220dc
default	\\x4630313464616337342d316461652d373564312d613565392d6439353761323365376439337230	\\x98c0c000c60000000cab4649525354204348494c44c0db000000046e6f7465d30000000000000000c6000000d7000000000000002430313464616337342d316461652d373564312d613565392d643935376132336537643934000000000000000764656661756c7400000000000000046e6f74650000000000000039016d81a16692d929666c6f777e30313464616337342d316461652d373564312d613565392d643935376132336537643933a764656661756c740000000000000013de0001d90130d90b6669727374206368696c64ffffffffffffffffffffffffffffffff000000000000000000000000000000000000000000000000000000000000000000000000017388a95ef1946a24
default	\\x66cfcecb9b9e9cc8cbd2ce9b9e9ad2c8ca9bced29eca9ac6d29bc6cac89ecdcc9ac89bc6cc	\\x0000000000000029666c6f777e30313464616337342d316461652d373564312d613565392d64393537613233653764393300000000000000046e6f7465ffffffffffffffff000000000000000864656661756c740a00000000000000056f72646572ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000010000000000000001000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000010000000000000000000000000000000100000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000014dac741db100000000000000000000014dac741dc60000014db19a79d60000014dac741dd600000000000000000000000000000001000000000000000c00000000000000000000000000000000000000000000000001e243ed54be686fe2
default	\\x740000014db19a79d666650000000000000029666c6f777e30313464616337342d316461652d373564312d613565392d64393537613233653764393300000000000000000000000000000000	\\x01ad76421cf92e2255
limited	\\x676170693a31	\\x0000000000000003000000000000000200000000000aff500000000000000000000000000000000000000000000000000000000000000000000000014dad4fd800000000014dac741e090000000000000002014174732b15dda44b
limited	\\x71	\\x000000000012543000000000000000020000000000000000ffffffffffffffff000000000000000000000000000000000000000100000000000000000000000000000000000000000000000000014256fadc442e5d59
default	\\x740000014dac75084166500000000000000029666c6f777e30313464616337342d316464662d373063382d396435342d64393537643161383836303200000000000000000000000000000000	\\x01a1b879f5f584a51d
default	\\x55666c6f777e30313464616337342d316464662d373063382d396435342d643935376431613838363032	\\x
default	\\x4630313464616337342d316464662d373063382d396435342d64393537643161383836303270	\\x98c0c000c0c0db000000056f72646572d30000000000000000c60000007000000000000000056f72646572000000000000000764656661756c7400000000000000056f72646572ffffffffffffffff0000000000000003de0000ffffffffffffffffffffffffffffffff000000000000000000000000000000000000000000000000000000000000000000000000016341da77acb220dc
default	\\x66cfcecb9b9e9cc8cbd2ce9b9b99d2c8cf9cc7d2c69bcacbd29bc6cac89bce9ec7c7c9cfcd	\\x0000000000000029666c6f777e30313464616337342d316464662d373063382d396435342d64393537643161383836303200000000000000046e6f7465ffffffffffffffff000000000000000e64656661756c740a6c617465720a00000000000000056f72646572ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff00000000000000010000000000000000000000000000000000000000000000000000000005265c00000000000000000000000000000000000000000000000000000000000000000100000000000000020000000000000000000000000000000200000000000000010000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000014dac741de10000000000000000000000000000000000000000000000000000014dac741df500000000000000000000000000000000000000000000000f0000000000000000000000000000000000000000000000000176e50f73fe846ce4
default	\\x4630313464616337342d316464662d373063382d396435342d6439353764316138383630327230	\\x98c0c000c60000000fae46494e4953484544204348494c44c0db000000046e6f7465d30000000000000001c6000000da000000000000002430313464616337342d316464662d373063382d396435342d643935376431613838363033000000000000000764656661756c7400000000000000046e6f74650000000000000039016d81a16692d929666c6f777e30313464616337342d316464662d373063382d396435342d643935376431613838363032a764656661756c740000000000000016de0001d90130d90e66696e6973686564206368696c64ffffffffffffffffffffffffffffffff00000000000000000000000000000000000000000000000000000000000000000000000001883e668e28a44b26
limited	\\x740000014dad4fd8006c6170693a31	\\x01a75fb5516cc617ef
limited	\\x676163636f756e743a37	\\x0000000000000003000000000000000100000000001d538000000000000000000000000000000000010000000000000000000000000000000000000000000000000001dbedc76c4ab25ac1
\.

COPY jobqueue.jobqueue_listener (key, expires_at, busy, queue) FROM stdin;
\.

COPY jobqueue.jobqueue_pause (queue, until, attribution) FROM stdin;
paused	0	\\x0000014dac741f38000000000000001f746865206170706c69636174696f6e2028726f6f74406578616d706c652900ffffffffffffffff
\.

COPY jobqueue.jobqueue_ready (available_at, seq, size, rank, queue) FROM stdin;
1433117400231	10	8	19	later
1433117400245	12	12	19	later
1433117400467	17	2	19	later
1433117400551	22	14	19	later
1433117400814	24	225	19	php
1433117400819	25	225	19	python
1433117400834	26	6	19	default
1433117400848	27	7	1	default
1433117400849	28	10	19	default
1433117400851	30	8	19	default
1433117400852	31	7	19	default
1433117400873	33	45	19	default
1433117400883	34	7	19	paused
1433117400889	35	218	19	python
1433117400890	36	218	19	php
1433117400891	37	64	19	python
1433117400966	38	33	19	python
\.

COPY jobqueue.jobqueue_rescued (available_at, seq, size, rank, queue) FROM stdin;
\.

COPY jobqueue.jobqueue_reserved (seq, nonce, worker, queue) FROM stdin;
40	863849679880799831	3	limited
43	436907596144828643	4	crashed
44	4393835892534301902	5	crashed
\.

COPY jobqueue.jobqueue_scan_epoch (queue, txid, epoch) FROM stdin;
\.

COPY jobqueue.jobqueue_schema_version (version, compatible_version) FROM stdin;
\.

COPY jobqueue.jobqueue_size_delta (queue, delta, counted, valid_until) FROM stdin;
paused	0	t	\N
paused	1	f	\N
\.

COPY jobqueue.jobqueue_worker (key, id, lease_expires_at, lease, started_at, rescued, running_seq, running_nonce, host, pid, queues, handlers, label, status, schedules, processes) FROM stdin;
3	example:5722:1b87a75132ed	1433117404035	3000	1433117400983	f	{40}	{863849679880799831}	\N	\N	\N	\N	\N	\N	\N	\N
4	example:5722:1b87a75132ee	1433117404037	3000	1433117401035	f	{43}	{436907596144828643}	\N	\N	\N	\N	\N	\N	\N	\N
5	example:5722:1b87a75132ef	1433117404038	3000	1433117401037	f	{44}	{4393835892534301902}	\N	\N	\N	\N	\N	\N	\N	\N
\.

SELECT pg_catalog.setval('jobqueue.jobqueue_job_seq_seq', 46, true);

SELECT pg_catalog.setval('jobqueue.jobqueue_journal_seq_seq', 27, true);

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

ALTER TABLE ONLY jobqueue.jobqueue_schema_version
    ADD CONSTRAINT jobqueue_schema_version_pkey PRIMARY KEY (version);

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

REVOKE ALL ON FUNCTION jobqueue.jobqueue_add_message(queue_name text, job_id text, message bytea, OUT id text, OUT result text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_admit(queue_name text, group_names bytea[], counts bigint[], marks bigint[], admissions bigint[], OUT admitted_count bigint, OUT recount_groups bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_advance_scan_epoch(queues text[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_append_history(seqs bigint[], entries bytea[], errors bytea[], results bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_attachments(queue_name text, job_id text, worker_id text, job_seq bigint, job_nonce bigint, keys bytea[], new_values bytea[], only_new boolean, awaited_key bytea, read_all boolean, no_wait boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_await_standbys() FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_block_jobs(seqs bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_blocked_entry(job_queue text, job_group bytea, job_rank smallint, due_at bigint, job_seq bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_cancel(ids text[], request bigint, dead_reason bigint, history_entry bytea, hook_numbers bigint[], hook_strings bytea[], keeps_ms bigint[], deletes boolean, skip_locked boolean, only_reserved boolean, withdraws boolean, skip_with_attachments boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_change_queue(source text, target text, dead boolean, dry_run boolean, ids text[], fences bigint[], times bigint[]) FROM PUBLIC;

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

REVOKE ALL ON FUNCTION jobqueue.jobqueue_edit_job(job_seq bigint, new_header bytea, new_body bytea, history_entry bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_end_delay(job_seq bigint, due_at bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_exchange(worker_id text, lease_ms bigint, done_seqs bigint[], done_nonces bigint[], done_results bytea[], settlement_numbers bigint[], errors bytea[], history_entries bytea[], results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[], hook_numbers bigint[], hook_strings bytea[], queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[], max_jobs bigint, max_rescued bigint, max_bytes bigint, new_nonce bigint, due_mark bigint, listener_key bigint, deregister boolean, wakeups text[], running_seqs bigint[], running_nonces bigint[], skip_locked boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_blocked_gaps(queue_name text, group_names bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_key_gaps(INOUT state jobqueue.jobqueue_coordinator, range_starts bytea[], range_ends bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_seq(job_id text, queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_work(ahead_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_find_worker(worker_id text, now_ms bigint, OUT key integer, OUT expired boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_first_key(state jobqueue.jobqueue_coordinator, range_start bytea, range_end bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_free_capacity(queue_name text, job_count bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_future_of_group(queue_name text, job_group bytea, job_rank smallint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_get_activity(of_kind bigint, queue_name text, since bigint, max_weight bigint, before_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_get_capacity(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_get_coordinator(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_has_ended(job_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_has_key_in_gap(queue_name text, keys bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_has_ready(queue_name text, known_epoch bigint, mark_at bigint[], mark_seq bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_is_time(string text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_is_valid_entry(queue_name text, job_rank smallint, due_at bigint, job_seq bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_items_of_jobs(items anyarray, seqs bigint[], wanted bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_job_info(seqs bigint[], ranks integer[], times bigint[], keys_only boolean, omits_large boolean, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_journal_changes(seqs bigint[], job_event integer, dead_reason bigint, results bytea[], kept_flags integer, added_flags integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_key_has_owner(queue_name text, key bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_kv_commit(queue_name text, own_claim bigint, new_wake_at bigint, new_flags bigint, keys bytea[], new_values bytea[], entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[], admit_groups bytea[], admit_counts bigint[], admit_marks bigint[], admit_flags bigint[], must_fit bigint, ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], unique_keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], push_flags smallint[], dedups_ms bigint[], expected_key bytea, expected_value bytea, no_wait boolean, move_seqs bigint[], move_old_lanes bytea[], move_old_times bigint[], move_old_flags bigint[], move_lanes bytea[], move_times bigint[], move_flags bigint[], move_first bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_kv_read(queue_name text, new_claim bigint, claim_ms bigint, by_force boolean, keys bytea[], range_starts bytea[], range_ends bytea[], range_limits bigint[], max_entries bigint, max_arrivals bigint, arrivals_after bytea, max_bytes bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_blocked(queue_name text, max_jobs bigint, after_place bigint, after_time bigint, after_seq bigint, after_group bytea, only_group bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_jobs(wanted_state bigint, queue_name text, max_jobs bigint, after_rank bigint, after_time bigint, after_seq bigint, reason_filter bigint, min_age bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_queues() FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_list_workers() FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_lock_coordinator(queue_name text, OUT state jobqueue.jobqueue_coordinator) FROM PUBLIC;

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

REVOKE ALL ON FUNCTION jobqueue.jobqueue_notify_queue(queue_name text, due_at bigint, now_ms bigint, job_count bigint, always boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_overwrite(job_seq bigint, job_name text, job_version integer, job_rank smallint, due_at bigint, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, max_wait bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_peek(queue_name text, lanes bytea[], limits bigint[], below_priority bigint, with_bodies boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_peeked_job(job_seq bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_poll(queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[], listener_key bigint, listener_ttl bigint, due_mark bigint, OUT now_ms bigint, OUT ready boolean, OUT next_delayed bigint, OUT elapsed_us bigint, OUT control_version bigint, OUT round_at bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_pop_activity(of_kind bigint, queue_name text, max_weight bigint, max_entries bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_promote_delayed(max_jobs bigint, due_mark bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_promote_successors(owners bigint[], successors bigint[], now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_purge_expired(seqs bigint[], now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push(queue text, name text, payload jsonb, delay interval, at timestamp with time zone, priority integer, version integer, group_name text, INOUT id text, OUT result text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_failure_hooks(positions integer[], numbers bigint[], strings bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_items(ids text[], queues text[], names text[], versions integer[], ranks smallint[], delays bigint[], times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[], group_names bytea[], flags smallint[], dedups_ms bigint[], check_keys_first boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_message(message_id text, queue text, name text, version bigint, priority bigint, due bigint, header bytea, body bytea, job_group bytea, is_journaled bigint, is_tracked bigint, dedup_ms bigint, OUT id text, OUT result text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_one(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_journaled boolean, is_tracked boolean, job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint, OUT result integer, OUT owner_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_plain(job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint, job_header bytea, job_body bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_push_single(job_id text, queue_name text, job_name text, job_version bigint, job_rank bigint, due bigint, key bytea, job_header bytea, job_body bytea, max_wait bigint, job_group bytea, is_journaled boolean, is_tracked boolean, job_dedup_ms bigint, from_application boolean, OUT result integer, OUT owner_id text) FROM PUBLIC;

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

REVOKE ALL ON FUNCTION jobqueue.jobqueue_remaining_capacity(queue_name text, wanted bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_remove_entries(VARIADIC seqs bigint[], OUT removed bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_remove_waiting_entries(seqs bigint[], OUT removed bigint[], OUT reserved bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_renew(worker_id text, lease_ms bigint, running_seqs bigint[], running_nonces bigint[], new_host text, new_pid bigint, new_queues text, new_handlers text, new_processes bigint, new_label text, new_status text, new_schedules text, OUT now_ms bigint, OUT reserved_count bigint, OUT was_rescued boolean, OUT control_version bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_replace(job_queue text, job_id text, job_name text, job_version integer, job_rank smallint, due_at bigint, key bytea, job_header bytea, job_body bytea, job_group bytea, is_tracked boolean, job_dedup_ms bigint, remaining bigint, max_wait bigint, now_ms bigint, OUT result integer, OUT owner_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_rescue(worker_key integer, max_jobs bigint, max_stalls bigint, crash_entry bytea, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_rescue_orphans(max_jobs bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_rescue_time(lease_expires_at bigint, lease bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_reserve(queue_name text, worker_key integer, new_nonce bigint, mark_at bigint[], mark_seq bigint[], max_jobs bigint, max_rescued bigint, max_bytes bigint, OUT seqs bigint[], OUT bytes bigint, OUT rescued_count bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_resolve_due(due bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_retry_dead(job_seq bigint, now_ms bigint, fresh boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_save_coordinator(state jobqueue.jobqueue_coordinator) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_scan_blocked(queue_name text, job_group bytea, max_rows bigint, arrived_at bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_scan_journal(queue_name text, arrivals boolean, floor_txid bigint, pending_txids bigint[], max_rows bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_set_capacity(queue_name text, new_value bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_set_control(action bigint, queue_name text, ttl bigint, new_attribution bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_set_queue(job_seq bigint, job_state integer, source text, target text, latest_at bigint, now_ms bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_settle_many(worker_key integer, now_ms bigint, numbers bigint[], errors bytea[], history_entries bytea[], results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[], hook_numbers bigint[], hook_strings bytea[], OUT seqs bigint[], OUT nonces bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_settle_series(worker_key integer, now_ms bigint, seqs bigint[], job_nonce bigint, op bigint, keep_ms bigint, drop_body boolean, history_entries bytea[], results bytea[], errors bytea[], dead_reason bigint, delays_ms bigint[], new_failures bigint, new_crashes bigint, new_releases bigint, new_stalls bigint, new_snoozes bigint, new_suspensions bigint, new_snoozed_since bigint, new_snoozed_for bigint, new_group bytea, awaits boolean, new_header bytea, new_body bytea, new_rank bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_shrink_blocked_gaps(state jobqueue.jobqueue_coordinator) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_shrink_key_gaps(state jobqueue.jobqueue_coordinator, keys bytea[], new_values bytea[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_skip_key_gap(state jobqueue.jobqueue_coordinator, first_key bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_take_claim(queue_name text, new_claim bigint, claim_ms bigint, by_force boolean, range_starts bytea[], range_ends bytea[], OUT state jobqueue.jobqueue_coordinator) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_trim_activity(of_kind bigint, queue_name text, since bigint, max_weight bigint, max_expired bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_try_lock_coordinator(queue_name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_update_jobs(ids text[], action bigint, states bigint, only_plain boolean, dry_run boolean, fresh boolean, fences bigint[], new_header bytea, new_body bytea, history_entry bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_update_reserved_job(worker_key integer, now_ms bigint, job_seq bigint, job_nonce bigint, op bigint, progress bytea) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_were_scans_slow(started timestamp with time zone, scan_count integer) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_worker_reservations(worker_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION jobqueue.jobqueue_write_keys_and_journal(queue_name text, keys bytea[], new_values bytea[], entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[]) FROM PUBLIC;

