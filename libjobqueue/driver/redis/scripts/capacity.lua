-- SPDX-License-Identifier: MIT
--
-- Reads or sets a queue's capacity, the maximum number of jobs in it.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  capacity (0: unlimited)
--   ARGV[2]  'read', 'set' or 'set_if_absent'
--
-- Returns the capacity that now applies.

--- @include "includes/base"

local queue, capacity, mode = KEYS[1], ARGV[1], ARGV[2]

local stored = call('GET', queue .. ':capacity')
if mode == 'read' or (stored and mode == 'set_if_absent') then
    return stored or '0'
end
allow_writes_at_maxmemory(queue)
call('SET', queue .. ':capacity', capacity)
return capacity
