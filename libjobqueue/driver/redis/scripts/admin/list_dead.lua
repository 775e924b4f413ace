-- SPDX-License-Identifier: MIT
--
-- Lists a page of the dead jobs of some queues, newest first. Each queue indexes them by time of
-- death in the sorted sets :dead and :cancelled, and this script merges those sets.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue
--   ARGV[1]     reason of death (0: any; JOBQ_REASON_ANY_FAILURE: any except cancellation)
--   ARGV[2]     minimum age in milliseconds
--   ARGV[3]     page size
--   ARGV[4]     which parts of each job to return (RDS_FORM_*)
--   ARGV[5]     cursor "time of death.id", or '' to start
--   ARGV[6..]   the n queue names
--
-- Returns a list of job descriptions (includes/job_info.lua). If MAX_SCANNED jobs were read without
-- filling the page, the last element is the cursor to continue from.

--- @include "includes/base"
--- @include "includes/job_info"
--- @include "includes/records"
--- @include "includes/sorted_sets"

local MAX_SCANNED = 2000 -- so that a rare reason does not block the server for long
local MAX_FETCH_SIZE = 100
local ANY_REASON = 0
local FIRST_NAME_ARG = 6

local reason = tonumber(ARGV[1])
local min_age = tonumber(ARGV[2])
local limit = tonumber(ARGV[3])
local form = tonumber(ARGV[4])
local after_time, after_id = ARGV[5]:match('^(%d+)%.(.*)$')
local now = current_time()

-- The latest time of death to list. Without a cursor it is now, plus a margin of one second.
local newest_allowed = min_age > 0 and now - min_age or NEVER
local max_time = math.min(tonumber(after_time or now + 1000), newest_allowed)

-- Returns a "source", which reads one sorted set of a queue backwards from the cursor.
local function new_source(queue_index, suffix)
    local key = KEYS[queue_index] .. suffix
    local unread = call('ZCOUNT', key, '-inf', max_time)
    if after_time then
        unread = math.min(unread, count_before(key, after_time, after_id))
    end
    return {
        key = key,
        unread = unread, -- the members with the ranks 0 to unread - 1 remain to be fetched
        fetched = {}, -- id, time, id, time, ..., with the next job at the end
        fetch_size = math.min(math.ceil(limit / #KEYS), MAX_FETCH_SIZE), -- its share of the page

        -- For record_info():
        queue = KEYS[queue_index],
        name = ARGV[FIRST_NAME_ARG + queue_index - 1],
        now = now,
        form = form,
    }
end

-- Sets source.id and source.died_at to the source's next job. The id is nil after the last.
local function advance(source)
    if #source.fetched == 0 and source.unread > 0 then
        local first = math.max(source.unread - source.fetch_size, 0)
        source.fetched = call('ZRANGE', source.key, first, source.unread - 1, 'WITHSCORES')
        source.unread = first
        source.fetch_size = math.min(2 * source.fetch_size, MAX_FETCH_SIZE)
    end
    source.died_at = tonumber(table.remove(source.fetched) or 0)
    source.id = table.remove(source.fetched)
end

local function is_newer(a, b)
    if a.died_at ~= b.died_at then
        return a.died_at > b.died_at
    end
    return sorts_after(a.id, b.id)
end

-- Step 1: choose the sorted sets. Usually none exists, which a single EXISTS shows.
local suffixes = {':dead'}
if reason == ANY_REASON then
    suffixes = {':dead', ':cancelled'}
elseif reason == JOBQ_REASON_CANCELLED then
    suffixes = {':cancelled'}
end
local keys = {}
for _, suffix in ipairs(suffixes) do
    for _, queue in ipairs(KEYS) do
        keys[#keys + 1] = queue .. suffix
    end
end
if call('EXISTS', unpack(keys)) == 0 then
    return {}
end

-- Step 2: read the first job of each set.
local sources = {}
for _, suffix in ipairs(suffixes) do
    for queue_index = 1, #KEYS do
        local source = new_source(queue_index, suffix)
        if source.unread > 0 then
            advance(source)
            sources[#sources + 1] = source
        end
    end
end

-- Step 3: repeatedly take the newest of the sources' current jobs.
local is_any_reason = reason == ANY_REASON or reason == JOBQ_REASON_ANY_FAILURE
local infos = {}
local cursor
for _ = 1, MAX_SCANNED do
    local newest
    for _, source in ipairs(sources) do
        if source.id and (not newest or is_newer(source, newest)) then
            newest = source
        end
    end
    if not newest or #infos >= limit then
        return infos
    end
    cursor = newest.died_at .. '.' .. newest.id
    local record = read_record(newest.queue, newest.id)
    if record and (is_any_reason or record.reason == reason) then
        infos[#infos + 1] = record_info(newest, cursor, newest.id, record)
    end
    advance(newest)
end
infos[#infos + 1] = cursor
return infos
