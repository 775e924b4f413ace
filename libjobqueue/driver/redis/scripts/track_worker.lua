-- SPDX-License-Identifier: MIT
--
-- Records the queues in which a worker may hold jobs, so that no operation has to search for them.
--   KEYS[1]   base key of the prefix
--   ARGV[1]   worker id
--   ARGV[2]   lease in milliseconds
--   ARGV[3..] queue names
-- Returns 1 if a maintenance schedule is more than a minute behind, otherwise 0.
local key, now = PREFIX .. ':worker_queues:' .. ARGV[1], clock()
begin_writes(PREFIX)
for i = 3, #ARGV do
    call('SADD', key, ARGV[i])
    call('ZADD', PREFIX .. ':served', now + ARGV[2], ARGV[i])
    call('ZADD', PREFIX .. ':due', 'LT', now + ARGV[2], ARGV[i])
end
call('PEXPIRE', key, ARGV[2] + 3600000)
for _, schedule in ipairs({':due', ':queues', ':route_checks'}) do
    if call('ZCOUNT', PREFIX .. schedule, '-inf', now - 60000) > 0 then
        return 1
    end
end
return 0
