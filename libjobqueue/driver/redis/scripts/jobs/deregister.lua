-- SPDX-License-Identifier: MIT
--
-- Deletes a worker's lease in a queue, unless the worker has reserved jobs there.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  worker id
--   ARGV[2]  1 for a dry run
--   ARGV[3]  optional; if present, also keep the lease and return 1 if the worker has lost jobs
--            through an expired lease and does not know yet. renew.lua will tell it, from the field
--            'rescued' of the hash that this script would delete.
--
-- Returns 1 if the worker has reserved jobs, otherwise 0.

--- @include "includes/base"
--- @include "includes/streams"

local queue = KEYS[1]
local worker = ARGV[1]
local dry_run = ARGV[2] == '1'
local checks_lost_jobs = ARGV[3] ~= nil

local worker_key = queue .. ':worker:' .. worker
local consumer = consumer_of(worker)

if checks_lost_jobs and call('HEXISTS', worker_key, 'rescued') == 1 then
    return 1
end

local streams = {}
for _, priority in ipairs(priorities(queue)) do
    local stream = queue .. ':p' .. priority
    local pending = pending_of(stream, consumer, 1)
    if #pending > 0 then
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
    call('DEL', worker_key)
end
return 0
