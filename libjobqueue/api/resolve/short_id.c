/* SPDX-License-Identifier: MIT
 *
 * Resolves a short id (jobqueue/sys/short_id.h). No store has an index for that, so this reads the
 * ids of all jobs and flows.
 */
#include <jobqueue/flow.h>
#include <jobqueue/sys/short_id.h>
#include <string.h>

#include "api/inspect/history.h"
#include "api/inspect/list.h"
#include "api/inspect/scan.h"
#include "config/validate.h"
#include "core/record/id.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

enum { MAX_CANDIDATES = 5, FLOWS_PER_PAGE = 200 };

typedef struct {
    jobq_queue *queue;
    const char *text;    /* without "flow~" */
    int64_t deadline_ms; /* monotonic; 0 = none */
    char ids[MAX_CANDIDATES][JOBQ_ID_SIZE];
    size_t count;
} id_lookup;

/* Adds a matching id, unless it is known already. A job is seen twice if it changes its state
 * during the scan, or is both stored and in the history of done jobs. */
static void add_candidate(id_lookup *lookup, const char *id)
{
    for (size_t i = 0; i < lookup->count; i++)
        if (strcmp(lookup->ids[i], id) == 0)
            return;
    if (lookup->count < MAX_CANDIDATES)
        jobq__format(lookup->ids[lookup->count++], JOBQ_ID_SIZE, "%s", id);
}

static int check_deadline(const id_lookup *lookup)
{
    if (!lookup->deadline_ms || jobq__clock_mono_ms() < lookup->deadline_ms)
        return 0;
    return jobq__error_set(JOBQ_EINCOMPLETE,
                           "there are too many jobs to look up the short id \"%s\"; "
                           "use the whole id, or search the list of jobs",
                           lookup->text);
}

/* Returns 1 for a match, 0 otherwise, or an error code that ends the scan once the time is up. */
static int select_job(void *context, const jobq_info *job)
{
    const id_lookup *lookup = context;

    return jobq__id_is_short_for(lookup->text, job->record->id.p) ? 1 : check_deadline(lookup);
}

static int add_jobs(id_lookup *lookup)
{
    const jobq__selection selection = {.states = JOBQ_ANY_STATE,
                                       .needs_only_ids = true,
                                       .custom_test = select_job,
                                       .context = lookup};
    const jobq_info *job;
    jobq_scan *scan;
    /* is_for_action makes the scan omit the details that are only needed to display a job. */
    const int rc = jobq__scan_open(lookup->queue, &selection, &(jobq_scan_options){0},
                                   /* is_for_action */ true, &scan);

    if (rc < 0)
        return rc;
    while (lookup->count < MAX_CANDIDATES && (job = jobq_scan_next(scan)) != NULL)
        add_candidate(lookup, job->record->id.p);
    return jobq_scan_finish(scan, NULL);
}

static int scan_flows(id_lookup *lookup, jobq_flow_status *page)
{
    char after[JOBQ_FLOW_ID_SIZE] = "";

    while (lookup->count < MAX_CANDIDATES) {
        const int rc = check_deadline(lookup);
        int listed;

        if (rc < 0)
            return rc;
        listed = jobq_queue_flows(lookup->queue, /* name */ NULL, *after ? after : NULL,
                                  FLOWS_PER_PAGE, page);
        if (listed < 0)
            return listed;
        for (int i = 0; i < listed; i++)
            if (jobq__id_is_short_for(lookup->text, page[i].id + strlen(JOBQ__FLOW_ID_PREFIX)))
                add_candidate(lookup, page[i].id);
        if (listed < FLOWS_PER_PAGE)
            break;
        memcpy(after, page[listed - 1].id, sizeof(after));
    }
    return 0;
}

static int add_flows(id_lookup *lookup)
{
    jobq_flow_status *page = jobq__zalloc(FLOWS_PER_PAGE * sizeof(*page));
    const int rc = page ? scan_flows(lookup, page) : jobq__error_nomem();

    jobq__free(page);
    return rc;
}

static const char *candidate_at(void *context, size_t i)
{
    const id_lookup *lookup = context;

    return i < lookup->count ? lookup->ids[i] : NULL;
}

static int fail_as_ambiguous(id_lookup *lookup)
{
    char list[sizeof(lookup->ids)];

    jobq__str_list(list, sizeof(list), candidate_at, lookup);
    return jobq__error_invalid("id", "the short id \"%s\" is ambiguous: it matches %s%s",
                               lookup->text, list,
                               lookup->count == MAX_CANDIDATES ? ", and perhaps more" : "");
}

int jobq_queue_resolve_id(jobq_queue *queue, const char *text, int64_t budget_ms,
                          char id_out[JOBQ_ID_SIZE])
{
    const char *tilde = strchr(text, '~'); /* the end of the prefix "flow~" */
    id_lookup lookup = {.queue = queue,
                        .text = tilde ? tilde + 1 : text,
                        .deadline_ms = budget_ms ? jobq__clock_mono_ms() + budget_ms : 0};
    jobq_info *exact = NULL;
    int rc;

    jobq__error_clear();
    if (!jobq_id_is_short(text))
        return 0;
    /* A job that has exactly this id takes precedence. */
    rc = jobq_queue_find_within(queue, /* name */ NULL, text, budget_ms, &exact);
    jobq_info_free(exact);
    if (rc != JOBQ_ENOTFOUND)
        return rc;

    rc = tilde ? 0 : add_jobs(&lookup); /* with "flow~", it can only be a flow */
    if (rc < 0)
        return rc;
    rc = add_flows(&lookup);
    if (rc < 0)
        return rc;
    if (lookup.count > 1)
        return fail_as_ambiguous(&lookup);
    memcpy(id_out, lookup.ids[0], JOBQ_ID_SIZE);
    return (int)lookup.count;
}
