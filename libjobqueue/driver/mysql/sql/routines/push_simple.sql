-- SPDX-License-Identifier: MIT
--
-- Inserts a job and returns a row, if its id is unused and its queue has no capacity. Otherwise it
-- does nothing, and the caller uses jobqueue_push. Every connection parses a routine again, so this
-- one is kept short. Its only write is atomic by itself.
--
-- Its callers do not read the schema version first. The name therefore ends with the compatible
-- version, so that the call fails on an incompatible store.
--
-- store_job.sql and push_procedure.sql describe the parameters.
CREATE PROCEDURE jobqueue_push_simple_1(
    p_id VARBINARY(128),
    p_queue VARBINARY(129),
    p_name VARBINARY(255),
    p_version INT,
    p_rank INT,
    p_delay_ms BIGINT,
    p_at BIGINT,
    p_tracked BOOLEAN,
    p_dedup_ms BIGINT,
    p_header LONGBLOB,
    p_body LONGBLOB,
    p_is_expected_database BOOLEAN
)
SQL SECURITY INVOKER MODIFIES SQL DATA
BEGIN
    DECLARE v_must_decline BOOLEAN;
    -- The id is taken, although the read below has not found it.
    DECLARE duplicate_key CONDITION FOR 1062;
    DECLARE EXIT HANDLER FOR duplicate_key BEGIN END;

    -- As a part of the IF or the INSERT, these reads would take locks. Under SERIALIZABLE they do
    -- anyway, and the lock on the gap around a new id would block other pushes.
    SELECT EXISTS (SELECT 1 FROM jobqueue_job WHERE id = p_id AND {reads_without_locks})
        OR EXISTS (SELECT 1 FROM jobqueue_capacity WHERE queue = p_queue AND capacity > 0)
    INTO v_must_decline;

    IF p_is_expected_database AND NOT v_must_decline THEN
        INSERT INTO jobqueue_job
        SET id = p_id,
            queue = p_queue,
            name = p_name,
            version = p_version,
            `rank` = p_rank,
            enqueued_at = {now},
            deadline_base = enqueued_at,
            available_at = GREATEST(enqueued_at, IF(p_at > 0, p_at, enqueued_at + p_delay_ms)),
            due = NULLIF(available_at, enqueued_at),
            state_or_worker = IF(due IS NULL, {STATE_READY}, {STATE_DELAYED}),
            tracked = p_tracked,
            dedup_ms = p_dedup_ms,
            header = p_header,
            body = p_body;
        SELECT 1 AS is_stored;
    END IF;
END
