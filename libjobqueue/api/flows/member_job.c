/* SPDX-License-Identifier: MIT
 *
 * A flow waits for the end of each member, so a member cannot have options that might drop it
 * unnoticed, such as `unique`.
 */
#include "api/flows/member_job.h"

#include <string.h>

#include "config/settings.h"
#include "core/job/job.h"
#include "core/queue.h"
#include "orchestration/flows/format.h"

static const char *find_forbidden_option(const jobq_message *message)
{
    if (message->options->s.id)
        return "id";
    if (message->options->s.unique)
        return "unique";
    return message->has_guard ? "guard" : NULL;
}

static int check_options(const jobq_message *message)
{
    const char *option = find_forbidden_option(message);
    char name[JOBQ__OPTION_NAME_SIZE];

    if (option)
        return jobq__error_invalid(
            option, "job \"%.*s\": a child job or a job in a flow cannot have the option \"%s\"%s",
            (int)message->name.n, message->name.p, option,
            strcmp(option, "unique") == 0 ? ", which debounce also sets" : "");
    if (message->options->s.on_expire != JOBQ__ON_EXPIRE_DROP)
        return 0;
    jobq__conf_format_merged_name(message->options, "on_expire", name, sizeof(name));
    return jobq__error_invalid(name, "option \"%s\" must be \"dead\" for a job in a flow", name);
}

/* The link and the inherited tags are cleared afterwards, because the caller may reuse the
 * message. */
int jobq__member_prepare(const jobq__store *store, jobq_message *message, const char *default_queue,
                         int64_t max_payload, jobq__flow_link link, int64_t index, jobq_push *push)
{
    /* A job that the store would reject must be refused now, and not when it is enqueued. */
    const int64_t max_body = (int64_t)jobq__store_driver(store)->max_body;
    int rc = check_options(message);

    if (rc == 0) {
        /* A worker reads this flag to learn whether loading the application pushes jobs. */
        jobq__has_pushed = true;
        message->flow = link;
        rc = jobq__message_prepare(message, default_queue,
                                   max_payload < max_body ? max_payload : max_body, push);
    }
    message->flow = (jobq__flow_link){0};
    message->inherited = (jobq__inherited_tags){0};
    if (rc < 0)
        return rc;
    jobq__member_id(link.id, index, push->queue, message->id);
    push->journaled = true;
    return 0;
}

static bool is_named(const jobq__pair *pair, const char *key)
{
    return jobq__slice_equal(pair->key, jobq__slice_text(key));
}

void jobq__member_inherit_trace(const jobq_job *job, jobq_message *message)
{
    for (size_t i = 0; i < message->context_count; i++)
        if (is_named(&message->context[i], "traceparent"))
            return;
    for (size_t i = 0; i < job->header.context_count; i++) {
        const jobq__pair *pair = &job->header.context[i];

        if (is_named(pair, "traceparent") || is_named(pair, "tracestate"))
            jobq_message_add_context(message, pair->key.p, pair->key.n, pair->value.p,
                                     pair->value.n);
    }
    jobq__error_clear(); /* a member whose context is full goes without the trace */
}
