-- SPDX-License-Identifier: MIT
--
-- Queries for `jobqueue doctor`.

-- name: get_journal_mode
PRAGMA journal_mode;
