-- SPDX-License-Identifier: MIT
--
-- For each job id, finds the queues that may contain the job.
--
--   KEYS[1]    "{prefix}"
--   ARGV[1..]  job ids
--
-- Returns a flat list of pairs: index of the id (from 0), queue name.

--- @include "includes/base"
--- @include "includes/routes"

local reply = {}
for i, id in ipairs(ARGV) do
    for name in candidate_queues(id) do
        append_all(reply, {i - 1, name})
    end
end
return reply
