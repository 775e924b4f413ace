-- SPDX-License-Identifier: MIT
--
-- Stores delayed, done and dead jobs, singly or in batches.

--- @include "includes/base"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/sorted_sets"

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
