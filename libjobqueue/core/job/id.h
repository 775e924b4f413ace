/* SPDX-License-Identifier: MIT
 *
 * Generates job ids (monotonic UUIDv7, RFC 9562) and worker ids (host:pid:random).
 *
 * The first six random digits of a worker id are its *instance*. They are the same in all ids of a
 * process, and in those of the processes that a supervisor starts for one pool. The other six count
 * up from a random number.
 */
#ifndef JOBQ_CORE_JOB_ID_H
#define JOBQ_CORE_JOB_ID_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "config/validate.h"

enum { JOBQ__UUID_SIZE = 37, JOBQ__WORKER_ID_SIZE = 65, JOBQ__HOST_SIZE = 37 };

void jobq__id_new_job(char out[JOBQ__UUID_SIZE]);
void jobq__id_new_worker(char out[JOBQ__WORKER_ID_SIZE]);
/* Whether a worker id has this host's name and this process's pid. */
bool jobq__id_is_this_process(const char *id, size_t n);
/* Sets the instance of the worker ids that this process generates from now on. */
void jobq__id_set_instance(uint32_t instance);
/* Whether two worker ids have the same host and instance. */
bool jobq__id_is_same_instance(const char *a, const char *b);
/* Writes a host's name as worker ids have it. Doing so again changes nothing. */
void jobq__id_format_host(const char *name, char out[JOBQ__HOST_SIZE]);
/* Whether the worker with this id is on the host `name`. */
bool jobq__id_has_host(const char *id, const char *name);
/* Whether `text` names the worker or its host, as jobq_filter.worker does. */
bool jobq__id_matches_worker(const char *id, const char *text);
/* Whether `id` is a UUID, and `text` is a short id for it (jobqueue/sys/short_id.h). */
bool jobq__id_is_short_for(const char *text, const char *id);

#endif
