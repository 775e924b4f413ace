-- SPDX-License-Identifier: MIT
--
-- Job counts and queue names. A job that is due or whose lease has expired counts as ready, even
-- before maintenance has moved it.
--
-- A waiting job has a row in `job`, whose primary key is `seq`, and an entry: a row in the table of
-- its state, which is ready, delayed, blocked (waiting for a limit) or rescued (ready again after
-- its worker's lease expired).
--
-- `@.` stands for the store's schema. A name in braces is a constant or a piece of SQL from
-- ../queries/common.sql. ENTRY_POINT, for example, sets the search path and the planner's options.

-- Counts a queue's jobs by state. Two counts overlap with the others: `cancelled` is a part of
-- `dead`, and `retrying` counts the jobs that wait for another attempt after a failure.
--
-- A job with `is_successor` waits for an earlier job to release their common unique key, so it
-- counts as delayed even if it is due.
CREATE OR REPLACE FUNCTION @.queue_counts(
    queue_name text, OUT now_ms bigint, OUT ready bigint, OUT delayed bigint, OUT reserved bigint,
    OUT dead bigint, OUT oldest_ready_at bigint, OUT capacity bigint, OUT blocked bigint,
    OUT cancelled bigint, OUT retrying bigint
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    now_ms := @.now_ms();
    SELECT count(*) FILTER (WHERE live.state = {READY}),
        count(*) FILTER (WHERE live.state = {DELAYED}),
        count(*) FILTER (WHERE live.state = {RESERVED}),
        min(live.available_at) FILTER (WHERE live.state = {READY})
    INTO ready, delayed, reserved, oldest_ready_at
    FROM (
        SELECT {READY} AS state, e.available_at FROM @.ready e WHERE e.queue = queue_name
        UNION ALL
        SELECT {READY}, e.available_at FROM @.rescued e WHERE e.queue = queue_name
        UNION ALL
        SELECT CASE WHEN e.is_successor OR e.due > now_ms THEN {DELAYED} ELSE {READY} END, e.due
        FROM @.delayed e WHERE e.queue = queue_name
        UNION ALL
        SELECT CASE WHEN r.lease_expires_at > now_ms THEN {RESERVED} ELSE {READY} END,
            (SELECT j.available_at FROM @.job j WHERE j.seq = r.seq)
        FROM @.queue_reservations(queue_name) r
    ) live;
    SELECT count(*), count(*) FILTER (WHERE j.reason = {REASON_CANCELLED}) INTO dead, cancelled
    FROM @.job j WHERE j.queue = queue_name AND j.died_at IS NOT NULL;
    SELECT count(*) INTO blocked FROM @.blocked e WHERE e.queue = queue_name;
    SELECT count(*) INTO retrying FROM @.job j WHERE j.queue = queue_name AND {is_retrying};
    capacity := @.get_capacity(queue_name);
END $$;

-- Counts one page of a queue's unfinished jobs, so that a large queue needs no long statement.
-- `part` is the table to count: 'ready', 'delayed' or 'blocked'. The part 'other' has the rescued
-- and reserved jobs, which are few and are counted at once.
--
-- This is keyset pagination. The page has up to max_jobs entries after the position after_*. The
-- result is their number and the position of the last one, or NULLs if the page is empty. A
-- position consists of these columns:
--
--     part       lane          rank        time            seq
--     ready      (unused)      rank        available_at    seq
--     delayed    (unused)      (unused)    due             seq
--     blocked    group_name    place       available_at    seq
--
-- `rank` and `place` are sort keys that derive from the job's priority.
CREATE OR REPLACE FUNCTION @.count_backlog(
    queue_name text, part text, max_jobs bigint,
    after_lane bytea, after_rank bigint, after_time bigint, after_seq bigint,
    OUT total bigint, OUT last_lane bytea, OUT last_rank bigint, OUT last_time bigint,
    OUT last_seq bigint
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    IF part = 'other' THEN
        total := (SELECT count(*) FROM @.rescued e WHERE e.queue = queue_name)
            + (SELECT count(*) FROM @.queue_reservations(queue_name));
        RETURN;
    END IF;
    -- Only one branch of the UNION returns rows. Sorting by position (columns 2-5) finds the last.
    SELECT count(*) OVER (), page.* INTO total, last_lane, last_rank, last_time, last_seq FROM (
        (SELECT ''::bytea, e.rank, e.available_at, e.seq FROM @.ready e
            WHERE part = 'ready' AND e.queue = queue_name
                AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
            ORDER BY e.rank, e.available_at, e.seq LIMIT max_jobs)
        UNION ALL
        (SELECT ''::bytea, 0::smallint, e.due, e.seq FROM @.delayed e
            WHERE part = 'delayed' AND e.queue = queue_name
                AND (e.due, e.seq) > (after_time, after_seq)
            ORDER BY e.due, e.seq LIMIT max_jobs)
        UNION ALL
        (SELECT e.group_name, e.place, e.available_at, e.seq FROM @.blocked e
            WHERE part = 'blocked' AND e.queue = queue_name
                AND (e.group_name, e.place, e.available_at, e.seq)
                    > (after_lane, after_rank, after_time, after_seq)
            ORDER BY e.group_name, e.place, e.available_at, e.seq LIMIT max_jobs)
    ) page ORDER BY 2 DESC, 3 DESC, 4 DESC, 5 DESC LIMIT 1;
END $$;

-- Returns the names of all queues. There is no table of them. A queue exists while it has any of:
--
-- - jobs (with_jobs);
-- - metrics that have not expired (with_metrics);
-- - limits, schedules or flows, which are in the key-value table (with_keys);
-- - job events in the journal that no worker has processed yet (with_entries);
-- - a capacity.
--
-- Each recursive query is a fast SELECT DISTINCT (a loose index scan). It starts with the name '',
-- which the result excludes, and repeatedly looks up the next greater name.
CREATE OR REPLACE FUNCTION @.list_queues() RETURNS SETOF text
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    expired_at bigint := @.now_ms() - {ACTIVITY_RETENTION_MS};
BEGIN
    RETURN QUERY WITH RECURSIVE with_jobs(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM with_jobs previous, LATERAL (
            -- The first condition is always true. It lets the planner use the index job_queue.
            SELECT j.queue FROM @.job j WHERE j.enqueued_at >= 0 AND j.queue > previous.queue
            ORDER BY j.queue LIMIT 1) n
    ), with_metrics(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM with_metrics previous, LATERAL (
            SELECT m.queue FROM @.activity m
            -- `+ 0` rules out the index activity_at, so that the primary key, which is sorted by
            -- queue, is used.
            WHERE m.kind = {ACTIVITY_METRICS} AND m.queue > previous.queue AND m.at + 0 > expired_at
            ORDER BY m.queue LIMIT 1) n
    ), with_keys(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM with_keys previous, LATERAL (
            SELECT k.queue FROM @.kv k WHERE k.queue > previous.queue ORDER BY k.queue LIMIT 1) n
    ), with_entries(queue) AS (
        SELECT '' COLLATE "C"
        UNION ALL
        SELECT n.queue FROM with_entries previous, LATERAL (
            SELECT e.queue FROM @.journal e WHERE e.queue > previous.queue
            ORDER BY e.queue LIMIT 1) n
    )
    TABLE with_jobs
    UNION TABLE with_metrics
    UNION TABLE with_keys
    UNION TABLE with_entries
    UNION SELECT c.queue FROM @.capacity c WHERE c.value > 0
    EXCEPT SELECT ''
    ORDER BY 1;
END $$;
