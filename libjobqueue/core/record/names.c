/* SPDX-License-Identifier: MIT
 *
 * The names of job states, of the reasons why a job is dead, and of the outcomes of an attempt, and
 * the name under which a job is displayed.
 */
#include <string.h>

#include <jobqueue/inspect.h>
#include <jobqueue/job.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/worker.h>

#include "core/record/reason.h"
#include "util/error.h"

static const char *const state_names[JOBQ_STATES] = {
    [JOBQ_READY] = "ready", [JOBQ_DELAYED] = "delayed", [JOBQ_RESERVED] = "reserved",
    [JOBQ_DONE] = "done",   [JOBQ_DEAD] = "dead",       [JOBQ_BLOCKED] = "blocked"};

const char *jobq_state_name(jobq_state state)
{
    return (unsigned)state < JOBQ_STATES ? state_names[state] : "unknown";
}

int jobq_state_parse(const char *name, jobq_state *state_out)
{
    jobq__error_clear();
    for (int i = 0; name && i < JOBQ_STATES; i++) {
        if (strcmp(state_names[i], name) == 0 ||
            (i == JOBQ_RESERVED && strcmp(name, "running") == 0)) {
            *state_out = (jobq_state)i;
            return 0;
        }
    }
    return jobq__error_invalid(
        "state", "state must be ready, delayed, blocked, running, done or dead, got \"%.64s\"",
        name ? name : "");
}

#define ROW(value, constant, name) [value] = (name),
static const char *const reasons[] = {[0] = "", JOBQ__REASON_LIST(ROW)};
#undef ROW
enum { REASON_COUNT = JOBQ_ARRAY_LENGTH(reasons) };

const char *jobq__reason_name(int reason)
{
    return reason > 0 && reason < REASON_COUNT ? reasons[reason] : "";
}

int jobq__reason_parse(const char *name)
{
    for (int i = 1; i < REASON_COUNT; i++)
        if (strcmp(reasons[i], name) == 0)
            return i;
    return 0;
}

#define ROW(constant, name) [constant] = (name),
static const char *const outcome_names[JOBQ_OUTCOMES] = {JOBQ_OUTCOME_LIST(ROW)};
#undef ROW

const char *jobq_outcome_name(jobq_outcome outcome)
{
    return (unsigned)outcome < JOBQ_OUTCOMES ? outcome_names[outcome] : "unknown";
}

const char *jobq_outcome_display_name(jobq_outcome outcome)
{
    const bool final = outcome == JOBQ_OUTCOME_FAILED_BY_HANDLER ||
                       outcome == JOBQ_OUTCOME_NOT_RETRYABLE || outcome == JOBQ_OUTCOME_UNDECODABLE;

    if (outcome == JOBQ_OUTCOME_THROTTLED)
        outcome = JOBQ_OUTCOME_RELEASED;
    return jobq_outcome_name(final ? JOBQ_OUTCOME_FAILED : outcome);
}

const char *jobq_display_name(const char *name)
{
    /* Other prefixes stay, because a name such as "mail:send" would lose its meaning. */
    static const char *const prefixes[] = {"laravel:", "symfony:"};

    for (size_t i = 0; name && i < JOBQ_ARRAY_LENGTH(prefixes); i++) {
        const size_t n = strlen(prefixes[i]);

        if (strncmp(name, prefixes[i], n) == 0 && name[n])
            return name + n;
    }
    return name;
}
