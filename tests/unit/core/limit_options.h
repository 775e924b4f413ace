/* SPDX-License-Identifier: MIT
 *
 * Sets limits from a short description, for the tests of limits.
 */
#ifndef JOBQ_TESTS_CORE_LIMIT_OPTIONS_H
#define JOBQ_TESTS_CORE_LIMIT_OPTIONS_H

#include <jobqueue/jobqueue.h>
#include <stdio.h>
#include <string.h>

#include "harness/harness.h"

/* Calls jobq_queue_limit with options such as "rate=2 per=60", and returns its result. */
static inline int try_limit_jobs(jobq_queue *queue, const char *name, jobq_selector jobs,
                                 const char *options)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_LIMIT, JOBQ_STYLE_SNAKE);
    char option[32], value[32];
    int rc = 0;

    for (int used; rc == 0 && sscanf(options, " %31[^=]=%31s%n", option, value, &used) == 2;
         options += used)
        rc = jobq_conf_set(conf, option, value, strlen(value));
    if (rc == 0)
        rc = jobq_queue_limit(queue, name, strlen(name), jobs, conf);
    jobq_conf_free(conf);
    return rc;
}

static inline int try_limit(jobq_queue *queue, const char *name, const char *group,
                            const char *options)
{
    return try_limit_jobs(queue, name, (jobq_selector){.group = group}, options);
}

#endif
