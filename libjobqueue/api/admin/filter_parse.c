/* SPDX-License-Identifier: MIT
 *
 * Validates a filter, and parses it into a selection.
 */
#include <inttypes.h>
#include <string.h>

#include "api/admin/filter.h"
#include "core/job/id.h"
#include "core/job/info.h"
#include "core/job/retry.h"
#include "payload/arguments.h"
#include "util/error.h"

enum { MAX_SEARCH_BYTES = 256 };

/* "any" gives 0, which selects all reasons. */
static int parse_reason(const char *name, uint8_t *reason_out)
{
    int reason = jobq__reason_parse(name);

    if (!reason && strcmp(name, "any") != 0)
        return jobq__error_invalid(
            "reason",
            "reason must be attempts_exhausted, timed_out, crashed, deadline_passed, expired, "
            "undecodable, unknown_name, unsupported_version, failed_by_handler, not_retryable, "
            "cancelled, released_too_often, undo_failed or any, got \"%.64s\"",
            name);
    *reason_out = (uint8_t)reason;
    return 0;
}

/* "retrying" is not a stored state. It selects all waiting jobs, each of which is then tested. */
static int parse_states(const char *name, unsigned *states_out)
{
    jobq_state state;

    if (strcmp(name, "any") == 0)
        *states_out = JOBQ_ANY_STATE;
    else if (strcmp(name, "waiting") == 0 || strcmp(name, "retrying") == 0)
        *states_out = JOBQ__ANY_WAITING;
    else if (jobq_state_parse(name, &state) == 0)
        *states_out = JOBQ_STATE_BIT(state);
    else
        return jobq__error_invalid("state",
                                   "state must be ready, delayed, blocked, running, done, dead, "
                                   "waiting, retrying or any, got \"%.64s\"",
                                   name);
    return 0;
}

static int check_numbers(const jobq_filter *f)
{
    const char *age_field = f->older_than_ms < 0 ? "older_than" : "newer_than";

    if (f->older_than_ms < 0 || f->newer_than_ms < 0)
        return jobq__error_invalid(age_field, "%s must be 0 or more seconds", age_field);
    if (f->larger_than < 0)
        return jobq__error_invalid(
            "larger_than", "larger_than must be 0 or more bytes, got %" PRId64, f->larger_than);
    return 0;
}

/* An empty string is usually a variable that was not set, and must not select every job. */
static int check_not_empty(const char *field_name, const char *value)
{
    return value && !*value ? jobq__error_invalid(field_name, "%s must not be empty", field_name)
                            : 0;
}

static int check_strings(const jobq_filter *f)
{
    if (f->search && (!*f->search || strlen(f->search) > MAX_SEARCH_BYTES))
        return jobq__error_invalid("search", "search must have 1 to %d bytes, got %zu",
                                   MAX_SEARCH_BYTES, strlen(f->search));
    if (check_not_empty("tag", f->tag) < 0 || check_not_empty("worker", f->worker) < 0)
        return JOBQ_EINVAL;
    if (f->arg && jobq__check_argument_selector(f->arg) < 0)
        return JOBQ_EINVAL;
    if (f->group && jobq__check_group(f->group, strlen(f->group)) < 0)
        return jobq__error_invalid("group", "group must be " JOBQ__GROUP_FORMAT ", got \"%.140s\"",
                                   f->group);
    if (f->queue && jobq__check_queue(f->queue, strlen(f->queue)) < 0)
        return JOBQ_EINVAL;
    return f->name ? jobq__check_name(f->name, strlen(f->name)) : 0;
}

/* Narrows the selection to dead jobs, because only those have a `reason` and a `key`. Cancelled
 * jobs are dead too, but are left out unless the reason is "cancelled" or "any". */
static int restrict_to_dead(jobq__selection *s)
{
    const jobq_filter *f = &s->filter;
    const char *field_name = f->key ? "key" : "reason";

    if (!(s->states & JOBQ__ONLY_DEAD))
        return jobq__error_invalid(field_name, "%s applies only to dead jobs", field_name);
    s->states = JOBQ__ONLY_DEAD;
    s->reason = JOBQ_REASON_ANY_FAILURE;
    return f->reason ? parse_reason(f->reason, &s->reason) : 0;
}

int jobq__selection_parse(const jobq_filter *filter, unsigned default_states, jobq__selection *out)
{
    const jobq_filter *f = &out->filter;

    jobq__error_clear();
    *out = (jobq__selection){.states = default_states};
    if (filter && filter->size != sizeof(*f))
        return jobq__error_set(JOBQ_EINVAL,
                               "filter: size must be sizeof(jobq_filter) = %zu, got %zu",
                               sizeof(*f), filter->size);
    if (filter)
        out->filter = *filter;
    if (check_numbers(f) < 0 || check_strings(f) < 0 ||
        (f->state && parse_states(f->state, &out->states) < 0))
        return JOBQ_EINVAL;
    if (f->reason || f->key || out->states == JOBQ__ONLY_DEAD)
        return restrict_to_dead(out);
    return 0;
}
