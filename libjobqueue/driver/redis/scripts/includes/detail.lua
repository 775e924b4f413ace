-- SPDX-License-Identifier: MIT
--
-- A job's details are in these fields of the queue's hash :detail:
--
--   'e' .. job id  the last error and the history up to it, compressed (details.c)
--   'h' .. job id  the history since then
--   'r' .. job id  the result, or the last progress of an unfinished job

--- @include "includes/base"

local ERROR_PREFIX = 'e'
local HISTORY_PREFIX = 'h'
local RESULT_PREFIX = 'r'

local function detail_fields(id)
    return ERROR_PREFIX .. id, HISTORY_PREFIX .. id, RESULT_PREFIX .. id
end

local function append_detail_fields(list, id)
    local length = #list
    list[length + 1], list[length + 2], list[length + 3] = detail_fields(id)
end

-- Returns `history` (false: none yet) with an entry appended, dropping the oldest if it is full. A
-- history is a sequence of entries, each preceded by its 4-byte length.
local function with_history_entry(history, entry)
    if not history then
        return struct.pack('<I4', #entry) .. entry
    end

    local entry_starts = {}
    local offset = 1
    while offset + 3 <= #history do -- another 4-byte length follows
        entry_starts[#entry_starts + 1] = offset
        local entry_size = struct.unpack('<I4', history, offset)
        offset = offset + 4 + entry_size
    end

    local new_count = #entry_starts + 1
    if new_count > JOBQ__HISTORY_MAX then
        local dropped = new_count - JOBQ__HISTORY_MAX
        history = history:sub(entry_starts[dropped + 1])
    end
    return history .. struct.pack('<I4', #entry) .. entry
end

local function append_history(queue, id, entry)
    local history = call('HGET', queue .. ':detail', HISTORY_PREFIX .. id)
    call('HSET', queue .. ':detail', HISTORY_PREFIX .. id, with_history_entry(history, entry))
end
