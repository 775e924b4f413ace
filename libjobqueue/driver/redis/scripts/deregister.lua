-- SPDX-License-Identifier: MIT
--
-- Deletes a worker's lease in a queue, unless the worker has reserved jobs there.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  worker id
--   ARGV[2]  1 for a dry run
--   ARGV[3]  optional; if present, also keep the lease and return 1 if the worker has lost jobs
--            through an expired lease and does not know yet. renew.lua will tell it, from the field
--            'rescued' of the hash that this script would delete.
--
-- Returns 1 if the worker has reserved jobs, otherwise 0.

--- @include "includes/base"
--- @include "includes/streams"

local queue, worker, dry_run = KEYS[1], ARGV[1], ARGV[2] == '1'
local consumer, streams = consumer_of(worker), {}

if ARGV[3] and call('HEXISTS', queue .. ':worker:' .. worker, 'rescued') == 1 then
    return 1
end
for _, priority in ipairs(priorities(queue)) do
    local stream = queue .. ':p' .. priority
    local pending = pending_of(stream, consumer, 1)
    if pending[1] then
        return 1
    end
    if not pending.err then -- the stream and its consumer group exist
        streams[#streams + 1] = stream
    end
end
if not dry_run then
    for _, stream in ipairs(streams) do
        call('XGROUP', 'DELCONSUMER', stream, GROUP, consumer)
    end
    call('ZREM', queue .. ':workers', worker)
    call('DEL', queue .. ':worker:' .. worker)
end
return 0
