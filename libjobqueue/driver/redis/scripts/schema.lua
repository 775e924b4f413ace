-- SPDX-License-Identifier: MIT
--
-- Stores the schema version, which marks the keys under this prefix as a jobqueue store. Only the
-- marker of an older version is replaced.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  schema version of this library
--   ARGV[2]  lowest compatible version
--
-- Returns the stored marker, "schema-VERSION compatible-VERSION".

--- @include "includes/base"

allow_writes_at_maxmemory(PREFIX)
local marker = call('GET', PREFIX .. ':schema')
local version = marker and tonumber(string.match(marker, '^schema%-(%d+)') or '')
if not marker or (version and version < tonumber(ARGV[1])) then
    marker = 'schema-' .. ARGV[1] .. ' compatible-' .. ARGV[2]
    call('SET', PREFIX .. ':schema', marker)
end
return marker
