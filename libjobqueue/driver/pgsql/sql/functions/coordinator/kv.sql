-- SPDX-License-Identifier: MIT
--
-- kv_read() and kv_commit(), with which a round begins and ends.

-- ---- gaps ---------------------------------------------------------------------------------------

-- The coordinator often deletes the first keys of a range. While an old snapshot is open, vacuum
-- cannot remove their rows, and every scan has to step over them. A scan that was slow therefore
-- records a gap:
--
-- 1. The keys t0001 to t9000 are deleted. A scan from "t" is slow, and records the gap [t, t9001).
-- 2. The next scan from "t" seeks directly to t9001.
-- 3. The key t5000 is written again, so the gap shrinks to [t, t5000).
--
-- The gaps are the arrays gap_starts and gap_ends in `state`, the queue's row of the table
-- `coordinator`. To change them, the caller takes the queue's lock and saves that row.
--
-- A producer adds keys without the queue's lock, for example to create a batch. A gap that was
-- recorded over its uncommitted key would hide that key. An advisory lock prevents this: producers
-- share it (has_key_in_gap()), and find_key_gaps() needs it exclusively.

-- Returns the state with a gap at the start of each range whose first key was slow to find.
CREATE OR REPLACE FUNCTION @.find_key_gaps(
    INOUT state @.coordinator, range_starts bytea[], range_ends bytea[]
) LANGUAGE plpgsql AS $$
DECLARE
    max_gaps CONSTANT int := 8;
    started timestamptz;
    gap_end bytea;
    slot int;
BEGIN
    FOR i IN 1 .. cardinality(range_starts) LOOP
        started := clock_timestamp();
        -- This search only measures the time.
        PERFORM @.first_key(state, range_starts[i], range_ends[i]);
        CONTINUE WHEN NOT @.were_scans_slow(started, scan_count => 1);

        -- A producer may commit a key just after that search, so the search is repeated under the
        -- advisory lock. Only under READ COMMITTED would the second search see that key.
        CONTINUE WHEN current_setting('transaction_isolation') <> 'read committed';
        CONTINUE WHEN NOT pg_try_advisory_xact_lock(hashtextextended('@.kv ' || state.queue, 0));
        gap_end := coalesce(@.first_key(state, range_starts[i], range_ends[i]), range_ends[i]);

        -- Replace the range's gap or append one. If the list is full, replace the last gap.
        slot := array_position(state.gap_starts, range_starts[i]);
        IF slot IS NULL THEN
            slot := least(coalesce(cardinality(state.gap_starts), 0) + 1, max_gaps);
        END IF;
        state.gap_starts := state.gap_starts[:slot - 1] || range_starts[i]
            || state.gap_starts[slot + 1:];
        state.gap_ends := state.gap_ends[:slot - 1] || gap_end || state.gap_ends[slot + 1:];
    END LOOP;
END $$;

-- Returns the first key of a range, or NULL if it has none.
CREATE OR REPLACE FUNCTION @.first_key(state @.coordinator, range_start bytea, range_end bytea)
RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
    range_start := @.skip_key_gap(state, range_start);
    RETURN (
        SELECT kv.key
        FROM @.kv AS kv
        WHERE kv.queue = state.queue
            AND kv.key >= range_start
            AND kv.key < range_end
        ORDER BY kv.key
        LIMIT 1
    );
END $$;

-- Returns the end of the gap that starts at this key, or the key itself if there is no such gap.
CREATE OR REPLACE FUNCTION @.skip_key_gap(state @.coordinator, first_key bytea) RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(first_key, state.gap_ends[array_position(state.gap_starts, first_key)])
$$;

-- Returns the new state.gap_ends for a write of these keys: each gap now ends at the first key that
-- is written inside it. A NULL value deletes its key, which affects no gap.
CREATE OR REPLACE FUNCTION @.shrink_key_gaps(state @.coordinator, keys bytea[], new_values bytea[])
RETURNS bytea[] LANGUAGE plpgsql AS $$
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

-- Returns whether one of the keys may lie in a gap, so that their writer must take the queue's lock
-- and shrink it. Above READ COMMITTED the latest gaps may be invisible, so the answer is always
-- true. Also takes a shared lock that prevents new gaps until the transaction ends.
CREATE OR REPLACE FUNCTION @.has_key_in_gap(queue_name text, keys bytea[]) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(hashtextextended('@.kv ' || queue_name, 0));
    RETURN current_setting('transaction_isolation') <> 'read committed'
        OR EXISTS (
            SELECT
            FROM @.get_coordinator(queue_name) AS state,
                unnest(state.gap_starts, state.gap_ends) AS gap(gap_start, gap_end),
                unnest(keys) AS new_key
            WHERE new_key >= gap.gap_start
                AND new_key < gap.gap_end
        );
END $$;

-- ---- reading ----------------------------------------------------------------------------------
-- Begins a round by taking the claim with the token new_claim. If that is 0, it only reads.
--
-- To save round trips, one result has several kinds of rows:
--
--   part        one row per        numbers                          name       data
--   KV_SUMMARY  call               is_busy, now, next round, flags
--   KV_KEY      keys[i], if found  i                                           its value
--   KV_RANGE    key in range i     i                                the key    its value
--   KV_ARRIVAL  arrival            its integer fields               its group
--   KV_ENTRY    other event        its integer fields               its group  its data
--
-- The summary comes first. If is_busy is 1, the claim was refused and no rows follow.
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

    RETURN QUERY
    SELECT
        {KV_KEY} AS part,
        ARRAY[wanted.ordinal] AS numbers,
        NULL::bytea AS name,
        stored.value AS data,
        NULL::text AS id,
        NULL::bytea AS header
    FROM unnest(keys) WITH ORDINALITY AS wanted(key, ordinal),
        LATERAL (
            SELECT *
            FROM @.kv AS kv
            WHERE kv.queue = queue_name
                AND kv.key = wanted.key
            OFFSET 0
        ) AS stored;

    -- Read each range up to its limit and max_bytes, and one key more. A key that does not fit is
    -- returned as NULL, which tells the caller that the range continues. With the keys a, b, c, d
    -- and a limit of 2, the rows are a, b and NULL.
    FOR i IN 1 .. cardinality(range_limits) LOOP
        first_key := @.skip_key_gap(state, range_starts[i]);
        RETURN QUERY
        SELECT
            {KV_RANGE} AS part,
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
                    -- The bytes before this key. The first key fits whatever its size.
                    AND sum(stored.size) OVER so_far - stored.size < greatest(max_bytes, 1) AS fits
            FROM (
                SELECT kv.key, kv.value, length(kv.key) + length(kv.value) AS size
                FROM @.kv AS kv
                WHERE kv.queue = queue_name
                    AND kv.key >= first_key
                    AND kv.key < range_ends[i]
                ORDER BY kv.key
                LIMIT range_limits[i] + 1
            ) AS stored
            WINDOW so_far AS (ORDER BY stored.key ROWS UNBOUNDED PRECEDING)
        ) AS in_range;
    END LOOP;

    -- Read the journal twice, each time up to max_bytes: first the events other than arrivals, and
    -- then the arrivals. These are paged by group, from after the group arrivals_after. One
    -- customer's million new jobs thus delay neither the other events nor other customers.
    RETURN QUERY
    SELECT
        CASE WHEN pass.arrivals THEN {KV_ARRIVAL} ELSE {KV_ENTRY} END AS part,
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
            FROM @.read_journal(state, pass.arrivals, coalesce(arrivals_after, ''), pass.max_rows)
                AS entry
        ) AS entry
    WHERE pass.max_rows > 0
        AND coalesce(entry.bytes_before, 0) < greatest(max_bytes, 1);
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
    -- An earlier round could not make some jobs ready, because their rows were locked, and took
    -- them for deleted. New arrivals tell the coordinator that they are still waiting.
    IF state.recount_at <= @.now_ms() THEN
        PERFORM @.recount_blocked(queue_name, job_group)
        FROM unnest(state.recount_groups) AS job_group
        GROUP BY job_group;
        state.recount_at := NULL;
        state.recount_groups := NULL;
    END IF;
    state := @.find_key_gaps(state, range_starts, range_ends);
    state.claim := new_claim;
    state.claimed_until := @.now_ms() + claim_ms;
    PERFORM @.save_coordinator(state);
END $$;

-- ---- committing ---------------------------------------------------------------------------------

-- A gap in `kv` or `blocked` would hide a new row inside it, so the commit must shrink it.

-- own_claim is the token that the round gave kv_read(). It is 0 outside a round, for example when a
-- producer stores the keys and jobs of a new batch.
--
-- Returns the rows of push_items() about the pushed jobs, and then a row with only `summary`:
--
--     [0, now_ms, flags, due_at, claimed_until]   committed; the last three are from queue_status()
--     [the code from check_commit(), now_ms]      nothing has changed
CREATE OR REPLACE FUNCTION @.kv_commit(
    queue_name text, own_claim bigint, new_wake_at bigint, new_flags bigint,
    -- The keys to write. A NULL value deletes its key.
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
    -- The client's option `listen`.
    may_notify boolean DEFAULT true,
    -- The arguments of move_jobs().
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
    -- The queue's row of `coordinator`. Its fields stay NULL without needs_lock.
    state @.coordinator;
    old_wake_at bigint;
    rejection int;
    admitted record;
    status record;
    now_ms bigint;
    workers_to_wake bigint := 0;
BEGIN
    -- The gaps of `kv` are stored in `state`, so shrinking one needs the lock.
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

    -- 1. Check the commit's conditions.
    rejection := @.check_commit(
        queue_name, own_claim, state.claim, must_fit, expected_key, expected_value);
    IF rejection <> 0 THEN
        summary := ARRAY[rejection, @.now_ms()];
        RETURN NEXT;
        RETURN;
    END IF;

    -- 2. Write the keys, the journal and the new jobs.
    IF keys <> '{}' AND state.gap_starts IS NOT NULL THEN
        state.gap_ends := @.shrink_key_gaps(state, keys, new_values);
    END IF;
    -- An ARRIVAL entry says where a row was added to `blocked`. Shrink the gap there before the
    -- entry is deleted.
    IF {JOURNAL_ARRIVAL} = ANY (entry_kinds) OR admit_groups <> '{}' THEN
        PERFORM @.shrink_blocked_gaps(state);
    END IF;
    PERFORM @.write_keys_and_journal(
        queue_name, keys, new_values, entry_kinds, entry_txids, entry_seqs, messages);
    IF ids <> '{}' THEN
        RETURN QUERY
        SELECT pushed.result, pushed.owner_id, pushed.item, NULL::bigint[] AS summary
        FROM @.push_items(
            ids, queues, names, versions, ranks, delays, times, unique_keys, headers, bodies,
            max_waits, group_names, push_flags, dedups_ms,
            check_keys_first => true, may_notify => may_notify
        ) AS pushed;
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
        -- admit() skips locked jobs. Make a later round look at their groups again.
        IF admitted.recount_groups IS NOT NULL THEN
            state.recount_groups := state.recount_groups || admitted.recount_groups;
            state.recount_at := coalesce(state.recount_at, @.now_ms() + recount_delay_ms);
        END IF;
    END IF;

    -- 4. Release the claim.
    IF own_claim <> 0 THEN
        state := @.release_claim(state, new_wake_at, new_flags,
            wrote_nothing => keys = '{}'
                AND entry_seqs = '{}'
                AND messages = '{}'
                AND ids = '{}'
                AND move_seqs IS NULL
                AND admit_groups = '{}');
    END IF;
    IF needs_lock THEN
        PERFORM @.save_coordinator(state);
    END IF;

    -- 5. Wake a worker for each admitted job, and one more if a round is due sooner than before.
    now_ms := @.now_ms();
    SELECT * INTO status FROM @.queue_status(queue_name, now_ms);
    IF status.round_at <= now_ms
        OR messages <> '{}'
        OR state.recount_at IS NOT NULL
        -- The timer is set, and was either unset or later before.
        OR (state.wake_at > 0 AND (old_wake_at <= 0 OR old_wake_at > state.wake_at))
    THEN
        workers_to_wake := workers_to_wake + 1;
    END IF;
    IF workers_to_wake > 0 AND may_notify THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms, workers_to_wake,
            is_push => own_claim = 0 AND ids <> '{}');
    END IF;
    summary := ARRAY[0, now_ms, status.flags, status.due_at, status.claimed_until];
    RETURN NEXT;
END $$;

-- Returns 0 if the commit may proceed, or else:
-- - COMMIT_CLAIM_LOST: another round has taken the claim, or expected_key has changed.
-- - EFULL: the queue has no room for must_fit jobs.
CREATE OR REPLACE FUNCTION @.check_commit(
    queue_name text, own_claim bigint, current_claim bigint, must_fit bigint,
    expected_key bytea, expected_value bytea
) RETURNS int LANGUAGE plpgsql AS $$
BEGIN
    IF own_claim <> 0 AND own_claim <> current_claim THEN
        RETURN {COMMIT_CLAIM_LOST};
    ELSIF must_fit > 0 AND @.remaining_capacity(queue_name, must_fit) < must_fit THEN
        RETURN {EFULL};
    ELSIF expected_key IS NOT NULL THEN
        -- Lock the key and compare its value, because an application's transaction can write it
        -- despite the claim. Unlike SELECT FOR UPDATE, this upsert also waits for a row whose
        -- insertion is not committed yet.
        INSERT INTO @.kv AS kv (queue, key, value)
        VALUES (queue_name, expected_key, expected_value)
        ON CONFLICT (queue, key) DO UPDATE
        SET value = kv.value
        WHERE kv.value = expected_value;
        IF NOT FOUND THEN
            RETURN {COMMIT_CLAIM_LOST};
        END IF;
    END IF;
    RETURN 0;
END $$;

CREATE OR REPLACE FUNCTION @.write_keys_and_journal(
    queue_name text, keys bytea[], new_values bytea[],
    entry_kinds bigint[], entry_txids bigint[], entry_seqs bigint[], messages bytea[]
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF keys <> '{}' THEN
        WITH deleted AS (
            DELETE FROM @.kv AS kv
            WHERE kv.ctid = ANY (ARRAY(
                SELECT (
                    SELECT candidate.ctid
                    FROM @.kv AS candidate
                    WHERE candidate.queue = queue_name
                        AND candidate.key = given.key
                )
                FROM unnest(keys, new_values) AS given(key, value)
                WHERE given.value IS NULL
            ))
        )
        INSERT INTO @.kv (queue, key, value)
        SELECT queue_name AS queue, given.key, given.value
        FROM unnest(keys, new_values) AS given(key, value)
        WHERE given.value IS NOT NULL
        ON CONFLICT (queue, key) DO UPDATE
        SET value = excluded.value;
    END IF;
    IF entry_seqs <> '{}' THEN
        DELETE FROM @.journal AS journal
        WHERE journal.ctid = ANY (ARRAY(
            SELECT (
                SELECT candidate.ctid
                FROM @.journal AS candidate
                WHERE candidate.queue = queue_name
                    AND candidate.is_arrival = (given.kind = {JOURNAL_ARRIVAL})
                    AND candidate.txid = given.txid
                    AND candidate.seq = given.seq
            )
            FROM unnest(entry_kinds, entry_txids, entry_seqs) AS given(kind, txid, seq)
        ));
    END IF;
    IF messages <> '{}' THEN
        INSERT INTO @.journal (queue, kind, data)
        SELECT
            queue_name AS queue,
            {JOURNAL_MESSAGE} AS kind,
            message AS data
        FROM unnest(messages) AS message;
    END IF;
END $$;

-- Returns the state that a round leaves behind, for the caller to save.
CREATE OR REPLACE FUNCTION @.release_claim(
    INOUT state @.coordinator, new_wake_at bigint, new_flags bigint, wrote_nothing boolean
) LANGUAGE plpgsql AS $$
BEGIN
    -- A commit that only releases the claim need not wait for the disk. With synchronous standbys
    -- it must still wait, because of this case:
    -- 1. A client commits a change, and loses the reply before the standbys have the change.
    -- 2. It tries again, finds the change already made, and so writes nothing.
    -- 3. It reports success, although a failover could still undo the change.
    IF wrote_nothing
        AND new_wake_at = state.wake_at
        AND new_flags = state.flags
        AND current_setting('synchronous_standby_names') = ''
    THEN
        SET LOCAL synchronous_commit = off;
    END IF;
    -- Let the next scan of the journal start after the entries that are now deleted.
    state := @.raise_floor(state);
    state.claim := 0;
    state.claimed_until := 0;
    state.wake_at := new_wake_at;
    state.flags := new_flags;
END $$;
