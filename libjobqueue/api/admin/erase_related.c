/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. After it has put
 * their ids into erasure->matched, this file scans the store for jobs that Laravel or Celery has
 * tied to them:
 *
 * - Chords. The members of a Celery chord pass their results to one job, the chord's body. While
 *   other people's jobs still need the chord, user 42's member must stay (erasure->kept). Otherwise
 *   the chord and its body are erased too (erasure->derived).
 * - Origins. If Report(users=[42, 43]) pushes Render(file=7), it is the "origin" of Render. Render
 *   could be for either user, so the operator has to decide (erasure->undecided).
 * - Jobs inside another job's payload, which erase_embedded.c handles.
 *
 * Nothing is deleted here. A job names its chord and origin in its "context", key-value metadata
 * that is set at the push.
 */
#include "api/admin/erase_related.h"

#include "api/admin/erase_embedded.h"
#include "api/admin/erase_identity.h"
#include "core/job/info.h"
#include "core/job/origin.h"
#include "util/error.h"

/* A job that has an origin or is in a chord. */
typedef struct related_job {
    struct related_job *next;
    jobq_slice id;
    jobq_slice chord; /* the id of the chord of which it is a member, or empty */
    /* The id of the job that pushed it, or empty. For a chord's body, the id of that chord. */
    jobq_slice origin;
    uint8_t state;
    bool names_someone_else; /* for example, it has user_id=43 */
    bool will_be_erased;     /* as decided before the chords are examined */
} related_job;

typedef struct {
    jobq__erasure *erasure;
    related_job *first;
} related_list;

static jobq_slice copy_id(jobq__erasure *erasure, jobq_slice id)
{
    return id.n > 0 ? jobq__arena_slice(&erasure->arena, id.p, id.n) : jobq__slice_text("");
}

/* Examines the job's embedded jobs, and adds the job to the list if it has an origin or a chord. */
static int examine_and_collect_job(void *context, const jobq_info *job)
{
    related_list *list = context;
    jobq__erasure *erasure = list->erasure;
    const jobq_slice origin = jobq__origin_id(jobq__info_context(job, JOBQ__CONTEXT_ORIGIN));
    const jobq_slice chord = jobq__info_context(job, JOBQ__CONTEXT_CHORD);
    const bool is_match = jobq__id_set_has(&erasure->matched, job->record->id);
    const int rc = jobq__erasure_examine_embedded(erasure, job, is_match);
    related_job *related;

    if (rc < 0 || (!origin.p && !chord.p))
        return rc;
    related = jobq__arena_alloc(&erasure->arena, sizeof(*related));
    if (!related)
        return jobq__error_nomem();
    *related = (related_job){.next = list->first,
                             .id = copy_id(erasure, job->record->id),
                             .origin = copy_id(erasure, origin),
                             .chord = copy_id(erasure, chord),
                             .state = job->record->state,
                             .names_someone_else = jobq__job_names_someone_else(
                                 &erasure->argument_names, &erasure->selection.filter, job)};
    list->first = related;
    return related->id.p && related->origin.p && related->chord.p ? 0 : jobq__error_nomem();
}

/* Collects the chords that a remaining job still needs. The set also gets origins that are not
 * chords, which is harmless because only chords are looked up in it. */
static int find_chords_in_use(const related_job *first, jobq__id_set *out)
{
    int rc = 0;

    for (const related_job *job = first; job && rc == 0; job = job->next) {
        if (job->will_be_erased || job->state == JOBQ_DONE)
            continue;
        /* A body needs its chord until it is done, and a member until it is done or dead. */
        rc = jobq__id_set_add(out, job->origin);
        if (rc == 0 && job->state != JOBQ_DEAD)
            rc = jobq__id_set_add(out, job->chord);
    }
    return rc;
}

/* Keeps each member that was to be erased if its chord is still in use. Otherwise the whole chord
 * can go, and is added to `chords_to_erase`. */
static int decide_about_members(jobq__erasure *erasure, const related_job *first,
                                jobq__id_set *chords_to_erase)
{
    jobq__id_set in_use = {0};
    int rc = find_chords_in_use(first, &in_use);

    for (const related_job *job = first; job && rc == 0; job = job->next) {
        if (!job->will_be_erased || job->chord.n == 0)
            continue;
        if (jobq__id_set_has(&in_use, job->chord))
            rc = jobq__id_set_add(&erasure->kept[JOBQ__KEPT_SHARES_CHORD], job->id);
        else
            rc = jobq__id_set_add(chords_to_erase, job->chord);
    }
    jobq__id_set_free(&in_use);
    return rc;
}

/* Adds the chords to the erasure, with their bodies, which have received the members' results. */
static int add_chords_and_bodies(jobq__erasure *erasure, const related_job *first,
                                 jobq__id_set *chords)
{
    int rc = 0;

    for (const related_job *job = first; job && rc == 0; job = job->next)
        if (jobq__id_set_has(chords, job->origin))
            rc = jobq__id_set_add(&erasure->derived, job->id);
    for (size_t i = 0; i < chords->count && rc == 0; i++)
        rc = jobq__id_set_add(&erasure->derived, chords->ids[i]);
    return rc;
}

static int examine_chords(jobq__erasure *erasure, const related_job *first)
{
    jobq__id_set chords_to_erase = {0};
    int rc = decide_about_members(erasure, first, &chords_to_erase);

    if (rc == 0)
        rc = add_chords_and_bodies(erasure, first, &chords_to_erase);
    jobq__id_set_free(&chords_to_erase);
    return rc;
}

/* Finds the jobs that do not match although their origin does, and that name no other person. A
 * filter by tag leaves no such doubt, because a job inherits the tag user:42 from its origin unless
 * it has another "user:" tag. */
static int find_undecided(jobq__erasure *erasure, const related_job *first)
{
    const jobq_filter *filter = &erasure->selection.filter;
    int rc = 0;

    if (filter->tag || (!filter->arg && !filter->search))
        return 0;
    for (const related_job *job = first; job && rc == 0; job = job->next) {
        if (job->will_be_erased || job->names_someone_else)
            continue;
        if (jobq__id_set_has(&erasure->matched, job->origin) &&
            !jobq__erasure_keeps_job(erasure, job->id))
            rc = jobq__id_set_add(&erasure->undecided, job->id);
    }
    return rc;
}

/* Visits every job of the selection, without a time limit ("budget"). */
static int scan_and_collect(related_list *list, jobq__selection selection)
{
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";

    return jobq__action_scan(list->erasure->run, &selection, /* has_budget */ false, cursor,
                             examine_and_collect_job, list);
}

/* Examines every job in the store. A done job can exist in full, as a summary in the history, or as
 * both. A single scan would return only the summary, which has no payload, so the full jobs get
 * a scan of their own. */
int jobq__erasure_examine_related(jobq__erasure *erasure)
{
    const jobq__selection full_jobs = {.states = JOBQ_ANY_STATE, .omits_summaries = true};
    const jobq__selection history = {.states = JOBQ__ONLY_DONE};
    related_list list = {.erasure = erasure};
    int rc = scan_and_collect(&list, full_jobs);

    rc = rc < 0 ? rc : scan_and_collect(&list, history);
    if (rc < 0)
        return rc;

    /* Do all lookups before adding ids, because a lookup after an addition sorts the set again. */
    for (related_job *job = list.first; job; job = job->next)
        job->will_be_erased = jobq__erasure_erases_job(erasure, job->id);
    rc = examine_chords(erasure, list.first);
    return rc < 0 ? rc : find_undecided(erasure, list.first);
}
