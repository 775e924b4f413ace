/* SPDX-License-Identifier: MIT
 *
 * Counts the store calls that the dashboard's requests make, which must not grow with the number of
 * queues or dead jobs. The sampler and the background tasks have their own connections, so their
 * calls are not counted. `./dev bench dashboard` measures the time.
 */
#include <jobqueue/jobqueue.h>

#include "../core/store.h"
#include "core/queue.h"
#include "core/retry/retry.h"
#include "driver/store/store.h"
#include "server/cache/sampler.h"
#include "server/http/router.h"
#include "server/routes/background.h"
#include "util/clock.h"
#include "util/os/fd.h"

enum { MANY_QUEUES = 120, DEAD_JOBS = 200, TIMEOUT_MS = 120000 };

static jobq__server server = {.token = "token", .listen_host = "localhost"};
static char reply[65536], flow_id[JOBQ_FLOW_ID_SIZE], dead_id[JOBQ_ID_SIZE];

/* ---- counting -------------------------------------------------------------------------------- */

static const jobq_driver *real_driver;
static jobq_driver counting_driver;
static int calls;

static int count_list(void *store, jobq_list_params *params)
{
    calls++;
    return real_driver->list(store, params);
}

static int count_kv_read(void *store, jobq_kv_read *read)
{
    calls++;
    return real_driver->kv_read(store, read);
}

static int count_counts(void *store, jobq_slice queue, jobq_counts *counts_out)
{
    calls++;
    return real_driver->counts(store, queue, counts_out);
}

/* The time of this call grows with the number of queues. */
static int count_queues(void *store, jobq_batch *out)
{
    calls += MANY_QUEUES;
    return real_driver->queues(store, out);
}

/* Sends a request, stores its body in `reply` and returns the number of store calls. */
static int request(const char *method, const char *path, const char *id)
{
    char target[256];
    const jobq__http_request http = {method, target,         "test", "localhost",
                                     NULL,   "Bearer token", NULL,   0};
    jobq__http_reply result;

    snprintf(target, sizeof(target), "/api/%s%s", path, id);
    calls = 0;
    assert_true(jobq__router_handle(&server, &http, &result));
    snprintf(reply, sizeof(reply), "%s", result.body);
    free(result.body);
    if (result.status != 200)
        fail_msg("%s: %s", target, reply);
    return calls;
}

static void await_sampled_reply(const char *path)
{
    const int64_t deadline_ms = jobq__clock_mono_ms() + TIMEOUT_MS;

    for (request("GET", path, ""); !strstr(reply, "\"sampled_at\":\""); request("GET", path, "")) {
        assert_true(jobq__clock_mono_ms() < deadline_ms);
        jobq__fd_wait(/* only sleep */ -1, 20);
    }
}

/* ---- the store ------------------------------------------------------------------------------- */

static void add_schedule_and_flow(jobq_queue *queue)
{
    jobq_conf *timing = jobq_conf_new(JOBQ_SCOPE_SCHEDULE, JOBQ_STYLE_SNAKE);
    jobq_message *m = message("report", "queue", "z");
    jobq_flow *flow;

    assert_ok(jobq_conf_set(timing, "every", "86400", 5));
    assert_ok(jobq_queue_schedule(queue, "daily", 5, m, timing));
    assert_ok(jobq_flow_new(queue, JOBQ_FLOW_BATCH, NULL, &flow));
    assert_ok(jobq_flow_add(flow, m, NULL, NULL, 0));
    assert_ok(jobq_flow_commit(flow));
    snprintf(flow_id, sizeof(flow_id), "%s", jobq_flow_id(flow));
    jobq_flow_free(flow);
    jobq_message_free(m);
    jobq_conf_free(timing);
}

/* The queue "q" sorts after the idle ones. It gets the dead jobs and a delayed one. */
static int start_server(void **state)
{
    char text[256];
    jobq_queue *queue;

    (void)state;
    snprintf(text, sizeof(text), "sqlite:%s/cost.db?synchronous=normal", jobq_test_tmpdir());
    assert_ok(jobq_queue_new(text, NULL, &queue));
    for (int i = 0; i < MANY_QUEUES; i++) {
        snprintf(text, sizeof(text), "idle%d", i);
        assert_ok(jobq_queue_set_capacity(queue, text, strlen(text), 10));
    }
    for (int i = 0; i < DEAD_JOBS; i++) {
        push(queue, "broken", NULL, NULL, dead_id);
        assert_ok(jobq__store_cancel(queue->store,
                                     &(jobq_cancel_params){.id = jobq__slice_text(dead_id),
                                                           .reason = JOBQ__REASON_CRASHED}));
    }
    push(queue, "later", "delay", "3600", NULL);
    add_schedule_and_flow(queue);

    real_driver = queue->store->driver;
    counting_driver = *real_driver;
    counting_driver.list = count_list;
    counting_driver.kv_read = count_kv_read;
    counting_driver.counts = count_counts;
    counting_driver.queues = count_queues;
    queue->store->driver = &counting_driver;
    server.queue = queue;
    assert_ok(jobq__sampler_start(&server));
    await_sampled_reply("queues");
    return 0;
}

static int stop_server(void **state)
{
    (void)state;
    jobq__sampler_stop(server.sampler);
    jobq__background_stop(&server);
    jobq_queue_free(server.queue);
    return 0;
}

/* ---- tests ----------------------------------------------------------------------------------- */

/* Rule T3. */
static void schedules_and_flows_do_not_read_other_queues(void **state)
{
    int64_t run_ms;

    (void)state;
    assert_int_equal(request("GET", "schedules", ""), 2);
    assert_non_null(strstr(reply, "daily"));
    assert_int_equal(request("GET", "flows", ""), 2);
    assert_non_null(strstr(reply, flow_id));
    assert_in_range(request("GET", "flows/", flow_id), 1, 10);
    calls = 0;
    assert_int_equal(jobq_queue_next_runs(server.queue, "daily", 5, 1, &run_ms), 1);
    assert_int_equal(calls, 2);
}

/* Rule X6. */
static void lists_of_jobs_skip_queues_without_that_state(void **state)
{
    (void)state;
    assert_int_equal(request("GET", "jobs?state=blocked", ""), 0);
    assert_int_equal(request("GET", "jobs?state=reserved", ""), 0);
    assert_int_equal(request("GET", "jobs?state=done", ""), 0);
    assert_int_equal(request("GET", "jobs?state=ready", ""), 1);
    assert_int_equal(request("GET", "jobs?state=delayed", ""), 1);
    assert_non_null(strstr(reply, "later"));
    assert_non_null(strstr(reply, "\"complete\":true"));
}

/* Rule X6. */
static void dead_groups_and_findings_are_shared(void **state)
{
    char first[sizeof(reply)];

    (void)state;
    await_sampled_reply("dead/groups");
    assert_int_equal(request("GET", "dead/groups", ""), 0);
    assert_non_null(strstr(reply, "broken"));
    await_sampled_reply("doctor");
    memcpy(first, reply, sizeof(first));
    request("GET", "doctor", "");
    assert_string_equal(reply, first);
    request("GET", "doctor?refresh=true", "");
    assert_string_not_equal(reply, first);
}

/* Rule X6. This test comes last, because it changes the store. */
static void changes_show_at_once(void **state)
{
    char retry[160];

    (void)state;
    await_sampled_reply("dead/groups");
    snprintf(retry, sizeof(retry), "%s/retry", dead_id);
    request("POST", "jobs/", retry);
    request("GET", "dead/groups", "");
    assert_null(strstr(reply, dead_id));
    /* This starts after the idle queues, which could use up the request's time. */
    request("GET", "jobs?state=ready&after=2,idle99,", "");
    assert_non_null(strstr(reply, dead_id));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(schedules_and_flows_do_not_read_other_queues),
        cmocka_unit_test(lists_of_jobs_skip_queues_without_that_state),
        cmocka_unit_test(dead_groups_and_findings_are_shared),
        cmocka_unit_test(changes_show_at_once),
    };

    return cmocka_run_group_tests(tests, start_server, stop_server);
}
