-- SPDX-License-Identifier: MIT
--
-- Admits blocked jobs.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/store_ready"

local function admit_job(queue, now, id, record, admission, admitted)
    local stream_no = RDS_PRIORITIES + record.priority
    local meta = with_admission(with_available_time(with_due_time(record.meta), now), admission)
    ensure_stream(queue, stream_no)
    local location = append_entry(queue, stream_no, record.job, 'm', meta)

    admitted.ids[#admitted.ids + 1] = id
    append_pair(admitted.ids_and_locations, id, location)
end

-- Makes the first `count` blocked jobs of a group ready, and reports a shortfall if there are
-- fewer. `arrivals_seen` is its mark. The loop skips members of :blocked whose jobs were deleted
-- manually.
local function admit_from_group(queue, now, group, count, admission, arrivals_seen, admitted)
    local from, to = group_bounds(group)
    while count > 0 do
        local members = call('ZRANGE', queue .. ':blocked', from, to, 'BYLEX', 'LIMIT', 0, count)
        if #members == 0 then
            journal_shortfall(queue, group, admission, count, arrivals_seen)
            return
        end

        local ids = {}
        for i, member in ipairs(members) do
            ids[i] = id_of_member(member)
        end
        call('ZREM', queue .. ':blocked', unpack(members))
        for i, encoded in ipairs(call('HMGET', queue .. ':jobs', unpack(ids))) do
            local record = encoded and decode_record(encoded)
            if record and is_member_current(members[i], ids[i], record) then
                admit_job(queue, now, ids[i], record, admission, admitted)
                count = count - 1
            end
        end
    end
end

-- Runs the requests in ARGV[first..last], each of which has four arguments.
local function admit_jobs(queue, now, first, last)
    local admitted = {ids = {}, ids_and_locations = {}}
    for arg = first, last, 4 do
        local group = ARGV[arg]
        local count = tonumber(ARGV[arg + 1])
        local admission = tonumber(ARGV[arg + 2])
        local arrivals_seen = ARGV[arg + 3]
        admit_from_group(queue, now, group, count, admission, arrivals_seen, admitted)
    end

    call_in_chunks('HDEL', queue .. ':jobs', admitted.ids)
    call_in_chunks('HSET', queue .. ':ids', admitted.ids_and_locations)
end
