-- SPDX-License-Identifier: MIT
--
-- Finds and lists jobs, for the dashboard and commands. A job that is due, or whose worker's lease
-- has expired, is listed as ready even before periodic maintenance has made it so.
--
-- A listing takes two steps: list_jobs() or list_blocked() finds the sort keys of the next page in
-- an index, and job_info() reads those jobs. The functions are STABLE, so all calls in one
-- statement share its snapshot.
--
-- Listings use keyset pagination: the "cursor" is the sort key of the previous page's last job. So
-- that one cursor fits all states, a sort key is always (rank, time, seq), in ascending order.
-- `rank` encodes the priority, the highest first, and `seq` is the job's primary key:
-- - ready: (rank, available_at, seq)
-- - blocked, that is, waiting for a limit: (place, available_at, seq), where `place` is the rank,
--   or is negative if the job was put ahead of the others
-- - delayed: (0, available_at, seq)
-- - dead, that is, permanently failed: (0, -died_at, -seq), which puts the newest first
-- - all others: (0, 0, seq)
--
-- Every job has a row in the table `job`. An unfinished ({LIVE}) job also has one in the table of
-- its state: ready, rescued (taken back from a dead worker), delayed, blocked or reserved.
--
-- `@.` stands for the schema, and ENTRY_POINT sets the search path and planner options. The other
-- names in braces are constants and SQL fragments. See ../queries/common.sql.

-- ---- reading jobs -------------------------------------------------------------------------------

-- Returns the primary key of a job, or NULL if there is no such job. queue_name is NULL for any
-- queue.
CREATE OR REPLACE FUNCTION @.find_seq(job_id text, queue_name text) RETURNS bigint
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN (SELECT j.seq FROM @.job j
        WHERE j.id = job_id AND (queue_name IS NULL OR j.queue = queue_name));
END $$;

-- Returns one row for each sort key (ranks[i], times[i], seqs[i]). The row ends with that key,
-- which the caller sorts by and uses as the next cursor.
--
-- keys_only omits the payload, error, history and result. omits_large omits a body, and a done
-- job's result, of more than LARGE_BYTES.
--
-- In the query, k is the sort key, j the job, d its details and r its reservation, if any. w is the
-- reserving worker, and is NULL once that worker's lease has expired.
CREATE OR REPLACE FUNCTION @.job_info(
    seqs bigint[], ranks int[], times bigint[], keys_only boolean, omits_large boolean,
    now_ms bigint
) RETURNS TABLE (
    queue text, state int, rank smallint, available_at bigint, id text, name text, version int,
    unique_key bytea, deliveries bigint, failures bigint, crashes bigint, releases bigint,
    stalls bigint, snoozes bigint, snoozed_since bigint, snoozed_for bigint, fence bigint,
    enqueued_at bigint, deadline_base bigint, suspensions bigint,
    died_at bigint, reason smallint, rescued boolean,
    reserved_by text, reserved_until bigint, cancel smallint, header bytea, body bytea,
    error bytea, history bytea[], result bytea, keep_until bigint, group_name bytea,
    admission smallint, journaled boolean, tracked boolean, dedup_ms bigint,
    unique_role int, goes_first boolean, has_attachments boolean, awaited bytea, job_seq bigint,
    omitted_bytes int, key_rank int, key_time bigint, key_seq bigint
) LANGUAGE plpgsql STABLE ROWS 1 {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY SELECT j.queue,
        -- state: a job without a live worker is ready, delayed, blocked, done or dead.
        CASE WHEN w.id IS NOT NULL THEN {RESERVED} ELSE {unreserved_state} END,
        j.rank, j.available_at, j.id, j.name, j.version, j.unique_key,
        -- The stored `deliveries` and `fence` (a delivery count that is never reset) exclude the
        -- current reservation, so it is added here.
        CASE WHEN r.worker IS NULL THEN j.deliveries ELSE @.increment(j.deliveries) END,
        j.failures, j.crashes, j.releases, j.stalls, j.snoozes, j.snoozed_since, j.snoozed_for,
        CASE WHEN r.worker IS NULL THEN j.fence ELSE @.increment(j.fence) END,
        j.enqueued_at, coalesce(j.deadline_base, j.enqueued_at), j.suspensions,
        j.died_at, j.reason, j.rescued,
        -- reserved_by, reserved_until, cancel
        w.id, w.lease_expires_at, j.cancel,
        CASE WHEN NOT keys_only THEN j.header END,
        CASE WHEN NOT (keys_only OR omits_large AND length(j.body) > {LARGE_BYTES}) THEN j.body END,
        d.error, d.history,
        CASE WHEN NOT (omits_large AND j.state = {DONE} AND length(d.result) > {LARGE_BYTES})
            THEN d.result END,
        j.keep_until, j.group_name, j.admission, j.journaled, j.tracked, j.dedup_ms,
        -- unique_role: the job owns its key, waits for it (a successor), or has released it (NULL).
        CASE WHEN j.state <> {LIVE} OR j.unique_key IS NULL THEN {UNIQUE_NONE}
            WHEN j.predecessor IS NULL THEN {UNIQUE_OWNER}
            WHEN @.is_successor(j.predecessor) THEN {UNIQUE_SUCCESSOR} END,
        -- goes_first: a blocked job was put ahead of the others, so its sort key is negative.
        k.rank < 0, j.has_attachments, j.awaited, j.seq,
        -- omitted_bytes
        CASE WHEN omits_large AND length(j.body) > {LARGE_BYTES} THEN length(j.body) END,
        k.rank, k.time, k.seq
    FROM unnest(seqs, ranks, times) k(seq, rank, time)
    -- `OFFSET 0`, here and below, keeps the planner from turning the subquery into a join, so it
    -- stays one index lookup per row. abs() undoes the negation in the sort key of a dead job.
    CROSS JOIN LATERAL (SELECT * FROM @.job x WHERE x.seq = abs(k.seq) OFFSET 0) j
    LEFT JOIN LATERAL (
        SELECT * FROM @.job_detail x WHERE x.seq = j.seq AND NOT keys_only OFFSET 0) d ON true
    LEFT JOIN LATERAL (
        SELECT * FROM @.reserved x WHERE x.seq = j.seq AND j.state = {LIVE} OFFSET 0) r ON true
    LEFT JOIN LATERAL (
        SELECT * FROM @.worker x WHERE x.key = r.worker AND x.lease_expires_at > now_ms OFFSET 0
    ) w ON true;
END $$;

-- ---- finding the sort keys of a page ------------------------------------------------------------

-- Returns the distinct reasons for which jobs have died, such as the code for "timed out". Dead
-- jobs are indexed by reason and then by time, so list_jobs() reads each reason's newest jobs and
-- merges them. Unlike SELECT DISTINCT, the loop needs only one index lookup per reason.
--
-- reason_filter is one code, 0 for all, or REASON_ANY_FAILURE for all but cancellation.
CREATE OR REPLACE FUNCTION @.dead_reasons(reason_filter bigint) RETURNS SETOF smallint
LANGUAGE plpgsql STABLE ROWS 1 AS $$
DECLARE
    -- The search starts at the lowest smallint.
    code smallint := -32768;
BEGIN
    LOOP
        SELECT j.reason INTO code FROM @.job j
        WHERE j.state = {DEAD} AND j.died_at IS NOT NULL AND j.reason > code
        ORDER BY j.reason LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF reason_filter IN (0, code)
            OR reason_filter = {REASON_ANY_FAILURE} AND code <> {REASON_CANCELLED} THEN
            RETURN NEXT code;
        END IF;
    END LOOP;
END $$;

-- Returns the first max_jobs sort keys after the cursor (after_rank, after_time, after_seq).
-- wanted_state is a state, or LIST_RETRYING for the jobs that wait for another try. reason_filter
-- and min_age apply only to dead jobs, for which queue_name may also be NULL.
--
-- Several queries have `(queue, ...) > (queue_name, ...) AND queue <= queue_name`. That implies
-- `queue = queue_name`, but makes the planner use an index that starts with the queue.
CREATE OR REPLACE FUNCTION @.list_jobs(
    wanted_state bigint, queue_name text, max_jobs bigint,
    after_rank bigint, after_time bigint, after_seq bigint,
    reason_filter bigint, min_age bigint, now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    -- Apply min_age by advancing the cursor past the jobs that died too recently. At 12:00 with a
    -- min_age of one hour, the page must start at 11:00 or earlier. The sort keys of dead jobs are
    -- negated, so -after_time is the time of death at the cursor.
    IF wanted_state = {DEAD} AND min_age > 0 AND -after_time > now_ms - min_age THEN
        after_time := -(now_ms - min_age + 1);
        after_seq := 0;
    END IF;

    IF wanted_state = {READY} THEN
        -- Merge the ready jobs, those taken back from dead workers (rescued), the delayed jobs
        -- that are due, and the reserved jobs whose lease has expired.
        RETURN QUERY
        (SELECT e.rank::int, e.available_at, e.seq FROM @.ready e
            WHERE e.queue = queue_name
                AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
            ORDER BY e.rank, e.available_at, e.seq LIMIT max_jobs)
        UNION ALL
        (SELECT e.rank, e.available_at, e.seq FROM @.rescued e
            WHERE e.queue = queue_name
                AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
            ORDER BY e.rank, e.available_at, e.seq LIMIT max_jobs)
        UNION ALL
        -- The due jobs of the cursor's own rank. `delayed` is indexed by time, so these can be read
        -- in order from the cursor on. The first page has a negative after_rank and skips this.
        (SELECT e.rank, e.due, e.seq FROM @.delayed e
            WHERE e.queue = queue_name AND (e.due, e.seq) > (after_time, after_seq)
                AND e.due <= now_ms AND e.is_successor IS NOT TRUE
                AND e.rank = after_rank AND after_rank >= 0
            ORDER BY e.due, e.seq LIMIT max_jobs)
        UNION ALL
        -- The due jobs of all later ranks, which have to be sorted.
        SELECT e.rank, e.due, e.seq FROM @.delayed e
            WHERE e.queue = queue_name AND e.due <= now_ms
                -- With `NOT e.is_successor`, the planner might scan the primary key, which covers
                -- all queues. The last test skips the scan if the cursor is at the last rank.
                AND e.is_successor IS NOT TRUE AND e.rank > after_rank AND after_rank < {RANKS} - 1
        UNION ALL
        SELECT j.rank, j.available_at, j.seq FROM @.queue_reservations(queue_name) r,
                LATERAL (SELECT * FROM @.job x WHERE x.seq = r.seq OFFSET 0) j
            WHERE r.lease_expires_at <= now_ms
                AND (j.rank, j.available_at, j.seq) > (after_rank, after_time, after_seq)
        ORDER BY 1, 2, 3 LIMIT max_jobs;
    ELSIF wanted_state = {DELAYED} THEN
        -- The first branch finds jobs that are due, but stay delayed because they wait for another
        -- job's unique key (is_successor). The primary key leads straight to them, so `|| ''` keeps
        -- the planner from using the index on the queue. The second finds the jobs not yet due.
        RETURN QUERY (SELECT 0, e.due, e.seq FROM @.delayed e
            WHERE e.is_successor AND (e.due, e.seq) > (after_time, after_seq) AND e.due <= now_ms
                AND e.queue || '' = queue_name
            ORDER BY e.due, e.seq LIMIT max_jobs)
        UNION ALL
        (SELECT 0, e.due, e.seq FROM @.delayed e
            -- Start at the cursor or just after now_ms, whichever is later.
            WHERE e.queue <= queue_name AND (e.queue, e.due, e.seq) > (queue_name,
                greatest(after_time, now_ms + 1),
                CASE WHEN after_time > now_ms THEN after_seq ELSE 0 END)
            ORDER BY e.queue, e.due, e.seq LIMIT max_jobs)
        ORDER BY 2, 3 LIMIT max_jobs;
    ELSIF wanted_state = {LIST_RETRYING} THEN
        RETURN QUERY SELECT 0, 0::bigint, j.seq FROM @.job j
        WHERE (j.queue, j.seq) > (queue_name, after_seq) AND j.queue <= queue_name AND {is_retrying}
        ORDER BY j.queue, j.seq LIMIT max_jobs;
    ELSIF wanted_state = {RESERVED} THEN
        RETURN QUERY SELECT 0, 0::bigint, r.seq FROM @.queue_reservations(queue_name) r
        WHERE r.lease_expires_at > now_ms AND r.seq > after_seq ORDER BY r.seq LIMIT max_jobs;
    ELSIF wanted_state = {DONE} THEN
        RETURN QUERY SELECT 0, 0::bigint, j.seq FROM @.job j
        WHERE j.state = {DONE} AND (j.queue, j.seq) > (queue_name, after_seq)
            AND j.queue <= queue_name
        ORDER BY j.queue, j.seq LIMIT max_jobs;
    ELSIF queue_name IS NULL THEN
        -- The dead jobs of all queues.
        RETURN QUERY SELECT 0, -k.died_at, -k.seq FROM @.dead_reasons(reason_filter) code, LATERAL (
            -- The two conditions on the reason amount to `reason = code`. With that spelling, the
            -- planner would drop the reason from ORDER BY, and might not use the index job_dead.
            SELECT j.died_at, j.seq FROM @.job j
            WHERE j.state = {DEAD} AND j.died_at IS NOT NULL AND j.reason >= code
                AND (j.reason, j.died_at, j.seq) < (code, -after_time, -after_seq)
            ORDER BY j.reason DESC, j.died_at DESC, j.seq DESC LIMIT max_jobs) k
        ORDER BY 2, 3 LIMIT max_jobs;
    ELSE
        -- The dead jobs of one queue.
        RETURN QUERY SELECT 0, -k.died_at, -k.seq FROM @.dead_reasons(reason_filter) code, LATERAL (
            SELECT j.died_at, j.seq FROM @.job j
            WHERE j.queue = queue_name AND j.died_at IS NOT NULL AND j.reason = code
                AND (j.died_at, j.seq) < (-after_time, -after_seq)
            ORDER BY j.died_at DESC, j.seq DESC LIMIT max_jobs) k
        ORDER BY 2, 3 LIMIT max_jobs;
    END IF;
END $$;

-- Returns the sort keys of one page of blocked jobs, ordered by group first. The page starts after
-- the job with the given group and sort key.
--
-- A group is a name, such as a customer's, under which jobs share a limit. only_group is NULL for
-- all groups. Otherwise the caller starts the cursor at that group, and the page ends with it.
--
-- If a limit applies to only some jobs of the group "acme", their group_name is "acme", the byte
-- LANE_SEPARATOR and a suffix. A listing of "acme" includes them.
CREATE OR REPLACE FUNCTION @.list_blocked(
    queue_name text, max_jobs bigint, after_place bigint, after_time bigint, after_seq bigint,
    after_group bytea, only_group bytea
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    -- The exclusive upper bound: only_group followed by the byte after LANE_SEPARATOR. For all
    -- groups, it is a run of 0xff bytes that is longer than any name.
    end_group bytea := coalesce(only_group || set_byte(' ', 0, {LANE_SEPARATOR} + 1),
        decode(repeat('ff', {LANE_MAX} + 1), 'hex'));
BEGIN
    RETURN QUERY SELECT e.place::int, e.available_at, e.seq FROM @.blocked e
    WHERE e.queue = queue_name AND e.group_name < end_group
        AND (e.group_name, e.place, e.available_at, e.seq)
            > (after_group, after_place, after_time, after_seq)
    ORDER BY e.group_name, e.place, e.available_at, e.seq LIMIT max_jobs;
END $$;
