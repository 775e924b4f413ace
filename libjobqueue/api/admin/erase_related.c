/* SPDX-License-Identifier: MIT
 *
 * Decides which jobs an erasure (the deletion of one person's data, erase.c) must keep or report
 * because they also concern other people. Frameworks relate jobs in three ways:
 *
 * - An "embedded" job is stored in the payload of another, its "holder", as the rest of a Laravel
 *   chain is. Only the framework's adapter (the "eraser") can list them. An unfinished holder stays
 *   if only some of these jobs match.
 * - The members of a Celery chord pass their results to one job, the chord's body. A matching
 *   member stays while other people's jobs still need the chord.
 * - A job's "origin" is the job that it derives from. If only the origin matches, the job may or
 *   may not be the person's, so it is reported as undecided.
 *
 * Adapters record these relations in a job's "context", a map of strings that is stored with it. A
 * job is "selected" if it would be erased, which is usually because it matches the operator's
 * filter. The decisions go into sets of ids: `kept` for jobs that must stay, `derived` for further
 * jobs to erase, and `undecided`.
 */
#include "api/admin/erase_related.h"

#include <string.h>

#include "api/admin/delete.h"
#include "api/admin/external_records.h"
#include "core/client/message.h"
#include "core/job/info.h"
#include "core/job/origin.h"
#include "payload/arguments.h"

enum { MAX_NAMED_JOBS = 3 }; /* for each reason, so that all reasons fit into the message */

/* ---- whose job it is ------------------------------------------------------------------------- */

static jobq_slice arguments_of(const jobq_info *job)
{
    jobq_slice map;

    map.p = jobq_info_arguments(job, &map.n);
    return map;
}

/* Learns which arguments identify a person. If a search for "ada@example.com" finds that value in
 * the argument `email`, then a job with another `email` is someone else's. */
static int note_name_if_searched(void *context, jobq_slice name, jobq_slice value)
{
    jobq__erasure *erasure = context;

    if (!jobq__slice_equal(value, jobq__slice_text(erasure->selection.filter.search)) ||
        jobq__id_set_has(&erasure->argument_names, name))
        return 0;
    return jobq__id_set_add(&erasure->argument_names, name);
}

int jobq__erasure_note_arguments(jobq__erasure *erasure, const jobq_info *job)
{
    return erasure->selection.filter.search
               ? jobq__arguments_each(arguments_of(job), note_name_if_searched, erasure)
               : 0;
}

/* Whether this argument identifies a person, but a different one: for example, user_id=43 when the
 * filter is user_id=42. */
static int has_other_value(void *context, jobq_slice name, jobq_slice value)
{
    jobq__erasure *erasure = context;
    const jobq_filter *filter = &erasure->selection.filter;

    if (filter->arg)
        return jobq__slice_equal(name, jobq__slice(filter->arg, strcspn(filter->arg, "="))) &&
               !jobq__slice_equal(value, jobq__slice_text(strchr(filter->arg, '=') + 1));
    return jobq__id_set_has(&erasure->argument_names, name) &&
           !jobq__slice_equal(value, jobq__slice_text(filter->search));
}

static bool names_someone_else(jobq__erasure *erasure, const jobq_info *job)
{
    return jobq__arguments_each(arguments_of(job), has_other_value, erasure);
}

/* ---- embedded jobs --------------------------------------------------------------------------- */

/* The comparison of one holder's embedded jobs with the filter. The eraser passes each of them to
 * jobq_embedded_jobs_add. */
struct jobq_embedded_jobs {
    jobq__erasure *erasure;
    const jobq_info *holder;
    jobq__selection selection;
    jobq__buf origin; /* which they inherit from the holder */
    /* The holder is dead and selected. The framework may have copied its error to its records of
     * these jobs, so those records are erased too (`failed_with_match`). */
    bool share_error;
    bool has_match, has_other; /* whether any embedded job matches, and whether any does not */
    int error;
};

/* Gives an embedded job the tags and origin that it would inherit when it is pushed, unless it
 * names an origin itself. With `own_kind_wins`, a job tagged user:43 does not inherit user:42. */
static int inherit_from_holder(const jobq_embedded_jobs *jobs, jobq_message *message)
{
    const jobq__header own = {.context = message->context, .context_count = message->context_count};

    if (jobq__context_find(&own, JOBQ__CONTEXT_ORIGIN).p)
        return 0;
    message->inherited = (jobq__inherited_tags){jobs->holder->header.tags, .own_kind_wins = true};
    return jobq_message_add_context(message, JOBQ__CONTEXT_ORIGIN, strlen(JOBQ__CONTEXT_ORIGIN),
                                    jobs->origin.p, jobs->origin.n);
}

/* Builds the job that `message` would become, compares it with the filter, and sets `has_match` or
 * `has_other`. Returns 0 or an error code. */
static int compare_embedded_job(jobq_embedded_jobs *jobs, jobq_message *message)
{
    jobq_push push = {0};
    jobq_info *job;
    int rc = inherit_from_holder(jobs, message);

    rc = rc < 0 ? rc
                : jobq__message_prepare(message, jobs->holder->record->queue.p, INT32_MAX, &push);
    message->inherited = (jobq__inherited_tags){0};
    if (rc == 0 && jobs->share_error && jobq__conf_is_set(message->options, id))
        rc = jobq__id_set_add(&jobs->erasure->failed_with_match, push.id);
    if (rc < 0)
        return rc;

    job = jobq__info_from_push(&push, JOBQ_DELAYED);
    if (!job)
        return jobq__error_nomem();
    rc = jobq__selection_matches(&jobs->selection, job, /* store */ NULL);
    jobs->has_match |= rc > 0;
    jobs->has_other |= rc == 0;
    if (rc > 0)
        rc = jobq__erasure_note_arguments(jobs->erasure, job);
    jobq_info_free(job);
    return rc;
}

void jobq_embedded_jobs_add(jobq_embedded_jobs *jobs, jobq_message *message)
{
    if (jobs->error == 0)
        jobs->error = compare_embedded_job(jobs, message);
}

static int keep_job(jobq__erasure *erasure, jobq_slice id, jobq__kept_reason reason)
{
    return jobq__id_set_add(&erasure->kept[reason], id);
}

/* Decides whether a holder stays, after its embedded jobs have been compared with the filter. */
static int decide_about_holder(jobq__erasure *erasure, const jobq_embedded_jobs *jobs,
                               bool is_selected)
{
    const jobq_record *holder = jobs->holder->record;
    const bool is_container = jobq__info_context(jobs->holder, JOBQ__CONTEXT_CONTAINER).p != NULL;
    const bool would_lose_others = jobs->has_other && holder->state != JOBQ_DONE;

    if (jobs->has_match) {
        /* A "container" is a holder that does nothing but run or push its embedded jobs, so it is
         * erased with them. */
        if (is_container && !would_lose_others)
            return is_selected ? 0 : jobq__id_set_add(&erasure->derived, holder->id);
        /* Keep a holder that is someone else's. A text search can have selected it all the same,
         * because its payload contains the text of the embedded job. */
        if (!is_selected ||
            (erasure->selection.filter.search && names_someone_else(erasure, jobs->holder)))
            return keep_job(erasure, holder->id, JOBQ__KEPT_EMBEDS_MATCH);
    }
    if (is_selected && would_lose_others)
        return keep_job(erasure, holder->id, JOBQ__KEPT_EMBEDS_OTHERS);
    return 0;
}

/* Has the eraser list the job's embedded jobs, and decides whether the job stays. */
static int examine_embedded_jobs(jobq__erasure *erasure, const jobq_info *job, bool is_selected)
{
    const jobq_eraser *eraser = &erasure->run->queue->eraser;
    const jobq_slice chord = jobq__info_context(job, JOBQ__CONTEXT_CHORD);
    jobq_embedded_jobs jobs = {.erasure = erasure, .holder = job, .selection = erasure->selection};
    char problem[JOBQ_SKIP_REASON_SIZE] = "";

    jobs.share_error = is_selected && job->record->state == JOBQ_DEAD;
    if (jobs.share_error && chord.p)
        jobs.error = jobq__id_set_add(&erasure->failed_with_match, chord);
    /* Embedded jobs have no push time to compare. If the holder is selected, the only question is
     * whether they are the same person's, so their names do not matter either. */
    jobs.selection.until_ms = 0;
    if (is_selected)
        jobs.selection.filter.name = NULL;
    jobq__origin_write(&jobs.origin, job->record->id, &job->header, job->record->body);
    if (jobs.origin.failed)
        jobs.error = jobq__error_nomem();
    else
        eraser->list_embedded(eraser->user_data, job, &jobs, problem);
    jobq__buf_free(&jobs.origin);
    if (*problem) {
        memcpy(erasure->eraser_problem, problem, sizeof(problem));
        return keep_job(erasure, job->record->id, JOBQ__KEPT_NEEDS_ERASER);
    }
    return jobs.error < 0 ? jobs.error : decide_about_holder(erasure, &jobs, is_selected);
}

int jobq__erasure_examine_job(jobq__erasure *erasure, const jobq_info *job, bool is_selected)
{
    const jobq_record *record = job->record;
    const char *queue = erasure->selection.filter.queue;
    const bool has_payload = record->body.n > 0;

    /* Adapters set this entry on the jobs that their eraser has to examine. */
    if (!jobq__info_context(job, JOBQ__CONTEXT_ERASER).p)
        return 0;
    if (!is_selected && queue && !jobq__slice_equal(record->queue, jobq__slice_text(queue)))
        return 0;
    if (jobq__eraser_handles_job(erasure->run, job))
        return has_payload ? examine_embedded_jobs(erasure, job, is_selected) : 0;
    /* Without its eraser, there is no telling whose jobs the payload contains. */
    return is_selected || has_payload ? keep_job(erasure, record->id, JOBQ__KEPT_NEEDS_ERASER) : 0;
}

/* ---- origins and chords ---------------------------------------------------------------------- */

/* A job that has an origin or is in a chord. Each of these ids is empty if there is none. */
typedef struct related_job {
    struct related_job *next;
    jobq_slice id, origin, chord;
    uint8_t state;
    bool names_someone_else, is_erased;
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
    const int rc = jobq__erasure_examine_job(erasure, job,
                                             jobq__id_set_has(&erasure->matched, job->record->id));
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
                             .names_someone_else = names_someone_else(erasure, job)};
    list->first = related;
    return related->id.p && related->origin.p && related->chord.p ? 0 : jobq__error_nomem();
}

/* Collects the chords whose results are still needed by a job that is not erased: a member that has
 * yet to finish, or a body that has not completed. A body names its chord as its origin. The set
 * also gets other origins, which is harmless because only chords are looked up in it. */
static int find_chords_in_use(const related_job *first, jobq__id_set *out)
{
    int rc = 0;

    for (const related_job *job = first; job && rc == 0; job = job->next) {
        if (job->is_erased || job->state == JOBQ_DONE)
            continue;
        rc = jobq__id_set_add(out, job->origin);
        if (rc == 0 && job->state != JOBQ_DEAD)
            rc = jobq__id_set_add(out, job->chord);
    }
    return rc;
}

/* Keeps the selected members of the chords that are still in use. Any other chord with an erased
 * member is erased too, and so is its body, which has received that member's result. */
static int examine_chords(jobq__erasure *erasure, related_job *first)
{
    jobq__id_set in_use = {0}, erased = {0};
    int rc;

    /* Do all lookups before adding ids, because a lookup after an addition sorts the set again. */
    for (related_job *job = first; job; job = job->next)
        job->is_erased = jobq__erasure_has_job(erasure, job->id);
    rc = find_chords_in_use(first, &in_use);
    for (const related_job *job = first; job && rc == 0; job = job->next)
        if (job->is_erased && job->chord.n > 0)
            rc = jobq__id_set_has(&in_use, job->chord)
                     ? keep_job(erasure, job->id, JOBQ__KEPT_SHARES_CHORD)
                     : jobq__id_set_add(&erased, job->chord);
    for (const related_job *job = first; job && rc == 0; job = job->next)
        if (jobq__id_set_has(&erased, job->origin))
            rc = jobq__id_set_add(&erasure->derived, job->id);
    for (size_t i = 0; i < erased.count && rc == 0; i++)
        rc = jobq__id_set_add(&erasure->derived, erased.ids[i]);
    jobq__id_set_free(&erased);
    jobq__id_set_free(&in_use);
    return rc;
}

/* Finds the jobs that do not match although their origin does, and that name no other person. The
 * origin may only mention the person, for example in a list, and have pushed anyone's jobs. A
 * filter by tag leaves no such doubt: a job inherits user:42 unless it has another "user:" tag. */
static int find_undecided(jobq__erasure *erasure, const related_job *first)
{
    const jobq_filter *filter = &erasure->selection.filter;
    int rc = 0;

    if (filter->tag || (!filter->arg && !filter->search))
        return 0;
    for (const related_job *job = first; job && rc == 0; job = job->next)
        if (!job->is_erased && !job->names_someone_else &&
            jobq__id_set_has(&erasure->matched, job->origin) &&
            !jobq__erasure_keeps_job(erasure, job->id))
            rc = jobq__id_set_add(&erasure->undecided, job->id);
    return rc;
}

static int scan(related_list *list, jobq__selection selection)
{
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";

    return jobq__action_scan(list->erasure->run, &selection, /* has_budget */ false, cursor,
                             examine_and_collect_job, list);
}

/* Examines the stored jobs first, and then the summaries, which are the entries in the history of
 * done jobs. A single scan would return a job that has both only as its summary, without the
 * payload. */
int jobq__erasure_examine_all(jobq__erasure *erasure)
{
    related_list list = {.erasure = erasure};
    int rc = scan(&list, (jobq__selection){.states = JOBQ_ANY_STATE, .omits_summaries = true});

    rc = rc < 0 ? rc : scan(&list, (jobq__selection){.states = JOBQ__ONLY_DONE});
    rc = rc < 0 ? rc : examine_chords(erasure, list.first);
    return rc < 0 ? rc : find_undecided(erasure, list.first);
}

/* ---- the report ------------------------------------------------------------------------------ */

/* Counts the jobs as skipped, with one message that gives the reason and the first few ids. */
static void report_skipped(jobq__action_run *run, jobq__id_set *jobs, const char *reason)
{
    jobq__buf ids = {0};

    jobq__id_set_sort(jobs);
    if (jobs->count == 0)
        return;
    for (size_t i = 0; i < jobs->count && i < MAX_NAMED_JOBS; i++)
        jobq__buf_addf(&ids, "%s%.*s", i > 0 ? ", " : "", (int)jobs->ids[i].n,
                       (const char *)jobs->ids[i].p);
    if (jobs->count > MAX_NAMED_JOBS)
        jobq__buf_addf(&ids, " and %zu more", jobs->count - MAX_NAMED_JOBS);
    jobq__action_skip(run, "%s (%s)", reason, jobq__buf_text(&ids));
    run->action->skipped += (int64_t)jobs->count - 1; /* the call above has counted one */
    jobq__buf_free(&ids);
}

void jobq__erasure_report_related(jobq__erasure *erasure)
{
    report_skipped(erasure->run, &erasure->kept[JOBQ__KEPT_HAS_UNDOS], JOBQ__PENDING_UNDOS_TEXT);
    report_skipped(erasure->run, &erasure->kept[JOBQ__KEPT_NEEDED_BY_UNDOS],
                   "their parents and child jobs stay until then");
    report_skipped(
        erasure->run, &erasure->kept[JOBQ__KEPT_NEEDS_ERASER],
        *erasure->eraser_problem
            ? erasure->eraser_problem
            : "only the application can examine jobs that have a chain, a batch or a lock; "
              "repeat this without an age, with \"php artisan jobqueue forget\" in Laravel or "
              "\"python -m jobqueue forget --app=MODULE:ATTR\" in Celery");
    report_skipped(
        erasure->run, &erasure->kept[JOBQ__KEPT_EMBEDS_OTHERS],
        "matching jobs contain later jobs that may be someone else's; let them finish and "
        "repeat this, or forget them by their ids, which deletes those too");
    report_skipped(
        erasure->run, &erasure->kept[JOBQ__KEPT_EMBEDS_MATCH],
        "other jobs contain a later job that matches; let them finish and repeat this, or "
        "forget them by their ids");
    report_skipped(
        erasure->run, &erasure->kept[JOBQ__KEPT_SHARES_CHORD],
        "matching jobs share a chord with others; repeat this when its body has completed or "
        "has been deleted");
    report_skipped(
        erasure->run, &erasure->undecided,
        "jobs do not match, but were pushed by a job that mentions the person; forget them by "
        "their ids if they belong to that person");
}
