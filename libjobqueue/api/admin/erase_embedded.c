/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This file decides
 * about the jobs that have other jobs embedded in their payload. Nothing is deleted here.
 *
 * In the Laravel chain [Mail(42), Mail(43)], only the first job is stored. It is the "holder" of
 * the second, and the two can only be deleted together. An erasure of user 42 decides as follows:
 *
 *     holder    embedded  decision
 *     Mail(42)  Mail(42)  erase it
 *     Mail(42)  Mail(43)  keep it unless it is done, or user 43 would lose a mail
 *     Mail(43)  Mail(42)  keep it, because it is someone else's
 *
 * The holders in the first two rows are "selected": they will be erased unless this file keeps
 * them. The operator is told to repeat the erasure when the kept jobs have finished.
 *
 * Only the framework's adapter can read such a payload. examine_embedded_jobs therefore passes the
 * holder to the adapter's "eraser", which calls jobq_embedded_jobs_add for each embedded job. That
 * compares the job with the operator's filter. decide_about_holder then applies the table.
 */
#include "api/admin/erase_embedded.h"

#include <string.h>

#include "api/admin/erase_identity.h"
#include "api/admin/external_records.h"
#include "core/client/message.h"
#include "core/job/info.h"
#include "core/job/origin.h"

/* The examination of one holder. */
struct jobq_embedded_jobs {
    jobq__erasure *erasure;
    const jobq_info *holder;
    jobq__selection selection; /* the parsed filter */
    jobq__buf origin; /* the holder's id and hashed arguments, which the embedded jobs inherit */
    /* The holder is dead and will be erased. When a task fails, Celery also stores its error as the
     * result of the rest of its chain and of its chord, so those results must be erased too. */
    bool erases_error_copies;

    /* The results, collected by jobq_embedded_jobs_add: */
    bool embeds_match;  /* some embedded job fits the filter */
    bool embeds_others; /* some embedded job does not */
    int error;
};

/* In [Export(42), Upload(path)], Upload is user 42's only through what it will inherit from Export:
 * its tags, and an "origin" with hashes of its arguments. This adds both to the embedded job,
 * unless the eraser has supplied an origin. With `own_kind_wins`, a job tagged user:43 does not
 * inherit user:42. */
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
    /* Remember which argument has the searched text, such as user_id, for is_false_search_hit. */
    if (rc > 0)
        rc = jobq__identifying_arguments_learn(&jobs->erasure->argument_names,
                                               &jobs->erasure->selection.filter, job);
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
    /* Celery stores results by task id, so a job without a preset id has no result to erase. */
    if (rc == 0 && jobs->erases_error_copies && jobq__conf_is_set(message->options, id))
        rc = jobq__id_set_add(&jobs->erasure->error_copies, push.id);
    jobs->error = rc < 0 ? rc : compare_embedded_job(jobs, &push);
}

static int keep_job(jobq__erasure *erasure, jobq_slice id, jobq__kept_reason reason)
{
    return jobq__id_set_add(&erasure->kept[reason], id);
}

/* A text search for "42" selects the holder of [Mail(43), Mail(42)], because its payload contains
 * the second job. Its own arguments show that it is someone else's. */
static bool is_false_search_hit(jobq__erasure *erasure, const jobq_info *holder)
{
    const jobq_filter *filter = &erasure->selection.filter;

    return filter->search && jobq__job_names_someone_else(&erasure->argument_names, filter, holder);
}

/* Applies the table at the top of this file. */
static int decide_about_holder(jobq__erasure *erasure, const jobq_embedded_jobs *jobs,
                               bool is_selected)
{
    const jobq_record *holder = jobs->holder->record;
    const bool is_container = jobq__info_context(jobs->holder, JOBQ__CONTEXT_CONTAINER).p != NULL;
    const bool would_lose_others = jobs->embeds_others && holder->state != JOBQ_DONE;

    /* A "container", such as celery.chunks, only runs or pushes its embedded jobs, and belongs to
     * nobody itself. Adding it to `derived` erases it even though it does not match. */
    if (jobs->embeds_match && is_container && !would_lose_others)
        return is_selected ? 0 : jobq__id_set_add(&erasure->derived, holder->id);

    /* [Mail(43), Mail(42)]: the holder is someone else's. */
    if (jobs->embeds_match && (!is_selected || is_false_search_hit(erasure, jobs->holder)))
        return keep_job(erasure, holder->id, JOBQ__KEPT_EMBEDS_MATCH);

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

static bool is_in_searched_queue(const jobq__erasure *erasure, const jobq_record *job)
{
    const char *queue = erasure->selection.filter.queue;

    return !queue || jobq__slice_equal(job->queue, jobq__slice_text(queue));
}

/* The entry point. Adds the job to erasure->kept if it must stay because of its embedded jobs. */
int jobq__erasure_examine_embedded(jobq__erasure *erasure, const jobq_info *job, bool is_selected)
{
    const jobq_record *record = job->record;
    const bool has_payload = record->body.n > 0; /* a history entry has none */

    /* An adapter marks the jobs that its eraser has to examine. */
    if (!jobq__info_context(job, JOBQ__CONTEXT_ERASER).p)
        return 0;
    if (!is_selected && (!has_payload || !is_in_searched_queue(erasure, record)))
        return 0;

    /* Without its eraser, there is no telling whose jobs the payload contains. */
    if (!jobq__eraser_handles_job(erasure->run, job))
        return keep_job(erasure, record->id, JOBQ__KEPT_NEEDS_ERASER);
    return has_payload ? examine_embedded_jobs(erasure, job, is_selected) : 0;
}
