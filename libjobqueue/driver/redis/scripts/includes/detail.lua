-- SPDX-License-Identifier: MIT
--
-- Data that only some jobs have, in two hashes per queue:
--
--   :detail    'e' .. job id    the last error and the history up to it, compressed (details.c)
--              'h' .. job id    the later history
--              'r' .. job id    the result
--   :delivery  location         the cancel request of a reserved job, or 0 if it was withdrawn
--              'p' .. location  the progress of a reserved job
--              's' .. location  set once a job that counts against a limit has started
--
-- A location is "priority:entry id", the position of a job in the queue's streams. The history
-- lists a job's past attempts. The admission flags (JOBQ_ADMISSION_*) in a job's metadata say how
-- it counts against concurrency and rate limits, and are 0 if it does not.

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/metadata"

local ERROR_PREFIX, HISTORY_PREFIX, RESULT_PREFIX, PROGRESS_PREFIX = 'e', 'h', 'r', 'p'
local STARTED_PREFIX = 's'

local function detail_fields(id)
    return ERROR_PREFIX .. id, HISTORY_PREFIX .. id, RESULT_PREFIX .. id
end

local function append_detail_fields(list, id)
    local length = #list
    list[length + 1], list[length + 2], list[length + 3] = detail_fields(id)
end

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

-- Returns the metadata of a stream entry with its current admission flags. An entry cannot be
-- changed, so JOBQ_ADMISSION_STARTED is stored separately.
local function current_meta(queue, location, encoded_meta)
    local admission = admission_of(encoded_meta)
    if admission > 0 and not has_flag(admission, JOBQ_ADMISSION_STARTED) and
        call('HEXISTS', queue .. ':delivery', STARTED_PREFIX .. location) == 1 then
        return with_admission(encoded_meta, admission + JOBQ_ADMISSION_STARTED)
    end
    return encoded_meta
end

-- Returns the metadata of a redelivered entry. A job's first stream entry has no metadata and
-- cannot be changed. If an error or history was stored for such a job during an earlier delivery,
-- this builds metadata with `has_detail` set, so that completing the job also deletes them.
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
