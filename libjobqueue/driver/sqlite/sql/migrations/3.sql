-- SPDX-License-Identifier: MIT
--
-- Schema version 3 changes no table.

DROP VIEW jobqueue_schema_version;
CREATE VIEW jobqueue_schema_version AS
SELECT 3 AS version, 1 AS compatible_version;
