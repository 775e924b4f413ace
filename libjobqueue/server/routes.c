/* SPDX-License-Identifier: MIT
 *
 * Lists the route table of every module. assets.c serves the dashboard and /api/openapi.json.
 */
#include "server/request.h"

static const jobq__route *const tables[] = {
    NULL,
};

const jobq__route *jobq__routes_at(size_t i)
{
    return i < sizeof(tables) / sizeof(tables[0]) ? tables[i] : NULL;
}
