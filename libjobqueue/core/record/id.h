/* SPDX-License-Identifier: MIT
 *
 * Generates job ids (monotonic UUIDv7, RFC 9562) and worker ids.
 *
 * A worker id is HOST:PID:RANDOM, such as "web-1:4711:a1b2c3000f2e". The first six digits of RANDOM
 * are the *instance*. It is the same in all ids of a process, and of the processes that a
 * supervisor starts for one pool, so that a request to pause or stop can address them together. The
 * other six digits count up from a random number.
 */
#ifndef JOBQ_CORE_RECORD_ID_H
#define JOBQ_CORE_RECORD_ID_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "config/validate.h"
#include "driver/interface/record.h"

enum { JOBQ__UUID_SIZE = 37, JOBQ__WORKER_ID_SIZE = 65, JOBQ__HOST_SIZE = 37 };

void jobq__id_new_job(char out[JOBQ__UUID_SIZE]);
/* The same, but four digits are a hash of the queue's name, which helps a store to find the job. */
void jobq__id_new_in_queue(jobq_slice queue, char out[JOBQ__UUID_SIZE]);
/* Derives a UUID of version 8 from a hash of the parts. */
void jobq__id_derive(const jobq_slice *parts, size_t count, char out[JOBQ__UUID_SIZE]);
/* Derives the id of the job that a request with an idempotency key pushes to `queue`. `source` is
 * the job or schedule that it copies. */
void jobq__id_for_key(jobq_slice queue, jobq_slice source, const char *key,
                      char out[JOBQ__UUID_SIZE]);
void jobq__id_new_worker(char out[JOBQ__WORKER_ID_SIZE]);
/* Whether a worker id has this host's name and this process's pid. */
bool jobq__id_is_this_process(const char *id, size_t n);
/* Sets the instance of the worker ids that this process generates from now on. */
void jobq__id_set_instance(uint32_t instance);
/* Whether two worker ids have the same host and instance. */
bool jobq__id_is_same_instance(const char *a, const char *b);
/* Converts a host's name to the HOST of a worker id, by shortening it and replacing unusual
 * characters. The conversion is idempotent. */
void jobq__id_format_host(const char *name, char out[JOBQ__HOST_SIZE]);
/* Whether the worker with this id is on the host `name`. */
bool jobq__id_has_host(const char *id, const char *name);
/* Whether `text`, as typed by an operator, is the worker's id, an abbreviation of it, or its
 * host. */
bool jobq__id_matches_worker(const char *id, const char *text);
/* Whether `id` is a UUID, and `text` abbreviates it to its first or last characters
 * (jobqueue/sys/short_id.h). */
bool jobq__id_is_short_for(const char *text, const char *id);

#endif
