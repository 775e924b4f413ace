-- SPDX-License-Identifier: MIT
--
-- Encodes and decodes records: the delayed, blocked, done and dead jobs in the hash :jobs. A record
-- consists of the metadata, priority (1 byte), state (1), reason of death (1), a time (8) and the
-- job.
--
-- The field `time` depends on the state. Waiting jobs have their due time in the metadata, and use
-- this field for a marker instead:
--
--   dead     when the job died
--   done     when its retention ends
--   delayed  IS_SUCCESSOR if it waits for another job to release its unique key, otherwise 0
--   blocked  GOES_FIRST if it is ahead of the other jobs that wait for the same limit, otherwise 0

--- @include "includes/base"
--- @include "includes/metadata"

local RECORD_FIELDS, RECORD_PREFIX_SIZE = '<BBBi8', RDS_META_SIZE + 11 -- the fields take 11 bytes
local IS_SUCCESSOR, GOES_FIRST = 1, 1

-- The location of a job that is a record. Other jobs are at "priority:entry id" in a stream.
local IN_RECORDS = 'r'

-- The sorted set that indexes the records of each state by id. Blocked jobs have another kind of
-- index (includes/blocked.lua). Dead jobs that were cancelled are in :cancelled instead of :dead.
local INDEX_OF_STATE = {
    [JOBQ_DELAYED] = ':delayed', [JOBQ_DONE] = ':done', [JOBQ_DEAD] = ':dead',
}

-- `priority` may be the number of a stream (includes/streams.lua), and is reduced to 0 to 9.
local function encode_record(encoded_meta, priority, state, reason, time, job)
    return encoded_meta ..
        struct.pack(RECORD_FIELDS, priority % RDS_PRIORITIES, state, reason, time) .. job
end

-- Returns a record as a table, in which `meta` and `job` are still encoded. A record that is too
-- short or has an impossible priority must not abort the script. It is returned as a delayed job
-- that consists of all its bytes, which a worker will then receive as a malformed job.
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

-- Returns the state that users see. A delayed job counts as ready once it is due.
local function reported_state(record, now)
    local is_due = record.state == JOBQ_DELAYED and record.time ~= IS_SUCCESSOR and
        available_time_of(record.meta) <= now
    return is_due and JOBQ_READY or record.state
end

local function read_record(queue, id)
    local encoded = call('HGET', queue .. ':jobs', id)
    return encoded and decode_record(encoded)
end

-- Returns a job's record if an index of dead jobs lists it, even if it is corrupt; otherwise false.
local function read_dead_record(queue, id)
    return (call('ZSCORE', queue .. ':dead', id) or call('ZSCORE', queue .. ':cancelled', id)) and
        read_record(queue, id)
end
