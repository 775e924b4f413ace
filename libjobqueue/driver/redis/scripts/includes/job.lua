-- SPDX-License-Identifier: MIT
--
-- Reads encoded jobs, which job.c writes. A job starts with these little-endian integers:
--
--   format (1 byte, always 1), flags (1), id length (1), name length (1), unique key length (2),
--   version (4), header length (4)
--
-- The id, name, unique key, header and body follow.

local JOB_PREFIX, JOB_PREFIX_SIZE = '<BBBBI2I4I4', 14
local FLAG_CUSTOM_ID, FLAG_BODY = 1, 8

-- Returns the positions at which the id, name, unique key and header end, or nil if the job is
-- malformed.
local function field_ends(job)
    if #job >= JOB_PREFIX_SIZE then
        local format, _, id_size, name_size, key_size, _, header_size =
            struct.unpack(JOB_PREFIX, job)
        local name_end = JOB_PREFIX_SIZE + id_size + name_size
        local header_end = name_end + key_size + header_size
        if format == 1 and header_end <= #job then
            return JOB_PREFIX_SIZE + id_size, name_end, name_end + key_size, header_end
        end
    end
end

-- Returns a job's id and its unique key (or nil). A malformed job's id is built from its position.
local function id_and_key(job, priority, entry_id)
    local id_end, name_end, key_end = field_ends(job)
    if not id_end then
        return 'malformed-' .. priority .. '-' .. entry_id
    end
    local unique_key = key_end > name_end and job:sub(name_end + 1, key_end) or nil
    return job:sub(JOB_PREFIX_SIZE + 1, id_end), unique_key
end

local function unique_key_of(job)
    local _, unique_key = id_and_key(job, '', '')
    return unique_key
end

local function flags_of(job)
    return job:byte(2)
end

-- Whether the application chose the id. Only such ids can collide with an existing job.
local function has_custom_id(job)
    return flags_of(job) % 2 == FLAG_CUSTOM_ID -- the lowest bit
end

local function body_size(job)
    local _, _, _, header_end = field_ends(job)
    return #job - (header_end or 0)
end

local function without_body(job)
    local _, _, _, header_end = field_ends(job)
    if not header_end then
        return job
    end
    -- FLAG_BODY is the highest flag, so the remainder clears it.
    return job:sub(1, 1) .. string.char(flags_of(job) % FLAG_BODY) .. job:sub(3, header_end)
end
