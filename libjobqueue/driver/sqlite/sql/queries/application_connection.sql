-- SPDX-License-Identifier: MIT
--
-- Checking the application's connection, and making the library's writes on it atomic.

-- name: tx_database_get
-- Lets the library check that the application is connected to the queue's file. The first row is
-- that of the main database.
PRAGMA database_list;

-- name: tx_empty_begin
-- Fails if the application has a transaction open, which is how the library detects one.
BEGIN;

-- name: tx_empty_commit
COMMIT;

-- name: tx_lock
-- Takes the write lock before the library reads anything, because SQLite does not wait for that
-- lock in a transaction that has already read. This pragma serves as a harmless write that needs no
-- table: at most, it frees an unused page.
PRAGMA main.incremental_vacuum(1);

-- name: tx_savepoint
-- An operation such as creating a batch takes several statements. If one fails, this savepoint lets
-- the library undo the others without ending the application's transaction.
SAVEPOINT jobqueue_push;

-- name: tx_undo
ROLLBACK TO jobqueue_push;

-- name: tx_release
RELEASE jobqueue_push;
