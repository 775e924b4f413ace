/* SPDX-License-Identifier: MIT
 *
 * Internals of jobq_message, a job to be pushed.
 */
#ifndef JOBQ_CORE_PUSH_MESSAGE_H
#define JOBQ_CORE_PUSH_MESSAGE_H

#include "core/queue.h"
#include "core/record/tags.h"
#include "payload/header.h"
#include "util/clock.h"
#include "util/error.h"

struct jobq_message {
    /* Set by the application, as are the payload, context and guard below. */
    jobq__buf name;
    jobq_conf *options;

    /* The payload is either built with `writer`, or given already encoded as `body`. */
    jobq_writer *writer; /* created on first use */
    bool has_body;       /* `body` is set, and `writer` is ignored */
    int format;          /* JOBQ_FORMAT_* of `body` */
    jobq__buf body;

    jobq__pair *context; /* points into context_arena */
    size_t context_count, context_bytes;
    jobq__arena context_arena;

    bool has_guard;
    jobq_statement guard; /* points into guard_arena */
    jobq__arena guard_arena;

    /* Set only while a flow encodes the message as one of its jobs. */
    jobq__flow_link flow;
    jobq__inherited_tags inherited; /* the tags that it gets besides its own */

    /* Memory that the library fills during a push. */
    jobq__buf normalized_body; /* from jobq__arguments_normalize */
    jobq__buf derived_text;    /* for jobq_message_derive */
    jobq__buf header;
    /* The whole encoded push, if its check for duplicates must wait until the application's
     * transaction has committed (api/client/push.c). */
    jobq__buf deferred;
    jobq_batch scratch; /* owns the unique key that a schedule gives its job */

    /* The result of the last push. */
    char id[JOBQ_ID_SIZE];
    int result; /* see jobq_message_result */
    struct jobq_error error;
};

/* Whether this process has tried to push a job or a flow. A worker learns from it that loading the
 * application again in each child would repeat those pushes (worker/master/preflight.c). */
extern _Atomic bool jobq__has_pushed;

/* Writes the comma-separated list of the message's tags, and returns it. */
jobq_slice jobq__message_tags(const jobq_message *m, char out[JOBQ__TAG_LIST_SIZE]);
/* Validates and encodes the message. `item` borrows from it. */
int jobq__message_prepare(jobq_message *m, const char *default_queue, int64_t max_payload,
                          jobq_push *item);

#endif
