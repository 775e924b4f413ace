-- SPDX-License-Identifier: MIT
--
-- Reads what has happened to a job since it was delivered to a worker.
--
-- For the entry at the location "5:1700-0", the hash :delivery can have these fields:
--
--   5:1700-0   its cancel request, or 0 if that was withdrawn
--   p5:1700-0  its progress
--   s5:1700-0  present once it has started, if it counts against a concurrency or rate limit

--- @include "includes/base"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/metadata"

local PROGRESS_PREFIX = 'p'
local STARTED_PREFIX = 's'

local function delivery_fields(location)
    return location, PROGRESS_PREFIX .. location, STARTED_PREFIX .. location
end

-- Returns the job's cancel request (JOBQ_CANCEL_*). It is in :delivery, or else in the metadata if
-- it was made before the job got this stream entry.
local function cancel_request(queue, location, encoded_meta)
    return tonumber(call('HGET', queue .. ':delivery', location) or cancel_of(encoded_meta))
end

-- Returns an entry's metadata, with JOBQ_ADMISSION_STARTED added if the job is admitted and
-- :delivery records a start.
local function current_meta(queue, location, encoded_meta)
    local admission = admission_of(encoded_meta)
    if admission == JOBQ_ADMISSION_NONE or has_flag(admission, JOBQ_ADMISSION_STARTED) then
        return encoded_meta
    end
    if call('HEXISTS', queue .. ':delivery', STARTED_PREFIX .. location) == 1 then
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
        local history, last_error =
            unpack(call('HMGET', queue .. ':detail', HISTORY_PREFIX .. id, ERROR_PREFIX .. id))
        if history or last_error then
            local meta = decode_meta('', entry_id)
            meta.has_detail = true
            return encode_meta(meta)
        end
    end
    return current_meta(queue, priority .. ':' .. entry_id, encoded_meta)
end
