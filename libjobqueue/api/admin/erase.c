/* SPDX-License-Identifier: MIT
 *
 * Erases one person's jobs and the copies of their data, for example after a GDPR request. For
 * "jobqueue forget --state=any --tag=user:42", action.c calls jobq__erase_matches, at the end of
 * this file. run->action has the command's options, and receives its counts.
 *
 * Jobs are not only in queues. A flow (a chain, batch or graph) stores its later jobs and its
 * results itself. The erasure therefore first collects job ids in four sets. Suppose that user 42
 * has the chain [Export, Send] and the job Order:
 *
 *     matched   Export, Order          they match, and were found in the queues
 *     in_flows  Send                   it matches, and was found in the chain's records
 *     derived   the chain's callbacks  they need not match, but go with the erased jobs
 *     kept      Order                  it must stay, because it may have to refund a charge
 *
 * A job is erased if it is in one of the first three sets and not in `kept`. One pass over the
 * store, a "round", has three parts:
 *
 * 1. Fill the sets, and mark Export and Send as erased in their chain. Marking comes first, so that
 *    the chain does not take a deletion for a failure, and an interrupted erasure can be repeated.
 * 2. Delete the jobs, and their "hooks", the pending calls of their `failed` callbacks.
 * 3. Delete the flows that had no other jobs. This waits for a later erasure if a job remains.
 *
 * If workers are running, a second round removes what they have stored meanwhile. Finally, the
 * framework erases its own records, such as Laravel's failed_jobs.
 *
 * action->skipped counts what could not be erased, such as a running hook. The kept jobs are added
 * to it after the last round.
 */
#include "api/admin/erase.h"

#include <string.h>

#include "api/admin/erase_embedded.h"
#include "api/admin/erase_flows.h"
#include "api/admin/erase_hooks.h"
#include "api/admin/erase_identity.h"
#include "api/admin/erase_members.h"
#include "api/admin/erase_related.h"
#include "api/admin/erase_report.h"
#include "api/admin/erase_undos.h"
#include "api/admin/external_records.h"
#include "api/admin/remove.h"
#include "core/job/info.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/fd.h"

enum { HISTORY_DELAY_MS = 1500 }; /* workers write the history of done jobs once a second */

/* A deletion is an erasure if it covers all states, and its filter can identify a person. A reason
 * of death or a kind of error (`key`) would limit it to failed jobs. */
bool jobq__action_is_erasure(const jobq_action *action, const jobq_filter *filter)
{
    const bool covers_all_states =
        filter->state && strcmp(filter->state, "any") == 0 && !filter->reason && !filter->key;
    const bool can_identify_person = filter->tag || filter->arg || filter->group || filter->search;

    return action->kind == JOBQ_ACTION_DELETE && covers_all_states && can_identify_person;
}

/* An unprocessed event, such as "a job of this batch is done", can contain a result or a whole job.
 * Events are not searched, so this processes them, which moves their data to flows and queues. */
static void process_pending_events(const jobq__erasure *erasure)
{
    if (erasure->run->action->dry_run)
        return;
    for (const jobq_record *listed = erasure->queues.first; listed; listed = listed->next)
        jobq__coordinator_catch_up(erasure->store, listed->queue, JOBQ__CATCH_UP_MS);
}

static int add_matching_job(void *context, const jobq_info *job)
{
    jobq__erasure *erasure = context;
    int rc = jobq__id_set_add(&erasure->matched, job->record->id);

    /* If a search for an address has matched the argument `email`, remember that name. A related
     * job with a different `email` is then known to be someone else's. */
    rc = rc < 0 ? rc
                : jobq__identifying_arguments_learn(&erasure->argument_names,
                                                    &erasure->selection.filter, job);
    /* Add the job to `kept` if a pending compensation, such as a refund, needs its data. Otherwise,
     * if it belongs to a flow, remember to mark it as erased there. */
    return rc < 0 ? rc : jobq__erasure_add_member(erasure, job);
}

/* Adds all jobs that match the filter to `matched`. */
static int find_jobs(jobq__erasure *erasure)
{
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";

    return jobq__action_scan(erasure->run, &erasure->selection, /* has_budget */ false, cursor,
                             add_matching_job, erasure);
}

/* Counts as affected the jobs that exist only within a flow, such as the later jobs of a chain.
 * Jobs in queues are counted when they are deleted. */
static void count_jobs_only_in_flows(jobq__erasure *erasure)
{
    jobq__id_set_sort(&erasure->in_flows);
    for (size_t i = 0; i < erasure->in_flows.count; i++) {
        const jobq_slice id = erasure->in_flows.ids[i];

        if (!jobq__id_set_has(&erasure->matched, id) && !jobq__erasure_keeps_job(erasure, id))
            erasure->run->action->affected++;
    }
}

/* Runs part 1 of a round. The flows are searched before the queues, so that a job which a flow
 * enqueues meanwhile is not missed. */
static int find_and_mark_jobs(jobq__erasure *erasure)
{
    int rc;

    process_pending_events(erasure);
    rc = jobq__erasure_find_undos(erasure); /* lists the jobs with pending compensations */
    if (rc < 0)
        return rc;
    rc = jobq__erasure_search_flows(erasure); /* fills `in_flows` */
    if (rc < 0)
        return rc;
    /* Let the affected flows process their latest events before the queues are searched. */
    if (erasure->in_flows.count > 0)
        process_pending_events(erasure);

    rc = find_jobs(erasure);
    count_jobs_only_in_flows(erasure);
    /* Add the jobs that also concern other people to `kept`. */
    rc = rc < 0 ? rc : jobq__erasure_examine_related(erasure);
    /* Mark the jobs as erased in their flows. */
    rc = rc < 0 ? rc : jobq__erasure_commit_members(erasure);
    /* Stop the flows that have no other jobs, and add their callbacks and children to `derived`. */
    return rc < 0 ? rc : jobq__erasure_discard_flows(erasure);
}

/* Returns 1 if the erasure applies to the job, 0 if not, or an error code. */
static int is_selected(jobq__erasure *erasure, const jobq_info *job)
{
    const jobq_record *record = job->record;
    const char *queue = erasure->selection.filter.queue;

    /* A done job may have matched only by its entry in the history of done jobs, or by its result
     * in a flow. The filter would miss that here, so rely on part 1. */
    if (record->state == JOBQ_DONE && jobq__erasure_erases_job(erasure, record->id))
        return 1;
    /* A child job or callback goes with the job that it derives from, even if it does not match. */
    if (record->state != JOBQ_DONE && jobq__id_set_has(&erasure->derived, record->id))
        return 1;

    /* Apply the filter again, because a push may have replaced the payload since part 1. */
    if (queue && !jobq__slice_equal(record->queue, jobq__slice_text(queue)))
        return 0;
    return jobq__selection_matches(&erasure->selection, job, erasure->store);
}

typedef struct {
    jobq__erasure *erasure;
    bool has_kept_job; /* the erasure applies to a job that must stay */
} job_deletion;

/* Returns 1 to delete the job, 0 to leave it, or an error code. */
static int decide_deletion(void *context, const jobq_info *job)
{
    job_deletion *deletion = context;
    jobq__erasure *erasure = deletion->erasure;
    const jobq_slice id = job->record->id;
    const int selected = is_selected(erasure, job);

    if (selected <= 0)
        return selected;
    if (!jobq__erasure_keeps_job(erasure, id)) {
        /* The job may have arrived after part 1. If its payload embeds other people's jobs, as a
         * Laravel chain can, this call adds it to `kept`. */
        const int rc = jobq__erasure_examine_embedded(erasure, job, /* is_selected */ true);

        if (rc < 0)
            return rc;
        if (!jobq__erasure_keeps_job(erasure, id))
            return 1;
    }
    deletion->has_kept_job = true;
    return 0;
}

/* Runs an ordinary deletion over all jobs, with decide_deletion in place of the user's filter. In a
 * dry run, that only counts them. */
static int delete_jobs(jobq__erasure *erasure, bool *has_remaining_jobs_out)
{
    job_deletion deletion = {.erasure = erasure};
    int rc;

    erasure->run->selection = (jobq__selection){
        .states = JOBQ_ANY_STATE, .custom_test = decide_deletion, .context = &deletion};
    rc = jobq__remove_matches(erasure->run);
    erasure->run->selection = erasure->selection; /* back to the user's filter */
    *has_remaining_jobs_out = erasure->run->action->skipped > 0 || deletion.has_kept_job;
    return rc;
}

/* Runs parts 2 and 3 of a round. Hooks are deleted before their jobs, so that none runs without its
 * job, and again afterwards, because a job may have died in between. */
static int delete_jobs_hooks_and_flows(jobq__erasure *erasure)
{
    bool has_remaining_jobs = false;
    int rc;

    if (erasure->run->action->dry_run)
        return delete_jobs(erasure, &has_remaining_jobs);

    rc = jobq__erasure_delete_hooks(erasure, /* includes_running */ false);
    rc = rc < 0 ? rc : delete_jobs(erasure, &has_remaining_jobs);
    rc = rc < 0 ? rc : jobq__erasure_delete_hooks(erasure, /* includes_running */ true);
    if (rc < 0)
        return rc;
    process_pending_events(erasure);
    /* If any job remains, the deletion of flows is left for the next erasure. */
    return jobq__erasure_finish_flows(erasure, has_remaining_jobs);
}

static int run_round(jobq__erasure *erasure)
{
    int rc;

    jobq__erasure_reset_round(erasure);
    rc = jobq__store_queues(erasure->store, &erasure->queues);
    rc = rc < 0 ? rc : find_and_mark_jobs(erasure);
    if (rc == 0)
        rc = delete_jobs_hooks_and_flows(erasure);
    return rc;
}

static int count_workers(jobq_queue *queue, size_t *count_out)
{
    jobq_workers *workers = NULL;
    const int rc = jobq_queue_workers(queue, &workers);

    *count_out = jobq_workers_count(workers);
    jobq_workers_free(workers);
    return rc;
}

static int run_rounds(jobq__erasure *erasure)
{
    const jobq_action *action = erasure->run->action;
    size_t worker_count;
    int rc = run_round(erasure);

    if (rc != 0 || action->dry_run)
        return rc;
    if (action->skipped > 0)
        return 0; /* the user has to repeat the erasure anyway */
    rc = count_workers(erasure->run->queue, &worker_count);
    if (rc < 0 || worker_count == 0)
        return rc;

    /* A worker may store the history entry or result of a job just after the first round. */
    jobq__fd_wait(/* only sleep */ -1, HISTORY_DELAY_MS);
    return run_round(erasure);
}

/* Whether to erase the framework's record of a matching job, such as its row in failed_jobs.
 *
 * A kept job keeps its record, with one exception. If its payload contains other people's jobs, the
 * user is told to delete the job by its id. A deletion by id would leave the record behind, so the
 * record is erased now. */
static bool should_erase_external_record(jobq__erasure *erasure, jobq_slice id)
{
    return !jobq__erasure_keeps_job(erasure, id) ||
           jobq__id_set_has(&erasure->kept[JOBQ__KEPT_EMBEDS_OTHERS], id);
}

/* Has the framework delete its records of the erased jobs. The records of the jobs in
 * `error_copies` go too: when a task of a Celery chain fails, for example, the records of the
 * later tasks may contain its error. */
static int erase_external_records(jobq__erasure *erasure)
{
    jobq__id_set ids = {0};
    int rc = 0;

    /* A server that hides payloads does not search them either, so the erasure is incomplete. */
    if (erasure->selection.filter.search && erasure->selection.filter.hide_payloads) {
        jobq__action_skip(erasure->run, "hidden payloads were not searched; use the command line");
        return 0;
    }

    for (size_t i = 0; i < erasure->derived.count && rc == 0; i++)
        rc = jobq__id_set_add(&ids, erasure->derived.ids[i]);
    for (size_t i = 0; i < erasure->error_copies.count && rc == 0; i++)
        rc = jobq__id_set_add(&ids, erasure->error_copies.ids[i]);
    for (size_t i = 0; i < erasure->matched.count && rc == 0; i++)
        if (should_erase_external_record(erasure, erasure->matched.ids[i]))
            rc = jobq__id_set_add(&ids, erasure->matched.ids[i]);
    rc = rc < 0 ? rc : jobq__external_records_erase(erasure->run, &ids);
    jobq__id_set_free(&ids);
    return rc;
}

int jobq__erase_matches(jobq__action_run *run)
{
    jobq__erasure erasure = {.run = run, .store = run->queue->store, .selection = run->selection};
    const int64_t budget_ms = run->action->budget_ms;
    int rc;

    /* Also select the jobs that flows enqueue during the erasure. */
    erasure.selection.includes_late_members = true;
    /* In the chain [Export(user_id=42), Send(file)], also select Send, which inherits user_id. */
    erasure.selection.follows_origins = true;
    /* Other actions stop at a time limit and continue in a later call. An erasure must finish in
     * this call, because its sets of ids exist only in memory. */
    run->action->budget_ms = 0;
    jobq__queue_flush_metrics(run->queue); /* writes this handle's buffered job history */
    rc = run_rounds(&erasure);
    run->action->budget_ms = budget_ms;

    jobq__erasure_report_kept(&erasure);
    if (rc == 0)
        rc = jobq__erasure_report_schedules(run);
    rc = rc < 0 ? rc : erase_external_records(&erasure);
    jobq__erasure_free(&erasure);
    jobq__id_set_free(&run->jobs_with_erased_hook);
    return rc;
}
