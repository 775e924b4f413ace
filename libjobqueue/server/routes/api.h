/* SPDX-License-Identifier: MIT
 *
 * What the handlers share.
 */
#ifndef JOBQ_SERVER_ROUTES_API_H
#define JOBQ_SERVER_ROUTES_API_H

#include <jobqueue/filter.h>

#include "server/cache/snapshot.h"
#include "server/request.h"

extern const jobq__route jobq__api_action_routes[], jobq__api_dead_routes[],
    jobq__api_doctor_routes[], jobq__api_flow_routes[], jobq__api_job_routes[],
    jobq__api_name_routes[], jobq__api_queue_routes[], jobq__api_rerun_routes[],
    jobq__api_schedule_routes[], jobq__api_status_routes[], jobq__api_step_routes[],
    jobq__overview_routes[], jobq__prometheus_routes[];

/* The parameters with which an action on one job says what its client saw (rule F16). */
#define JOBQ__API_EXPECTATION "expected_state, fence"

enum {
    JOBQ__API_BUDGET_MS = 100,  /* no further page of jobs is loaded after this time */
    JOBQ__API_MAX_ITEMS = 200,  /* in any list of a reply */
    JOBQ__API_MAX_MESSAGE = 300 /* bytes of an error message in a list */
};

/* Returns the time, on a monotonic clock, at which work that starts now must stop. */
int64_t jobq__api_deadline(void);
bool jobq__api_is_past(int64_t deadline_ms);

/* Returns the page size: the parameter `limit`, or its default. If the parameter is invalid,
 * records a 400 reply and returns a negative value. */
int jobq__api_limit(jobq__request *request);
/* Records a 400 reply for a malformed parameter `after`, and returns a negative value. */
int jobq__api_fail_bad_cursor(jobq__request *request);
/* Returns `rc` if it is an error. Otherwise writes the reply {"ok": true} and returns 0. */
int jobq__api_reply_ok(jobq__request *request, int rc);
/* Applies an action to the job or flow whose id is in the path, and writes the reply. */
int jobq__api_apply_to_id(jobq__request *request, jobq_action_kind kind);
/* The same for a job only. `edit` may be NULL. */
int jobq__api_apply_to_job(jobq__request *request, jobq_action_kind kind,
                           const struct jobq_edit *edit);

/* Returns the JSON fields that hide_payloads hides, separated by spaces, or NULL if it is off. */
const char *jobq__api_hidden_fields(const jobq__server *server);
/* With that option, fails the request if `arg` is set, because the result would confirm a guess. */
int jobq__api_check_arg(jobq__request *request, const char *arg);

/* Writes the fields from which the dashboard estimates when a queue will be empty. */
void jobq__api_write_pace(jobq__json *json, jobq__pace pace);

/* Returns the length of `message` (may be NULL) after cutting it to JOBQ__API_MAX_MESSAGE bytes at
 * a character boundary. */
size_t jobq__api_message_length(const char *message);

/* Writes whether the dashboard can offer to rerun the job and to edit its arguments. */
void jobq__api_write_rerun_fields(jobq__request *request, const jobq_info *job);

#endif
