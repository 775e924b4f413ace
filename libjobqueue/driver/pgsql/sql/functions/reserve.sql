-- SPDX-License-Identifier: MIT
--
-- Reserves jobs. exchange.sql calls reserve() for each queue of a worker's fetch.
--
-- A job that can run has an entry (a row) in the table `ready`, or in `rescued` if it was taken
-- back from a worker whose lease expired. Both are sorted in delivery order: by rank, which encodes
-- the priority, then by available_at, and then by the job's primary key, seq.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Moves the first unlocked entries of a queue to `reserved`, under the random number new_nonce that
-- identifies these reservations. It takes up to max_jobs, of which up to max_rescued are rescued,
-- and stops after the job whose body reaches max_bytes (NULL for no limit). `seqs` is NULL if there
-- are none.
--
-- To skip deleted rows, the scan of each rank starts after the position (mark_at, mark_seq) that
-- the worker remembers (scan_start.c), or at the beginning if mark_at is NULL.
CREATE OR REPLACE FUNCTION @.reserve(
    queue_name text, worker_key int, new_nonce bigint, mark_at bigint[], mark_seq bigint[],
    max_jobs bigint, max_rescued bigint, max_bytes bigint,
    OUT seqs bigint[], OUT bytes bigint, OUT rescued_count bigint
) LANGUAGE plpgsql AS $$
BEGIN
    WITH from_ready AS MATERIALIZED (
        SELECT head.* FROM @.ready_ranges(mark_at, mark_seq) r, LATERAL (
            SELECT e.ctid AS row_id, false AS rescued, e.rank, e.available_at, e.seq, e.size
            FROM @.ready e
            WHERE e.queue = queue_name AND e.rank = r.rank
                AND (e.available_at, e.seq) > (r.after_at, r.after_seq)
            ORDER BY e.available_at, e.seq LIMIT max_jobs FOR UPDATE SKIP LOCKED) head
        LIMIT max_jobs
    ), from_rescued AS MATERIALIZED (
        SELECT e.ctid AS row_id, true AS rescued, e.rank, e.available_at, e.seq, e.size
        FROM @.rescued e WHERE e.queue = queue_name
        ORDER BY e.rank, e.available_at, e.seq LIMIT least(max_jobs, max_rescued)
        FOR UPDATE SKIP LOCKED
    ), candidates AS (
        SELECT c.*, row_number() OVER w AS ordinal, sum(c.size) OVER w - c.size AS bytes_before
        FROM (TABLE from_ready UNION ALL TABLE from_rescued) c
        WINDOW w AS (ORDER BY c.rank, c.available_at, c.seq ROWS UNBOUNDED PRECEDING)
    ), chosen AS MATERIALIZED (
        SELECT * FROM candidates c
        WHERE c.ordinal <= max_jobs AND (max_bytes IS NULL OR c.bytes_before < max_bytes)
    ), delete_ready AS (
        DELETE FROM @.ready e
        WHERE e.ctid = ANY (ARRAY(SELECT c.row_id FROM chosen c WHERE NOT c.rescued))
    ), delete_rescued AS (
        DELETE FROM @.rescued e
        WHERE e.ctid = ANY (ARRAY(SELECT c.row_id FROM chosen c WHERE c.rescued))
    ), insert_reserved AS (
        INSERT INTO @.reserved (worker, seq, queue, nonce)
        SELECT worker_key, c.seq, queue_name, new_nonce FROM chosen c
    )
    SELECT array_agg(c.seq ORDER BY c.ordinal), sum(c.size), count(*) FILTER (WHERE c.rescued)
    INTO seqs, bytes, rescued_count FROM chosen c;
END $$;

-- Returns whether a row of `ready` or `rescued` matches a job that is really waiting.
CREATE OR REPLACE FUNCTION @.is_valid_entry(
    queue_name text, job_rank smallint, due_at bigint, job_seq bigint
) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM @.reserved r WHERE r.seq = job_seq) AND (
        SELECT (j.state, j.queue, j.rank, j.available_at) = ({LIVE}, queue_name, job_rank, due_at)
        FROM @.job j WHERE j.seq = job_seq) IS TRUE;
END $$;

-- Repairs queues in which a job has more than one entry, by deleting the entries that are
-- duplicates or do not match their job. The driver calls this after reserve() has failed with a
-- unique violation.
CREATE OR REPLACE FUNCTION @.delete_stale_entries(queues text[]) RETURNS void
LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    DELETE FROM @.rescued e
    WHERE e.queue = ANY (queues) AND NOT @.is_valid_entry(e.queue, e.rank, e.available_at, e.seq);
    DELETE FROM @.ready e
    WHERE e.queue = ANY (queues) AND (
        NOT @.is_valid_entry(e.queue, e.rank, e.available_at, e.seq) OR EXISTS (
            SELECT FROM @.rescued r
            WHERE (r.queue, r.rank, r.available_at, r.seq)
                = (e.queue, e.rank, e.available_at, e.seq)
            OFFSET 0));
END $$;
