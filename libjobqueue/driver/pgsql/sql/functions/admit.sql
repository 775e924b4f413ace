-- SPDX-License-Identifier: MIT
--
-- Admits jobs: moves them from the table `blocked` to `ready` when their limits let them run.
--
-- Suppose that each customer (a "group") may run two jobs at once, and five are pushed for one
-- customer. They wait in `blocked`, and the table `journal` gets an "arrival" event with their
-- number. The coordinator, the C code that applies limits, counts jobs from these events. It calls
-- admit() for two jobs, and remembers that three remain.
--
-- The group may have fewer jobs than the coordinator asks for. admit() reports that with a
-- "shortfall" event, and the coordinator lowers its count. There are two causes:
-- - A job is gone, for example after a cancellation.
-- - Another transaction has locked a job. admit() skips it, because waiting would stop all groups
--   of the queue. The coordinator thus forgets a job that still exists, so recount_blocked() later
--   reports the group's jobs again.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Makes the first counts[i] blocked jobs of group_names[i] ready. They get the flags admissions[i],
-- which record that they count against the limits.
--
-- marks[i] is how many jobs the coordinator has seen arrive in the group, and is only
-- copied into a shortfall event. If it is 10, and 12 have arrived by the time the coordinator reads
-- the event, at most 2 are left.
--
-- recount_groups returns the groups that need recount_blocked().
CREATE OR REPLACE FUNCTION @.admit(
    queue_name text, group_names bytea[], counts bigint[], marks bigint[],
    admissions bigint[], OUT admitted_count bigint, OUT recount_groups bytea[]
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
            FROM unnest(group_names, counts, marks, admissions)
                a(group_name, wanted, arrived, flags),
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
            SELECT queue_name, {JOURNAL_SHORTFALL}, c.group_name, c.missing, c.arrived, c.flags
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
