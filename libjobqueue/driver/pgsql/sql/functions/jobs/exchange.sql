-- SPDX-License-Identifier: MIT
--
-- The exchange: one transaction that settles a worker's finished jobs and reserves its next jobs.
--
-- Scans start at the worker's marks (scan_start.c). The reply says how long a scan from the start
-- took. The slower it is, the less often the worker allows one, through each queue's SCAN_* mode.

-- The commit is synchronous even if the call only reserves. Otherwise a server crash could undo the
-- reservation of a running job, which would then be delivered again with the same fence.
--
-- The first row contains only `summary`. The other rows are the reserved jobs in delivery order.
-- `summary` is one flat array of integers, which read_result() in exchange.c splits into:
--
--   five values     listed in step 6
--   statuses        for each queue, whether it needs a round:
--                     [flags, due_at, claimed_until]  the result of queue_status()
--                     [-1, 0, 0]                      not reported: earlier queues filled the batch
--   scans           for each queue, how it was scanned:
--                     [epoch, microseconds]           from the start, which took this long
--                     [epoch, -1]                     only from the marks
--                     [-1, -1]                        not at all
--   settled_seqs,   the reservations whose outcomes were stored
--   settled_nonces
CREATE OR REPLACE FUNCTION @.exchange(
    worker_id text, lease_ms bigint,
    -- The completed jobs that only need deleting, or NULL. See complete_many().
    done_seqs bigint[], done_nonces bigint[], done_results bytea[],
    -- All other settlements, or NULL. See settle_many().
    settlement_numbers bigint[], errors bytea[], history_entries bytea[], results bytea[],
    group_names bytea[], new_headers bytea[], new_bodies bytea[],
    -- See push_failure_hooks().
    hook_numbers bigint[], hook_strings bytea[],
    -- The first three arrays have one element per queue. marks_at and marks_seq have the
    -- available_at and the seq of every mark, one queue after another.
    queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[],
    -- With max_jobs 0, only the status of the queues is reported. max_bytes is 0 for no limit.
    max_jobs bigint, max_rescued bigint, max_bytes bigint, new_nonce bigint, due_mark bigint,
    -- listener_key is NULL unless the connection is registered. `wakeups` have caused this call.
    listener_key bigint, deregister boolean, wakeups text[],
    -- The new running list.
    running_seqs bigint[], running_nonces bigint[],
    -- Raise lock_not_available if another transaction has locked a finished job. That rolls back
    -- the whole call, and exchange.c handles the error. This function skips nothing itself.
    skip_locked boolean DEFAULT false
) RETURNS TABLE (
    summary bigint[], queue_index int, rank smallint, available_at bigint, seq bigint, id text,
    name text, version int, unique_key bytea, deliveries bigint, failures bigint, crashes bigint,
    releases bigint, stalls bigint, snoozes bigint, snoozed_since bigint, snoozed_for bigint,
    due_since bigint, fence bigint, enqueued_at bigint, deadline_base bigint, suspensions bigint,
    rescued boolean, cancel smallint,
    header bytea, body bytea, group_name bytea, admission smallint, journaled boolean,
    tracked boolean, dedup_ms bigint, has_attachments boolean
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
    caller record := @.find_worker(worker_id, now_ms);
    -- An unknown worker gets its key now, and its row in step 4 if it reserves anything.
    worker_key int := coalesce(caller.key, nextval('@.worker_key'));
    running_stored boolean := false;
    returned_count bigint;

    -- Settling (step 2). `errors` has an element for each outcome that is not in done_seqs, even
    -- for one without an error, so its length is their number.
    settlement_count int := coalesce(cardinality(done_seqs), 0) + coalesce(cardinality(errors), 0);
    settled record;
    settled_seqs bigint[] := '{}';
    settled_nonces bigint[] := '{}';

    -- The batch of reserved jobs (step 3), with the index in `queues` of each.
    reserved_seqs bigint[] := '{}';
    reserved_queues int[] := '{}';
    bytes_left bigint := nullif(max_bytes, 0);
    batch_is_full boolean := false;
    -- Two parts of `summary`, described above.
    scans bigint[] := '{}';
    statuses bigint[] := '{}';
    -- When one of the reported queues next needs a round.
    round_at bigint;

    -- The queue that step 3 is scanning.
    i int;
    status record;
    from_start boolean;
    scan_started timestamptz;
    fetched record;
BEGIN
    -- 1. Record which jobs the worker has started.
    -- `rescued` means that its lease expired and its jobs were requeued. running_stored then stays
    -- false, which tells the worker not to run them.
    IF cardinality(running_seqs) > 0 THEN
        UPDATE @.worker AS worker
        SET
            running_seq = running_seqs,
            running_nonce = running_nonces
        WHERE worker.key = worker_key
            AND NOT worker.rescued;
        running_stored := FOUND;
    END IF;

    -- 2. Settle the finished jobs.
    -- Unlike NOWAIT, a timeout covers every row that a settlement changes, and costs no extra
    -- statement. It is long enough for the commit of another worker or producer.
    IF skip_locked AND settlement_count > 0 THEN
        SET LOCAL lock_timeout = '10ms';
    END IF;
    IF done_seqs IS NOT NULL THEN
        settled := @.complete_many(worker_key, now_ms, done_seqs, done_nonces, done_results);
        settled_seqs := settled_seqs || settled.seqs;
        settled_nonces := settled_nonces || settled.nonces;
    END IF;
    IF settlement_numbers IS NOT NULL THEN
        settled := @.settle_many(worker_key, now_ms, settlement_numbers, errors, history_entries,
            results, group_names, new_headers, new_bodies, hook_numbers, hook_strings);
        settled_seqs := settled_seqs || settled.seqs;
        settled_nonces := settled_nonces || settled.nonces;
    END IF;
    IF skip_locked AND settlement_count > 0 THEN
        SET LOCAL lock_timeout TO DEFAULT;
    END IF;
    IF cardinality(settled_seqs) < settlement_count THEN
        -- A reservation was not found. Perhaps an earlier call settled the job, and lost its
        -- connection before the commit reached the synchronous standbys. A failover could still
        -- undo that commit, so wait for the standbys before answering.
        PERFORM @.await_standbys();
    END IF;

    -- 3. Reserve jobs from each queue in turn, until the batch is full.
    -- One statement examines all queues, so that a queue without jobs costs only a few lookups.
    FOR status IN
        SELECT
            round_status.*,
            polled.index,
            -- The counter is spread over several rows, so that raising it never waits for a lock.
            (
                SELECT coalesce(sum(scan_epoch.epoch), 0)::bigint
                FROM @.scan_epoch AS scan_epoch
                WHERE scan_epoch.queue = polled.name
            ) AS epoch,
            clock_timestamp() AS check_started,
            -- is_empty is NULL if the queue is not checked. Each subquery gives false if it finds a
            -- job and NULL if not, so coalesce() reaches `true` only if neither table has one.
            -- This reads the index from the start, so it is timed like a scan.
            CASE
                WHEN max_jobs > 0
                    AND coalesce(scan_modes[polled.index], {SCAN_CHECK_EMPTY}) = {SCAN_CHECK_EMPTY}
                    THEN coalesce(
                        (
                            SELECT false
                            FROM @.ready AS ready
                            WHERE ready.queue = polled.name
                            LIMIT 1
                        ),
                        (
                            SELECT false
                            FROM @.rescued AS rescued
                            WHERE rescued.queue = polled.name
                            LIMIT 1
                        ),
                        true
                    )
            END AS is_empty,
            clock_timestamp() AS check_ended
        FROM unnest(queues) WITH ORDINALITY AS polled(name, index),
            @.queue_status(polled.name, now_ms) AS round_status
    LOOP
        i := status.index;
        IF batch_is_full THEN
            statuses := statuses || ARRAY[-1, 0, 0]::bigint[]; -- not reported
        ELSE
            statuses := statuses || ARRAY[status.flags, status.due_at, status.claimed_until];
            round_at := least(round_at, status.round_at);
        END IF;

        IF status.is_empty THEN
            -- The 'epoch' of date_part() is unrelated: it converts the interval to seconds.
            scans := scans || ARRAY[status.epoch, greatest(
                date_part('epoch', status.check_ended - status.check_started) * 1e6, 0)::bigint];
            CONTINUE;
        ELSIF batch_is_full OR max_jobs = 0 THEN
            scans := scans || ARRAY[-1, -1]::bigint[]; -- not scanned
            CONTINUE;
        END IF;

        -- Scan from the marks, and again from the start if that finds too few jobs.
        from_start := epochs[i] IS DISTINCT FROM status.epoch;
        LOOP
            scan_started := clock_timestamp();
            fetched := @.reserve(queues[i], worker_key, new_nonce,
                -- NULL makes reserve() ignore the marks.
                CASE WHEN NOT from_start THEN @.queue_marks(marks_at, i) END,
                @.queue_marks(marks_seq, i),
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
            EXIT WHEN batch_is_full OR from_start OR scan_modes[i] = {SCAN_FROM_MARKS};
            from_start := true;
        END LOOP;
        scans := scans || status.epoch
            || CASE WHEN from_start THEN @.microseconds_since(scan_started) ELSE -1 END;
    END LOOP;

    -- 4. A worker that has reserved jobs needs a valid lease.
    IF reserved_seqs <> '{}' AND caller.key IS NULL THEN
        INSERT INTO @.worker (key, id, lease_expires_at, lease, started_at)
        SELECT
            worker_key AS key,
            worker_id AS id,
            now_ms + lease_ms AS lease_expires_at,
            lease_ms AS lease,
            now_ms AS started_at;
    ELSIF reserved_seqs <> '{}' AND caller.expired THEN
        UPDATE @.worker AS worker
        SET
            lease_expires_at = now_ms + lease_ms,
            lease = lease_ms
        WHERE worker.key = worker_key;
    END IF;

    -- 5. Update the worker's registration for notifications.
    IF deregister THEN
        DELETE FROM @.listener AS listener WHERE listener.key = listener_key;
    ELSIF listener_key IS NOT NULL
        AND (reserved_seqs <> '{}' OR settlement_count > 0 OR wakeups <> '{}')
    THEN
        -- Pushes prefer to wake a worker that is not busy.
        UPDATE @.listener AS listener
        SET busy = (reserved_seqs <> '{}')
        WHERE listener.key = listener_key
            AND listener.busy <> (reserved_seqs <> '{}');
    END IF;
    IF wakeups <> '{}' THEN
        PERFORM @.acknowledge_wakeups(wakeups, listener_key);
        -- A full batch may leave work behind, for example 3 of 5 new jobs. Wake another worker for
        -- each queue that still has jobs, or that is not reported although its round is due.
        PERFORM @.notify_queue(queues[n], now_ms, now_ms)
        FROM generate_subscripts(queues, 1) AS n
        WHERE batch_is_full
            AND (
                @.has_ready(queues[n], NULL, NULL, NULL)
                OR (
                    -- The first of the queue's three values is -1 for "not reported".
                    statuses[n * 3 - 2] < 0
                    AND (
                        SELECT round_status.round_at
                        FROM @.queue_status(queues[n], now_ms) AS round_status
                    ) <= now_ms
                )
            );
    END IF;

    -- 6. Return the summary and the jobs.
    summary := ARRAY[
        now_ms,
        -- When maintenance next has work. That includes the expiry of other workers' leases.
        @.next_due(include_leases => true, except_worker => worker_id, due_mark => due_mark,
            now_ms => now_ms),
        -- When the next round or delayed job is due, which ends an idle worker's sleep.
        least(round_at, (
            SELECT delayed.due
            FROM @.delayed AS delayed
            WHERE NOT delayed.is_successor
                AND delayed.due > due_mark
            ORDER BY delayed.due
            LIMIT 1
        )),
        (SELECT control.version FROM @.control AS control),
        running_stored::int
    ] || statuses || scans || settled_seqs || settled_nonces;
    RETURN NEXT;
    IF reserved_seqs = '{}' THEN
        RETURN;
    END IF;

    -- To save a write, reserving adds a row to `reserved` but leaves the job's row alone. While a
    -- job runs with fence 3, its row still has 2, and readers add 1, as here. The 3 is stored when
    -- the job is settled or rescued. The same goes for `deliveries`.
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
        @.increment(job.deliveries) AS deliveries,
        job.failures,
        job.crashes,
        job.releases,
        job.stalls,
        job.snoozes,
        job.snoozed_since,
        job.snoozed_for,
        job.due_since,
        @.increment(job.fence) AS fence,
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
        LATERAL (SELECT * FROM @.job AS job WHERE job.seq = taken.seq OFFSET 0) AS job
    ORDER BY taken.ordinal;
    GET DIAGNOSTICS returned_count = ROW_COUNT;
    IF returned_count < cardinality(reserved_seqs) THEN
        -- Jobs were deleted manually. Drop their entries and make the workers fetch again.
        DELETE FROM @.reserved AS reservation
        WHERE reservation.seq = ANY (reserved_seqs)
            AND NOT EXISTS (SELECT FROM @.job AS job WHERE job.seq = reservation.seq OFFSET 0);
        PERFORM @.notify({NOTIFY_READY} || queue_name) FROM unnest(queues) AS queue_name;
    END IF;
END $$;
