/* SPDX-License-Identifier: MIT
 *
 * Lists the route table of every module. assets.c serves the dashboard and /api/openapi.json.
 */
#include <jobqueue/sys/array.h>

#include "server/api.h"
#include "server/sampler.h"

static const jobq__route *const tables[] = {
    jobq__api_status_routes, jobq__api_queue_routes,  jobq__api_job_routes,
    jobq__api_name_routes,   jobq__api_dead_routes,   jobq__api_schedule_routes,
    jobq__api_flow_routes,   jobq__api_doctor_routes, jobq__overview_routes,
    jobq__prometheus_routes, jobq__api_step_routes,   jobq__api_bulk_routes,
};

const jobq__route *jobq__routes_at(size_t i)
{
    return i < JOBQ_ARRAY_LENGTH(tables) ? tables[i] : NULL;
}
