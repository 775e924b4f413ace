/* SPDX-License-Identifier: MIT
 *
 * Internals of jobq_message, a job to be pushed.
 */
#ifndef JOBQ_CORE_CLIENT_MESSAGE_H
#define JOBQ_CORE_CLIENT_MESSAGE_H

#include "core/job/tags.h"
#include "core/queue.h"
#include "payload/header.h"
#include "util/clock.h"
#include "util/error.h"

struct jobq_message {
    jobq__buf name, body;
    jobq__buf header; /* the encoded options */
    /* The whole encoded push, if its check for duplicates must wait until the application's
     * transaction has committed (api/client/push.c). */
    jobq__buf deferred;
    jobq_writer *writer; /* builds the payload; created on first use */
    bool has_body;       /* the payload is in `body`, already encoded, and `writer` is ignored */
    int format;          /* JOBQ_FORMAT_* of `body` */
    jobq_conf *options;  /* the push options */
    jobq__arena context_arena; /* owns the context */
    jobq__pair *context;       /* strings, such as trace ids, that are stored with the job */
    size_t context_count, context_bytes;
    /* These two are set only while a flow (a chain, batch or graph) encodes the message. */
    jobq__flow_link flow;
    jobq__inherited_tags inherited;
    bool has_guard;
    jobq_statement guard; /* a Lua condition for the push; points into guard_arena */
    jobq__arena guard_arena;
    jobq_batch scratch; /* owns the unique key that a schedule gives its job */
    /* The result of the last push. */
    char id[JOBQ_ID_SIZE];
    int result; /* see jobq_message_result */
    struct jobq_error error;
};

/* Whether this process has tried to push a job or a flow. */
extern _Atomic bool jobq__has_pushed;

/* Writes the comma-separated list of the message's tags, and returns it. */
jobq_slice jobq__message_tags(const jobq_message *m, char out[JOBQ__TAG_LIST_SIZE]);
/* Validates and encodes the message. `item` borrows from it. `queue` is the default queue. */
int jobq__message_prepare(jobq_message *m, const char *queue, int64_t max_payload, jobq_push *item);

#endif
