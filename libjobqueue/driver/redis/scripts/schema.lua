-- SPDX-License-Identifier: MIT
--
-- Stores the schema version, which marks the keys under this prefix as a jobqueue store. An
-- existing marker is kept.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  schema version of this library
--
-- Returns the stored marker, "schema-VERSION".

--- @include "includes/base"

allow_writes_at_maxmemory(PREFIX)
call('SET', PREFIX .. ':schema', 'schema-' .. ARGV[1], 'NX')
return call('GET', PREFIX .. ':schema')
