-- SPDX-License-Identifier: MIT
--
-- Helpers for the data that a job gains after its push, such as an error or a cancel request.
--
-- A ready or reserved job is an entry in one of its queue's Redis streams. The entry holds the job
-- and its "metadata", an encoded string of counters and flags (metadata.lua). Redis cannot change a
-- stream entry, so later data goes into two hashes per queue:
--
--   hash       field            value
--   :detail    'e' .. job id    the last error and the history up to it, compressed (details.c)
--              'h' .. job id    the history (list of attempts) since then
--              'r' .. job id    the result
--   :delivery  location         the cancel request of a reserved job, or 0 if it was withdrawn
--              'p' .. location  the progress of a reserved job
--              's' .. location  set once a job that counts against a limit has started
--
-- A location is "priority:entry id", the position of a job in the queue's streams.

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/metadata"

local ERROR_PREFIX, HISTORY_PREFIX, RESULT_PREFIX, PROGRESS_PREFIX = 'e', 'h', 'r', 'p'
local STARTED_PREFIX = 's'

-- Returns the names of all fields that a job can have in :detail.
local function detail_fields(id)
    return ERROR_PREFIX .. id, HISTORY_PREFIX .. id, RESULT_PREFIX .. id
end

local function append_detail_fields(list, id)
    local length = #list
    list[length + 1], list[length + 2], list[length + 3] = detail_fields(id)
end

-- Returns the names of all fields that a job can have in :delivery.
local function delivery_fields(location)
    return location, PROGRESS_PREFIX .. location, STARTED_PREFIX .. location
end

-- Returns `history` (false: none yet) with an entry appended, dropping the oldest if it is full. A
-- history is a sequence of entries, each preceded by its 4-byte length.
local function with_history_entry(history, entry)
    if not history then
        return struct.pack('<I4', #entry) .. entry
    end
    local starts, offset = {}, 1
    while offset + 3 <= #history do
        starts[#starts + 1] = offset
        offset = offset + 4 + struct.unpack('<I4', history, offset)
    end
    if #starts >= JOBQ__HISTORY_MAX then -- keep the newest JOBQ__HISTORY_MAX - 1 entries
        history = history:sub(starts[#starts - JOBQ__HISTORY_MAX + 2])
    end
    return history .. struct.pack('<I4', #entry) .. entry
end

local function append_history(queue, id, entry)
    local history = call('HGET', queue .. ':detail', HISTORY_PREFIX .. id)
    call('HSET', queue .. ':detail', HISTORY_PREFIX .. id, with_history_entry(history, entry))
end

-- Returns the job's cancel request: 0 (none), 1 (ask the handler to stop) or 2 (interrupt it). It
-- is in :delivery, or else in the metadata if it was made before the job got this stream entry.
local function cancel_request(queue, location, encoded_meta)
    return tonumber(call('HGET', queue .. ':delivery', location) or cancel_of(encoded_meta))
end

-- Returns an entry's metadata, updated with whether the job has started. That matters only for a
-- job that counts against a concurrency or rate limit. Such a job has nonzero "admission" flags, to
-- which this adds JOBQ_ADMISSION_STARTED if :delivery records a start.
local function current_meta(queue, location, encoded_meta)
    local admission = admission_of(encoded_meta)
    if admission > 0 and not has_flag(admission, JOBQ_ADMISSION_STARTED) and
        call('HEXISTS', queue .. ':delivery', STARTED_PREFIX .. location) == 1 then
        return with_admission(encoded_meta, admission + JOBQ_ADMISSION_STARTED)
    end
    return encoded_meta
end

-- Like current_meta(), for an entry that may have been delivered before, for example to a worker
-- that then died.
--
-- A newly pushed job has the metadata '', which implies that it has nothing in :detail. The earlier
-- delivery may have left an error or history there, however. This then builds metadata with
-- `has_detail` set, so that completing the job also deletes those fields.
local function redelivery_meta(queue, priority, entry_id, job, encoded_meta)
    if encoded_meta == '' then
        local id = id_and_key(job, priority, entry_id)
        local details = call('HMGET', queue .. ':detail', HISTORY_PREFIX .. id, ERROR_PREFIX .. id)
        if details[1] or details[2] then
            local meta = decode_meta('', entry_id)
            meta.has_detail = true
            return encode_meta(meta)
        end
    end
    return current_meta(queue, priority .. ':' .. entry_id, encoded_meta)
end
