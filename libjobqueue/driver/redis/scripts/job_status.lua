-- SPDX-License-Identifier: MIT
--
-- Checks whether a job has ended, and asks the other scripts to report ended jobs in :ended.
--   KEYS[1]  base key of the queue
--   ARGV[1]  job id
--   ARGV[2]  for how many milliseconds to report them
-- Returns 1 if the job has ended or does not exist (otherwise 0), its location, and the last entry of :ended.
local q, id = KEYS[1], ARGV[1]
local place = locate(q, id)
local r = place == 'r' and call('HGET', q .. ':jobs', id)
local last = call('XREVRANGE', q .. ':ended', '+', '-', 'COUNT', 1)[1]
begin_writes(q)
call('SET', q .. ':awaited', 1, 'PX', ARGV[2])
return {(not place or (place == 'r' and (not r or r:byte(99) ~= 1))) and 1 or 0, place or '', last and last[1] or '0-0'}
