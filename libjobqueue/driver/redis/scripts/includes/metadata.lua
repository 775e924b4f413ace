-- SPDX-License-Identifier: MIT
--
-- Encodes and decodes a job's metadata.
--
-- Entries cannot be changed, so their metadata dates from when they were added, and decode_meta()
-- adds the deliveries that Redis has counted since. A new ready job needs no metadata, because its
-- entry id contains the time:
--
--                            stored deliveries   Redis's count   decoded deliveries
--   pushed, then reserved    no metadata ('')    1               1
--   retried as a new entry   1                   0               1
--   reserved again           1                   1               2
--
-- Numbers are little-endian integers of 8 bytes.
--
--   bytes
--   1       flags            bit 0: has_detail, the job has an error, history or result
--                            bits 1-2: its cancel request (JOBQ_CANCEL_*)
--                            bits 3-7: its admission flags
--   2-9     deliveries       how often the job was reserved
--   10-17   fence            the same, but never reset; a fencing token
--   18-25   enqueued_at      when it was pushed
--   26-33   deadline_base    the time from which relative deadlines count
--   34-41   available_at     when it became or becomes due
--   42-49   sequence         orders the jobs of a group that have the same available_at
--   50-121  counters         nine numbers that the worker computes, kept here as one string:
--                            failures, crashes, releases, stalls, snoozes, snoozed_since_ms,
--                            snoozed_for_ms, suspensions, due_since_ms
--   122     has_attachments  1 if the job had saved step results or signals when its previous
--                            delivery ended. A worker needs this, because it may read a stream
--                            entry without a script.
--
-- Lua 5.1 has no bitwise operators, so a part of the flags is shifted by multiplying or dividing by
-- its RDS_META_*_UNIT.

--- @include "includes/base"

-- The flag byte and the six integers before the counters.
local META_PREFIX = '<Bi8i8i8i8i8i8'
local META_PREFIX_SIZE = 49
local ZERO_COUNTERS = string.rep('\0', RDS_META_SIZE - META_PREFIX_SIZE - 1)

local function new_meta(enqueued_at, available_at, sequence)
    return {
        has_detail = false,
        deliveries = 0,
        fence = 0,
        enqueued_at = enqueued_at,
        deadline_base = enqueued_at,
        available_at = available_at,
        counters = ZERO_COUNTERS,
        sequence = sequence or 0,
    }
end

-- Returns the metadata as a table, without the cancel request and the admission flags; cancel_of()
-- and admission_of() read those. For a job in a stream, pass its entry id and the number of
-- deliveries that Redis has counted.
local function decode_meta(encoded, entry_id, delivery_count)
    local count = delivery_count or 0
    if encoded == '' then
        local time, sequence = entry_id:match('^(%d+)%-(%d+)$')
        local enqueued_at = tonumber(time)
        local meta = new_meta(enqueued_at, enqueued_at, tonumber(sequence))
        meta.deliveries = count
        meta.fence = count
        return meta
    end

    local flags, deliveries, fence, enqueued_at, deadline_base, available_at, sequence =
        struct.unpack(META_PREFIX, encoded)
    return {
        has_detail = flags % RDS_META_CANCEL_UNIT == RDS_META_HAS_DETAIL,
        deliveries = deliveries + count,
        fence = fence + count,
        enqueued_at = enqueued_at,
        deadline_base = deadline_base,
        available_at = available_at,
        sequence = sequence,
        counters = encoded:sub(META_PREFIX_SIZE + 1, -2),
        has_attachments = encoded:byte(-1) == 1,
    }
end

-- Encodes a table from decode_meta() or new_meta(), with an optional cancel request
-- (JOBQ_CANCEL_*). The admission flags of the result are 0; with_admission() sets them.
local function encode_meta(meta, cancel)
    local flags = RDS_META_CANCEL_UNIT * (cancel or JOBQ_CANCEL_NONE)
    if meta.has_detail then
        flags = flags + RDS_META_HAS_DETAIL
    end
    local prefix = struct.pack(META_PREFIX, flags, meta.deliveries, meta.fence, meta.enqueued_at,
        meta.deadline_base, meta.available_at, meta.sequence)
    return prefix .. meta.counters .. (meta.has_attachments and '\1' or '\0')
end

-- These functions read and change encoded metadata without decoding all of it.
local function admission_of(encoded)
    local flags = encoded:byte(1) or 0
    return math.floor(flags / RDS_META_ADMISSION_UNIT)
end

local function cancel_of(encoded)
    local flags = encoded:byte(1) or 0
    return math.floor(flags % RDS_META_ADMISSION_UNIT / RDS_META_CANCEL_UNIT)
end

local function with_admission(encoded, admission)
    local other_flags = encoded:byte(1) % RDS_META_ADMISSION_UNIT
    return string.char(other_flags + RDS_META_ADMISSION_UNIT * admission) .. encoded:sub(2)
end

local function with_detail(encoded)
    return string.char(with_flag(encoded:byte(1), RDS_META_HAS_DETAIL, true)) .. encoded:sub(2)
end

-- The available time is in bytes 34 to 41.
local function available_time_of(encoded)
    return (struct.unpack('<i8', encoded, 34))
end

local function with_available_time(encoded, time)
    return encoded:sub(1, 33) .. struct.pack('<i8', time) .. encoded:sub(42)
end

-- The counter due_since_ms is in bytes 114 to 121.
local function due_since_of(encoded)
    return (struct.unpack('<i8', encoded, 114))
end

local function with_due_since(encoded, time)
    return encoded:sub(1, 113) .. struct.pack('<i8', time) .. encoded:sub(122)
end

-- Copies the available time to due_since_ms, unless that is set.
local function with_due_time(encoded)
    if due_since_of(encoded) ~= 0 then
        return encoded
    end
    return with_due_since(encoded, available_time_of(encoded))
end

-- Gives a job a fresh set of attempts. The fence is kept, because it must never decrease.
local function reset_attempts(meta, now, available_at)
    meta.deliveries = 0
    meta.counters = ZERO_COUNTERS
    meta.deadline_base = now
    meta.available_at = available_at
end

-- Copies a value of :rescued to `meta`: the counts of crashes and stalls, of 8 bytes each.
local function merge_rescue_counters(meta, rescue_counters)
    local crashes = rescue_counters:sub(1, 8)
    local stalls = rescue_counters:sub(9)
    local failures, _, releases, _, rest_start = struct.unpack('c8c8c8c8', meta.counters)
    meta.counters = failures .. crashes .. releases .. stalls .. meta.counters:sub(rest_start)
    meta.has_detail = true -- rescue.lua may have added to the job's history
end
