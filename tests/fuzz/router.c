/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the HTTP router and its handlers, on a memory store with a few jobs. The input is a byte
 * of flags, and then one line each for the target, the body, and the headers Host, Origin and
 * Authorization. A missing header gets a value that the server accepts.
 */
#include "server/http/router.h"

#include <jobqueue/jobqueue.h>

#include "fuzz.h"
#include "lines.h"
#include "server/cache/sampler.h"
#include "server/routes/background.h"

enum { IS_POST = 1, IS_EMBEDDED = 2, HIDES_PAYLOADS = 4, IS_READ_ONLY = 8 };

/* Opening a store is slow, so it is replaced only after a request has changed it. */
static jobq_queue *queue;

/* Pushes a job, and ends it with `settle` unless that is NULL. */
static void add_job(const char *id, int (*settle)(jobq_job *job))
{
    static const char *const queues[] = {"default"};
    jobq_message *message = jobq_message_new();
    jobq_job *job = NULL;

    jobq_message_set_name(message, "mail", strlen("mail"));
    jobq_writer_map(jobq_message_payload(message), 1);
    jobq_writer_str(jobq_message_payload(message), "to", strlen("to"));
    jobq_writer_str(jobq_message_payload(message), "ada", strlen("ada"));
    jobq_conf_set(jobq_message_options(message), "id", id, strlen(id));
    jobq_conf_set(jobq_message_options(message), "tags", "t", 1);
    require(jobq_queue_push(queue, message) == 0);
    jobq_message_free(message);
    if (settle)
        require(jobq_queue_reserve(queue, queues, 1, 30000, &job) == 1 && settle(job) == 0);
    jobq_job_free(job);
}

static void open_store(void)
{
    require(jobq_queue_new("memory:", NULL, &queue) == 0);
    add_job("done", jobq_job_done);
    add_job("dead", jobq_job_fail);
    add_job("ready", NULL);
}

static void check_reply(const jobq__http_reply *reply)
{
    require(reply->status >= 200 && reply->status < 600 && reply->content_type);
    require(!strpbrk(reply->header_value, "\r\n"));
    if (strcmp(reply->content_type, "application/json") == 0)
        require(jobq_payload_check(JOBQ_FORMAT_JSON, reply->body, reply->length) == 0);
}

/* Returns whether the store may have changed. */
static bool handle(const jobq__http_request *http, uint8_t flags)
{
    static const jobq_dashboard_request embedded = {
        .base_path = "/jobs", .csrf_header = "", .csrf_token = ""};
    jobq__server server = {
        .queue = queue,
        .options = {.read_only = flags & IS_READ_ONLY, .hide_payloads = flags & HIDES_PAYLOADS},
        .embedded = flags & IS_EMBEDDED ? &embedded : NULL,
        .sampler = jobq__sampler_new(/* is_inline */ true),
        .token = "token",
        .listen_host = "localhost",
    };
    jobq__http_reply reply;

    jobq__sampler_use_queue(server.sampler, queue);
    require(jobq__router_handle(&server, http, &reply));
    check_reply(&reply);
    free(reply.body);
    jobq__background_stop(&server);
    jobq__sampler_stop(server.sampler);
    if (server.changed_at_ms == 0)
        return false;
    require((flags & IS_POST) && !(flags & IS_READ_ONLY));
    require(server.embedded || strstr(http->authorization, server.token));
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq__http_request http = {.client = "127.0.0.1"};
    jobq__arena arena = {0};
    jobq_slice input, body;

    if (size == 0)
        return 0;
    input = (jobq_slice){data + 1, size - 1};
    http.method = data[0] & IS_POST ? "POST" : "GET";
    http.target = take_text(&input, &arena, "");
    body = take_line(&input, &arena);
    http.body = body.p;
    http.body_length = body.n;
    http.host = take_text(&input, &arena, "localhost");
    http.origin = take_text(&input, &arena, NULL);
    http.authorization = take_text(&input, &arena, "Bearer token");
    if (!queue)
        open_store();
    if (handle(&http, data[0])) {
        jobq_queue_free(queue);
        queue = NULL;
    }
    jobq__arena_free(&arena);
    return 0;
}
