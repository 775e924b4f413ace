-- SPDX-License-Identifier: MIT
--
-- Encodes and decodes records: the delayed, blocked, done and dead jobs in the hash :jobs. A record
-- consists of the metadata, priority (1 byte), state (1), reason of death (1), a time (8) and the
-- job.
--
-- The time is when a dead job died or a done job expires. For a delayed job it is IS_SUCCESSOR if
-- the job is waiting for a running job to release its unique key, and otherwise 0. For a blocked
-- job it is GOES_FIRST if the job is ahead of the rest of its group, and otherwise 0.

--- @include "includes/base"
--- @include "includes/metadata"

local RECORD_FIELDS, RECORD_PREFIX_SIZE = '<BBBi8', RDS_META_SIZE + 11
local IS_SUCCESSOR, GOES_FIRST = 1, 1

-- The location of a job that is a record. Other jobs are at "priority:entry id" in a stream.
local IN_RECORDS = 'r'

-- The sorted set that indexes the records of each state by id. Blocked jobs have another kind of
-- index (includes/blocked.lua). Dead jobs that were cancelled are in :cancelled instead of :dead.
local INDEX_OF_STATE = {
    [JOBQ_DELAYED] = ':delayed', [JOBQ_DONE] = ':done', [JOBQ_DEAD] = ':dead',
}

local function encode_record(encoded_meta, priority, state, reason, time, job)
    return encoded_meta ..
        struct.pack(RECORD_FIELDS, priority % RDS_PRIORITIES, state, reason, time) .. job
end

-- A corrupt record is decoded as a delayed job that consists of the whole record. It is then
-- delivered as a malformed job, and cannot abort a script.
local function decode_record(encoded)
    if #encoded < RECORD_PREFIX_SIZE or encoded:byte(RDS_META_SIZE + 1) > JOBQ__TOP_PRIORITY then
        return {
            meta = encode_meta(new_meta(0, 0)), priority = 0, state = JOBQ_DELAYED, reason = 0,
            time = 0, job = encoded, is_corrupt = true,
        }
    end
    local priority, state, reason, time = struct.unpack(RECORD_FIELDS, encoded, RDS_META_SIZE + 1)
    return {
        meta = encoded:sub(1, RDS_META_SIZE), priority = priority, state = state, reason = reason,
        time = time, job = encoded:sub(RECORD_PREFIX_SIZE + 1),
    }
end

local function is_waiting(record)
    return record.state == JOBQ_DELAYED or record.state == JOBQ_BLOCKED
end

-- A delayed job counts as ready once it is due.
local function reported_state(record, now)
    local is_due = record.state == JOBQ_DELAYED and record.time ~= IS_SUCCESSOR and
        available_time_of(record.meta) <= now
    return is_due and JOBQ_READY or record.state
end

local function read_record(queue, id)
    local encoded = call('HGET', queue .. ':jobs', id)
    return encoded and decode_record(encoded)
end

local function read_dead_record(queue, id)
    return (call('ZSCORE', queue .. ':dead', id) or call('ZSCORE', queue .. ':cancelled', id)) and
        read_record(queue, id)
end
