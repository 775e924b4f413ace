/* SPDX-License-Identifier: MIT
 *
 * Derives a job's unique key, group and tags from its declaration and its arguments, so that they
 * are the same in every language (rule A13).
 */
#ifndef JOBQUEUE_SYS_DERIVE_H
#define JOBQUEUE_SYS_DERIVE_H

#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

/* What #[AsJob] or @task says about these options. Leave out what it does not declare. */
typedef struct {
    const char *unique;      /* a parameter: "page" gives the key "JOB_NAME:3" */
    bool is_unique_by_all;   /* without `unique`: the key is "JOB_NAME:DIGEST" of all arguments */
    const char *group;       /* a parameter: "shop" gives the group "shop:42" */
    const char *const *tags; /* templates: "user:{user}" gives the tag "user:7" */
    size_t tag_count;
    bool allows_omitted; /* an argument that the payload lacks is null, instead of an error */
} jobq_declaration;

/* A message's options. The strings are valid until it changes, and NULL if an option is unset. */
typedef struct {
    const char *unique, *group;
    const char *const *tags;
    size_t tag_count;
} jobq_derived;

/* Sets the declared options that the message does not have yet. Call it last: it reads the name,
 * the option `sensitive`, and the map of arguments that was written to jobq_message_payload.
 * `derived_out` may be NULL.
 *
 * Returns 0, JOBQ_EINVAL if an option cannot be derived from its argument, the writer's error, or
 * JOBQ_ENOMEM. @since 0.2 */
JOBQ_API int jobq_message_derive(jobq_message *message, const jobq_declaration *declaration,
                                 jobq_derived *derived_out);

JOBQ_END_DECLS
#endif
