-- SPDX-License-Identifier: MIT
--
-- Pushes a job in the caller's transaction. It calls jobqueue_store_job, whose parameters
-- store_job.sql describes, and returns the result and the id, separated by a space. The push is
-- atomic because it is part of the calling statement.
--
-- The function writes, but is declared READS SQL DATA. A server with binary logging rejects
-- MODIFIES SQL DATA (error 1418), which would also stop a replica or a restore. That check protects
-- statement-based logging, and the driver uses the function only if logging is off or row-based
-- (tx_statement.c).
CREATE FUNCTION jobqueue_push(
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
    p_deferred BOOLEAN
)
RETURNS VARBINARY(145)
SQL SECURITY INVOKER NOT DETERMINISTIC READS SQL DATA
BEGIN
    DECLARE v_result VARBINARY(16);

    CALL jobqueue_store_job(p_id, p_queue, p_name, p_version, p_rank, p_delay_ms, p_at, p_group,
        p_journaled, p_tracked, p_dedup_ms, p_header, p_body, p_deferred, v_result);
    RETURN CONCAT(v_result, ' ', p_id);
END
