-- SPDX-License-Identifier: MIT
--
-- A lane is sorted by `place`, and then by age:
--
--   job  priority  blocked.place  ready.rank, once admitted
--   A    0         -1             18
--   B    7          5              4
--   C    0         19             18
--
-- ready.rank is 2 * (9 - priority), where 9 is TOP_PRIORITY. A blocked job's rank is 1 more, and is
-- normally its place. But A is a retry in a group that runs in order, and so "goes first": its
-- place is its rank minus RANKS (20).

-- Answers one of two questions:
--
-- 1. If lanes[1] is NULL: which admitted jobs are still ready, with a priority less than
--    below_priority? Returns up to limits[1], lowest priority first. While more urgent jobs keep
--    the workers busy, these use up their limits in vain, so the coordinator blocks them again.
-- 2. Otherwise: which jobs are next in each lane? Returns the first limits[i] jobs of each
--    lanes[i], with range_index = i - 1. For the lane above, a limit of 2 returns A and B.
--
-- jobq_peeked_job in driver/interface/admission.h describes the result's columns.
--
-- The function is STABLE so that all its statements read from one snapshot.
CREATE OR REPLACE FUNCTION @.peek(
    queue_name text, lanes bytea[], limits bigint[], below_priority bigint, with_bodies boolean
) RETURNS TABLE (
    range_index bigint, id text, name text, header bytea, lane bytea, admission smallint,
    was_attempted boolean, enqueued_at bigint, goes_first boolean, rank int, available_at bigint,
    seq bigint, body bytea
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    arrival_lanes bytea[];
    arrival_times bigint[];
    ignores_gaps boolean;
BEGIN
    -- Question 1. A ready job without a lane is under no limit, and is left out.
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
                FROM @.ready AS ready
                WHERE ready.queue = queue_name
                    AND ready.rank = 2 * ({TOP_PRIORITY} - lower.priority)
                ORDER BY ready.available_at, ready.seq
                OFFSET 0
            ) AS entry,
            @.peeked_job(entry.seq) AS peeked
        WHERE peeked.lane IS NOT NULL
        LIMIT limits[1];
        RETURN;
    END IF;

    -- Question 2. A lane's gap is out of date if a job has just been blocked inside it, so the scan
    -- may skip only up to the lane's earliest unprocessed arrival.
    IF EXISTS (SELECT FROM @.blocked_gap AS gap WHERE gap.queue = queue_name) THEN
        SELECT
            array_agg(arrival.group_name) AS arrival_lanes,
            array_agg(arrival.available_at) AS arrival_times,
            bool_or(arrival.is_incomplete) AS ignores_gaps
        INTO arrival_lanes, arrival_times, ignores_gaps
        FROM @.get_coordinator(queue_name) AS state,
            @.earliest_arrivals(queue_name, state.floor_txid, state.pending_txids) AS arrival;
    END IF;

    -- Scan each lane, and convert each `place` back to goes_first and a rank. If there were too
    -- many arrivals to read (ignores_gaps), the time 0 makes the scan skip nothing.
    RETURN QUERY
    SELECT request.ordinal - 1 AS range_index, head.*
    FROM unnest(lanes, limits) WITH ORDINALITY AS request(lane, max_jobs, ordinal),
        LATERAL (
            SELECT
                peeked.*,
                entry.place < 0 AS goes_first,
                CASE WHEN entry.place < 0 THEN entry.place + {RANKS} ELSE entry.place END AS rank,
                entry.available_at,
                entry.seq,
                CASE
                    WHEN with_bodies
                        THEN (SELECT job.body FROM @.job AS job WHERE job.seq = entry.seq)
                END AS body
            FROM
                @.scan_blocked(
                    queue_name,
                    request.lane,
                    max_rows => NULL,
                    arrived_at => CASE
                        WHEN ignores_gaps THEN 0
                        ELSE arrival_times[array_position(arrival_lanes, request.lane)]
                    END
                ) AS entry,
                @.peeked_job(entry.seq) AS peeked
            LIMIT request.max_jobs
        ) AS head;
END $$;

-- Returns the columns of a job that peek() needs, or no row if the job was deleted manually. The
-- planner inlines this function, and `OFFSET 0` keeps it one index lookup per job.
CREATE OR REPLACE FUNCTION @.peeked_job(job_seq bigint) RETURNS TABLE (
    id text, name text, header bytea, lane bytea, admission smallint, was_attempted boolean,
    enqueued_at bigint
) LANGUAGE sql STABLE AS $$
    SELECT
        job.id,
        job.name,
        job.header,
        job.group_name AS lane,
        job.admission,
        greatest(job.failures, job.crashes, job.releases, job.suspensions) > 0 AS was_attempted,
        job.enqueued_at
    FROM @.job AS job
    WHERE job.seq = job_seq
    OFFSET 0
$$;
