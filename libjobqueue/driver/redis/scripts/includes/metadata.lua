-- SPDX-License-Identifier: MIT
--
-- Encodes and decodes the part of a job that changes between attempts. It consists of a flag byte
-- (1 has details, 2 soft cancel, 4 hard cancel, plus 8 times the admission flags) and fourteen
-- 8-byte little-endian integers:
--
--   deliveries, fence, enqueue time, deadline base, available time, sequence number, and the
--   counters: failures, crashes, releases, stalls, snoozes, snoozed_since_ms, snoozed_for_ms, and
--   suspensions
--
-- The fence is a delivery number that is never reset. Relative deadlines count from the deadline
-- base. A stall is a delivery whose lease expired before the job started. A snooze is a
-- postponement because the worker had no handler for the job. The sequence number orders the jobs
-- of a group that have the same available time. The admission flags (JOBQ_ADMISSION_*) record that
-- the coordinator has allowed such a job to run.
--
-- A last byte is 1 if the job had attachments when its previous delivery ended. A worker needs it,
-- because it may read a stream entry without a script.
--
-- A new ready job has no metadata (''), because its stream entry id contains the enqueue time.

local META_PREFIX, META_PREFIX_SIZE = '<Bi8i8i8i8i8i8', 49
local ZERO_COUNTERS = string.rep('\0', RDS_META_SIZE - META_PREFIX_SIZE - 1)

local function new_meta(enqueued_at, available_at, sequence)
    return {
        has_detail = false, deliveries = 0, fence = 0, enqueued_at = enqueued_at,
        deadline_base = enqueued_at, available_at = available_at, counters = ZERO_COUNTERS,
        sequence = sequence or 0,
    }
end

-- For a job in a stream, pass its entry id and the number of deliveries that Redis has counted.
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
        has_detail = flags % 2 == 1, deliveries = deliveries + count, fence = fence + count,
        enqueued_at = enqueued_at, deadline_base = deadline_base, available_at = available_at,
        sequence = sequence, counters = encoded:sub(META_PREFIX_SIZE + 1, -2),
        has_attachments = encoded:byte(-1) == 1,
    }
end

-- `cancel` is an optional cancel request to store with the job: 1 soft, 2 hard. The admission flags
-- of the result are 0.
local function encode_meta(meta, cancel)
    local flags = (meta.has_detail and 1 or 0) + 2 * (cancel or 0)
    return struct.pack(META_PREFIX, flags, meta.deliveries, meta.fence, meta.enqueued_at,
        meta.deadline_base, meta.available_at, meta.sequence) .. meta.counters ..
        (meta.has_attachments and '\1' or '\0')
end

-- These functions read and change encoded metadata without decoding all of it.
local function admission_of(encoded)
    return math.floor((encoded:byte(1) or 0) / 8)
end

local function cancel_of(encoded)
    return math.floor((encoded:byte(1) or 0) / 2) % 4
end

local function with_admission(encoded, admission)
    return string.char(encoded:byte(1) % 8 + 8 * admission) .. encoded:sub(2)
end

local function with_detail(encoded)
    return string.char(encoded:byte(1) - encoded:byte(1) % 2 + 1) .. encoded:sub(2)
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

-- A job that is rescued from an expired lease keeps its stream entry, which cannot be changed. Its
-- new crash and stall counts are stored in :rescued, and are merged into the metadata when the job
-- leaves the stream.
local function merge_rescue_counters(meta, rescue_counters)
    local old = meta.counters -- 8 bytes each: crashes are bytes 9-16, and stalls 25-32
    meta.counters = old:sub(1, 8) .. rescue_counters:sub(1, 8) .. old:sub(17, 24) ..
        rescue_counters:sub(9) .. old:sub(33)
    meta.has_detail = true
end
