/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes the jobs of one person, such as those with user_id=42. This file
 * handles the jobs that Laravel or Celery has tied to other people's jobs. There are three cases:
 *
 * 1. Embedded jobs. In the Laravel chain [Mail(42), Mail(43)], the first job (the "holder") has the
 *    second in its payload. Deleting the holder would lose user 43's mail, so the holder is kept
 *    until it is done. Only the framework's adapter (the "eraser") can read such a payload.
 * 2. Chords. The members of a Celery chord pass their results to one job, the chord's body. User
 *    42's member is kept while other people's jobs still need the chord.
 * 3. Origins. A job that mentions user 42 has pushed a job that names nobody, and is that job's
 *    "origin". The pushed job could be anyone's, so the operator has to decide.
 *
 * Nothing is deleted here. erase.c first fills erasure->matched with the ids of the jobs that fit
 * the operator's filter. It then calls jobq__erasure_examine_all, near the end of this file, which
 * scans the store and fills further sets of ids in `erasure`:
 *
 *     kept[reason]  jobs that must stay, even if they match
 *     derived       jobs that must be erased too, because they hold data of matching jobs
 *     undecided     the jobs of case 3
 *     error_copies  jobs whose records in the framework may quote an erased job's error
 *
 * The ties between jobs are in their "context", key-value metadata that is set at the push.
 */
#include "api/admin/erase_related.h"

#include <string.h>

#include "api/admin/delete.h"
#include "api/admin/external_records.h"
#include "core/client/message.h"
#include "core/job/info.h"
#include "core/job/origin.h"
#include "payload/arguments.h"

enum { MAX_REPORTED_IDS = 3 }; /* for each reason, so that all reasons fit into the message */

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

/* A holder is examined in three steps, which share this state:
 *
 * 1. examine_embedded_jobs asks the eraser to unpack the holder's payload.
 * 2. The eraser calls jobq_embedded_jobs_add for each job in it. That builds the job as if it were
 *    pushed now, so that the ordinary filter can be applied to it.
 * 3. decide_about_holder keeps the holder if the jobs belong to different people. */
struct jobq_embedded_jobs {
    jobq__erasure *erasure;
    const jobq_info *holder;
    jobq__selection selection; /* the parsed filter */
    jobq__buf origin; /* the holder's id and hashed arguments, which the embedded jobs inherit */
    /* The holder is dead and will be erased. When a task fails, Celery also stores its error as the
     * result of the rest of its chain and of its chord, so those results must be erased too. */
    bool erases_error_copies;
    bool embeds_match, embeds_others; /* whether any fits the filter, and any does not */
    int error;
};

/* A job inherits tags and an origin from the job that pushes it, and may match the filter only
 * through those. This gives them to an embedded job (`message`), unless it names an origin itself.
 * With `own_kind_wins`, a job tagged user:43 does not inherit user:42. */
static int inherit_from_holder(const jobq_embedded_jobs *jobs, jobq_message *message)
{
    const jobq__header own = {.context = message->context, .context_count = message->context_count};

    if (jobq__context_find(&own, JOBQ__CONTEXT_ORIGIN).p)
        return 0;
    message->inherited = (jobq__inherited_tags){jobs->holder->header.tags, .own_kind_wins = true};
    return jobq_message_add_context(message, JOBQ__CONTEXT_ORIGIN, strlen(JOBQ__CONTEXT_ORIGIN),
                                    jobs->origin.p, jobs->origin.n);
}

/* Builds the push request that the embedded job would become when its turn comes. */
static int prepare_embedded_job(const jobq_embedded_jobs *jobs, jobq_message *message,
                                jobq_push *push_out)
{
    int rc = inherit_from_holder(jobs, message);

    if (rc >= 0)
        rc = jobq__message_prepare(message, jobs->holder->record->queue.p,
                                   /* max_payload */ INT32_MAX, push_out);
    message->inherited = (jobq__inherited_tags){0};
    return rc;
}

/* Compares an embedded job with the filter, and sets `embeds_match` or `embeds_others`. Returns 0
 * or an error code. */
static int compare_embedded_job(jobq_embedded_jobs *jobs, const jobq_push *push)
{
    jobq_info *job = jobq__info_from_push(push, JOBQ_DELAYED);
    int rc;

    if (!job)
        return jobq__error_nomem();
    rc = jobq__selection_matches(&jobs->selection, job, /* store */ NULL);
    jobs->embeds_match |= rc > 0;
    jobs->embeds_others |= rc == 0;
    if (rc > 0)
        rc = jobq__erasure_note_arguments(jobs->erasure, job);
    jobq_info_free(job);
    return rc;
}

void jobq_embedded_jobs_add(jobq_embedded_jobs *jobs, jobq_message *message)
{
    jobq_push push = {0};
    int rc;

    if (jobs->error != 0)
        return;
    rc = prepare_embedded_job(jobs, message, &push);
    /* The framework can have a record of the job only if it has already given the job an id. */
    if (rc == 0 && jobs->erases_error_copies && jobq__conf_is_set(message->options, id))
        rc = jobq__id_set_add(&jobs->erasure->error_copies, push.id);
    jobs->error = rc < 0 ? rc : compare_embedded_job(jobs, &push);
}

static int keep_job(jobq__erasure *erasure, jobq_slice id, jobq__kept_reason reason)
{
    return jobq__id_set_add(&erasure->kept[reason], id);
}

/* Decides whether a holder stays, after its embedded jobs have been compared with the filter.
 * `is_selected` says whether the holder itself is due to be erased. The examples erase user 42. */
static int decide_about_holder(jobq__erasure *erasure, const jobq_embedded_jobs *jobs,
                               bool is_selected)
{
    const jobq_record *holder = jobs->holder->record;
    const bool is_container = jobq__info_context(jobs->holder, JOBQ__CONTEXT_CONTAINER).p != NULL;
    const bool would_lose_others = jobs->embeds_others && holder->state != JOBQ_DONE;

    if (jobs->embeds_match) {
        /* A "container", such as celery.chunks, only runs or pushes its embedded jobs, so it is
         * erased with them. */
        if (is_container && !would_lose_others)
            return is_selected ? 0 : jobq__id_set_add(&erasure->derived, holder->id);
        /* [Mail(43), Mail(42)]: the holder is someone else's. A text search for "42" selects it all
         * the same, because its payload contains the embedded job. */
        if (!is_selected ||
            (erasure->selection.filter.search && names_someone_else(erasure, jobs->holder)))
            return keep_job(erasure, holder->id, JOBQ__KEPT_EMBEDS_MATCH);
    }
    /* [Mail(42), Mail(43)]: deleting the holder would lose someone else's job. */
    if (is_selected && would_lose_others)
        return keep_job(erasure, holder->id, JOBQ__KEPT_EMBEDS_OTHERS);
    return 0;
}

/* Returns the operator's filter without the conditions that do not apply to embedded jobs. */
static jobq__selection selection_for_embedded(const jobq__erasure *erasure, bool is_holder_selected)
{
    jobq__selection selection = erasure->selection;

    selection.until_ms = 0; /* they have no push time to compare */
    /* With a filter for the name Mail and user 42, the chain [Mail(42), Invoice(42)] may be erased.
     * Invoice(42) must not count as someone else's job merely because of its name. */
    if (is_holder_selected)
        selection.filter.name = NULL;
    return selection;
}

/* Asks the eraser for the job's embedded jobs, and decides whether the job stays. */
static int examine_embedded_jobs(jobq__erasure *erasure, const jobq_info *job, bool is_selected)
{
    const jobq_eraser *eraser = &erasure->run->queue->eraser;
    const jobq_slice chord = jobq__info_context(job, JOBQ__CONTEXT_CHORD);
    jobq_embedded_jobs jobs = {.erasure = erasure,
                               .holder = job,
                               .selection = selection_for_embedded(erasure, is_selected)};
    char problem[JOBQ_SKIP_REASON_SIZE] = "";

    jobs.erases_error_copies = is_selected && job->record->state == JOBQ_DEAD;
    if (jobs.erases_error_copies && chord.p)
        jobs.error = jobq__id_set_add(&erasure->error_copies, chord);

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

/* Decides whether the job must stay because of jobs that are embedded in it. `is_selected` says
 * whether it would otherwise be erased. Other jobs are examined too, as they may embed a match. */
int jobq__erasure_examine_job(jobq__erasure *erasure, const jobq_info *job, bool is_selected)
{
    const jobq_record *record = job->record;
    const char *queue = erasure->selection.filter.queue;
    const bool has_payload = record->body.n > 0;

    /* An adapter marks the jobs that its eraser has to examine. */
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
    bool names_someone_else, will_be_erased;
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
        if (job->will_be_erased || job->state == JOBQ_DONE)
            continue;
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
            rc = keep_job(erasure, job->id, JOBQ__KEPT_SHARES_CHORD);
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

/* Finds the jobs that do not match although their origin does, and that name no other person. For
 * example, a job that mentions the users 42 and 43 has pushed Render(file=7), which could be for
 * either. A filter by tag leaves no such doubt, because a job inherits user:42 unless it has
 * another "user:" tag. */
static int find_undecided(jobq__erasure *erasure, const related_job *first)
{
    const jobq_filter *filter = &erasure->selection.filter;
    int rc = 0;

    if (filter->tag || (!filter->arg && !filter->search))
        return 0;
    for (const related_job *job = first; job && rc == 0; job = job->next)
        if (!job->will_be_erased && !job->names_someone_else &&
            jobq__id_set_has(&erasure->matched, job->origin) &&
            !jobq__erasure_keeps_job(erasure, job->id))
            rc = jobq__id_set_add(&erasure->undecided, job->id);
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
int jobq__erasure_examine_all(jobq__erasure *erasure)
{
    related_list list = {.erasure = erasure};
    int rc = scan_and_collect(&list,
                              (jobq__selection){.states = JOBQ_ANY_STATE, .omits_summaries = true});

    rc = rc < 0 ? rc : scan_and_collect(&list, (jobq__selection){.states = JOBQ__ONLY_DONE});
    if (rc < 0)
        return rc;

    /* Do all lookups before adding ids, because a lookup after an addition sorts the set again. */
    for (related_job *job = list.first; job; job = job->next)
        job->will_be_erased = jobq__erasure_erases_job(erasure, job->id);
    rc = examine_chords(erasure, list.first);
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
    for (size_t i = 0; i < jobs->count && i < MAX_REPORTED_IDS; i++)
        jobq__buf_addf(&ids, "%s%.*s", i > 0 ? ", " : "", (int)jobs->ids[i].n,
                       (const char *)jobs->ids[i].p);
    if (jobs->count > MAX_REPORTED_IDS)
        jobq__buf_addf(&ids, " and %zu more", jobs->count - MAX_REPORTED_IDS);
    jobq__action_skip(run, "%s (%s)", reason, jobq__buf_text(&ids));
    run->action->skipped += (int64_t)jobs->count - 1; /* the call above has counted one */
    jobq__buf_free(&ids);
}

/* Tells the operator which jobs remain and why. The first two sets come from erase_undos.c, which
 * keeps jobs that may still have to run a compensation ("undo"), such as a refund. */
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
