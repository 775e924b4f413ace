-- SPDX-License-Identifier: MIT
--
-- Applies a commit of the coordinator to one queue, and releases the claim.
--
-- Redis cannot roll back, so everything that can reject the commit is checked before the first
-- write.
--
--   KEYS[1]    "{prefix:queue}"
--   ARGV[1]    the token of the claim, or 0 to commit without one (which ignores ARGV[2..3])
--   ARGV[2]    when the coordinator must run again (0: never)
--   ARGV[3]    the queue's new flags (JOBQ_QUEUE_*)
--   ARGV[4]    1 if the pushes must fit into the queue's capacity
--   ARGV[5]    1 if the client has registered the queue (Cluster only)
--   ARGV[6]    1 if the commit helps to drain the queues, and is allowed at maxmemory
--   ARGV[7..]  seven lists, each preceded by its number of arguments:
--                - keys to write: key, value
--                - keys to delete
--                - journal entries to delete: stream entry id
--                - processed arrivals: group, count
--                - messages to append to the journal for a later round
--                - pushes: a push item (includes/push_item.lua), 1 to ignore the capacity
--                - jobs to admit: group, number of jobs, admission flags, mark (8 bytes)
--              The remaining arguments are moves (includes/moves.lua).
--
-- Returns nil if the queue must be registered first. Otherwise returns a list:
--   - the current time
--   - RDS_COMMIT_OK, RDS_COMMIT_CLAIM_LOST or RDS_COMMIT_DOES_NOT_FIT; the remaining values follow
--     only after RDS_COMMIT_OK
--   - the queue's flags, when the next round is due (0: never), and when the claim ends (0: none)
--   - a flat list of the rejected pushes: index (from 0), RDS_PUSH_*, owner of the unique key or ''

--- @include "includes/admit"
--- @include "includes/base"
--- @include "includes/duplicates"
--- @include "includes/journal"
--- @include "includes/key_values"
--- @include "includes/moves"
--- @include "includes/notify"
--- @include "includes/push_item"
--- @include "includes/queue_status"
--- @include "includes/store_ready"
--- @include "includes/streams"

local queue = KEYS[1]
local token = ARGV[1]
local wake_at = ARGV[2]
local flags = ARGV[3]
local must_fit = ARGV[4] == '1'
local is_registered = ARGV[5] == '1'
local helps_to_drain = ARGV[6] == '1'
local next_arg = 7

local state_key = queue .. ':coordinator'
local has_claim = token ~= '0'
local now = current_time()

-- ---- pushes -------------------------------------------------------------------------------------

-- Returns the jobs in ARGV[first..last]. Each is an `item` (push_item.lua) with one further
-- argument, which says whether it may exceed the capacity.
local function read_commit_pushes(first, last)
    local items = {}
    for arg = first, last, RDS_ITEM_ARGS + 1 do
        local item = read_item(arg)
        item.ignores_capacity = ARGV[arg + RDS_ITEM_ARGS] == '1'
        items[#items + 1] = item
    end
    return items
end

-- Whether the queue's capacity allows all pushes. A push whose unique key is taken, also by an
-- earlier push of this commit, will be rejected and needs no room.
local function pushes_fit(queue, items)
    local capacity = tonumber(call('GET', queue .. ':capacity')) or 0
    local room = math.huge
    if capacity > 0 then
        room = capacity - queue_size(queue)
    end

    local pushed_keys = {}
    for _, item in ipairs(items) do
        local key = item.unique_key
        local is_duplicate = false
        if key then
            is_duplicate = pushed_keys[key] or call('HEXISTS', queue .. ':unique', key) == 1
        end
        if not is_duplicate then
            if room <= 0 and not item.ignores_capacity then
                return false
            end
            room = room - 1
            if key then
                pushed_keys[key] = true
            end
        end
    end
    return true
end

-- Stores a job if possible. Returns RDS_PUSH_* and, for a conflict, the id of the unique key's
-- owner.
local function store_unless_rejected(queue, item)
    local owner = item.unique_key and call('HGET', queue .. ':unique', item.unique_key)
    if has_duplicate_id(item) then
        return RDS_PUSH_ID_EXISTS
    elseif owner then
        return keep_or_add_successor(item, owner)
    end

    local has_room = ensure_stream_and_check_room(item)
    if not has_room and not item.ignores_capacity then
        return RDS_PUSH_QUEUE_FULL
    end
    store_item(item)
    return RDS_PUSH_STORED
end

-- Stores the items. Returns a flat list of those that were rejected: index (from 0), RDS_PUSH_*,
-- and the owner of the unique key or ''.
local function store_commit_pushes(queue, items)
    local rejected_pushes = {}
    for i, item in ipairs(items) do
        local result, owner = store_unless_rejected(queue, item)
        if result ~= RDS_PUSH_STORED then
            append_all(rejected_pushes, {i - 1, result, owner or ''})
        end
    end
    return rejected_pushes
end

-- ---- the commit ---------------------------------------------------------------------------------

-- Consumes the next list in ARGV, and returns the positions at which it starts and ends.
local function next_list()
    local list = {first = next_arg + 1, last = next_arg + tonumber(ARGV[next_arg])}
    next_arg = list.last + 1
    return list
end

local function is_empty(list)
    return list.first > list.last
end

local writes = next_list()
local deletions = next_list()
local old_entries = next_list()
local arrivals = next_list()
local messages = next_list()
local pushes = next_list()
local admissions = next_list()
local new_jobs = read_commit_pushes(pushes.first, pushes.last)

-- Step 1: check everything that can reject the commit.
local current_token, old_wake_at = unpack(call('HMGET', state_key, 'claim', 'wake_at'))
if has_claim and current_token ~= token then
    return {now, RDS_COMMIT_CLAIM_LOST}
elseif must_fit and not pushes_fit(queue, new_jobs) then
    return {now, RDS_COMMIT_DOES_NOT_FIT}
end

-- A queue that gets its first data must be registered. It already is if :priorities exists.
local adds_data = not is_empty(writes) or
    not is_empty(messages) or
    not is_empty(pushes) or
    not is_empty(admissions)
local is_new_queue = adds_data and call('EXISTS', queue .. ':priorities') == 0
if is_new_queue and IS_CLUSTER and not is_registered then
    return nil
end

if helps_to_drain then
    allow_writes_at_maxmemory(queue)
else
    fail_at_maxmemory(queue)
end

-- Step 2: write.
if is_new_queue then
    register_with_priorities(queue, '') -- it has no stream yet
end
if has_claim then
    skip_journal_wakeup(queue) -- step 3 decides whether to wake a worker

    -- Release the claim. Zeros are not stored, so that the hash disappears if the queue does not
    -- need the coordinator.
    call('HDEL', state_key, 'claim', 'claimed_until', 'wake_at', 'flags')
    if wake_at ~= '0' or flags ~= '0' then
        call('HSET', state_key, 'wake_at', wake_at, 'flags', flags)
    end
end

write_key_values(queue, writes.first, writes.last)
delete_key_values(queue, deletions.first, deletions.last)
call_in_chunks('XDEL', queue .. ':journal', ARGV, old_entries.first, old_entries.last)
subtract_arrivals(queue, arrivals.first, arrivals.last)
for arg = messages.first, messages.last do
    journal_message(queue, ARGV[arg])
end

local rejected_pushes = store_commit_pushes(queue, new_jobs)
if ARGV[next_arg] then -- arguments remain after the seven lists
    move_jobs(queue, next_arg, #ARGV)
end
admit_jobs(queue, now, admissions.first, admissions.last)

-- Step 3: idle workers expect the next round at the old wake_at. Wake one of them if a round is
-- needed now, or sooner than that, for example because this round has added a schedule.
local new_flags, due_at, claimed_until = queue_status(queue, now)
local old_wake_ms = tonumber(old_wake_at or 0)
local new_wake_ms = tonumber(wake_at)
local is_earlier = new_wake_ms > 0 and (old_wake_ms == 0 or new_wake_ms < old_wake_ms)
local is_due = due_at > 0 and due_at <= now
local can_admit_more = has_flag(new_flags, JOBQ_QUEUE_HAS_RUNNABLE)
if has_claim and (is_earlier or is_due or can_admit_more) then
    wake_worker(queue, 'ready')
end
return {now, RDS_COMMIT_OK, new_flags, due_at, claimed_until, rejected_pushes}
