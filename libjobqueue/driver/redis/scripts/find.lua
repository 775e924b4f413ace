-- SPDX-License-Identifier: MIT
-- with show.lua
--
-- Reads one job.
--   KEYS[1]  base key of the queue
--   ARGV[1]  queue name
--   ARGV[2]  job id
-- Returns a list with one job info (show.lua), or an empty list.
local place = locate(KEYS[1], ARGV[2])
if place then
    show_place(ARGV[1], KEYS[1], ARGV[2], place)
end
return shown
