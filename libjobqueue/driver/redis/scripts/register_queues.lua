-- SPDX-License-Identifier: MIT
--
-- Registers queues and, on a Cluster, the routes of jobs that are about to be stored.
--
--   KEYS[1]    base key of the prefix
--   ARGV[1..]  pairs: queue name, job id ('' if no route is needed)
--
-- Returns nothing.

--- @include "includes/base"
--- @include "includes/routes"

local is_registered, inspect_at = {}, current_time() + REGISTRATION_GRACE_MS

allow_writes_at_maxmemory(PREFIX)
for i = 1, #ARGV, 2 do
    local name, id = ARGV[i], ARGV[i + 1]
    if not is_registered[name] then
        is_registered[name] = true
        register_queue(name)
    end
    if id ~= '' then
        set_membership(PREFIX .. ':routes', id, name, true)
        call('ZADD', PREFIX .. ':route_checks', inspect_at, name .. '\n' .. id)
    end
end
