-- SPDX-License-Identifier: MIT
--
-- Data that only some jobs have. The hash :detail stores a job's last error, history and result
-- in the fields "eID", "hID" and "rID". The hash :delivery stores the cancel request of a reserved
-- job under its location ("priority:entry id"), and its progress under "p" plus its location.

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/metadata"

local ERROR_FIELD, HISTORY_FIELD, RESULT_FIELD, PROGRESS_FIELD = 'e', 'h', 'r', 'p'
local MAX_HISTORY = 10

local function detail_fields(id)
    return ERROR_FIELD .. id, HISTORY_FIELD .. id, RESULT_FIELD .. id
end

-- The history is a sequence of entries, each preceded by its 4-byte length.
local function append_history(queue, id, entry)
    local history = call('HGET', queue .. ':detail', HISTORY_FIELD .. id) or ''
    local starts, offset = {}, 1
    while offset + 3 <= #history do
        starts[#starts + 1] = offset
        offset = offset + 4 + struct.unpack('<I4', history, offset)
    end
    if #starts >= MAX_HISTORY then
        history = history:sub(starts[#starts - MAX_HISTORY + 2])
    end
    history = history .. struct.pack('<I4', #entry) .. entry
    call('HSET', queue .. ':detail', HISTORY_FIELD .. id, history)
end

-- Returns the job's cancel request: 0 (none), 1 (soft) or 2 (hard: the handler is interrupted). It
-- is in :delivery, or in the flags of the metadata if it was made during an earlier delivery.
local function cancel_request(queue, location, encoded_meta)
    local while_reserved = tonumber(call('HGET', queue .. ':delivery', location) or 0)
    return math.max(while_reserved, math.floor((encoded_meta:byte(1) or 0) / 2))
end

-- Returns the metadata of a redelivered entry. A new job that was requeued with an error or
-- history is given metadata, so that completing it also deletes those details.
local function redelivery_meta(queue, priority, entry_id, job, encoded_meta)
    if encoded_meta == '' then
        local id = identify(job, priority, entry_id)
        local details = call('HMGET', queue .. ':detail', HISTORY_FIELD .. id, ERROR_FIELD .. id)
        if details[1] or details[2] then
            local meta = decode_meta('', entry_id)
            meta.has_detail = true
            return encode_meta(meta)
        end
    end
    return encoded_meta
end
