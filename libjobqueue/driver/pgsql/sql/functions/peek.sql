-- SPDX-License-Identifier: MIT
--
-- Lets the coordinator, the code that applies concurrency and rate limits, look at waiting jobs
-- without taking them, so that it can choose which to run next.
--
-- A lane is the waiting line of those jobs of a group to which the same limits and pauses apply.
-- For example, if one job name is paused, a customer's jobs of that name move to a lane of their
-- own, so that they do not hold up the others. The column group_name holds the lane: the group's
-- name with an optional suffix.
--
-- A job waits in the table `blocked` until the coordinator admits it, which moves it to `ready` and
-- sets flags in job.admission. Both tables deliver the lowest sort key first. For example, a job
-- with the priority 7 (TOP_PRIORITY is 9, and RANKS is 20) has:
--
--   ready.rank       4   2 * (TOP_PRIORITY - priority), once it is admitted
--   blocked.place    5   its rank before it is admitted, which is 1 more and therefore odd
--   blocked.place  -15   that rank minus RANKS, if it must go first in its lane
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Answers one of two questions:
--
-- 1. If lanes[1] is NULL: which admitted jobs are still ready, with a priority less than
--    below_priority? Returns up to limits[1], lowest priority first. The coordinator blocks such
--    jobs again while more urgent jobs keep the workers busy.
-- 2. Otherwise: which jobs are next in each lane? Returns the first limits[i] blocked jobs of each
--    lanes[i]. range_index says which lane a row belongs to, counting from 0.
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
    -- Question 1: the admitted jobs of each priority, from the lowest.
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

    -- Question 2. Jobs that leave a lane leave deleted rows at its start. To stay fast,
    -- scan_blocked() skips a recorded run of such rows, a "gap" (blocked_gaps.sql).
    --
    -- Suppose that a gap ends at 10:05, and a job available since 10:02 has just been blocked.
    -- Skipping the whole gap would miss that job. But whoever blocks a job also writes its lane and
    -- time, an "arrival", to the table `journal`. So find the earliest unprocessed arrival of each
    -- lane, and skip only up to that time. The two txid columns say where the unprocessed rows
    -- start.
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
