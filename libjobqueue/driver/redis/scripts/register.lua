-- SPDX-License-Identifier: MIT
--
-- Registers queues and, on a Cluster, the routes of jobs that are about to be stored.
--   KEYS[1]   base key of the prefix
--   ARGV[1..] pairs: queue name, job id ('' if no route is needed)
-- Returns nothing.
local seen, inspect_at = {}, clock() + REGISTRATION_GRACE_MS
begin_writes(PREFIX)
for i = 1, #ARGV, 2 do
    local name, id = ARGV[i], ARGV[i + 1]
    if not seen[name] then
        seen[name] = true
        register_queue(name)
    end
    if id ~= '' then
        set_listed(PREFIX .. ':routes', id, name, true)
        call('ZADD', PREFIX .. ':route_checks', inspect_at, name .. '\n' .. id)
    end
end
