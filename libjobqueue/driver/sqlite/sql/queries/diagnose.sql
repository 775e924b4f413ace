-- SPDX-License-Identifier: MIT
--
-- Queries for `jobqueue doctor`.

-- name: get_journal_mode
PRAGMA journal_mode;

-- name: get_page_statistics
SELECT page_size, page_count, freelist_count, cache_size
FROM pragma_page_size, pragma_page_count, pragma_freelist_count, pragma_cache_size;

-- name: list_definitions
SELECT type, name, sql FROM sqlite_master WHERE sql IS NOT NULL ORDER BY type, name;

-- name: get_definition
-- params: type, name
SELECT sql FROM sqlite_master WHERE type = :type AND name = :name;
