-- SPDX-License-Identifier: MIT
--
-- Lists delayed or done jobs, and adds them to a `page` (page.lua). These jobs are "records" in the
-- hash :jobs. A sorted set for each state has their ids, scored by a time.

--- @include "includes/base"
--- @include "includes/page"
--- @include "includes/records"
--- @include "includes/sorted_sets"

-- Until the page is full, calls visit(id, position) for the members of a sorted set whose score is
-- above `later_than` and at most `max_time`. A position has the form "time.id". The visits start
-- after the position `after`, unless that is nil.
local function visit_sorted_set(page, key, later_than, max_time, after, visit)
    local after_time, after_id = (after or ''):match('^(%d+)%.(.*)$')

    -- The members to visit have the indexes from `first` up to, but excluding, `stop`.
    local first = 0
    if later_than then
        first = call('ZCOUNT', key, '-inf', later_than)
    end
    if after_time then -- id .. '\0' sorts just after the id, so the cursor's own job is skipped too
        first = math.max(first, count_before(key, after_time, after_id .. '\0'))
    end
    local stop = call('ZCOUNT', key, '-inf', max_time)

    while page_room(page) > 0 and first < stop do
        local last = math.min(first + PAGE_SCAN_SIZE, stop) - 1
        local ids_and_times = call('ZRANGE', key, first, last, 'WITHSCORES')
        for i = 1, #ids_and_times, 2 do
            local id = ids_and_times[i]
            local time = ids_and_times[i + 1]
            if page_room(page) > 0 then
                visit(id, time .. '.' .. id)
            end
        end
        first = first + PAGE_SCAN_SIZE
    end
end

-- Lists the delayed or done jobs. `options` may have:
--
--   later_than, max_time, after   as in visit_sorted_set()
--   priority                      lists only the jobs of this priority
--   rank, section                 are copied into each job's cursor
local function list_records(page, record_state, options)
    local key = page.queue .. INDEX_OF_STATE[record_state]
    local max_time = options.max_time or '+inf'
    local function visit(id, position)
        local record = read_record(page.queue, id)
        if not record or record.is_corrupt or record.state ~= record_state then
            return
        end
        if options.priority and record.priority ~= options.priority then
            return
        end
        local cursor = make_cursor(options.rank or 0, options.section or 0, position)
        add_record_to_page(page, cursor, id, record)
    end
    visit_sorted_set(page, key, options.later_than, max_time, options.after, visit)
end
