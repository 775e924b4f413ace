-- SPDX-License-Identifier: MIT
--
-- Gives waiting jobs another priority or due time. Each job is deleted, and then stored again. A
-- stream can only be appended to, so a ready job goes behind the others of its new priority.
--
--   KEYS[1]    "{prefix:queue}"
--   ARGV[1]    the new priority, or -1 to keep it
--   ARGV[2]    the new due time, or 0 to keep it
--   ARGV[3..]  the ids
--
-- Returns one result per id:
--   JOBQ_OK         it was changed
--   JOBQ_ENOTFOUND  there is no such waiting job
--   JOBQ_EEXISTS    it is a successor
--   JOBQ_EPENDING   it holds the slot of an ordered group, or is blocked ahead of its group
--   JOBQ_EINVAL     it cannot take a time, because it waits for an attachment, such as a signal

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/detail"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/store_ready"
--- @include "includes/waiting_job"

local FIRST_ID_ARG = 3

local queue = KEYS[1]
local new_priority = tonumber(ARGV[1])
local new_due_at = tonumber(ARGV[2])
local now = current_time()

local function check(id, record)
    if not record then
        return JOBQ_ENOTFOUND
    elseif record.state == JOBQ_DELAYED and record.time == IS_SUCCESSOR then
        return JOBQ_EEXISTS
    elseif record.state == JOBQ_BLOCKED and record.time == GOES_FIRST then
        return JOBQ_EPENDING
    elseif has_flag(admission_of(record.meta), JOBQ_ADMISSION_ORDERED) then
        return JOBQ_EPENDING
    elseif new_due_at ~= 0 and awaited_key(queue, id) then
        return JOBQ_EINVAL
    end
    return JOBQ_OK
end

-- Returns the encoded metadata with the time that the job has from now on.
local function with_new_time(meta)
    if new_due_at > now then
        return with_due_since(with_available_time(meta, new_due_at), 0)
    elseif has_flag(admission_of(meta), JOBQ_ADMISSION_ADMITTED) and due_since_of(meta) > 0 then
        -- An admission has moved the due time from the available time to due_since_ms.
        return with_available_time(meta, due_since_of(meta))
    elseif new_due_at == 0 then
        return meta
    end
    return with_available_time(meta, math.min(available_time_of(meta), now))
end

local function reschedule(id, record)
    local priority = new_priority < 0 and record.priority or new_priority
    local meta = with_admission(with_new_time(record.meta), JOBQ_ADMISSION_NONE)
    local due_at = available_time_of(meta)

    allow_writes_at_maxmemory(queue) -- a refusal after the deletion would lose the job
    delete_waiting_job(queue, id, record)
    if record.progress then
        call('HSET', queue .. ':detail', RESULT_PREFIX .. id, record.progress)
    end
    if due_at > now then
        store_delayed(queue, id, priority, meta, record.job, due_at)
    else
        store_ready_or_blocked(queue, id, priority, meta, record.job)
    end
    update_retrying(queue, {[id] = decode_meta(meta)})
end

local results = {}
for arg = FIRST_ID_ARG, #ARGV do
    local id = ARGV[arg]
    local record = read_waiting_job(queue, id)
    local result = check(id, record)
    if result == JOBQ_OK then
        reschedule(id, record)
    end
    results[#results + 1] = result
end
return results
