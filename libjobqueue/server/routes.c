/* SPDX-License-Identifier: MIT
 *
 * Lists the route table of every module. assets.c serves the dashboard and /api/openapi.json.
 */
#include "server/request.h"
#include "server/sampler.h"

static const jobq__route *const tables[] = {
    jobq__overview_routes,
    jobq__prometheus_routes,
};

const jobq__route *jobq__routes_at(size_t i)
{
    return i < sizeof(tables) / sizeof(tables[0]) ? tables[i] : NULL;
}
