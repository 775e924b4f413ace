-- SPDX-License-Identifier: MIT
--
-- Stores the schema version, which marks the keys under this prefix as a jobqueue store. Only the
-- marker of an older version is replaced.
--
--   KEYS[1]  "{prefix}"
--   ARGV[1]  this library's schema version
--   ARGV[2]  lowest compatible version
--
-- Returns the stored marker, "schema-VERSION compatible-VERSION".

--- @include "includes/base"

local version = ARGV[1]
local compatible_version = ARGV[2]

allow_writes_at_maxmemory(PREFIX)
local marker = call('GET', PREFIX .. ':schema')
local stored_version = marker and marker:match('^schema%-(%d+)')
local is_older = stored_version and tonumber(stored_version) < tonumber(version)
if not marker or is_older then
    marker = 'schema-' .. version .. ' compatible-' .. compatible_version
    call('SET', PREFIX .. ':schema', marker)
end
return marker
