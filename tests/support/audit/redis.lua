-- SPDX-License-Identifier: MIT
--
-- Checks that every job of a queue is in exactly one state. A record is a delayed, blocked, done or
-- dead job in the hash :jobs; ready and reserved jobs are stream entries.
-- A location is "priority:entry id", the position of a job in the queue's streams. A successor is a
-- job that waits for a running job to release its unique key.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--
-- Returns a flat list with three values per inconsistent job:
--   - its id
--   - a bit mask of the states in which it was found
--   - 1 if it is reserved by a worker that has no lease record, otherwise 0

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/job"
--- @include "includes/locate"
--- @include "includes/records"
--- @include "includes/streams"

local NO_STATE = 0
local queue, inconsistent, seen_ids = KEYS[1], {}, {}

-- `state_mask` has the bit 2 ^ state for each state in which the job was found.
local function report(id, state_mask, ownerless)
    append_all(inconsistent, {id, state_mask, ownerless and 1 or 0})
end

local function is_known_worker(worker)
    return call('ZSCORE', queue .. ':workers', worker) ~= false
end

local function entry_state(consumer)
    return worker_of(consumer) and JOBQ_RESERVED or JOBQ_READY
end

-- Returns the state bit of the stream entry at a location, or 0 if there is none.
local function state_bit_at(location)
    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    return read_entry(stream, entry_id) and 2 ^ entry_state(read_pending(stream, entry_id)) or 0
end

-- Returns a bit mask of the states whose sorted sets contain the job.
local function indexed_states(id, record)
    local mask = 0
    for state, index in pairs(INDEX_OF_STATE) do
        local never_expires = state == JOBQ_DONE and not call('ZSCORE', queue .. ':expiry', id)
        if state == JOBQ_DEAD and record.reason == JOBQ_REASON_CANCELLED then
            index = ':cancelled'
        end
        if not never_expires and call('ZSCORE', queue .. index, id) then
            mask = mask + 2 ^ state
        end
    end
    if record.state == JOBQ_BLOCKED and
        call('ZSCORE', queue .. ':blocked', blocked_member(id, record)) then
        mask = mask + 2 ^ JOBQ_BLOCKED
    end
    return mask
end

local function check_entry(priority, entry_id, fields, consumer, last_delivered)
    local job = decode_entry(fields)
    local id, state = id_and_key(job, priority, entry_id), entry_state(consumer)
    local state_bit, record = 2 ^ state, read_record(queue, id)
    local location = call('HGET', queue .. ':ids', id)
    local duplicate_bit = location and location ~= priority .. ':' .. entry_id and
        state_bit_at(location) or 0

    if record then
        report(id, state_bit + indexed_states(id, record))
    elseif duplicate_bit > 0 then
        report(id, duplicate_bit == state_bit and state_bit or state_bit + duplicate_bit)
    elseif seen_ids[id] then
        report(id, state_bit)
    elseif state == JOBQ_RESERVED and not is_known_worker(worker_of(consumer)) then
        report(id, state_bit, true) -- ownerless
    elseif not consumer and not entry_precedes(last_delivered, entry_id) then
        report(id, NO_STATE) -- already read but not pending, so it would never be delivered
    end
    seen_ids[id] = true
end

local function check_stream(priority)
    local stream = queue .. ':p' .. priority
    local last_delivered = last_delivered_id(stream) or '0-0'
    local entries, consumers = try_call('XRANGE', stream, '-', '+'), {}
    for _, row in ipairs(try_call('XPENDING', stream, GROUP, '-', '+', 1000000)) do
        consumers[row[1]] = row[2]
    end
    for _, entry in ipairs(entries) do
        check_entry(priority, entry[1], entry[2], consumers[entry[1]], last_delivered)
    end
end

local function check_record(id, encoded)
    local record = decode_record(encoded)
    local mask = indexed_states(id, record)
    if record.state == JOBQ_DELAYED and record.time == IS_SUCCESSOR and
        call('HGET', queue .. ':successor', unique_key_of(record.job) or '') ~= id then
        report(id, NO_STATE) -- it would never receive its unique key
    elseif mask ~= 2 ^ record.state or record.is_corrupt then
        report(id, mask)
    end
end

-- Returns a check that reports members of a state's sorted set that have no record.
local function member_check(state)
    return function(id)
        if call('HEXISTS', queue .. ':jobs', id) == 0 then
            local location = call('HGET', queue .. ':ids', id)
            report(id, 2 ^ state + (location and state_bit_at(location) or 0))
        end
    end
end

local function check_blocked_member(member)
    local id = id_of_member(member)
    local record = read_record(queue, id)
    if not record then
        return member_check(JOBQ_BLOCKED)(id)
    end
    if not is_member_current(member, id, record) then
        local other_state_bit = record.state ~= JOBQ_BLOCKED and 2 ^ record.state or 0
        report(id, 2 ^ JOBQ_BLOCKED + other_state_bit)
    end
end

local function check_location(id, location)
    if not id:find('^malformed%-') then
        local priority, entry_id = split_location(location)
        local job = read_entry(queue .. ':p' .. priority, entry_id)
        if not job or id_and_key(job, priority, entry_id) ~= id then
            report(id, NO_STATE)
        end
    end
end

local function check_successor(unique_key, id)
    if call('HEXISTS', queue .. ':unique', unique_key) == 0 or
        call('HEXISTS', queue .. ':jobs', id) == 0 then
        report(id, NO_STATE)
    end
end

local function check_attachments(id)
    if not locate(queue, id) then
        report(id, NO_STATE)
    end
end

local function check_retrying(id)
    local record = read_record(queue, id)
    if not (locate(queue, id) or id:find('^malformed%-')) or record and not is_waiting(record) then
        report(id, NO_STATE)
    end
end

local function check_hash(suffix, check)
    local items = call('HGETALL', queue .. suffix)
    for i = 1, #items, 2 do
        check(items[i], items[i + 1])
    end
end

local function check_sorted_set(suffix, check)
    for _, member in ipairs(call('ZRANGE', queue .. suffix, 0, -1)) do
        check(member)
    end
end

for priority = 0, RDS_STREAMS - 1 do
    if call('EXISTS', queue .. ':p' .. priority) == 1 then
        check_stream(priority)
    end
end
check_hash(':jobs', check_record)
check_sorted_set(':delayed', member_check(JOBQ_DELAYED))
check_sorted_set(':expiry', member_check(JOBQ_DONE))
check_sorted_set(':done', member_check(JOBQ_DONE))
check_sorted_set(':dead', member_check(JOBQ_DEAD))
check_sorted_set(':cancelled', member_check(JOBQ_DEAD))
check_sorted_set(':blocked', check_blocked_member)
check_sorted_set(':retrying', check_retrying)
check_hash(':ids', check_location)
check_hash(':successor', check_successor)
check_hash(':attached', check_attachments)
return inconsistent
