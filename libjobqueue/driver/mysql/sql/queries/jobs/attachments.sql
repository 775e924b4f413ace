-- SPDX-License-Identifier: MIT
--
-- Reading and writing a job's attachments. Job 7 might have these rows:
--
--     job  name             value
--     7    ''               the job's queue     first boundary
--     7    'charge'         a step's result
--     7    {last_boundary}  the job's id        last boundary
-- include: jobs/change_state.sql

-- ---- finding the job ----------------------------------------------------------------------------

-- fragment: has_requested_id
-- The subquery finds the primary key without a lock, so that FOR UPDATE locks only the row. A plain
-- `id = :id` would lock the id's index entry and then the row. A DELETE locks the two in the
-- opposite order, which could deadlock.
seq = (SELECT found.seq FROM jobqueue_job found WHERE found.id = :id)
AND id = :id
AND (:queue IS NULL OR queue = :queue)

-- fragment: is_reserved_by_caller(job)
{job}.seq = :seq
AND {job}.nonce = :nonce
AND {job}.id = :id
AND (:queue IS NULL OR {job}.queue = :queue)
AND {job}.state_or_worker = (SELECT w.worker FROM jobqueue_worker w WHERE w.id = :worker_id)

-- name: attached_job_get
-- Before a write, the caller appends FOR UPDATE.
-- params: id, queue
SELECT seq, state_or_worker, has_attachments, awaited, {now} AS now_ms, {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE {has_requested_id};

-- name: attached_job_lock_if_reserved
-- params: seq, nonce, worker_id, id, queue
SELECT seq, state_or_worker, has_attachments, awaited, {now} AS now_ms, {journal_columns}
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_reserved_by_caller(j)}
FOR UPDATE;

-- ---- reading attachments ------------------------------------------------------------------------

-- name: attachment_exists
-- params: seq, name
SELECT 1 FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachment_get
-- params: seq, name
SELECT value FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachments_get
-- params: seq
SELECT name, value
FROM jobqueue_attachment FORCE INDEX (PRIMARY)
WHERE job = :seq AND {is_between_boundaries(name)}
ORDER BY name;

-- ---- changing attachments -----------------------------------------------------------------------

-- name: attachment_boundaries_add
-- params: seq, queue, id
INSERT INTO jobqueue_attachment (job, name, value)
VALUES (:seq, X'', :queue), (:seq, {last_boundary}, :id);

-- name: attachments_set
-- params: seq, name, value
INSERT INTO jobqueue_attachment (job, name, value)
VALUES [(:seq, :name, :value),]
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- name: attachment_delete
-- params: seq, name
DELETE FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachments_delete
-- params: seq
DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY) WHERE job = :seq;

-- ---- updating the job ---------------------------------------------------------------------------

-- name: attached_job_update
-- params: seq, has_attachments, awaited
UPDATE jobqueue_job SET has_attachments = :has_attachments, awaited = :awaited WHERE seq = :seq;

-- name: attachments_unflag
-- params: seq
UPDATE jobqueue_job SET has_attachments = 0 WHERE seq = :seq;

-- fragment: wake_jobs(seqs)
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET available_at = LEAST(available_at, {now}),
    state_or_worker = {ready_or_blocked},
    {set_state_dependent_columns}
WHERE seq IN ({seqs})

-- name: jobs_wake
-- params: seqs
{wake_jobs(:seqs)};

-- ---- in one round trip --------------------------------------------------------------------------

-- A write that does not apply changes nothing, and the caller then uses the separate statements.

-- name: attachments_get_if_reserved
-- One statement reads from one snapshot, so this needs no lock. A job without attachments yields
-- one row without a name.
-- params: seq, nonce, worker_id, id, queue
SELECT a.name, a.value, {now} AS now_ms
FROM jobqueue_job j FORCE INDEX (PRIMARY)
LEFT JOIN jobqueue_attachment a FORCE INDEX (PRIMARY)
    ON j.has_attachments
    AND a.job = :seq
    AND {is_between_boundaries(a.name)}
WHERE {is_reserved_by_caller(j)}
ORDER BY a.name;

-- name: attachment_set_if_reserved
-- For a worker whose job already has attachments and awaits none, so that its row needs no update.
-- params: seq, nonce, worker_id, id, queue, name, value
INSERT INTO jobqueue_attachment (job, name, value)
SELECT j.seq, :name, :value
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_reserved_by_caller(j)}
    AND j.has_attachments
    AND j.awaited IS NULL
    -- Always true. An INSERT returns no rows, so the client gets the time as the insert id.
    AND LAST_INSERT_ID({now}) > 0
FOR UPDATE
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- fragment: is_distinct(a, b)
-- Standard SQL's "a IS DISTINCT FROM b".
NOT ({a} <=> {b})

-- name: attachments_write_at_once
-- Writes :count attachments (:names and :values), updates the job and commits. MariaDB only.
-- - :worker_id is NULL unless the job's worker is calling.
-- - :only_new requires that none of the :names exist yet.
-- - :awaited is the name that the worker wants its job to wait for, or NULL.
--
-- Returns whether it has handled the write, the time, and the value of :awaited if that exists.
-- params: seq, nonce, worker_id, id, queue, names, values, count, only_new, awaited
BEGIN NOT ATOMIC
    DECLARE v_seq, v_state BIGINT;
    DECLARE v_had_attachments, v_has_group, v_wakes, v_can_handle INT DEFAULT 0;
    DECLARE v_queue, v_old_awaited, v_new_awaited VARBINARY(255);
    DECLARE v_awaited_value LONGBLOB;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;

    -- 1. Lock the job. v_seq stays NULL if it is not found.
    START TRANSACTION;
    IF :worker_id IS NULL THEN
        SELECT seq, state_or_worker, has_attachments, group_name IS NOT NULL, queue, awaited
        INTO v_seq, v_state, v_had_attachments, v_has_group, v_queue, v_old_awaited
        FROM jobqueue_job j FORCE INDEX (PRIMARY)
        WHERE {has_requested_id}
        FOR UPDATE;
    ELSE
        SELECT seq, state_or_worker, has_attachments, group_name IS NOT NULL, queue, awaited
        INTO v_seq, v_state, v_had_attachments, v_has_group, v_queue, v_old_awaited
        FROM jobqueue_job j FORCE INDEX (PRIMARY)
        WHERE {is_reserved_by_caller(j)}
        FOR UPDATE;
    END IF;

    -- 2. Decide what to do. If the job waits for one of the :names, its wait ends.
    SET v_new_awaited = IF(v_old_awaited IN (:names), NULL, v_old_awaited),
        v_wakes = (v_state <=> {STATE_DELAYED} AND {is_distinct(v_new_awaited, v_old_awaited)}),
        v_can_handle = (
            v_seq IS NOT NULL
            AND v_state <> {STATE_DONE}
            -- That would need a journal entry.
            AND NOT (v_wakes AND v_has_group)
        );
    IF v_can_handle AND :only_new AND v_had_attachments THEN
        SELECT COUNT(*) = 0 INTO v_can_handle
        FROM jobqueue_attachment FORCE INDEX (PRIMARY)
        WHERE job = v_seq AND name IN (:names);
    END IF;

    IF v_can_handle THEN
        -- 3. A job's first write adds the boundary rows. An earlier job may have left rows here if
        --    jobqueue_job was truncated.
        IF :count > 0 AND NOT v_had_attachments THEN
            DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY) WHERE job = v_seq;
            INSERT INTO jobqueue_attachment (job, name, value)
            VALUES (v_seq, X'', v_queue), (v_seq, {last_boundary}, :id);
        END IF;

        -- 4. Write the values.
        [INSERT INTO jobqueue_attachment (job, name, value) VALUES (v_seq, :names, :values)
        ON DUPLICATE KEY UPDATE value = VALUES(value);]

        -- 5. A worker makes its job wait for :awaited, unless that value exists already.
        IF :worker_id IS NOT NULL THEN
            IF :awaited IS NOT NULL AND (v_had_attachments OR :count > 0) THEN
                SELECT value INTO v_awaited_value
                FROM jobqueue_attachment
                WHERE job = v_seq AND name = :awaited;
            END IF;
            SET v_new_awaited = IF(v_awaited_value IS NULL, :awaited, NULL);
        END IF;

        -- 6. Update the job's row if anything in it changes.
        IF (:count > 0 AND NOT v_had_attachments)
            OR {is_distinct(v_new_awaited, v_old_awaited)}
        THEN
            UPDATE jobqueue_job
            SET has_attachments = (has_attachments OR :count > 0),
                awaited = v_new_awaited
            WHERE seq = v_seq;
        END IF;
        IF v_wakes THEN
            {wake_jobs(v_seq)};
        END IF;
    END IF;

    -- 7. Reply. Sending a large value to a frozen client would block while the job is locked.
    IF OCTET_LENGTH(v_awaited_value) > {MAX_INLINE_BYTES} THEN
        SET v_can_handle = 0,
            v_awaited_value = NULL;
    END IF;
    SELECT v_can_handle, {now}, v_awaited_value;
    IF v_can_handle THEN
        COMMIT;
    ELSE
        ROLLBACK;
    END IF;
END;
