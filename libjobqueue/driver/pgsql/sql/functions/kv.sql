-- SPDX-License-Identifier: MIT
--
-- Stores the state of a queue's coordinator, for kv.c. The coordinator is the code that applies
-- concurrency and rate limits, fires schedules and advances flows (chains, batches and graphs of
-- jobs). Any worker can run it. One run, a round, makes two calls:
-- 1. kv_read() takes the queue's claim, a lock that expires. It returns the coordinator's data from
--    the key-value table `kv`, and new job events from the table `journal`.
-- 2. kv_commit() stores the new data, deletes the processed events, pushes jobs, admits (makes
--    ready) the blocked jobs that the limits now allow, and releases the claim.
--
-- For example, each customer (a "group") may run two jobs at once. Five jobs are pushed for one
-- customer. They wait in the table `blocked`, and the journal gets an "arrival" event with their
-- number. The next round reads the arrival, admits two jobs, and notes in `kv` that three remain.
--
-- kv_read() and kv_commit() are in the last section, after their helpers.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- ---- the claim ----------------------------------------------------------------------------------

-- `state` is always the queue's row of the table `coordinator`. It has two locks:
-- - An advisory lock protects it during one call.
-- - The claim keeps other rounds out between the two calls, when no transaction is open. A round
--   writes a random token to state.claim (0 = unclaimed). If its worker freezes, the claim expires,
--   another round replaces the token, and the first round can no longer commit.
--
-- Only the functions in this file take the advisory lock or write the state, and they do not wait
-- for locked jobs. Other operations therefore cannot deadlock with an admission, and an
-- application's open transaction does not delay one.

-- Takes the queue's advisory lock until the transaction ends, and returns the current state.
CREATE OR REPLACE FUNCTION @.lock_coordinator(queue_name text, OUT state @.coordinator)
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(hashtextextended('@.coordinator ' || queue_name, 0));
    SELECT * INTO state FROM @.get_coordinator(queue_name);
END $$;

-- Like lock_coordinator(), but returns NULL if the holder of the lock seems to be stuck. It may be
-- sending its reply to a frozen process, for example. That must not stop the other workers.
CREATE OR REPLACE FUNCTION @.try_lock_coordinator(queue_name text) RETURNS @.coordinator
LANGUAGE plpgsql SET lock_timeout = '250ms' AS $$
BEGIN
    RETURN @.lock_coordinator(queue_name);
EXCEPTION WHEN lock_not_available THEN
    RETURN NULL;
END $$;

-- Replaces the row that lock_coordinator() returned. Above READ COMMITTED that row may be out of
-- date. The statements then raise a serialization failure, and the driver repeats the call.
CREATE OR REPLACE FUNCTION @.save_coordinator(state @.coordinator) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM @.coordinator c WHERE c.queue = state.queue AND c.version = state.version;
    state.version := state.version + 1;
    state.txid := txid_current();
    INSERT INTO @.coordinator SELECT (state).* ON CONFLICT DO NOTHING;
END $$;

-- Takes the claim for claim_ms, unless another one is still valid and by_force is false.
-- range_starts and range_ends are the ranges of keys that the caller will read.
--
-- Returns the queue's state afterwards, or NULL if it could not be locked. The claim was taken if
-- state.claim equals new_claim.
CREATE OR REPLACE FUNCTION @.take_claim(
    queue_name text, new_claim bigint, claim_ms bigint, by_force boolean,
    range_starts bytea[], range_ends bytea[], OUT state @.coordinator
) LANGUAGE plpgsql AS $$
BEGIN
    state := @.try_lock_coordinator(queue_name);
    IF state IS NULL OR (state.claimed_until > @.now_ms() AND NOT by_force) THEN
        RETURN;
    END IF;
    -- A claim need not be durable, because losing it only makes the round's commit fail.
    SET LOCAL synchronous_commit = off;
    -- Report the jobs that an earlier admit() had to skip, so that this round sees them.
    IF state.recount_at <= @.now_ms() THEN
        PERFORM @.recount_blocked(queue_name, g) FROM unnest(state.recount_groups) g GROUP BY g;
        state.recount_at := NULL;
        state.recount_groups := NULL;
    END IF;
    -- Deleted rows stay in an index until vacuum runs, and slow down scans. A run of them is
    -- remembered as a "gap", which scans skip (gaps.sql). Gaps only serve speed.
    state := @.find_key_gaps(state, range_starts, range_ends);
    state.claim := new_claim;
    state.claimed_until := @.now_ms() + claim_ms;
    PERFORM @.save_coordinator(state);
END $$;

-- ---- admission ----------------------------------------------------------------------------------

-- Makes the first counts[i] blocked jobs of group_names[i] ready. They get the flags admissions[i],
-- which record that they count against the limits.
--
-- The group may have fewer jobs than the coordinator thinks, for example after a cancellation. This
-- function then writes a "shortfall" event, which hands back marks[i], the total number of jobs
-- that the coordinator has seen arrive in the group. If that is 10, and 12 have arrived by the time
-- it reads the event, it knows that at most 2 are left.
--
-- A job that another transaction has locked stays blocked, because waiting for it would stop all
-- groups of the queue. If that causes a shortfall, the coordinator forgets a job that still exists.
-- The group is therefore returned in recount_groups, and recount_blocked() later reports its jobs
-- again.
CREATE OR REPLACE FUNCTION @.admit(
    queue_name text, group_names bytea[], counts bigint[], marks bigint[], admissions bigint[],
    OUT admitted_count bigint, OUT recount_groups bytea[]
) LANGUAGE plpgsql AS $$
DECLARE
    -- The time becomes the jobs' position in `ready`. Workers resume scanning after the last job
    -- that they took, and could miss a time that was read before waiting for the queue's lock.
    now_ms bigint := @.now_ms();
    batch record;
BEGIN
    admitted_count := 0;
    -- Take the jobs out of `blocked`, and collect them in one batch for each value of the flags.
    FOR batch IN
        -- One row for each group: the jobs that could be locked, and how many are missing.
        WITH chosen AS MATERIALIZED (
            SELECT a.*, head.seqs, head.row_ids, a.wanted - head.job_count AS missing
            FROM unnest(group_names, counts, marks, admissions) a(group_name, wanted, mark, flags),
            LATERAL (
                SELECT array_agg(f.seq) AS seqs, array_agg(f.row_id) AS row_ids,
                    count(*) AS job_count
                FROM (
                    -- A group that must run in order looks no further than its first `wanted` jobs.
                    -- Any other group scans on past locked jobs.
                    SELECT e.* FROM @.scan_blocked(queue_name, a.group_name,
                        CASE WHEN a.flags & {ADMISSION_ORDERED} <> 0 THEN a.wanted END) e
                    -- As everywhere, the job's row is locked before its row in `blocked`. The
                    -- conditions reject a job that was cancelled or replaced in the meantime.
                    WHERE EXISTS (
                        SELECT FROM @.job j
                        WHERE j.seq = e.seq AND j.state = {LIVE} AND j.available_at = e.available_at
                        FOR NO KEY UPDATE SKIP LOCKED)
                    AND EXISTS (SELECT FROM @.blocked x WHERE x.ctid = e.row_id
                        FOR UPDATE SKIP LOCKED)
                    LIMIT a.wanted) f
            ) head
        ), deleted AS (
            -- Remove the chosen jobs. A ctid is the physical address of a row.
            DELETE FROM @.blocked e
            WHERE e.ctid = ANY (ARRAY(SELECT unnest(c.row_ids) FROM chosen c))
        ), shortfalls AS (
            INSERT INTO @.journal (queue, kind, group_name, job_count, mark, old_admission)
            SELECT queue_name, {JOURNAL_SHORTFALL}, c.group_name, c.missing, c.mark, c.flags
            FROM chosen c WHERE c.missing > 0
        )
        -- The loop's rows: the flags, and the primary keys (seq) of the jobs that get them.
        SELECT c.flags, array_remove(array_agg(u.seq), NULL) AS seqs,
            array_agg(c.group_name) FILTER (WHERE c.has_skipped_jobs) AS groups_to_recount
        FROM (
            -- This statement still sees the rows that it deletes. If a group with a shortfall has
            -- more rows than were chosen, some were skipped.
            SELECT x.*, x.missing > 0 AND EXISTS (
                SELECT FROM @.scan_blocked(queue_name, x.group_name, NULL)
                OFFSET x.wanted - x.missing) AS has_skipped_jobs
            FROM chosen x OFFSET 0
        ) c LEFT JOIN unnest(c.seqs) u(seq) ON true
        GROUP BY c.flags
    LOOP
        -- `rank` is the sort key. Each priority has an odd rank for ordinary jobs, and the even one
        -- before it for admitted jobs, which are delivered first. `& ~1` selects the even one.
        WITH updated AS (
            UPDATE @.job j SET admission = batch.flags, rank = j.rank & ~1, available_at = now_ms
            WHERE j.seq = ANY (batch.seqs)
            RETURNING j.queue, j.rank, j.available_at, j.seq, coalesce(length(j.body), 0))
        INSERT INTO @.ready (queue, rank, available_at, seq, size) TABLE updated
        ON CONFLICT DO NOTHING;
        admitted_count := admitted_count + cardinality(batch.seqs);
        recount_groups := recount_groups || batch.groups_to_recount;
    END LOOP;
END $$;

-- Writes an arrival for all blocked jobs of a group. First deletes the rows of `blocked` whose job
-- was deleted or changed manually, because admit() could never lock those jobs.
CREATE OR REPLACE FUNCTION @.recount_blocked(queue_name text, job_group bytea) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    -- Only the first rows can be in the way, and checking all of them would take too long.
    DELETE FROM @.blocked e WHERE e.ctid = ANY (ARRAY(
        SELECT x.row_id FROM @.scan_blocked(queue_name, job_group, 1000) x
        WHERE (SELECT j.state = {LIVE} AND j.available_at = x.available_at
            FROM @.job j WHERE j.seq = x.seq) IS NOT TRUE));
    INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count)
    SELECT queue_name, {JOURNAL_ARRIVAL}, true, job_group, count(*)
    FROM @.blocked e WHERE e.queue = queue_name AND e.group_name = job_group HAVING count(*) > 0;
END $$;

-- ---- kv_read and kv_commit ----------------------------------------------------------------------

-- Begins a round by taking the claim with the token new_claim. If that is 0, it only reads.
--
-- One result carries everything that was asked for, and `part` says what a row is:
-- - KV_SUMMARY: the first row. `numbers` is [is_busy, the time, when the next round is due, the
--   queue's flags]. If is_busy is 1, the claim was refused and no rows follow.
-- - KV_KEY: `data` is the value of keys[i], where i is in numbers[1].
-- - KV_RANGE: `name` and `data` are a key and its value from range i, likewise.
-- - KV_ARRIVAL, KV_ENTRY: an arrival or another event of the journal. `name` is its group.
CREATE OR REPLACE FUNCTION @.kv_read(
    queue_name text, new_claim bigint, claim_ms bigint, by_force boolean, keys bytea[],
    -- Range i asks for up to range_limits[i] keys, from its start to just before its end.
    range_starts bytea[], range_ends bytea[], range_limits bigint[],
    -- How much of the journal to read. max_bytes also applies to each range.
    max_entries bigint, max_arrivals bigint, arrivals_after bytea, max_bytes bigint
) RETURNS TABLE (part int, numbers bigint[], name bytea, data bytea, id text, header bytea)
LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    state @.coordinator;
    -- The claim was refused, because another round has it or has the advisory lock.
    is_busy boolean;
    first_key bytea;
BEGIN
    IF new_claim <> 0 THEN
        state := @.take_claim(queue_name, new_claim, claim_ms, by_force, range_starts, range_ends);
    ELSE
        SELECT * INTO state FROM @.get_coordinator(queue_name);
    END IF;
    is_busy := new_claim <> 0 AND state.claim IS DISTINCT FROM new_claim;
    part := {KV_SUMMARY};
    numbers := ARRAY[is_busy::int, @.now_ms(), state.wake_at, state.flags];
    RETURN NEXT;
    IF is_busy THEN
        RETURN;
    END IF;

    RETURN QUERY SELECT {KV_KEY}, ARRAY[u.ordinal], NULL::bytea, k.value, NULL::text, NULL::bytea
    FROM unnest(keys) WITH ORDINALITY u(key, ordinal),
        -- `OFFSET 0`, here and below, keeps the planner from turning the subquery into a join, so
        -- it stays one index lookup per row.
        LATERAL (SELECT * FROM @.kv x WHERE x.queue = queue_name AND x.key = u.key OFFSET 0) k;

    -- Read each range up to its limit and max_bytes, and one key more. A key that does not fit is
    -- returned as NULL, which tells the caller that the range continues.
    FOR i IN 1 .. cardinality(range_limits) LOOP
        first_key := @.skip_key_gap(state, range_starts[i]);
        RETURN QUERY SELECT {KV_RANGE}, ARRAY[i::bigint], CASE WHEN r.fits THEN r.key END,
            CASE WHEN r.fits THEN r.value END, NULL::text, NULL::bytea
        FROM (
            SELECT k.key, k.value, row_number() OVER w <= range_limits[i]
                AND sum(k.size) OVER w - k.size < greatest(max_bytes, 1) AS fits
            FROM (
                SELECT x.key, x.value, length(x.key) + length(x.value) AS size FROM @.kv x
                WHERE x.queue = queue_name AND x.key >= first_key AND x.key < range_ends[i]
                ORDER BY x.key LIMIT range_limits[i] + 1) k
            WINDOW w AS (ORDER BY k.key ROWS UNBOUNDED PRECEDING)) r;
    END LOOP;

    -- Read the journal twice, each time up to max_bytes: first the events other than arrivals, and
    -- then the arrivals. These are paged by group, from after the group arrivals_after. One
    -- customer's million new jobs thus delay neither the other events nor other customers.
    RETURN QUERY SELECT CASE WHEN v.arrivals THEN {KV_ARRIVAL} ELSE {KV_ENTRY} END,
        ARRAY[e.txid, e.seq, e.kind, e.old_admission, e.new_admission, e.event, e.reason,
            e.job_count, e.mark],
        e.group_name, e.data, e.id, e.header
    FROM (VALUES (false, max_entries), (true, max_arrivals)) v(arrivals, max_rows), LATERAL (
        SELECT x.*, sum(coalesce(length(x.header), 0) + coalesce(length(x.data), 0))
            OVER (ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
        FROM @.read_journal(state, v.arrivals, coalesce(arrivals_after, ''), v.max_rows) x) e
    WHERE v.max_rows > 0 AND coalesce(e.bytes_before, 0) < greatest(max_bytes, 1);
END $$;

-- Does the three plain writes of kv_commit():
-- - Sets keys[i] to new_values[i], or deletes the key if that is NULL.
-- - Deletes the processed journal entries, each identified by its kind, txid and seq.
-- - Appends messages, such as "cancel this flow", to the journal.
CREATE OR REPLACE FUNCTION @.write_keys_and_journal(
    queue_name text, keys bytea[], new_values bytea[],
    entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[]
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF keys <> '{}' THEN
        WITH deleted AS (
            DELETE FROM @.kv k WHERE k.ctid = ANY (ARRAY(
                SELECT (SELECT x.ctid FROM @.kv x WHERE x.queue = queue_name AND x.key = u.key)
                FROM unnest(keys, new_values) u(key, value) WHERE u.value IS NULL)))
        INSERT INTO @.kv (queue, key, value)
        SELECT queue_name, u.key, u.value FROM unnest(keys, new_values) u(key, value)
        WHERE u.value IS NOT NULL
        ON CONFLICT (queue, key) DO UPDATE SET value = excluded.value;
    END IF;
    IF entry_seqs <> '{}' THEN
        DELETE FROM @.journal e WHERE e.ctid = ANY (ARRAY(
            SELECT (SELECT x.ctid FROM @.journal x
                WHERE x.queue = queue_name AND x.is_arrival = (u.kind = {JOURNAL_ARRIVAL})
                    AND x.txid = u.txid AND x.seq = u.seq)
            FROM unnest(entry_kinds, entry_txids, entry_seqs) u(kind, txid, seq)));
    END IF;
    IF messages <> '{}' THEN
        INSERT INTO @.journal (queue, kind, data)
        SELECT queue_name, {JOURNAL_MESSAGE}, m FROM unnest(messages) m;
    END IF;
END $$;

-- Ends a round by applying its changes atomically. own_claim is the token that it gave kv_read().
-- Producers also call this, with an own_claim of 0, to add keys, messages and jobs.
--
-- Returns the rows of push_items() about the pushed jobs, and then a row with only `summary`. After
-- success, that is [0, the time, three fields of queue_status()]. Otherwise nothing has changed,
-- and it is [code, the time], with one of these codes:
-- - COMMIT_CLAIM_LOST: the claim was replaced, or expected_key has another value than
--   expected_value.
-- - EFULL: the queue has no room for must_fit jobs.
CREATE OR REPLACE FUNCTION @.kv_commit(
    -- new_wake_at is when the next round is due, or 0 for never. new_flags (JOBQ_QUEUE_*) tell
    -- workers, for example, that the queue has a limit.
    queue_name text, own_claim bigint, new_wake_at bigint, new_flags bigint,
    keys bytea[], new_values bytea[],
    -- The journal entries to delete, and the messages to append for a later round.
    entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[],
    -- The arguments of admit().
    admit_groups bytea[], admit_counts bigint[], admit_marks bigint[], admit_flags bigint[],
    -- The number of new jobs for which the queue must have room, or 0 to skip that check.
    must_fit bigint,
    -- The jobs to push, as for push_items().
    ids text[], queues text[], names text[], versions int[], ranks smallint[], delays bigint[],
    times bigint[], unique_keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[],
    group_names bytea[], push_flags smallint[], dedups_ms bigint[],
    -- An optional condition: this key must be missing or still have this value.
    expected_key bytea DEFAULT NULL, expected_value bytea DEFAULT NULL,
    -- Raise lock_not_available if a row that step 1 or 2 needs stays locked.
    no_wait boolean DEFAULT false,
    -- The arguments of move_jobs() in lanes.sql. It sets jobs aside, such as those with a paused
    -- name, so that they do not hold up the rest of their group.
    move_seqs bigint[] DEFAULT NULL, move_old_lanes bytea[] DEFAULT NULL,
    move_old_times bigint[] DEFAULT NULL, move_old_flags bigint[] DEFAULT NULL,
    move_lanes bytea[] DEFAULT NULL, move_times bigint[] DEFAULT NULL,
    move_flags bigint[] DEFAULT NULL, move_first bigint[] DEFAULT NULL
) RETURNS TABLE (result int, owner_id text, item int, summary bigint[])
LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    recount_delay_ms CONSTANT int := 250;
    -- A commit without a claim usually needs no lock, so that producers do not wait for rounds.
    needs_lock boolean := own_claim <> 0 OR admit_groups <> '{}' OR entry_seqs <> '{}';
    state @.coordinator;
    old_wake_at bigint;
    admitted record;
    status record;
    now_ms bigint;
    workers_to_wake bigint := 0;
BEGIN
    -- Scans would skip a key that is written into a gap (see take_claim()). Step 2 must then shrink
    -- the gap, which is part of the state and so needs the lock.
    IF NOT needs_lock AND keys <> '{}' THEN
        needs_lock := @.has_key_in_gap(queue_name, keys);
    END IF;
    IF needs_lock THEN
        state := @.lock_coordinator(queue_name);
        old_wake_at := state.wake_at;
    END IF;
    IF no_wait THEN
        SET LOCAL lock_timeout = '10ms';
    END IF;

    -- 1. Check the commit's conditions. A failed one sets `summary`, which ends the call.
    IF own_claim <> 0 AND own_claim <> state.claim THEN
        summary := ARRAY[{COMMIT_CLAIM_LOST}, @.now_ms()];
    ELSIF must_fit > 0 AND @.remaining_capacity(queue_name, must_fit) < must_fit THEN
        summary := ARRAY[{EFULL}, @.now_ms()];
    ELSIF expected_key IS NOT NULL THEN
        -- Lock the key and compare its value, because an application's transaction can write it
        -- despite the claim. Unlike SELECT FOR UPDATE, this upsert also waits for a row whose
        -- insertion is not committed yet.
        INSERT INTO @.kv AS k (queue, key, value) VALUES (queue_name, expected_key, expected_value)
        ON CONFLICT (queue, key) DO UPDATE SET value = k.value WHERE k.value = expected_value;
        IF NOT FOUND THEN
            summary := ARRAY[{COMMIT_CLAIM_LOST}, @.now_ms()];
        END IF;
    END IF;
    IF summary IS NOT NULL THEN
        RETURN NEXT;
        RETURN;
    END IF;

    -- 2. Write the keys, the journal and the new jobs.
    IF keys <> '{}' AND state.gap_starts IS NOT NULL THEN
        state.gap_ends := @.shrink_key_gaps(state, keys, new_values);
    END IF;
    -- `blocked` has gaps too, which must not hide new jobs. Arrivals show where jobs were added, so
    -- shrink those gaps before the arrivals are deleted.
    IF {JOURNAL_ARRIVAL} = ANY (entry_kinds) OR admit_groups <> '{}' THEN
        PERFORM @.shrink_blocked_gaps(state);
    END IF;
    PERFORM @.write_keys_and_journal(
        queue_name, keys, new_values, entry_kinds, entry_txids, entry_seqs, messages);
    IF ids <> '{}' THEN
        RETURN QUERY SELECT p.result, p.owner_id, p.item, NULL::bigint[]
        FROM @.push_items(ids, queues, names, versions, ranks, delays, times, unique_keys, headers,
            bodies, max_waits, group_names, push_flags, dedups_ms, check_keys_first => true) p;
    END IF;
    SET LOCAL lock_timeout TO DEFAULT;

    -- 3. Move and admit blocked jobs.
    IF move_seqs IS NOT NULL THEN
        PERFORM @.move_jobs(queue_name, move_seqs, move_old_lanes, move_old_times, move_old_flags,
            move_lanes, move_times, move_flags, move_first);
        PERFORM @.shrink_blocked_gaps(state);
    END IF;
    IF admit_groups <> '{}' THEN
        PERFORM @.find_blocked_gaps(queue_name, admit_groups);
        admitted := @.admit(queue_name, admit_groups, admit_counts, admit_marks, admit_flags);
        workers_to_wake := admitted.admitted_count;
        IF admitted.recount_groups IS NOT NULL THEN
            state.recount_groups := state.recount_groups || admitted.recount_groups;
            state.recount_at := coalesce(state.recount_at, @.now_ms() + recount_delay_ms);
        END IF;
    END IF;

    -- 4. Release the claim.
    IF own_claim <> 0 THEN
        -- A commit that only releases the claim need not wait for the disk, unless there are
        -- synchronous standbys. The client may be retrying after a lost reply, and have found its
        -- change already made. It must not report success before the standbys have that change.
        IF keys = '{}' AND entry_seqs = '{}' AND messages = '{}' AND ids = '{}'
            AND move_seqs IS NULL
            AND admit_groups = '{}' AND (new_wake_at, new_flags) = (state.wake_at, state.flags)
            AND current_setting('synchronous_standby_names') = ''
        THEN
            SET LOCAL synchronous_commit = off;
        END IF;
        -- Let the next scan of the journal start after the events that are now deleted.
        state := @.raise_floor(state);
        state.claim := 0;
        state.claimed_until := 0;
        state.wake_at := new_wake_at;
        state.flags := new_flags;
    END IF;
    IF needs_lock THEN
        PERFORM @.save_coordinator(state);
    END IF;

    -- 5. Wake a worker for each admitted job, and one more if a round is due sooner than before.
    now_ms := @.now_ms();
    SELECT * INTO status FROM @.queue_status(queue_name, now_ms);
    IF status.round_at <= now_ms OR messages <> '{}' OR state.recount_at IS NOT NULL
        -- The timer is set, and was either unset (0) or later before.
        OR (state.wake_at > 0 AND old_wake_at NOT BETWEEN 1 AND state.wake_at)
    THEN
        workers_to_wake := workers_to_wake + 1;
    END IF;
    IF workers_to_wake > 0 THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms, workers_to_wake);
    END IF;
    summary := ARRAY[0, now_ms, status.flags, status.due_at, status.claimed_until];
    RETURN NEXT;
END $$;
