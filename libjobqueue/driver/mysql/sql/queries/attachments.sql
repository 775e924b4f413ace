-- SPDX-License-Identifier: MIT
--
-- Reads and writes a job's attachments (attachments.c). Attachments are named values that are
-- stored with a job, such as the results of its steps.
--
-- - A job can wait for one attachment. For example, a job that waits for an approval is delayed,
--   with that attachment's name in jobqueue_job.awaited. Writing the attachment wakes the job.
-- - A query named *_fenced matches only while the calling worker still has the job reserved. :nonce
--   is the random number that identifies that reservation.
-- - A job's attachments lie between two boundary rows, with the lowest and the highest possible
--   name. When an application's transaction deletes attachments, InnoDB also locks the gaps next to
--   them. Without the boundaries, those locks would block writes for the neighboring jobs.
--
-- `seq` is a job's primary key. state_or_worker is its state or, while it is reserved, its worker's
-- key. Braces insert a constant or a fragment of SQL from this file or common.sql. A section in
-- square brackets is repeated for each attachment.

-- fragment: attached_job_columns
seq, state_or_worker, has_attachments, awaited, {now}, {journal_columns}

-- fragment: is_reserved_by_caller
j.seq = :seq AND j.nonce = :nonce AND j.id = :id AND (:queue IS NULL OR j.queue = :queue)
AND j.state_or_worker = (SELECT w.worker FROM jobqueue_worker w WHERE w.id = :worker_id)

-- fragment: has_id
-- Selects the job :id, in :queue if that is given. The subquery finds the primary key without a
-- lock, so that FOR UPDATE locks only the row. A plain `id = :id` would lock the id's index entry
-- and then the row. A DELETE locks the two in the opposite order, which could deadlock.
seq = (SELECT found.seq FROM jobqueue_job found WHERE found.id = :id) AND id = :id
AND (:queue IS NULL OR queue = :queue)

-- fragment: job_into_variables
seq, state_or_worker, has_attachments, group_name IS NOT NULL, queue, awaited
INTO v_seq, v_state, v_has_attachments, v_has_group, v_queue, v_old_awaited
FROM jobqueue_job j FORCE INDEX (PRIMARY)

-- fragment: wake_jobs(seqs)
-- Ends the delay of jobs. A job with a group becomes blocked until the group's limits allow it, and
-- any other job ready. match_new_state updates the columns that depend on the state.
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET available_at = LEAST(available_at, {now}), state_or_worker = {ready_or_blocked},
    {match_new_state}
WHERE seq IN ({seqs})

-- name: attached_job_lock_fenced
-- params: seq, nonce, worker_id, id, queue
SELECT {attached_job_columns} FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_reserved_by_caller} FOR UPDATE;

-- name: attached_job_get
-- params: id, queue
SELECT {attached_job_columns} FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE {has_id};

-- name: attachment_set_fenced
-- A shortcut for a job that already has attachments and awaits none, so that its own row needs no
-- update. For any other job, this writes nothing. An INSERT returns no rows, so the always-true
-- condition with LAST_INSERT_ID() passes the server's time to the client as the insert id.
-- params: seq, nonce, worker_id, id, queue, name, value
INSERT INTO jobqueue_attachment (job, name, value)
SELECT j.seq, :name, :value FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_reserved_by_caller} AND j.has_attachments AND j.awaited IS NULL
    AND LAST_INSERT_ID({now}) > 0
FOR UPDATE
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- name: attachments_write_at_once
-- Writes :count attachments, updates the job and commits, all in one round trip (MariaDB only).
-- - :worker_id is NULL unless the job's worker is calling.
-- - :only_new requires that none of the :names exist yet.
-- - :awaited is the name that the worker wants its job to wait for, or NULL.
--
-- Returns v_handled, the time, and the value of :awaited if it exists. In the following cases,
-- v_handled is 0, nothing changes, and attachments.c uses separate statements instead:
-- - The job is not found or is done, or :only_new is violated.
-- - The write would wake a job that has a group, which must be reported to the group's limits.
-- - The value to return is large.
-- params: seq, nonce, worker_id, id, queue, names, values, count, only_new, awaited
BEGIN NOT ATOMIC
    DECLARE v_seq, v_state BIGINT;
    DECLARE v_has_attachments, v_has_group, v_wakes, v_handled INT DEFAULT 0;
    DECLARE v_queue, v_old_awaited, v_new_awaited VARBINARY(255);
    DECLARE v_awaited_value LONGBLOB;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;

    -- Lock the job.
    START TRANSACTION;
    IF :worker_id IS NULL THEN
        SELECT {job_into_variables} WHERE {has_id} FOR UPDATE;
    ELSE
        SELECT {job_into_variables} WHERE {is_reserved_by_caller} FOR UPDATE;
    END IF;

    -- If the job waits for one of the :names, its wait ends, and a delayed job wakes.
    -- NOT (a <=> b) means that a and b differ, where either may be NULL.
    SET v_new_awaited = IF(v_old_awaited IN (:names), NULL, v_old_awaited),
        v_wakes = v_state <=> {STATE_DELAYED} AND NOT (v_new_awaited <=> v_old_awaited),
        v_handled = v_seq IS NOT NULL AND v_state <> {STATE_DONE}
            AND NOT (v_wakes AND v_has_group);
    IF v_handled AND :only_new AND v_has_attachments THEN
        SELECT COUNT(*) = 0 INTO v_handled FROM jobqueue_attachment FORCE INDEX (PRIMARY)
        WHERE job = v_seq AND name IN (:names);
    END IF;

    IF v_handled THEN
        -- Write the values. A job's first write adds the boundaries. It also deletes the rows of an
        -- earlier job with the same seq, which remain if someone has truncated jobqueue_job.
        IF :count > 0 AND NOT v_has_attachments THEN
            DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY) WHERE job = v_seq;
            INSERT INTO jobqueue_attachment (job, name, value)
            VALUES (v_seq, X'', v_queue), (v_seq, {last_boundary}, :id);
        END IF;
        [INSERT INTO jobqueue_attachment (job, name, value) VALUES (v_seq, :names, :values)
        ON DUPLICATE KEY UPDATE value = VALUES(value);]

        -- A worker makes its job await :awaited, unless that value exists already.
        IF :worker_id IS NOT NULL THEN
            IF :awaited IS NOT NULL AND (v_has_attachments OR :count > 0) THEN
                SELECT value INTO v_awaited_value FROM jobqueue_attachment
                WHERE job = v_seq AND name = :awaited;
            END IF;
            SET v_new_awaited = IF(v_awaited_value IS NULL, :awaited, NULL);
        END IF;

        -- Update the job's row if one of the two columns changes.
        IF (:count > 0 AND NOT v_has_attachments) OR NOT (v_new_awaited <=> v_old_awaited) THEN
            UPDATE jobqueue_job
            SET has_attachments = has_attachments OR :count > 0, awaited = v_new_awaited
            WHERE seq = v_seq;
        END IF;
        IF v_wakes THEN {wake_jobs(v_seq)}; END IF;
    END IF;

    -- Sending a large value to a frozen client would block while the job is locked.
    IF OCTET_LENGTH(v_awaited_value) > {MAX_INLINE_BYTES} THEN
        SET v_handled = 0, v_awaited_value = NULL;
    END IF;
    SELECT v_handled, {now}, v_awaited_value;
    IF v_handled THEN COMMIT; ELSE ROLLBACK; END IF;
END;

-- name: attachment_boundaries_add
-- The boundaries have the lowest and the highest possible name, and hold the job's queue and id.
-- params: seq, queue, id
INSERT INTO jobqueue_attachment (job, name, value)
VALUES (:seq, X'', :queue), (:seq, {last_boundary}, :id);

-- name: attachments_set
-- params: seq, name, value
INSERT INTO jobqueue_attachment (job, name, value) VALUES [(:seq, :name, :value),]
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- name: attachment_delete
-- params: seq, name
DELETE FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachment_exists
-- params: seq, name
SELECT 1 FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachment_get
-- params: seq, name
SELECT value FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachments_get
-- params: seq
SELECT name, value FROM jobqueue_attachment FORCE INDEX (PRIMARY)
WHERE job = :seq AND {between_boundaries} ORDER BY name;

-- name: attachments_get_fenced
-- One statement reads from one snapshot, so this needs no lock. A job without attachments yields
-- one row without a name.
-- params: seq, nonce, worker_id, id, queue
SELECT a.name, a.value, {now} FROM jobqueue_job j FORCE INDEX (PRIMARY)
LEFT JOIN jobqueue_attachment a FORCE INDEX (PRIMARY)
    ON j.has_attachments AND a.job = :seq AND a.name > X'' AND a.name < {last_boundary}
WHERE {is_reserved_by_caller} ORDER BY a.name;

-- name: attached_job_update
-- params: seq, has_attachments, awaited
UPDATE jobqueue_job SET has_attachments = :has_attachments, awaited = :awaited WHERE seq = :seq;

-- name: jobs_wake
-- params: seqs
{wake_jobs(:seqs)};
