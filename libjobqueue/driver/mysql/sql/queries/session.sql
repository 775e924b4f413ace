-- SPDX-License-Identifier: MIT
--
-- Configures the driver's session and inspects the server. Statements with printf placeholders are
-- formatted in C and not prepared.

-- name: session_configure
-- Overrides the server defaults that would change the behavior of the driver's statements.
-- The first variable is tx_isolation on MariaDB, and transaction_isolation on MySQL.
SET SESSION %s = 'READ-COMMITTED',
    sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION',
    time_zone = '+00:00',
    autocommit = 1,
    completion_type = 0, -- COMMIT neither starts another transaction nor disconnects
    sql_safe_updates = 0,
    optimizer_switch = 'derived_merge=on',
    sql_select_limit = DEFAULT,
    innodb_lock_wait_timeout = %d,
    wait_timeout = %d;

-- name: snapshot_isolation_disable
-- If this is on, MariaDB rejects the lock of a row that has changed since the statement began,
-- even in READ COMMITTED. Competing workers do that all the time (try_lock_job in maintain.sql).
SET SESSION innodb_snapshot_isolation = OFF;

-- name: short_transaction_begin
-- Starts a transaction with a short idle timeout, so that a frozen client cannot keep its locks.
-- Switching autocommit instead of using BEGIN and COMMIT sets the timeout in the same round trip.
SET SESSION autocommit = 0, wait_timeout = %d;

-- name: short_transaction_commit
-- Turning autocommit back on commits the transaction.
SET SESSION autocommit = 1, wait_timeout = %d;

-- name: session_exists
SELECT COUNT(*) FROM information_schema.processlist WHERE id = %lld;

-- name: server_uptime
SHOW GLOBAL STATUS LIKE 'Uptime';

-- name: server_variable
-- params: name
SHOW GLOBAL VARIABLES WHERE Variable_name = :name;
