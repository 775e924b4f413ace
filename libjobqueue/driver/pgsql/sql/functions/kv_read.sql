-- SPDX-License-Identifier: MIT
--
-- `state` is the queue's row of the table `coordinator`.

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
