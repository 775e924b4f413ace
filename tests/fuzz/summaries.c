/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the summaries of completed jobs. The input replaces an entry of a store's activity log.
 * Its summaries are then listed and searched, and deleting the first must keep the others.
 */
#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/dashboard.h>

#include "core/metrics/activity.h"
#include "core/queue.h"
#include "fuzz.h"
#include "util/clock.h"

static jobq_queue *queue;

static void store_entry(jobq_slice data)
{
    static jobq_activity entry = {
        .kind = JOBQ__ACTIVITY_RECENT, .queue = {"q", 1}, .label = {"l", 1}, .weight = 1};

    if (!queue) {
        require(jobq_queue_new("memory:", NULL, &queue) == 0);
        entry.at_ms = jobq__clock_wall_ms();
    }
    entry.data = data;
    require(jobq__store_add_activity(queue->store, &entry, 1) == 0);
}

static void check_listing(const char *target)
{
    const jobq_dashboard_request request = {
        .method = "GET", .target = target, .base_path = "", .csrf_header = "", .csrf_token = ""};
    jobq_dashboard_reply reply;

    require(jobq_dashboard_handle(queue, &request, &reply) == 0);
    require(reply.status == 200);
    require(jobq_payload_check(JOBQ_FORMAT_JSON, reply.body, reply.length) == 0);
    jobq_dashboard_reply_free(&reply);
}

static int select_first(void *count, const jobq__ended_attempt *summary)
{
    (void)summary;
    return ++*(size_t *)count == 1;
}

/* Returns how many summaries there were. */
static size_t delete_first(void)
{
    size_t count = 0;
    jobq__history_reader reader = {.store = queue->store, .queue = jobq__slice("q", 1)};

    while (!reader.is_at_end)
        require(jobq__summaries_delete_page(&reader, select_first, &count) == 0);
    jobq__batch_free(&reader.memory);
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq__ended_attempt summary;
    size_t count = 0;

    for (jobq_slice rest = {data, size}; jobq__summary_read(&rest, &summary);)
        count++;
    if (count == 0)
        return 0;
    store_entry(jobq__slice(data, size));
    check_listing("/api/jobs?queue=q&state=done");
    check_listing("/api/jobs?queue=q&state=done&search=ada");
    check_listing("/api/jobs?queue=q&state=done&arg=to%3Dada");
    require(delete_first() == count);
    require(delete_first() == count - 1);
    return 0;
}
