/* SPDX-License-Identifier: MIT
 *
 * Explains why some of the jobs that were given by id could not be retried, run or deleted.
 * jobq_queue_partial_error turns their result codes into one message, such as:
 *
 *   no job has the id "a" (and 2 others); job "b" skipped: its unique key is in use by job "c"
 *
 * jobq_queue_key_owner finds that job "c", the "owner" of the key. Drivers cannot look up a job by
 * its unique key, so this takes a bounded scan of the queue.
 */
#include <jobqueue/flow.h>
#include <jobqueue/sys/array.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "api/admin/delete.h"
#include "api/admin/list.h"
#include "api/admin/retry.h"
#include "util/error.h"
#include "util/str.h"

enum { PAGE_LIMIT = 1000, MAX_PAGES = 100 };

typedef struct {
    const jobq_record *job; /* the job that needs the key */
    int pages_left;
    char *owner; /* receives the owner's id */
} key_search;

static bool is_other_job_with_key(const jobq_record *other, const jobq_record *job)
{
    return other->unique.p && jobq__slice_equal(other->unique, job->unique) &&
           !jobq__slice_equal(other->id, job->id);
}

/* Returns 1, which ends the search, if the owner was found or the page limit is reached. */
static int search_page(void *context, const jobq_batch *page)
{
    key_search *search = context;

    for (const jobq_record *other = page->first; other; other = other->next) {
        if (is_other_job_with_key(other, search->job) && other->id.n < JOBQ_ID_SIZE) {
            memcpy(search->owner, other->id.p, other->id.n);
            search->owner[other->id.n] = '\0';
            return 1;
        }
    }
    search->pages_left--;
    return search->pages_left == 0;
}

int jobq_queue_key_owner(jobq_queue *queue, const char *id, size_t n, char *owner_out)
{
    static const uint8_t states[] = {JOBQ_RESERVED, JOBQ_READY, JOBQ_DELAYED, JOBQ_BLOCKED};
    key_search search = {.pages_left = MAX_PAGES, .owner = owner_out};
    jobq_info *info = NULL;
    int rc = jobq_queue_find(queue, id, n, &info);

    *owner_out = '\0';
    if (rc < 0)
        return rc == JOBQ_ENOTFOUND ? 0 : rc;
    search.job = info->record;
    for (size_t i = 0; rc == 0 && search.job->unique.p && i < JOBQ_ARRAY_LENGTH(states); i++) {
        const jobq_list_params listing = {.queue = info->record->queue,
                                          .state = states[i],
                                          .limit = PAGE_LIMIT,
                                          .keys_only = true};

        rc = jobq__list_each_page(queue->store, listing, search_page, &search);
    }
    jobq_info_free(info);
    return rc < 0 ? jobq__count_if_failed(queue, rc) : 0;
}

/* ---- partial failures ------------------------------------------------------------------------ */

enum { MESSAGE_SIZE = 900 };

/* The ids that have failed with the same code. A message names the first and counts the rest. */
typedef struct {
    const char *first; /* NULL if the group is empty */
    size_t more;
} failure_group;

static failure_group group_by_code(const char *const *ids, size_t n, const int *results, int code)
{
    failure_group group = {NULL, 0};

    for (size_t i = 0; i < n; i++) {
        if (results[i] != code)
            continue;
        if (group.first)
            group.more++;
        else
            group.first = ids[i];
    }
    return group;
}

/* Appends the formatted text and the number of further ids to `message`. */
static void append_clause(char *message, const failure_group *group, const char *fmt, ...)
{
    size_t n = strlen(message);
    va_list args;

    snprintf(message + n, MESSAGE_SIZE - n, "%s", n ? "; " : "");
    n = strlen(message);
    va_start(args, fmt);
    jobq__vformat(message + n, MESSAGE_SIZE - n, fmt, args);
    va_end(args);
    n = strlen(message);
    if (group->more)
        snprintf(message + n, MESSAGE_SIZE - n, " (and %zu other%s)", group->more,
                 jobq__plural((int64_t)group->more));
}

/* The id of a flow (a chain, batch or graph) stands for its dead jobs. Says why none was used. */
static void explain_skipped_flow(jobq_queue *queue, char *message, const failure_group *group)
{
    const char *id = group->first;
    jobq_flow_status flow;
    const bool has_dead_jobs =
        jobq_queue_find_flow(queue, id, strlen(id), &flow) == 0 && flow.dead > 0;

    if (has_dead_jobs && (flow.state == JOBQ_FLOW_CANCELLED || flow.state == JOBQ_FLOW_ABANDONED))
        append_clause(message, group, "flow \"%s\" is %s, which is final; create a new flow", id,
                      jobq_flow_state_name(flow.state));
    else
        append_clause(message, group, "flow \"%s\" has no dead jobs", id);
}

/* A job in the wrong state, such as a running one that was to be retried, gets JOBQ_ENOTFOUND just
 * as an unknown id does. This looks the id up again to tell them apart. */
static void explain_not_found(jobq_queue *queue, char *message, const failure_group *group)
{
    const char *id = group->first;
    jobq_info *job = NULL;

    if (jobq_id_is_flow(id, strlen(id)))
        explain_skipped_flow(queue, message, group);
    else if (jobq_queue_find(queue, id, strlen(id), &job) < 0)
        append_clause(message, group, "no job has the id \"%s\"", id);
    else
        append_clause(message, group, "job \"%s\" skipped: it is %s", id,
                      jobq_state_name(job->record->state));
    jobq_info_free(job);
}

/* A job is not deleted while it has "pending undos": functions that may still have to compensate
 * the steps that it has run. For the id of a flow, the message names one such job. */
static void explain_pending_undos(jobq_queue *queue, char *message, const failure_group *group)
{
    const char *id = group->first;
    char member[JOBQ_ID_SIZE];

    if (jobq_id_is_flow(id, strlen(id))) {
        jobq__find_undeletable_member(queue, id, member);
        id = member;
    }
    append_clause(message, group, JOBQ__PENDING_UNDOS_TEXT " (job \"%s\")", id);
}

/* A job is not retried if it would not run anyway, for example because its batch is cancelled. */
static void explain_would_not_run(jobq_queue *queue, char *message, const failure_group *group)
{
    char reason[JOBQ_SKIP_REASON_SIZE];

    jobq__retry_explain(queue, group->first, reason);
    append_clause(message, group, "%s", reason);
}

/* Also sets `owner` to the id of the job that has the unique key, or to "" if that is unknown. */
static void explain_conflict(jobq_queue *queue, char *message, const failure_group *group,
                             char owner[JOBQ_ID_SIZE])
{
    if (jobq_queue_key_owner(queue, group->first, strlen(group->first), owner) < 0)
        owner[0] = '\0';
    if (*owner)
        append_clause(message, group, "job \"%s\" skipped: its unique key is in use by job \"%s\"",
                      group->first, owner);
    else
        append_clause(message, group, "job \"%s\" skipped: its unique key is in use by another job",
                      group->first);
}

int jobq_queue_partial_error(jobq_queue *queue, const char *const *ids, size_t n,
                             const int *results)
{
    const failure_group unknown = group_by_code(ids, n, results, JOBQ_ENOTFOUND);
    const failure_group expired = group_by_code(ids, n, results, JOBQ_ELIMIT);
    const failure_group conflicts = group_by_code(ids, n, results, JOBQ_EEXISTS);
    const failure_group would_not_run = group_by_code(ids, n, results, JOBQ_EINVAL);
    const failure_group with_undos = group_by_code(ids, n, results, JOBQ_EINCOMPLETE);
    char message[MESSAGE_SIZE] = "", owner[JOBQ_ID_SIZE] = "";

    if (with_undos.first)
        explain_pending_undos(queue, message, &with_undos);
    if (would_not_run.first)
        explain_would_not_run(queue, message, &would_not_run);
    if (unknown.first)
        explain_not_found(queue, message, &unknown);
    if (expired.first)
        append_clause(message, &expired,
                      "job \"%s\" skipped: its retention (keep_dead) has expired", expired.first);
    if (conflicts.first)
        explain_conflict(queue, message, &conflicts, owner);
    jobq__error_clear(); /* the lookups above may have failed */

    /* The message has all causes, and the first of them decides the error's code. */
    if (with_undos.first)
        return jobq__error_set(JOBQ_EINCOMPLETE, "%s", message);
    if (would_not_run.first)
        return jobq__error_set(JOBQ_EINVAL, "%s", message);
    if (unknown.first || expired.first)
        return jobq__error_set(JOBQ_ENOTFOUND, "%s", message);
    if (conflicts.first) /* the caller can read the owner's id from the error */
        return jobq__error_set_subject(JOBQ_EEXISTS, owner, strlen(owner), "%s", message);
    return 0;
}
