/* SPDX-License-Identifier: MIT
 *
 * Finds the jobs that an action selects, and reports what has become of them.
 */
#include "api/actions/action_run.h"

#include <jobqueue/flow.h>
#include <stdlib.h>
#include <string.h>

#include "api/actions/expectation.h"
#include "api/inspect/history.h"
#include "api/inspect/list.h"
#include "api/inspect/scan.h"
#include "driver/common/common.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/hash.h"
#include "util/str.h"

/* A cursor comes from the caller. This bound leaves room to add up its numbers without overflow. */
static const int64_t max_cursor_number = INT64_MAX / 8;

static const struct {
    const char *infinitive, *participle;
} verbs[] = {[JOBQ_ACTION_CANCEL] = {"cancel", "cancelled"},
             [JOBQ_ACTION_RETRY] = {"retry", "retried"},
             [JOBQ_ACTION_DELETE] = {"delete", "deleted"},
             [JOBQ_ACTION_MOVE] = {"move", "moved"},
             [JOBQ_ACTION_RESCHEDULE] = {"reschedule", "rescheduled"}};

/* ---- reporting ------------------------------------------------------------------------------- */

jobq_action_job jobq__action_job_of(const jobq_record *record)
{
    return (jobq_action_job){.id = record->id.p,
                             .name = record->name.p,
                             .queue = record->queue.p,
                             .state = jobq_state_name((jobq_state)record->state)};
}

int jobq__action_job_copy(const jobq_record *record, jobq__arena *arena, jobq_action_job *out)
{
    *out = jobq__action_job_of(record);
    out->id = jobq__arena_copy(arena, record->id.p, record->id.n);
    out->name = jobq__arena_copy(arena, record->name.p, record->name.n);
    out->queue = jobq__arena_copy(arena, record->queue.p, record->queue.n);
    return out->id && out->name && out->queue ? 0 : jobq__error_nomem();
}

/* Hashes a message without its quoted parts, so that messages which differ only in a job's id count
 * as the same cause. */
static uint64_t hash_unquoted(const char *message)
{
    uint64_t hash = JOBQ__HASH64_START;

    for (bool is_quoted = false; *message; message++) {
        if (*message == '"')
            is_quoted = !is_quoted;
        if (!is_quoted)
            hash = jobq__hash64(hash, message, 1);
    }
    return hash;
}

static void add_skip_reason(jobq__action_run *run, const char *message)
{
    const uint64_t cause = hash_unquoted(message);
    char *reason = run->action->skip_reason;
    const size_t n = strlen(reason);

    for (size_t i = 0; i < run->skip_cause_count; i++)
        if (run->skip_cause_hashes[i] == cause)
            return;
    if (run->skip_cause_count == JOBQ__MAX_SKIP_CAUSES)
        return;
    run->skip_cause_hashes[run->skip_cause_count++] = cause;
    jobq__format(reason + n, JOBQ_SKIP_REASON_SIZE - n, "%s%s", n ? "; also, " : "", message);
}

void jobq__action_report(jobq__action_run *run, jobq_action_job job, jobq_action_outcome outcome,
                         const char *reason)
{
    jobq__action_target *target = jobq__action_find_target(run, job.id);
    jobq_action *action = run->action;

    if (target)
        target->is_reported = true;
    job.outcome = outcome;
    job.reason = reason;
    job.is_skipped = outcome != JOBQ_JOB_CHANGED && outcome != JOBQ_JOB_REQUESTED;
    if (job.is_skipped) {
        action->skipped++;
        add_skip_reason(run, reason);
    } else {
        action->affected++;
    }
    if (action->on_job)
        action->on_job(action->user_data, &job);
}

void jobq__action_skip(jobq__action_run *run, jobq_action_job job, jobq_action_outcome outcome,
                       const char *cause)
{
    const bool is_undo = run->action->expected.intent == JOBQ_INTENT_UNDO;
    char reason[JOBQ_SKIP_REASON_SIZE];

    jobq__format(reason, sizeof(reason), "cannot %s %s \"%.200s\": %s",
                 is_undo ? "undo" : verbs[run->action->kind].infinitive,
                 jobq_id_is_flow(job.id, strlen(job.id)) ? "flow" : "job", job.id, cause);
    jobq__action_report(run, job, outcome, reason);
}

int jobq__action_progress(const jobq__action_run *run)
{
    const jobq_action *action = run->action;

    return jobq__report_progress(action->progress, action->user_data, action->affected);
}

int jobq__action_result(const jobq_action *action)
{
    const char *tense = action->dry_run ? "would be " : "";

    jobq__error_clear();
    if (action->skipped == 0)
        return 0;
    return jobq__error_set(JOBQ_EINCOMPLETE, "%lld %s%s, %lld %sskipped: %s",
                           (long long)action->affected, tense, verbs[action->kind].participle,
                           (long long)action->skipped, tense, action->skip_reason);
}

/* ---- visiting jobs by id --------------------------------------------------------------------- */

typedef struct {
    jobq__action_run *run;
    unsigned states;
    jobq__job_visitor *visit;
    void *context;
} id_scan;

static int compare_id_with_target(const void *id, const void *target)
{
    return strcmp(id, ((const jobq__action_target *)target)->id);
}

jobq__action_target *jobq__action_find_target(const jobq__action_run *run, const char *id)
{
    if (!run->targets)
        return NULL;
    return bsearch(id, run->targets, run->target_count, sizeof(*run->targets),
                   compare_id_with_target);
}

static bool is_missing(const jobq__action_target *target)
{
    return !target->is_found && !target->is_reported;
}

static bool has_missing_target(const jobq__action_run *run)
{
    for (size_t i = 0; i < run->target_count; i++)
        if (is_missing(&run->targets[i]))
            return true;
    return false;
}

static void skip_for_state(jobq__action_run *run, const jobq_record *record)
{
    const jobq_action_job job = jobq__action_job_of(record);
    char cause[64];

    jobq__format(cause, sizeof(cause), "it is %s",
                 record->state == JOBQ_RESERVED ? "running" : job.state);
    jobq__action_skip(run, job, JOBQ_SKIP_WRONG_STATE, cause);
}

/* The cutoff keeps a repeated retry of a flow from running a job that has died again. */
static bool died_after_cutoff(const jobq__action_run *run, const jobq_record *record)
{
    return run->targets_are_members && run->action->until_ms && record->state == JOBQ_DEAD &&
           record->died_at_ms > run->action->until_ms;
}

static int visit_target(const id_scan *scan, const jobq_info *job)
{
    jobq__action_run *run = scan->run;
    const char *difference = NULL;
    const int rc = jobq__expectation_compare(run->queue->store, &run->action->expected, job->record,
                                             &difference);

    if (rc < 0)
        return jobq__count_if_failed(run->queue, rc);
    if (died_after_cutoff(run, job->record))
        difference = "it has died since the flow was read; see its new error first";
    if (difference)
        jobq__action_skip(run, jobq__action_job_of(job->record), JOBQ_SKIP_WRONG_STATE, difference);
    else if (scan->states & JOBQ_STATE_BIT(job->record->state))
        return scan->visit(scan->context, job);
    else if (!run->targets_are_members)
        skip_for_state(run, job->record);
    return 0;
}

static int visit_targets_in(const id_scan *scan, const jobq_list *jobs)
{
    int rc = 0;

    for (size_t i = 0; i < jobq_list_count(jobs) && rc == 0; i++) {
        const jobq_info *job = jobq_list_get(jobs, i);
        jobq__action_target *target = jobq__action_find_target(scan->run, job->record->id.p);

        if (!target || !is_missing(target) || jobq__queue_is_internal(job->record->queue))
            continue;
        target->is_found = true;
        rc = visit_target(scan, job);
    }
    return rc;
}

/* Looks up one batch of targets from the index *next, which it advances. */
static int visit_stored_targets(const id_scan *scan, size_t *next)
{
    const jobq__action_run *run = scan->run;
    jobq_slice ids[JOBQ__ACTION_BATCH];
    jobq_list *jobs = NULL;
    size_t count = 0;
    int rc;

    for (; *next < run->target_count && count < JOBQ__ACTION_BATCH; ++*next) {
        jobq__action_target *target = &run->targets[*next];

        target->is_found = false;
        if (!target->is_reported && jobq__check_id(target->id, strlen(target->id)) == 0)
            ids[count++] = jobq__slice_text(target->id);
    }
    rc = jobq__list_by_ids(run->queue, ids, count, /* omits_large */ !run->action->edit, &jobs);
    rc = rc < 0 ? rc : visit_targets_in(scan, jobs);
    jobq_list_free(jobs);
    return rc;
}

/* The history has no index, so it is read until all targets are found. */
static int visit_summaries_of_targets(const id_scan *scan)
{
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";
    bool has_more = true;
    int rc = 0;

    while (rc == 0 && has_more && has_missing_target(scan->run)) {
        jobq_list *page = NULL;

        rc = jobq__history_list(scan->run->queue, /* all queues */ NULL, cursor,
                                /* is_short */ false, &page);
        rc = rc < 0 ? rc : visit_targets_in(scan, page);
        has_more = jobq_list_next(page) != NULL;
        if (has_more)
            jobq__format(cursor, sizeof(cursor), "%s", jobq_list_next(page));
        jobq_list_free(page);
    }
    return rc;
}

static const char *describe_missing(const id_scan *scan)
{
    if (scan->states & JOBQ__ONLY_DONE)
        return "it does not exist";
    if (scan->run->action->kind == JOBQ_ACTION_RESCHEDULE)
        return "it does not exist, has completed, or is a member of a flow and in no queue yet";
    return "it does not exist, or has completed";
}

static int scan_ids(const id_scan *scan)
{
    jobq__action_run *run = scan->run;
    const bool reads_history = scan->states & JOBQ__ONLY_DONE;
    int rc = 0;

    for (size_t next = 0; next < run->target_count && rc == 0;)
        rc = visit_stored_targets(scan, &next);
    if (rc == 0 && reads_history)
        rc = visit_summaries_of_targets(scan);
    if (rc < 0 || run->targets_are_members)
        return rc;

    for (size_t i = 0; i < run->target_count; i++)
        if (is_missing(&run->targets[i]))
            jobq__action_skip(run, (jobq_action_job){.id = run->targets[i].id}, JOBQ_SKIP_NOT_FOUND,
                              describe_missing(scan));
    return 0;
}

/* ---- visiting jobs by filter ----------------------------------------------------------------- */

static int64_t remaining_ms(const jobq__action_run *run)
{
    return run->action->budget_ms - (jobq__clock_mono_ms() - run->started_ms);
}

int jobq__action_scan(jobq__action_run *run, const jobq__selection *selection, bool has_budget,
                      char cursor[JOBQ_SCAN_CURSOR_SIZE], jobq__job_visitor *visit, void *context)
{
    const int64_t left_ms = remaining_ms(run);
    jobq_scan_options options = {.after = *cursor ? cursor : NULL, .omits_payloads = true};
    jobq_scan_result result;
    const jobq_info *job;
    jobq_scan *scan;
    int rc, scan_rc;

    if (run->targets)
        return scan_ids(&(id_scan){run, selection->states, visit, context});

    if (has_budget && run->action->budget_ms)
        options.budget_ms = left_ms > 0 ? left_ms : 1; /* 0 would mean no limit */
    rc = jobq__scan_open(run->queue, selection, &options, /* is_for_action */ true, &scan);
    if (rc < 0)
        return rc;
    while (rc == 0 && (job = jobq_scan_next(scan)) != NULL) {
        const int64_t affected_before = run->action->affected;

        rc = visit(context, job);
        /* By itself, the scan checks the budget only between pages of jobs, because the next call
         * must read an unfinished page again. Changing a job is slow, so check after that too. */
        if (run->action->affected != affected_before)
            jobq__scan_check_budget(scan);
    }
    scan_rc = jobq_scan_finish(scan, &result);
    run->action->scan.scanned += result.scanned;
    memcpy(cursor, result.next, sizeof(result.next));
    return rc < 0 ? rc : scan_rc;
}

/* ---- continuing in the next call ------------------------------------------------------------- */

bool jobq__action_is_out_of_time(const jobq__action_run *run)
{
    return !run->targets && run->action->budget_ms && remaining_ms(run) <= 0;
}

void jobq__action_save_cursor(jobq__action_run *run, int64_t *const *numbers, size_t count,
                              const char *string)
{
    char *next = run->action->scan.next;
    size_t n = 0;

    for (size_t i = 0; i < count; i++) {
        jobq__format(next + n, JOBQ_SCAN_CURSOR_SIZE - n, "%lld.", (long long)*numbers[i]);
        n = strlen(next);
    }
    jobq__format(next + n, JOBQ_SCAN_CURSOR_SIZE - n, "%s", string);
}

int jobq__action_restore_cursor(const jobq__action_run *run, int64_t *const *numbers, size_t count,
                                char string_out[JOBQ_SCAN_CURSOR_SIZE])
{
    const char *text = run->action->after;

    for (size_t i = 0; text && i < count; i++) {
        const size_t n = strcspn(text, ".");

        if (text[n] != '.' || !jobq__str_int(text, n, numbers[i]))
            return jobq__error_invalid_cursor();
        if (*numbers[i] < 0 || *numbers[i] > max_cursor_number)
            return jobq__error_invalid_cursor();
        text += n + 1;
    }
    jobq__format(string_out, JOBQ_SCAN_CURSOR_SIZE, "%s", text ? text : "");
    run->action->scan.next[0] = '\0'; /* only now, because `after` may point to it */
    return 0;
}
