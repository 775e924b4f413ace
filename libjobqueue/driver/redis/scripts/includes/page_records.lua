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
    local first = later_than and call('ZCOUNT', key, '-inf', later_than) or 0
    if after_time then -- id .. '\0' sorts just after the id, so the cursor's own job is skipped too
        first = math.max(first, count_before(key, after_time, after_id .. '\0'))
    end

    local total = call('ZCOUNT', key, '-inf', max_time)
    while page_room(page) > 0 and first < total do
        local last = math.min(first + PAGE_SCAN_SIZE, total) - 1
        local rows = call('ZRANGE', key, first, last, 'WITHSCORES')
        for i = 1, #rows, 2 do
            if page_room(page) > 0 then
                visit(rows[i], rows[i + 1] .. '.' .. rows[i])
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
        if record and not record.is_corrupt and record.state == record_state and
            (not options.priority or record.priority == options.priority) then
            local cursor = make_cursor(options.rank or 0, options.section or 0, position)
            add_record_to_page(page, cursor, id, record)
        end
    end
    visit_sorted_set(page, key, options.later_than, max_time, options.after, visit)
end
