-- SPDX-License-Identifier: MIT
--
-- Marks the prefix as a jobqueue store, unless it has a marker already.
--
--   KEYS[1]  base key of the prefix
--   ARGV[1]  schema version of this library
--
-- Returns the stored marker, "schema-VERSION".

--- @include "includes/base"

allow_writes_at_maxmemory(PREFIX)
call('SET', PREFIX .. ':schema', 'schema-' .. ARGV[1], 'NX')
return call('GET', PREFIX .. ':schema')
