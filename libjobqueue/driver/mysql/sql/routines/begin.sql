-- SPDX-License-Identifier: MIT
--
-- A CALL is not atomic by itself, so jobqueue_push and jobqueue_done enclose their statements in
-- jobqueue_begin and jobqueue_end. This procedure sets a savepoint in the caller's transaction. If
-- the caller has none, it starts a transaction and sets p_own_transaction.
CREATE PROCEDURE jobqueue_begin(OUT p_own_transaction BOOLEAN)
SQL SECURITY INVOKER
BEGIN
    -- Find out whether a transaction is open. MySQL has no @@in_transaction, so this sets a
    -- savepoint and releases it. Outside a transaction the savepoint disappears at once, and
    -- RELEASE fails.
    DECLARE no_such_savepoint CONDITION FOR 1305;
    DECLARE CONTINUE HANDLER FOR no_such_savepoint SET p_own_transaction = TRUE;

    SET p_own_transaction = FALSE;
    SAVEPOINT jobqueue_call;
    RELEASE SAVEPOINT jobqueue_call;
    IF p_own_transaction THEN
        START TRANSACTION;
    ELSE
        SAVEPOINT jobqueue_call;
    END IF;
END
