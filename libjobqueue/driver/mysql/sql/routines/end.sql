-- SPDX-License-Identifier: MIT
--
-- Keeps or undoes the changes made since jobqueue_begin (begin.sql). It ends the transaction only
-- if jobqueue_begin started it (p_own_transaction). The caller's transaction stays open.
CREATE PROCEDURE jobqueue_end(p_own_transaction BOOLEAN, p_succeeded BOOLEAN)
SQL SECURITY INVOKER
BEGIN
    -- A deadlock rolls back the whole transaction, including the savepoint. After a failure, a
    -- missing savepoint is therefore ignored, so that the caller can report the original error.
    DECLARE no_such_savepoint CONDITION FOR 1305;
    DECLARE CONTINUE HANDLER FOR no_such_savepoint
        IF p_succeeded THEN
            RESIGNAL;
        END IF;

    IF p_own_transaction AND p_succeeded THEN
        COMMIT AND NO CHAIN NO RELEASE;
    ELSEIF p_own_transaction THEN
        ROLLBACK AND NO CHAIN NO RELEASE;
    ELSE
        IF NOT p_succeeded THEN
            ROLLBACK TO SAVEPOINT jobqueue_call;
        END IF;
        RELEASE SAVEPOINT jobqueue_call;
    END IF;
END
