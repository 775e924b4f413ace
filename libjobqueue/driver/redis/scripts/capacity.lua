-- SPDX-License-Identifier: MIT
--
-- Reads or sets a queue's capacity.
--   KEYS[1]  base key of the queue
--   ARGV[1]  capacity (0: unlimited)
--   ARGV[2]  'r' read, 's' set, 'n' set unless one was set before
-- Returns the capacity now in effect.
local q, capacity, mode = KEYS[1], ARGV[1], ARGV[2]
local stored = call('GET', q .. ':capacity')
if mode == 'r' or (stored and mode == 'n') then
    return stored or '0'
end
begin_writes(q)
call('SET', q .. ':capacity', capacity)
return capacity
