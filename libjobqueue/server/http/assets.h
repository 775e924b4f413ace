/* SPDX-License-Identifier: MIT
 *
 * The static files: the dashboard and the OpenAPI description.
 */
#ifndef JOBQ_SERVER_HTTP_ASSETS_H
#define JOBQ_SERVER_HTTP_ASSETS_H

#include <stdio.h>

#include "server/server.h"

/* Writes the file for a URL path and returns its content type, or NULL if there is no such file. */
const char *jobq__assets_write(const jobq__server *server, const char *path, FILE *out);

#endif
