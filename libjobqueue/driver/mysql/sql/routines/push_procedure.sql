-- SPDX-License-Identifier: MIT
--
-- Pushes a job atomically, in the caller's transaction if there is one, and returns one row: the
-- id, and 'stored', 'duplicate' or 'full'. store_job.sql describes the parameters.
--
-- The calling statement computes p_is_expected_database, which is false if the application's
-- connection leads to another database than the workers use. The procedure then does nothing and
-- returns no row.
CREATE PROCEDURE jobqueue_push(
    p_id VARBINARY(128),
    p_queue VARBINARY(129),
    p_name VARBINARY(255),
    p_version INT,
    p_rank INT,
    p_delay_ms BIGINT,
    p_at BIGINT,
    p_group VARBINARY(128),
    p_journaled BOOLEAN,
    p_tracked BOOLEAN,
    p_dedup_ms BIGINT,
    p_header LONGBLOB,
    p_body LONGBLOB,
    p_deferred BOOLEAN,
    p_is_expected_database BOOLEAN
)
SQL SECURITY INVOKER MODIFIES SQL DATA
push: BEGIN
    DECLARE v_result VARBINARY(16);
    DECLARE v_own_transaction BOOLEAN;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
        CALL jobqueue_end(v_own_transaction, FALSE);
        RESIGNAL;
    END;

    IF NOT p_is_expected_database THEN
        LEAVE push;
    END IF;
    CALL jobqueue_begin(v_own_transaction);
    CALL jobqueue_store_job(p_id, p_queue, p_name, p_version, p_rank, p_delay_ms, p_at, p_group,
        p_journaled, p_tracked, p_dedup_ms, p_header, p_body, p_deferred, v_result);
    CALL jobqueue_end(v_own_transaction, TRUE);
    SELECT CONVERT(p_id USING utf8mb4) AS id, CONVERT(v_result USING utf8mb4) AS result;
END
