/* SPDX-License-Identifier: MIT
 *
 * Helpers for an "action", which retries, cancels, deletes or moves the jobs that match an
 * operator's filter (action.c). They iterate over the jobs, count them, and collect the reasons why
 * some were skipped.
 *
 * An action may have a time limit, its "budget". When that is used up, the action returns a cursor,
 * with which the next call continues.
 */
#include "api/admin/action_run.h"

#include <string.h>

#include "api/admin/list.h"
#include "api/admin/scan.h"
#include "driver/common.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/hash.h"
#include "util/str.h"

/* A cursor comes from the caller. This bound leaves room to add up its numbers without overflow. */
static const int64_t max_cursor_number = INT64_MAX / 8;

static int64_t remaining_ms(const jobq__action_run *run)
{
    return run->action->budget_ms - (jobq__clock_mono_ms() - run->started_ms);
}

bool jobq__action_is_out_of_time(const jobq__action_run *run)
{
    return run->action->budget_ms && remaining_ms(run) <= 0;
}

int jobq__action_add_affected(jobq__action_run *run, int64_t affected)
{
    jobq_action *action = run->action;

    action->affected += affected;
    return jobq__report_progress(action->progress, action->user_data, action->affected);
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

void jobq__action_explain_skip(jobq__action_run *run, const char *message)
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

void jobq__action_skip(jobq__action_run *run, const char *format, ...)
{
    char message[JOBQ_SKIP_REASON_SIZE];
    va_list args;

    va_start(args, format);
    jobq__vformat(message, sizeof(message), format, args);
    va_end(args);
    jobq__action_explain_skip(run, message);
    run->action->skipped++;
}

int jobq__action_result(const jobq_action *action)
{
    static const char *const participles[] = {[JOBQ_ACTION_CANCEL] = "cancelled",
                                              [JOBQ_ACTION_RETRY] = "retried",
                                              [JOBQ_ACTION_DELETE] = "deleted",
                                              [JOBQ_ACTION_MOVE] = "moved"};

    jobq__error_clear();
    if (action->skipped == 0 || action->dry_run)
        return 0;
    return jobq__error_set(JOBQ_EINCOMPLETE, "%lld %s, %lld skipped: %s",
                           (long long)action->affected, participles[action->kind],
                           (long long)action->skipped, action->skip_reason);
}

/* Calls `visit` for the selected jobs after `cursor`, and advances that. If `has_budget` is false,
 * this scan ignores the action's time limit. */
int jobq__action_scan(jobq__action_run *run, const jobq__selection *selection, bool has_budget,
                      char cursor[JOBQ_SCAN_CURSOR_SIZE],
                      int (*visit)(void *context, const jobq_info *job), void *context)
{
    const int64_t left_ms = remaining_ms(run);
    jobq_scan_options options = {.after = *cursor ? cursor : NULL, .omits_payloads = true};
    jobq_scan_result result;
    const jobq_info *job;
    jobq_scan *scan;
    int rc, scan_rc;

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

/* Writes the cursor for the next call. The numbers 3 and 40 and the string "abc" give
 * "3.40.abc". */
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

/* Parses the cursor that the caller has passed, if any, and clears the one that will be
 * returned. */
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
