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
--- @include "includes/notify"
--- @include "includes/routes"
--- @include "includes/sorted_sets"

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

-- ---- storing delayed, done and dead jobs --------------------------------------------------------

-- Call this before adding a job to :delayed. If the job will be the first to come due, this moves
-- :next_due and the queue's next maintenance to `due_at`, and makes an idle worker recompute how
-- long it may sleep.
local function announce_due_time(queue, due_at)
    if due_at < (lowest_score(queue .. ':delayed') or NEVER) then
        call('SET', queue .. ':next_due', due_at)
        schedule_maintenance(queue, due_at)
        reset_timer(queue)
    end
end

-- Stores one record, without adding it to a sorted set.
local function store_record(queue, id, encoded_meta, priority, state, reason, time, job)
    local record = encode_record(encoded_meta, priority, state, reason, time, job)
    call('HSET', queue .. ':jobs', id, record)
    call('HDEL', queue .. ':ids', id)
end

local function store_delayed(queue, id, priority, encoded_meta, job, due_at)
    store_record(queue, id, encoded_meta, priority, JOBQ_DELAYED, 0, 0, job)
    announce_due_time(queue, due_at)
    call('ZADD', queue .. ':delayed', due_at, id)
end

-- A successor is stored as a delayed job that never becomes due.
local function store_successor(queue, id, priority, encoded_meta, job)
    store_record(queue, id, encoded_meta, priority, JOBQ_DELAYED, 0, IS_SUCCESSOR, job)
    call('ZADD', queue .. ':delayed', NEVER, id)
end

-- A record batch collects delayed, done and dead jobs of one queue, so that store_records() writes
-- each key with one command. A job may be in a batch only once.
local function new_record_batch()
    return {
        ids = {}, -- of all jobs
        finished_ids = {}, -- of the done and dead jobs
        fields = {}, -- the HSET arguments for :jobs
        -- The ZADD arguments for the sorted sets of these names:
        delayed = {},
        done = {},
        dead = {},
        cancelled = {},
        expiry = {},
    }
end

local function add_record(batch, id, encoded_meta, priority, state, reason, time, job)
    batch.ids[#batch.ids + 1] = id
    append_pair(batch.fields, id, encode_record(encoded_meta, priority, state, reason, time, job))
end

-- Appends a score (`time`) and an id to a list of ZADD arguments. The list also has named fields:
--
--   lowest                 the earliest time, or nil while the list is empty
--   last_time, last_score  the previous time, as a number and as text; formatting is slow, and
--                          consecutive jobs usually share a time
local function add_member(zadd_args, time, id)
    if time ~= zadd_args.last_time then
        zadd_args.last_time = time
        zadd_args.last_score = string.format('%.0f', time)
        zadd_args.lowest = math.min(zadd_args.lowest or time, time)
    end
    append_pair(zadd_args, zadd_args.last_score, id)
end

local function add_delayed(batch, id, priority, encoded_meta, job, due_at)
    add_record(batch, id, encoded_meta, priority, JOBQ_DELAYED, 0, 0, job)
    add_member(batch.delayed, due_at, id)
end

local function add_done(batch, id, priority, encoded_meta, job, expires_at)
    add_record(batch, id, encoded_meta, priority, JOBQ_DONE, 0, expires_at, job)
    table.insert(batch.finished_ids, id)
    add_member(batch.done, expires_at, id)
    add_member(batch.expiry, expires_at, id)
end

-- A retention of 0 keeps the job until it is deleted.
local function add_dead(batch, id, priority, encoded_meta, job, reason, now, retention_ms)
    add_record(batch, id, encoded_meta, priority, JOBQ_DEAD, reason, now, job)
    table.insert(batch.finished_ids, id)
    if reason == JOBQ_REASON_CANCELLED then
        add_member(batch.cancelled, now, id)
    else
        add_member(batch.dead, now, id)
    end
    if retention_ms > 0 then
        add_member(batch.expiry, now + retention_ms, id)
    end
end

local function store_records(queue, batch)
    call_in_chunks('HSET', queue .. ':jobs', batch.fields)
    call_in_chunks('HDEL', queue .. ':ids', batch.ids)

    if #batch.delayed > 0 then
        announce_due_time(queue, batch.delayed.lowest)
        call_in_chunks('ZADD', queue .. ':delayed', batch.delayed)
    end

    call_in_chunks('ZREM', queue .. ':retrying', batch.finished_ids)
    for _, set_name in ipairs({'dead', 'cancelled'}) do
        call_in_chunks('ZADD', queue .. ':' .. set_name, batch[set_name])
        for i = 2, #batch[set_name], 2 do -- the list is score, id, score, id, ...
            -- A job that another program wrote into the stream has no route yet, and an operator
            -- needs one to retry or delete the job by its id.
            add_route(queue, batch[set_name][i])
        end
    end

    if #batch.expiry > 0 then -- includes every done job
        call_in_chunks('ZADD', queue .. ':done', batch.done)
        call_in_chunks('ZADD', queue .. ':expiry', batch.expiry)
        schedule_maintenance(queue, batch.expiry.lowest) -- which deletes the expired jobs
    end
end

local function store_dead(queue, id, priority, encoded_meta, job, reason, now, retention_ms)
    local batch = new_record_batch()
    add_dead(batch, id, priority, encoded_meta, job, reason, now, retention_ms)
    store_records(queue, batch)
end
