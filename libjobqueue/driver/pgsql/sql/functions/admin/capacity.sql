-- SPDX-License-Identifier: MIT
--
-- Enforces the capacity of a queue.
--
-- A shared counter would make pushes wait for each other. Instead, every change to the size of a
-- limited queue inserts a size_delta row. The jobs that existed before the limit was set have no
-- such rows, so a push first counts the jobs and inserts the difference as a row marked `counted`.
-- From then on, the sum of the rows is the queue's size. Before a push is rejected, the queue is
-- counted again and the sum is corrected. For example, these rows give the size 42:
--
--   delta  counted
--     +40  true     the first push found 40 jobs
--      +3  false    it added three
--      -1  false    a job has completed

CREATE OR REPLACE FUNCTION @.get_capacity(queue_name text) RETURNS bigint
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN (SELECT capacity.value FROM @.capacity AS capacity WHERE capacity.queue = queue_name);
END $$;

-- Sets the capacity, where 0 means unlimited, and returns it.
CREATE OR REPLACE FUNCTION @.set_capacity(queue_name text, new_value bigint)
RETURNS bigint LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    old_value bigint := @.get_capacity(queue_name);
BEGIN
    INSERT INTO @.capacity (queue, value)
    VALUES (queue_name, new_value)
    ON CONFLICT (queue) DO UPDATE
    SET value = excluded.value;
    -- The size is not tracked while a queue is unlimited, so old rows would give a wrong sum.
    IF new_value = 0 OR coalesce(old_value, 0) = 0 THEN
        DELETE FROM @.size_delta AS change WHERE change.queue = queue_name;
    END IF;
    RETURN new_value;
END $$;

-- Returns how many jobs still fit, or NULL for an unlimited queue.
--
-- The answer normally comes from the sum of size_delta. If that sum is not known yet, or leaves no
-- room for `wanted` more jobs, this function counts the jobs and inserts a correcting row. Counting
-- a large queue is slow, so it is not repeated before that row's valid_until.
CREATE OR REPLACE FUNCTION @.remaining_capacity(queue_name text, wanted bigint) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    max_deltas CONSTANT int := 100;
    large_size CONSTANT int := 10000;
    capacity bigint;
    known record;
    actual record;
BEGIN
    SELECT capacity.value
    INTO capacity
    FROM @.capacity AS capacity
    WHERE capacity.queue = queue_name
        AND capacity.value > 0;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;

    SELECT
        sum(change.delta) AS size,
        bool_or(change.counted) AS counted,
        count(*) AS deltas,
        max(change.valid_until) AS valid_until
    INTO known
    FROM @.size_delta AS change
    WHERE change.queue = queue_name;
    IF known.deltas >= max_deltas THEN
        PERFORM @.compact_size_deltas(queue_name);
    END IF;
    IF known.counted AND (known.size + wanted <= capacity OR known.valid_until > @.now_ms()) THEN
        RETURN capacity - known.size;
    END IF;

    -- Two transactions must not both correct the same error in the sum. A correction therefore
    -- needs the lock and a snapshot that includes all earlier corrections (READ COMMITTED).
    -- Otherwise the jobs are only counted.
    IF current_setting('transaction_isolation') <> 'read committed'
        OR NOT pg_try_advisory_xact_lock(hashtextextended('@.capacity ' || queue_name, 0))
    THEN
        RETURN capacity - @.count_jobs(queue_name);
    END IF;
    SELECT
        @.count_jobs(queue_name) AS size,
        coalesce(sum(change.delta), 0) AS recorded
    INTO actual
    FROM @.size_delta AS change
    WHERE change.queue = queue_name;
    -- The count of a large queue is trusted for 1 ms per 300 jobs, which is about ten times as long
    -- as counting takes.
    INSERT INTO @.size_delta (queue, delta, counted, valid_until)
    SELECT
        queue_name AS queue,
        actual.size - actual.recorded AS delta,
        true AS counted,
        CASE
            WHEN actual.size >= large_size THEN @.now_ms() + least(actual.size / 300, 1000)
        END AS valid_until
    WHERE actual.size <> actual.recorded
        OR actual.size >= large_size
        OR known.counted IS NOT TRUE;
    RETURN capacity - actual.size;
END $$;

-- Records that job_count jobs have left a queue, if it is limited. A negative job_count records
-- added jobs, without checking that they fit.
CREATE OR REPLACE FUNCTION @.free_capacity(queue_name text, job_count bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF job_count <> 0
        AND EXISTS (
            SELECT FROM @.capacity AS capacity
            WHERE capacity.queue = queue_name
                AND capacity.value > 0
        )
    THEN
        INSERT INTO @.size_delta (queue, delta) VALUES (queue_name, -job_count);
        -- Pushes compact the deltas too, but a queue can drain without any push.
        IF random() < 0.02 THEN
            PERFORM @.compact_size_deltas(queue_name);
        END IF;
    END IF;
END $$;

-- Counts the jobs that occupy capacity, in the snapshot of the calling statement. These are all
-- jobs except the done and the cancelled ones.
CREATE OR REPLACE FUNCTION @.count_jobs(queue_name text) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT count(*) FROM @.ready AS ready WHERE ready.queue = queue_name)
        + (SELECT count(*) FROM @.rescued AS rescued WHERE rescued.queue = queue_name)
        + (SELECT count(*) FROM @.delayed AS delayed WHERE delayed.queue = queue_name)
        + (SELECT count(*) FROM @.blocked AS blocked WHERE blocked.queue = queue_name)
        + (SELECT count(*) FROM @.queue_reservations(queue_name))
        + (
            SELECT count(*)
            FROM @.job AS job
            WHERE job.queue = queue_name
                AND job.died_at IS NOT NULL
                AND job.reason <> {REASON_CANCELLED}
        );
END $$;

-- Merges a queue's size_delta rows into one. Does nothing at isolation levels above READ COMMITTED,
-- where a concurrent merge could cause a serialization failure.
CREATE OR REPLACE FUNCTION @.compact_size_deltas(queue_name text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('transaction_isolation') = 'read committed' THEN
        WITH merged AS (
            DELETE FROM @.size_delta AS change
            WHERE change.ctid = ANY (ARRAY(
                SELECT candidate.ctid
                FROM @.size_delta AS candidate
                WHERE candidate.queue = queue_name
                LIMIT 1000
                FOR UPDATE SKIP LOCKED
            ))
            RETURNING change.*
        )
        INSERT INTO @.size_delta (queue, delta, counted, valid_until)
        SELECT
            queue_name AS queue,
            sum(merged.delta) AS delta,
            bool_or(merged.counted) AS counted,
            max(merged.valid_until) AS valid_until
        FROM merged
        HAVING count(*) > 0;
    END IF;
END $$;
