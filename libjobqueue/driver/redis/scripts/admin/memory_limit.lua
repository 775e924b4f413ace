-- SPDX-License-Identifier: MIT
--
-- Reads maxmemory from INFO, because hosting providers disable CONFIG. On a Cluster, the key leads
-- to the master that has the activity log.
--
--   KEYS[1]  "{prefix}"
--
-- Returns the limit in bytes, or 0 if there is none or the account cannot read it.

local info = redis.pcall('INFO', 'memory')
if type(info) ~= 'string' then
    return 0
end
return tonumber(info:match('\nmaxmemory:(%d+)') or 0)
