/* SPDX-License-Identifier: MIT
 *
 * What a running job can do with its flow: read the results of other jobs, and add jobs.
 *
 * These calls borrow the store connection of the worker or handle that has reserved the job.
 */
#include <jobqueue/sys/view.h>
#include <string.h>

#include "api/flows/flows.h"
#include "api/flows/member_job.h"
#include "core/job/job.h"
#include "orchestration/coordinator/txn/outbox.h"

/* Returns -1 if the job is in no flow. */
static int64_t index_of(const jobq_job *job)
{
    return job ? jobq__member_index(job->header.flow.id, jobq__slice_text(job->id)) : -1;
}

static bool is_in_flow(const jobq_job *job)
{
    return index_of(job) >= 0;
}

static bool is_callback(const jobq_job *job)
{
    return index_of(job) >= JOBQ__FIRST_CALLBACK_INDEX;
}

static int release_store(jobq_job *job, jobq__job_store_access *access, int rc)
{
    return jobq__job_release_store(job, access, /* for_done */ false, rc);
}

const char *jobq_job_flow_id(const jobq_job *job)
{
    return is_in_flow(job) ? job->header.flow.id.p : NULL;
}

int jobq_job_result_of(jobq_job *job, const char *key, jobq_flow_result *result_out)
{
    jobq__job_store_access access = {0};
    jobq__txn txn;
    int rc;

    jobq__error_clear();
    if (!job || !result_out)
        return jobq__error_set(JOBQ_EINVAL, "job and result_out must not be NULL");
    if (!is_in_flow(job))
        return jobq__error_set(JOBQ_EINVAL,
                               "job \"%s\" is not in a flow, so it cannot read results", job->id);
    rc = jobq__job_acquire_store(job, &access);
    if (rc < 0)
        return rc;

    jobq__txn_init(&txn, access.store, job->header.flow.home);
    rc = jobq__flow_read_result(&txn, job->header.flow.id, key, index_of(job), &job->scratch,
                                result_out);
    jobq__txn_free(&txn);
    return release_store(job, &access, rc);
}

static int prepare_member(const jobq_job *job, const jobq__store *store, jobq_message *message,
                          jobq_push *push)
{
    const jobq__flow_link link = {.id = job->header.flow.id, .home = job->header.flow.home};
    const int64_t max_payload = job->max_result; /* one option limits both sizes */
    int rc;

    if (!message)
        return jobq__error_set(JOBQ_EINVAL, "a message is NULL");
    jobq__member_inherit_trace(job, message);

    message->inherited = (jobq__inherited_tags){job->header.tags, .own_kind_wins = true};

    /* The flow assigns the real index and id later, when it receives the member. */
    rc = jobq__member_prepare(store, message, job->queue.p, max_payload, link, /* index */ 0, push);
    message->id[0] = '\0';
    return rc;
}

static void encode_add_event(const jobq_job *job, jobq_push *push, jobq__txn *txn,
                             jobq__event_list *list)
{
    jobq__flow_event event = {
        .type = JOBQ__FLOW_EVENT_ADD, .to = job->header.flow.home, .flow = job->header.flow.id};
    jobq__buf *buffer = jobq__txn_encoder(txn);

    jobq__encode_push(buffer, push);
    event.data = jobq__txn_encoded(txn);
    jobq__flow_event_encode(&list->events, &event);
    list->count++;
}

/* Sends the flow as many members as fit into one write, starting at messages[*position], and
 * advances *position.
 *
 * The members are written to the journal of the job's own queue, where the job's end will be logged
 * after them. Even if this job is the last unfinished member, the flow therefore learns of the new
 * members before it could finish. */
static int send_members(const jobq_job *job, jobq__store *store, jobq_message *const *messages,
                        size_t n, size_t *position)
{
    jobq__event_list list = {0};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, job->queue);
    for (; *position < n && !jobq__event_list_is_full(&list) && !txn.error; ++*position) {
        jobq_push push = {0};
        const int prepare_rc = prepare_member(job, store, messages[*position], &push);

        jobq__txn_fail(&txn, prepare_rc);
        encode_add_event(job, &push, &txn, &list);
    }
    jobq__event_list_flush(&list, &txn);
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
    if (!is_in_flow(job) || is_callback(job))
        return jobq__error_set(
            JOBQ_EINVAL, "job \"%s\" is not a member of a flow, so it cannot add members", job->id);
    return 0;
}

/* Validates all messages before it sends any, so that an invalid one adds nothing. The first loop
 * keeps no output, so send_members prepares each message again. */
static int add_members(const jobq_job *job, jobq__store *store, jobq_message *const *messages,
                       size_t n)
{
    jobq_push push;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        rc = prepare_member(job, store, messages[i], &push);
    for (size_t position = 0; position < n && rc == 0;)
        rc = send_members(job, store, messages, n, &position);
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
    return release_store(job, &access, rc);
}

int jobq_view_add_members(jobq_queue *view, jobq_job *job, jobq_message *const *messages, size_t n)
{
    const int rc = check_can_add(job, messages, n);

    return rc < 0 ? rc : add_members(job, view->store, messages, n);
}
