/* SPDX-License-Identifier: MIT
 *
 * Finds the jobs that a framework has derived from erased ones (see erase_origins.h).
 */
#include "api/admin/erase_origins.h"

#include <string.h>

#include "core/job/info.h"
#include "core/job/origin.h"
#include "payload/arguments.h"
#include "util/error.h"
#include "util/str.h"

typedef struct origin_link {
    struct origin_link *next;
    jobq_slice job_id, origin;
    bool has_personal_origin, is_followed;
} origin_link;

typedef struct {
    jobq__erasure *erasure;
    origin_link *first;
} link_list;

typedef struct {
    jobq__erasure *erasure;
    const jobq_info *job;
} comparison;

static bool follows_origins(const jobq_filter *f)
{
    return !f->tag && (f->arg || (f->search && !f->hide_payloads));
}

/* Calls `visit` with a `comparison` for each of the job's arguments. */
static int compare_arguments(jobq__erasure *e, const jobq_info *job, jobq__argument_visitor visit)
{
    const jobq_filter *f = &e->selection.filter;
    const char *value = f->arg ? strchr(f->arg, '=') + 1 : f->search;
    jobq_slice map;

    map.p = jobq_info_arguments(job, &map.n);
    return jobq__arguments_compare(map, jobq__slice_text(value), visit, &(comparison){e, job});
}

static int note_argument(void *context, jobq_slice name, bool is_equal)
{
    const comparison *c = context;
    const char *selector = c->erasure->selection.filter.arg;
    int rc;

    if (selector ? !jobq__slice_equal(name, jobq__slice(selector, strcspn(selector, "=")))
                 : !is_equal)
        return 0;
    rc = jobq__id_set_add(&c->erasure->argument_names, name);
    return rc == 0 && is_equal ? jobq__id_set_add(&c->erasure->personal, c->job->record->id) : rc;
}

int jobq__erasure_note_if_personal(jobq__erasure *e, const jobq_info *job)
{
    return follows_origins(&e->selection.filter) ? compare_arguments(e, job, note_argument) : 0;
}

static int names_someone_else(void *context, jobq_slice name, bool is_equal)
{
    const comparison *c = context;

    return !is_equal && jobq__id_set_has(&c->erasure->argument_names, name);
}

static int add_link(void *context, const jobq_info *job)
{
    link_list *links = context;
    jobq__arena *arena = &links->erasure->arena;
    const jobq__pair *origin;
    origin_link *link;
    size_t n;

    jobq_info_tag(job, 0, &n); /* decodes the header */
    origin = jobq__origin_find(&job->header);
    if (!origin || compare_arguments(links->erasure, job, names_someone_else))
        return 0;
    if (!(link = jobq__arena_alloc(arena, sizeof(*link))))
        return jobq__error_nomem();
    *link = (origin_link){.next = links->first,
                          .job_id = jobq__arena_slice(arena, job->record->id.p, job->record->id.n),
                          .origin = jobq__arena_slice(arena, origin->value.p, origin->value.n)};
    links->first = link;
    return link->job_id.p && link->origin.p ? 0 : jobq__error_nomem();
}

/* Goes down one level. Returns 1 if it has found a job, 0 or JOBQ_ENOMEM. The lookups come first,
 * because each one that follows an addition sorts the set. */
static int follow_links(jobq__erasure *e, origin_link *first)
{
    bool has_found = false;

    for (origin_link *link = first; link; link = link->next)
        link->has_personal_origin = jobq__id_set_has(&e->personal, link->origin);
    for (origin_link *link = first; link; link = link->next) {
        if (!link->has_personal_origin || link->is_followed)
            continue;
        has_found = link->is_followed = true;
        if (jobq__id_set_add(&e->personal, link->job_id) < 0 ||
            jobq__id_set_add(&e->derived, link->job_id) < 0 ||
            jobq__id_set_add(&e->origins, link->origin) < 0)
            return JOBQ_ENOMEM;
    }
    return has_found;
}

int jobq__erasure_follow_origins(jobq__erasure *e)
{
    const jobq__selection all_jobs = {.states = JOBQ_ANY_STATE};
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";
    link_list links = {.erasure = e};
    int rc;

    if (!follows_origins(&e->selection.filter) || e->matched.count == 0)
        return 0;
    rc = jobq__action_scan(e->run, &all_jobs, /* has_budget */ false, cursor, add_link, &links);
    if (rc < 0)
        return rc;
    do {
        rc = follow_links(e, links.first);
    } while (rc > 0);
    e->undecided_id[0] = '\0';
    for (const origin_link *link = links.first; link; link = link->next)
        if (jobq__erasure_has_job(e, link->origin) && !jobq__erasure_has_job(e, link->job_id))
            jobq__format(e->undecided_id, JOBQ_ID_SIZE, "%s", (const char *)link->job_id.p);
    return rc;
}
