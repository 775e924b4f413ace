-- SPDX-License-Identifier: MIT
--
-- Schema version 3 changes no table, only the functions, which every migration replaces.

ALTER TABLE @.schema_version ALTER version SET DEFAULT 3;
