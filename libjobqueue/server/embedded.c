/* SPDX-License-Identifier: MIT
 *
 * Serves the dashboard from a route of a Laravel, Symfony or Django application. The application
 * authorizes the request and calls jobq_dashboard_handle, which passes it to the same router that
 * `jobqueue serve` uses.
 */
#include <jobqueue/sys/dashboard.h>
#include <jobqueue/sys/persistent.h>
#include <stdlib.h>
#include <string.h>

#include "server/router.h"
#include "server/sampler.h"
#include "util/error.h"

static void free_sampler(void *sampler)
{
    jobq__sampler_stop(sampler);
}

/* The sampler is stored with the queue's connection, so that it lasts from one request to the next.
 * Returns NULL if out of memory. */
static jobq__sampler *get_or_create_sampler(jobq_queue *queue)
{
    jobq__sampler *sampler = jobq_queue_attachment(queue);

    if (!sampler) {
        sampler = jobq__sampler_new(/* is_inline */ true);
        if (!sampler)
            return NULL;
        jobq_queue_attach(queue, sampler, free_sampler);
    }
    jobq__sampler_use_queue(sampler, queue);
    return sampler;
}

static void add_header(jobq_dashboard_reply *reply, const char *name, const char *value)
{
    const size_t i = reply->header_count++;

    reply->headers[i].name = name;
    snprintf(reply->headers[i].value, sizeof(reply->headers[i].value), "%s", value);
}

int jobq_dashboard_handle(jobq_queue *queue, const jobq_dashboard_request *request,
                          jobq_dashboard_reply *reply_out)
{
    jobq__server server = {
        .queue = queue,
        .options = {.read_only = request->read_only, .hide_payloads = request->hide_payloads},
        .embedded = request,
        .sampler = get_or_create_sampler(queue),
    };
    const size_t size = strlen(request->target) + sizeof("/");
    char *target = malloc(size);
    const jobq__http_request http = {
        .method = strcmp(request->method, "HEAD") == 0 ? "GET" : request->method,
        .target = target,
        .client = request->user && *request->user ? request->user : "an anonymous dashboard user",
        .body = request->body,
        .body_length = request->body_length,
    };
    jobq__http_reply reply = {0};
    bool has_memory = server.sampler && target;

    if (has_memory) {
        /* The target may lack the slash that the router needs. */
        snprintf(target, size, "%s%s", *request->target == '/' ? "" : "/", request->target);
        has_memory = jobq__router_handle(&server, &http, &reply);
    }

    free(target);
    if (!has_memory) {
        free(reply.body);
        return jobq__error_nomem();
    }

    *reply_out =
        (jobq_dashboard_reply){.status = reply.status, .body = reply.body, .length = reply.length};
    add_header(reply_out, "Content-Type", reply.content_type);
    for (const jobq__http_header *header = jobq__security_headers; header->name; header++)
        add_header(reply_out, header->name, header->value);
    if (reply.header_name)
        add_header(reply_out, reply.header_name, reply.header_value);
    return 0;
}

void jobq_dashboard_reply_free(jobq_dashboard_reply *reply)
{
    free(reply->body);
    reply->body = NULL;
}
