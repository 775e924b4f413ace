-- SPDX-License-Identifier: MIT
--
-- Reads or sets a queue's capacity, the maximum number of jobs in it.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  capacity (0: unlimited)
--   ARGV[2]  'read' or 'set'
--
-- Returns the capacity that now applies.

--- @include "includes/base"

local queue = KEYS[1]
local capacity = ARGV[1]
local mode = ARGV[2]

if mode == 'read' then
    return call('GET', queue .. ':capacity') or '0'
end
allow_writes_at_maxmemory(queue)
call('SET', queue .. ':capacity', capacity)
return capacity
