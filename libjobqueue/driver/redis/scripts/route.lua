-- SPDX-License-Identifier: MIT
--
-- Finds the queues that may hold each of some job ids.
--   KEYS[1]   base key of the prefix
--   ARGV[1..] job ids
-- Returns a flat list of pairs: position of the id (from 0), queue name.
local result = {}
for i, id in ipairs(ARGV) do
    for name in candidate_queues(id) do
        result[#result + 1] = i - 1
        result[#result + 1] = name
    end
end
return result
