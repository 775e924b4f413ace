-- SPDX-License-Identifier: MIT
--
-- Adds to one minute of a queue's metrics, which expire after 24 hours.
--   KEYS[1]    base key of the queue
--   ARGV[1]    minutes since 1970
--   ARGV[2..]  pairs: counter number, increment
-- Returns nothing.
local key = KEYS[1] .. ':metrics:' .. ARGV[1]
begin_writes(KEYS[1])
for i = 2, #ARGV, 2 do
    call('HINCRBY', key, ARGV[i], ARGV[i + 1])
end
call('PEXPIREAT', key, (ARGV[1] + 1441) * 60000)
call('SET', KEYS[1] .. ':has_metrics', 1, 'PX', 1441 * 60000)
