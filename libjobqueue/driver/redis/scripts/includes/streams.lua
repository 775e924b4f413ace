-- SPDX-License-Identifier: MIT
--
-- Reads the streams :p0 to :p9, which hold a queue's ready and reserved jobs by priority. An entry
-- has the field j (the job) and, unless the job is new, the field m (its metadata).
--
-- Admitted jobs (those that have waited for a limit and may now run) go before the others of their
-- priority, but a stream can only be appended to. They are therefore in the streams :p10 to :p19.

--- @include "includes/base"

local GROUP = 'workers'
local REQUEUED = 'requeued'
local RESCUED = 'rescued'

-- Like call(), but returns {err = message} if the stream or consumer group is missing, or the group
-- already exists. Callers can treat that table as an empty list. Any other error aborts the script,
-- so that a missing privilege is not mistaken for an empty stream.
local function try_call(...)
    local reply = protected_call(...)
    local err = reply.err
    if err and not (err:find('NOGROUP') or err:find('BUSYGROUP') or err:find('no such key')) then
        return call(...) -- fails again, and raises the error
    end
    return reply
end

local function consumer_of(worker)
    return 'w' .. worker
end

-- Returns the worker id, or nil if there is no consumer or it is not a worker.
local function worker_of(consumer)
    return consumer and consumer:match('^w(.*)')
end

-- Returns the stream number and the entry id in a job's location, such as "3:1700000000000-0".
local function split_location(location)
    local colon = location:find(':', 1, true) or 2 -- a corrupt location must not abort the script
    return location:sub(1, colon - 1), location:sub(colon + 1)
end

-- Whether entry id `a` is lower than `b`. An entry id is "milliseconds-sequence".
local function entry_precedes(a, b)
    local a_ms = tonumber(a:match('^%d+'))
    local b_ms = tonumber(b:match('^%d+'))
    if a_ms ~= b_ms then
        return a_ms < b_ms
    end
    return tonumber(a:match('%d+$')) < tonumber(b:match('%d+$'))
end

-- Returns the job and the encoded metadata in an entry's fields. An entry without a job, written
-- by another program, is returned as a malformed job.
local function decode_entry(fields)
    local job, encoded_meta
    for i = 1, #fields, 2 do
        if fields[i] == 'j' then
            job = fields[i + 1]
        elseif fields[i] == 'm' and #fields[i + 1] == RDS_META_SIZE then
            encoded_meta = fields[i + 1]
        end
    end
    return job or table.concat(fields, '\n'), encoded_meta or ''
end

-- Returns the job and the encoded metadata of an entry, or nil if it does not exist.
local function read_entry(stream, entry_id)
    local is_valid_id = entry_id:find('^%d+%-%d+$') -- XRANGE would fail for any other
    local entry = is_valid_id and call('XRANGE', stream, entry_id, entry_id)[1]
    if entry then
        local fields = entry[2]
        return decode_entry(fields)
    end
end

-- Returns the consumer (nil if the entry is not pending) and the delivery count of an entry.
local function read_pending(stream, entry_id)
    local pending = try_call('XPENDING', stream, GROUP, entry_id, entry_id, 1)[1] or {}
    local consumer = pending[2]
    local delivery_count = pending[4] or 0
    return consumer, delivery_count
end

-- Returns the job of an entry if `consumer` still holds it with that delivery count, otherwise nil.
local function read_reserved(stream, entry_id, consumer, delivery_count)
    local current_consumer, current_count = read_pending(stream, entry_id)
    if current_consumer == consumer and current_count == delivery_count then
        return read_entry(stream, entry_id)
    end
end

-- Returns up to `count` rows {entry id, consumer, idle time, delivery count}, oldest first.
local function pending_of(stream, consumer, count)
    return try_call('XPENDING', stream, GROUP, '-', '+', count, consumer)
end

-- Returns one row {consumer, number of pending entries} per consumer.
local function pending_counts(stream)
    local summary = try_call('XPENDING', stream, GROUP) -- total, first id, last id, consumers
    return summary[4] or {}
end

-- Returns a field of XINFO GROUPS, or nil if the group is missing.
local function group_field(stream, name)
    local group = try_call('XINFO', 'GROUPS', stream)[1] or {}
    for i = 1, #group, 2 do
        if group[i] == name then
            return group[i + 1]
        end
    end
end

-- Returns the id of the last entry that any worker has read, or nil if the group is missing.
local function last_delivered_id(stream)
    return group_field(stream, 'last-delivered-id')
end

-- Returns up to `count` entries {entry id, fields} that follow the given id.
local function entries_after(stream, entry_id, count)
    return call('XRANGE', stream, '(' .. entry_id, '+', 'COUNT', count)
end

-- Returns a sort key for a stream number. The stream with the higher key is served first, which
-- gives the order :p19, :p9, :p18, :p8 and so on.
local function precedence(stream_number)
    local priority = stream_number % RDS_PRIORITIES
    local is_admitted = tonumber(stream_number) >= RDS_PRIORITIES
    return is_admitted and 2 * priority + 1 or 2 * priority
end

-- Returns the character that stands for a stream in the key :priorities.
local function digit_of(stream_number)
    return ('0123456789ABCDEFGHIJ'):sub(stream_number + 1, stream_number + 1)
end

-- Returns the streams in use, in the order in which they are served. `digits` is the value of the
-- key :priorities, and has a base-20 digit for each stream: '0D3' gives {13, 3, 0}.
local function decode_priorities(digits)
    if #digits <= 1 then -- most queues use one priority, or none yet
        return {tonumber(digits, RDS_STREAMS)}
    end

    local list = {}
    for digit in digits:gmatch('[0-9A-J]') do
        list[#list + 1] = tonumber(digit, RDS_STREAMS)
    end
    table.sort(list, function(a, b)
        return precedence(a) > precedence(b)
    end)
    return list
end

-- Returns the numbers of a queue's streams, in the order in which they are served.
local function priorities(queue)
    return decode_priorities(call('GET', queue .. ':priorities') or '')
end

local function has_ready_jobs(queue)
    for _, stream_number in ipairs(priorities(queue)) do
        local stream = queue .. ':p' .. stream_number
        if call('XLEN', stream) > 0 then
            local unread = entries_after(stream, last_delivered_id(stream) or '0-0', 1)
            if #unread > 0 or
                #pending_of(stream, REQUEUED, 1) > 0 or
                #pending_of(stream, RESCUED, 1) > 0 then
                return true
            end
        end
    end
    return false
end

-- Returns the number of jobs that count towards the queue's capacity. Done and cancelled jobs do
-- not.
local function queue_size(queue)
    local size = call('ZCARD', queue .. ':delayed') +
        call('ZCARD', queue .. ':blocked') +
        call('ZCARD', queue .. ':dead')
    for _, stream_number in ipairs(priorities(queue)) do
        size = size + call('XLEN', queue .. ':p' .. stream_number)
    end
    return size
end
