-- SPDX-License-Identifier: MIT
--
-- Makes due jobs ready in order of due time (or blocked, if they have a group), and deletes jobs
-- whose retention has ended.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  maximum number of jobs
--
-- Returns the number of jobs promoted or deleted.

--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/records"
--- @include "includes/store_job"

local queue, limit, now = KEYS[1], tonumber(ARGV[1]), current_time()
local due = call('ZRANGEBYSCORE', queue .. ':delayed', '-inf', now, 'LIMIT', 0, limit)
local expired = call('ZRANGEBYSCORE', queue .. ':expiry', '-inf', now, 'LIMIT', 0, limit - #due)
local records = {}

allow_writes_at_maxmemory(queue)
if #due > 0 then
    for i, encoded in ipairs(call('HMGET', queue .. ':jobs', unpack(due))) do
        local record = encoded and decode_record(encoded)
        if record then
            record.id, records[#records + 1] = due[i], record
        end
    end
    call('ZREMRANGEBYRANK', queue .. ':delayed', 0, #due - 1)
    call('HDEL', queue .. ':jobs', unpack(due))
    make_ready_or_block(queue, records)
end
for _, id in ipairs(expired) do
    delete_finished_job(queue, id)
end
return #due + #expired
