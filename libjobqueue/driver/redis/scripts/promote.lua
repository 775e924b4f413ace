-- SPDX-License-Identifier: MIT
--
-- Makes due jobs ready in order of due time, and deletes jobs whose retention has ended.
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
local records, ids_and_locations, has_stream = {}, {}, {}

allow_writes_at_maxmemory(queue)
if #due > 0 then
    records = call('HMGET', queue .. ':jobs', unpack(due))
    call('ZREMRANGEBYRANK', queue .. ':delayed', 0, #due - 1)
    call('HDEL', queue .. ':jobs', unpack(due))
end
for i, id in ipairs(due) do
    local record = records[i] and decode_record(records[i])
    if record then
        if not has_stream[record.priority] then
            ensure_stream(queue, record.priority)
            has_stream[record.priority] = true
        end
        ids_and_locations[#ids_and_locations + 1] = id
        ids_and_locations[#ids_and_locations + 1] =
            append_entry(queue, record.priority, record.job, 'm', record.meta)
    end
end
if #ids_and_locations > 0 then
    call('HSET', queue .. ':ids', unpack(ids_and_locations))
end
for _, id in ipairs(expired) do
    delete_finished_record(queue, id)
    delete_job_data(queue, id)
end
return #due + #expired
