/* SPDX-License-Identifier: MIT
 *
 * What a running job can do with its flow: read the results of other jobs, and add jobs. A flow is
 * a chain, batch or graph of jobs, which are its "members". Its data is stored with its "home"
 * queue.
 *
 * These calls borrow the store connection of the worker or handle that has reserved the job.
 */
#include <jobqueue/sys/view.h>
#include <string.h>

#include "api/flows/create.h"
#include "api/flows/flows.h"
#include "core/job/job.h"
#include "core/job/origin.h"
#include "orchestration/coordinator/txn/outbox.h"

/* Returns the job's number in its flow, or -1 if it is in none. Callbacks (then, catch, finally)
 * are numbered from JOBQ__FIRST_CALLBACK_INDEX. */
static int64_t index_of(const jobq_job *job)
{
    return job ? jobq__member_index(job->header.flow.id, jobq__slice_text(job->id)) : -1;
}

const char *jobq_job_flow_id(const jobq_job *job)
{
    return index_of(job) >= 0 ? job->header.flow.id.p : NULL;
}

int jobq_job_result_of(jobq_job *job, const char *key, jobq_flow_result *result_out)
{
    jobq__job_store_access access = {0};
    jobq__txn txn;
    int rc;

    jobq__error_clear();
    if (!job || !result_out)
        return jobq__error_set(JOBQ_EINVAL, "job and result_out must not be NULL");
    if (index_of(job) < 0)
        return jobq__error_set(JOBQ_EINVAL,
                               "job \"%s\" is not in a flow, so it cannot read results", job->id);
    rc = jobq__job_acquire_store(job, &access);
    if (rc < 0)
        return rc;

    jobq__txn_init(&txn, access.store, job->header.flow.home);
    rc = jobq__flow_read_result(&txn, job->header.flow.id, key, index_of(job), &job->scratch,
                                result_out);
    jobq__txn_free(&txn);
    return jobq__job_release_store(job, &access, /* for_done */ false, rc);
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
    jobq__error_clear();
}

/* Records in the new member's context that it derives from this job, so that erasing a person's
 * jobs finds it (core/job/origin.h). It is no error if the member has an origin already, or no room
 * for one. */
static int set_origin(const jobq_job *job, jobq_message *message)
{
    jobq__buf origin = {0};
    int rc = JOBQ_ENOMEM;

    jobq__origin_write(&origin, jobq__slice_text(job->id), &job->header, job->body);
    if (!origin.failed)
        rc = jobq_message_add_context(message, JOBQ__CONTEXT_ORIGIN, strlen(JOBQ__CONTEXT_ORIGIN),
                                      origin.p, origin.n);
    jobq__buf_free(&origin);
    jobq__error_clear();
    return rc == JOBQ_ENOMEM ? jobq__error_nomem() : 0;
}

/* Validates and encodes a new member, which inherits the trace and tags of `job`. The index 0 is a
 * placeholder, and the id is cleared, because the flow assigns both when it receives the member. */
static int prepare_added(const jobq_job *job, const jobq__store *store, jobq_message *message,
                         jobq_push *push)
{
    const jobq__flow_link link = {.id = job->header.flow.id, .home = job->header.flow.home};
    int rc;

    if (!message)
        return jobq__error_set(JOBQ_EINVAL, "a message is NULL");
    jobq__member_inherit_trace(job, message);
    rc = set_origin(job, message);
    if (rc < 0)
        return rc;
    message->inherited = (jobq__inherited_tags){job->header.tags, .own_kind_wins = true};
    rc = jobq__member_prepare(store, message, job->queue.p, job->max_result, link, /* index */ 0,
                              push);
    message->id[0] = '\0';
    return rc;
}

/* Sends as many members as fit into one write, starting at *position, which it advances. They go
 * through the event log of the job's own queue. The job's end is logged there too, so the flow
 * cannot finish before it has learned of them. */
static int send_added(const jobq_job *job, jobq__store *store, jobq_message *const *messages,
                      size_t n, size_t *position)
{
    jobq__flow_event event = {
        .type = JOBQ__FLOW_EVENT_ADD, .to = job->header.flow.home, .flow = job->header.flow.id};
    jobq__event_list list = {0};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, job->queue);
    for (; *position < n && !jobq__event_list_is_full(&list) && !txn.error; ++*position) {
        jobq_push push = {0};

        jobq__txn_fail(&txn, prepare_added(job, store, messages[*position], &push));
        jobq__encode_push(jobq__txn_encoder(&txn), &push);
        event.data = jobq__txn_encoded(&txn);
        jobq__flow_event_encode(&list.events, &event);
        list.count++;
    }
    jobq__event_list_append(&list, &txn);
    rc = jobq__txn_commit(&txn);
    jobq__buf_free(&list.events);
    jobq__txn_free(&txn);
    return rc;
}

static int check_can_add(const jobq_job *job, jobq_message *const *messages, size_t n)
{
    jobq__error_clear();
    if (!job || (n > 0 && !messages))
        return jobq__error_set(JOBQ_EINVAL, "job and messages must not be NULL");
    if (index_of(job) < 0 || index_of(job) >= JOBQ__FIRST_CALLBACK_INDEX)
        return jobq__error_set(
            JOBQ_EINVAL, "job \"%s\" is not a member of a flow, so it cannot add members", job->id);
    return 0;
}

/* Validates all messages before it sends any, so that an invalid one adds nothing. */
static int add_members(const jobq_job *job, jobq__store *store, jobq_message *const *messages,
                       size_t n)
{
    jobq_push push;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        rc = prepare_added(job, store, messages[i], &push);
    for (size_t position = 0; position < n && rc == 0;)
        rc = send_added(job, store, messages, n, &position);
    return rc;
}

int jobq_job_add_members(jobq_job *job, jobq_message *const *messages, size_t n)
{
    jobq__job_store_access access = {0};
    int rc = check_can_add(job, messages, n);

    if (rc < 0)
        return rc;
    rc = jobq__job_acquire_store(job, &access);
    if (rc < 0)
        return rc;
    rc = add_members(job, access.store, messages, n);
    return jobq__job_release_store(job, &access, /* for_done */ false, rc);
}

/* Adds the members through `view`, a handle that writes within the application's transaction. */
int jobq_view_add_members(jobq_queue *view, jobq_job *job, jobq_message *const *messages, size_t n)
{
    const int rc = check_can_add(job, messages, n);

    return rc < 0 ? rc : add_members(job, view->store, messages, n);
}
