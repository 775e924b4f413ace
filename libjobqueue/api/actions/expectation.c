/* SPDX-License-Identifier: MIT */
#include "api/actions/expectation.h"

#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "api/inspect/filter.h"
#include "api/steps/inspect.h"
#include "util/error.h"

/* ---- the state and the fence ----------------------------------------------------------------- */

static bool is_cancelled(const jobq_record *job)
{
    return job->state == JOBQ_DEAD && job->reason == JOBQ_REASON_CANCELLED;
}

/* Returns the JOBQ_STATE_BIT of each state that the name stands for, or 0 if it is unknown. */
static unsigned parse_states(const char *name)
{
    jobq_state state;

    if (strcmp(name, "waiting") == 0)
        return JOBQ__ANY_WAITING;
    if (strcmp(name, "cancelled") == 0)
        return JOBQ__ONLY_DEAD;
    return jobq_state_parse(name, &state) == 0 ? JOBQ_STATE_BIT(state) : 0;
}

/* "dead" and "cancelled" differ, because a dead job that someone retries and then cancels before it
 * runs keeps its fence. */
static bool is_in_state(const jobq_record *job, const char *name)
{
    return (parse_states(name) & JOBQ_STATE_BIT(job->state)) &&
           is_cancelled(job) == (strcmp(name, "cancelled") == 0);
}

static const char *describe_new_state(const jobq_record *job)
{
    static const char *const texts[] = {
        [JOBQ_READY] = "it has changed meanwhile, and is now ready",
        [JOBQ_DELAYED] = "it has changed meanwhile, and is now delayed",
        [JOBQ_BLOCKED] = "it has changed meanwhile, and is now blocked",
        [JOBQ_RESERVED] = "it has changed meanwhile, and is now running",
        [JOBQ_DONE] = "it has changed meanwhile, and is now done",
        [JOBQ_DEAD] = "it has changed meanwhile, and is now dead"};

    return is_cancelled(job) ? "it was cancelled meanwhile" : texts[job->state];
}

/* ---- the intent ------------------------------------------------------------------------------ */

static bool suits_undo_state(jobq_intent intent, jobq_undo_state state)
{
    switch (intent) {
    case JOBQ_INTENT_CONTINUE:
        return state == JOBQ_UNDO_STATE_NONE || state == JOBQ_UNDO_STATE_PENDING;
    case JOBQ_INTENT_CONTINUE_UNDOING:
        return state == JOBQ_UNDO_STATE_FAILED || state == JOBQ_UNDO_STATE_UNDOING;
    case JOBQ_INTENT_BEGIN_AGAIN:
        return state == JOBQ_UNDO_STATE_UNDONE;
    default: /* JOBQ_INTENT_UNDO */
        return state != JOBQ_UNDO_STATE_NONE && state != JOBQ_UNDO_STATE_UNDONE;
    }
}

static const char *compare_undos(const jobq_expectation *expected, const jobq_record *job,
                                 const jobq__undos *undos)
{
    static const char *const texts[] = {[JOBQ_UNDO_STATE_NONE] = "it has nothing to undo",
                                        [JOBQ_UNDO_STATE_PENDING] = "its undos have not begun",
                                        [JOBQ_UNDO_STATE_UNDOING] = "it is being undone",
                                        [JOBQ_UNDO_STATE_UNDONE] =
                                            "it has been undone, and can only begin again",
                                        [JOBQ_UNDO_STATE_FAILED] = "one of its undos has failed"};
    const jobq_undo_state state = jobq__undo_state_of(job, undos);

    /* The steps after the commit may have undos too, but those are not what the caller saw. */
    if (expected->intent == JOBQ_INTENT_UNDO && undos->commit_position >= expected->final_steps)
        return "it has passed a point of no return meanwhile, so its earlier steps can no longer "
               "be undone";
    return suits_undo_state(expected->intent, state) ? NULL : texts[state];
}

/* ---- the whole expectation ------------------------------------------------------------------- */

int jobq__expectation_check(const jobq_action *action, bool is_one_job)
{
    const jobq_expectation *expected = &action->expected;
    const jobq_action_kind kind_of_intent =
        expected->intent == JOBQ_INTENT_UNDO ? JOBQ_ACTION_CANCEL : JOBQ_ACTION_RETRY;

    if (!is_one_job && (expected->state || expected->has_fence || expected->intent))
        return jobq__error_set(JOBQ_EINVAL, "an expectation needs the id of one job");
    if (expected->state && !parse_states(expected->state))
        return jobq__error_invalid("state",
                                   "the expected state must be the name of a state, waiting or "
                                   "cancelled, got \"%.64s\"",
                                   expected->state);
    if (expected->intent && action->kind != kind_of_intent)
        return jobq__error_invalid("intent", "the intent undo needs a cancellation, and any other "
                                             "intent needs a retry");
    return 0;
}

int jobq__expectation_compare(jobq__store *store, const jobq_expectation *expected,
                              const jobq_record *job, const char **difference_out)
{
    const char *difference = NULL;

    /* The undos come first, because they explain the most. */
    if (expected->intent) {
        jobq_batch attachments = {0};
        jobq__undos undos;
        const int rc = jobq__undos_read(store, job, &attachments, &undos);

        if (rc == 0 && job->state != JOBQ_DONE)
            difference = compare_undos(expected, job, &undos);
        jobq__batch_free(&attachments);
        if (rc < 0)
            return rc;
    }
    if (!difference && expected->state && !is_in_state(job, expected->state))
        difference = describe_new_state(job);
    if (!difference && expected->has_fence && job->fence != expected->fence)
        difference = "it has run again meanwhile";
    *difference_out = difference;
    return 0;
}
