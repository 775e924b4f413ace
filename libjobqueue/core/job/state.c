/* SPDX-License-Identifier: MIT
 *
 * The names of the job states. doc/reference/job-states.md describes the transitions.
 */
#include <jobqueue/inspect.h>

#include <string.h>

#include "util/error.h"

static const char *const names[JOBQ_STATES] = {[JOBQ_READY] = "ready",
                                               [JOBQ_DELAYED] = "delayed",
                                               [JOBQ_RESERVED] = "reserved",
                                               [JOBQ_DONE] = "done",
                                               [JOBQ_DEAD] = "dead"};

const char *jobq_state_name(jobq_state state)
{
    return (unsigned)state < JOBQ_STATES ? names[state] : "unknown";
}

int jobq_state_parse(const char *name, jobq_state *state_out)
{
    jobq__error_clear();
    for (int i = 0; name && i < JOBQ_STATES; i++) {
        if (strcmp(names[i], name) == 0) {
            *state_out = (jobq_state)i;
            return 0;
        }
    }
    return jobq__error_set_subject(
        JOBQ_EINVAL, "state", 5,
        "state must be ready, delayed, reserved, done or dead, got \"%.64s\"", name ? name : "");
}
