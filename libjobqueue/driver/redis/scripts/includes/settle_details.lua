-- SPDX-License-Identifier: MIT
--
-- Decodes the data that a worker sends with a job's outcome, and stores the error, history entry
-- and result that it contains. They go into the queue's hash :detail (detail.lua). settle.lua
-- handles many jobs in one call, so the writes are collected first and then made together.

--- @include "includes/base"
--- @include "includes/detail"

-- The data of a settlement, as write_changes() writes it:
--   i8         the operand, a number that depends on the outcome, such as a retry's delay
--   c64        the job's counters of failures, crashes and so on (includes/metadata.lua)
--   4 x BI4c0  error, history entry, result and group, each as: 1 if present, length, bytes
-- Any remaining bytes are a revision.
local CHANGES_FORMAT = '<i8c64BI4c0BI4c0BI4c0BI4c0'

local new_details = {} -- field, value, field, value, ...

local extended_histories = {} -- the fields that get a new entry
local new_history_entries = {} -- the entry for each of those fields
local obsolete_histories = {} -- the fields that a new error replaces

local function collect_result(id, result)
    append_pair(new_details, RESULT_PREFIX .. id, result)
end

-- Decodes CHANGES_FORMAT, and collects the error, history entry and result for :detail. Returns:
--   - whether anything was collected
--   - the operand
--   - the counters
--   - the result, or false
--   - the job's new group, whose limits it must wait for, or ''
--   - the revision, or ''
local function decode_and_collect_changes(id, data)
    local operand, counters,
        has_error, err,
        has_history, history_entry,
        has_result, result,
        _has_group, group,
        revision_start = struct.unpack(CHANGES_FORMAT, data)

    if has_error == 1 then
        append_pair(new_details, ERROR_PREFIX .. id, err)
        obsolete_histories[#obsolete_histories + 1] = HISTORY_PREFIX .. id
    end
    if has_history == 1 then
        local count = #extended_histories + 1
        extended_histories[count] = HISTORY_PREFIX .. id
        new_history_entries[count] = history_entry
    end
    if has_result == 1 then
        collect_result(id, result)
    else
        result = false
    end

    local has_details = has_error == 1 or has_history == 1 or has_result == 1
    return has_details, operand, counters, result, group, data:sub(revision_start)
end

local function write_collected_details(queue)
    if #extended_histories > 0 then
        local histories = call('HMGET', queue .. ':detail', unpack(extended_histories))
        for i = 1, #extended_histories do
            local history = with_history_entry(histories[i], new_history_entries[i])
            append_pair(new_details, extended_histories[i], history)
        end
    end
    call_in_chunks('HSET', queue .. ':detail', new_details)
    call_in_chunks('HDEL', queue .. ':detail', obsolete_histories)
end
