-- SPDX-License-Identifier: MIT
--
-- Adds to one minute of a queue's metrics, which expire after 24 hours.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    minutes since 1970
--   ARGV[2..]  pairs: counter number, increment
--
-- Returns nothing.

--- @include "includes/base"

local RETENTION_MINUTES = JOBQ__METRIC_MINUTES + 1
local queue, minute = KEYS[1], ARGV[1]
local key = queue .. ':metrics:' .. minute

allow_writes_at_maxmemory(queue)
for i = 2, #ARGV, 2 do
    call('HINCRBY', key, ARGV[i], ARGV[i + 1])
end
call('PEXPIREAT', key, (minute + RETENTION_MINUTES) * MINUTE_MS)
call('SET', queue .. ':has_metrics', 1, 'PX', RETENTION_MINUTES * MINUTE_MS)
