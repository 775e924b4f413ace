-- SPDX-License-Identifier: MIT
--
-- Schema version 2 changes no table. Stores of version 1 have one of two sets of functions, and
-- every migration replaces the functions.

ALTER TABLE @.schema_version ALTER version SET DEFAULT 2;
