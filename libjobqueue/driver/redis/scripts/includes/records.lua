-- SPDX-License-Identifier: MIT
--
-- A record is a binary string in the hash :jobs, with these fields:
--
--   meta      RDS_META_SIZE bytes  its counters and times, such as its due time (metadata.lua)
--   priority  1 byte               0 to 9
--   state     1 byte               JOBQ_DELAYED, JOBQ_BLOCKED, JOBQ_DONE or JOBQ_DEAD
--   reason    1 byte               why the job is dead
--   time      8 bytes              when a dead job died, or when a done job's retention ends
--   job       the rest             its id, name, options and payload (job.lua)

--- @include "includes/base"
--- @include "includes/metadata"

local RECORD_FIELDS = '<BBBi8' -- priority, state, reason and time, which take 11 bytes
local RECORD_PREFIX_SIZE = RDS_META_SIZE + 11

-- A delayed or blocked job needs no `time`, so that field holds 0 or the one flag of its state:
-- IS_SUCCESSOR for a delayed job, and GOES_FIRST for a blocked one.
local IS_SUCCESSOR = 1
local GOES_FIRST = 1

-- The location of every record.
local IN_RECORDS = 'r'

-- The sorted set that indexes the records of each state by id. Blocked jobs have another kind of
-- index (includes/blocked.lua). Dead jobs that were cancelled are in :cancelled instead of :dead.
local INDEX_OF_STATE = {
    [JOBQ_DELAYED] = ':delayed',
    [JOBQ_DONE] = ':done',
    [JOBQ_DEAD] = ':dead',
}

-- `priority` may be a stream number.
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
            meta = encode_meta(new_meta(0, 0)),
            priority = 0,
            state = JOBQ_DELAYED,
            reason = RDS_NO_REASON,
            time = 0,
            job = encoded,
            is_corrupt = true,
        }
    end
    local priority, state, reason, time = struct.unpack(RECORD_FIELDS, encoded, RDS_META_SIZE + 1)
    return {
        meta = encoded:sub(1, RDS_META_SIZE),
        priority = priority,
        state = state,
        reason = reason,
        time = time,
        job = encoded:sub(RECORD_PREFIX_SIZE + 1),
    }
end

local function is_waiting(record)
    return record.state == JOBQ_DELAYED or record.state == JOBQ_BLOCKED
end

-- Returns the state that users see. A delayed job counts as ready once it is due.
local function reported_state(record, now)
    local is_due = record.state == JOBQ_DELAYED and
        record.time ~= IS_SUCCESSOR and
        available_time_of(record.meta) <= now
    return is_due and JOBQ_READY or record.state
end

local function read_record(queue, id)
    local encoded = call('HGET', queue .. ':jobs', id)
    return encoded and decode_record(encoded)
end

-- Returns a job's record if an index of dead jobs lists it, even if it is corrupt; otherwise false.
local function read_dead_record(queue, id)
    if call('ZSCORE', queue .. ':dead', id) or call('ZSCORE', queue .. ':cancelled', id) then
        return read_record(queue, id)
    end
    return false
end
