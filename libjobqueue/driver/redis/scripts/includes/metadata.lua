-- SPDX-License-Identifier: MIT
--
-- Encodes and decodes a job's metadata, the part of it that changes between attempts. The format is
-- a flag byte (RDS_META_* in constants.h), fourteen 8-byte little-endian integers and a last byte:
--
--   has_detail       flag: the job has an error, history or result (includes/detail.lua)
--   cancel request   flag: JOBQ_CANCEL_*
--   admission        flags: JOBQ_ADMISSION_*, how the job counts against the queue's limits
--   deliveries       how often the job was reserved
--   fence            the same, but never reset; a fencing token
--   enqueued_at      when it was pushed
--   deadline_base    the time from which relative deadlines count
--   available_at     when it became or becomes due
--   sequence         orders the jobs of a group that have the same available_at
--   counters         the other eight integers, kept as a string: failures, crashes, releases,
--                    stalls, snoozes, snoozed_since_ms, snoozed_for_ms, suspensions
--   has_attachments  last byte: 1 if the job had attachments when its previous delivery ended. A
--                    worker needs this, because it may read a stream entry without a script.
--
-- A stall is a delivery whose lease expired before the job started. A snooze is a postponement
-- because the worker had no handler for the job. A release is a handler's request to run again
-- later. A suspension is a run that ended to wait for a time, a signal or child jobs. Attachments
-- are values stored with a job, such as those signals.
--
-- Lua 5.1 has no bitwise operators, so the flag byte is computed as has_detail + cancel request *
-- RDS_META_CANCEL_UNIT + admission * RDS_META_ADMISSION_UNIT.
--
-- A new ready job has no metadata (''), because its stream entry id contains the enqueue time.

--- @include "includes/base"

-- The flag byte and the six integers before the counters.
local META_PREFIX, META_PREFIX_SIZE = '<Bi8i8i8i8i8i8', 49
local ZERO_COUNTERS = string.rep('\0', RDS_META_SIZE - META_PREFIX_SIZE - 1)

local function new_meta(enqueued_at, available_at, sequence)
    return {
        has_detail = false, deliveries = 0, fence = 0, enqueued_at = enqueued_at,
        deadline_base = enqueued_at, available_at = available_at, counters = ZERO_COUNTERS,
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
        meta.deliveries, meta.fence = count, count
        return meta
    end
    local flags, deliveries, fence, enqueued_at, deadline_base, available_at, sequence =
        struct.unpack(META_PREFIX, encoded)
    return {
        has_detail = flags % RDS_META_CANCEL_UNIT == RDS_META_HAS_DETAIL,
        deliveries = deliveries + count, fence = fence + count,
        enqueued_at = enqueued_at, deadline_base = deadline_base, available_at = available_at,
        sequence = sequence, counters = encoded:sub(META_PREFIX_SIZE + 1, -2),
        has_attachments = encoded:byte(-1) == 1,
    }
end

-- Encodes a table from decode_meta() or new_meta(), with an optional cancel request
-- (JOBQ_CANCEL_*). The admission flags of the result are 0; with_admission() sets them.
local function encode_meta(meta, cancel)
    local flags = (meta.has_detail and RDS_META_HAS_DETAIL or 0) +
        RDS_META_CANCEL_UNIT * (cancel or JOBQ_CANCEL_NONE)
    return struct.pack(META_PREFIX, flags, meta.deliveries, meta.fence, meta.enqueued_at,
        meta.deadline_base, meta.available_at, meta.sequence) .. meta.counters ..
        (meta.has_attachments and '\1' or '\0')
end

-- These functions read and change encoded metadata without decoding all of it.
local function admission_of(encoded)
    return math.floor((encoded:byte(1) or 0) / RDS_META_ADMISSION_UNIT)
end

local function cancel_of(encoded)
    return math.floor((encoded:byte(1) or 0) % RDS_META_ADMISSION_UNIT / RDS_META_CANCEL_UNIT)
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

-- Gives a job a fresh set of attempts. The fence is kept, because it must never decrease.
local function reset_attempts(meta, now, available_at)
    meta.deliveries, meta.counters = 0, ZERO_COUNTERS
    meta.deadline_base, meta.available_at = now, available_at
end

-- Overwrites the crash and stall counts in `meta` with a value of the hash :rescued (8 bytes each).
-- They are stored there when a lease expires, because the job keeps its stream entry, which cannot
-- be changed.
local function merge_rescue_counters(meta, rescue_counters)
    local crashes, stalls = rescue_counters:sub(1, 8), rescue_counters:sub(9)
    local failures, _, releases, _, rest_start = struct.unpack('c8c8c8c8', meta.counters)
    meta.counters = failures .. crashes .. releases .. stalls .. meta.counters:sub(rest_start)
    meta.has_detail = true -- rescue.lua may have added to the job's history
end
