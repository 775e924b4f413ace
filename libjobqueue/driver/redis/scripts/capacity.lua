-- SPDX-License-Identifier: MIT
--
-- How many jobs the queue may have. ARGV: number (0: no limit), r = only read, n = only if none was ever set, s = set.
-- With a limit the streams are closed (lib.lua). Answers the one that holds now.
local q, capacity, mode = KEYS[1], ARGV[1], ARGV[2]
local stored = call('GET', q .. ':capacity')
if mode == 'r' or (stored and mode == 'n') then
    return stored or '0'
end
begin_writes(q)
call('SET', q .. ':capacity', capacity)
return capacity
