-- SPDX-License-Identifier: MIT
--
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
            max_waits, group_names, push_flags, dedups_ms, check_keys_first => true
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
    IF workers_to_wake > 0 THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms, workers_to_wake);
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
