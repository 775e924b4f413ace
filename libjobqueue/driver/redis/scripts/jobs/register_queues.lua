-- SPDX-License-Identifier: MIT
--
-- Adds queues to the store-wide list of queues. On a Cluster it also stores routes for jobs that
-- are about to be pushed. Maintenance later checks each queue and route, and removes it if it is
-- unused.
--
--   KEYS[1]    "{prefix}"
--   ARGV[1..]  pairs: queue name, job id ('' if no route is needed)
--
-- Returns nothing.

--- @include "includes/base"
--- @include "includes/routes"

local is_registered = {}
local first_check_at = current_time() + FIRST_CHECK_DELAY_MS

allow_writes_at_maxmemory(PREFIX)
for i = 1, #ARGV, 2 do
    local name = ARGV[i]
    local id = ARGV[i + 1]
    if not is_registered[name] then
        is_registered[name] = true
        register_queue(name)
    end
    if id ~= '' then
        set_membership(PREFIX .. ':routes', id, name, true)
        call('ZADD', PREFIX .. ':route_checks', first_check_at, name .. '\n' .. id)
    end
end
