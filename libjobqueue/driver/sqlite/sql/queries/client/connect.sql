-- SPDX-License-Identifier: MIT
--
-- Connection settings and transactions.

-- name: configure_connection
-- The page cache has 4000 KiB. A write-ahead log that has grown beyond 64 MiB is truncated when
-- SQLite reuses it.
PRAGMA cache_size = -4000;
PRAGMA temp_store = MEMORY;
PRAGMA secure_delete = OFF;
PRAGMA journal_size_limit = 67108864;

-- name: get_encoding
PRAGMA encoding;

-- name: enable_wal
PRAGMA journal_mode = WAL;

-- name: set_full_sync
PRAGMA synchronous = FULL;

-- name: set_normal_sync
PRAGMA synchronous = NORMAL;

-- name: get_page_size
PRAGMA page_size;

-- name: get_page_count
PRAGMA page_count;

-- name: get_unused_pages
PRAGMA freelist_count;

-- name: begin
BEGIN IMMEDIATE;

-- name: begin_read
BEGIN;

-- name: commit
COMMIT;

-- name: rollback
ROLLBACK;

-- name: ping
SELECT 1 FROM jobqueue_queue LIMIT 1;

-- name: count_application_tables
SELECT count(*) FROM sqlite_master
WHERE type = 'table' AND name NOT GLOB 'jobqueue_*' AND name NOT GLOB 'sqlite_*';

-- name: get_journal_mode
PRAGMA journal_mode;
