/* SPDX-License-Identifier: MIT
 *
 * Sets of named options. doc/reference/configuration.md lists the type, range, default and scope of
 * each option.
 */
#ifndef JOBQUEUE_CONF_H
#define JOBQUEUE_CONF_H

#include <jobqueue/error.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_conf jobq_conf;

/* Where an option can be used. Each jobq_conf has exactly one scope. */
enum {
    JOBQ_SCOPE_CONNECTION = 1, /* DSN query string, Queue constructor */
    JOBQ_SCOPE_WORKER = 2,     /* Worker constructor, run(), `work` command */
    JOBQ_SCOPE_HANDLER = 4,    /* handle() */
    JOBQ_SCOPE_PUSH = 8,       /* push() */
    JOBQ_SCOPE_LIMIT = 16,     /* limit() */
    JOBQ_SCOPE_SCHEDULE = 32,  /* schedule() */
    JOBQ_SCOPE_FLOW = 64       /* chain(), batch(), graph() */
};

/* The naming convention in which option names are accepted and shown in errors. */
enum {
    JOBQ_STYLE_SNAKE = 0, /* max_time   C, DSN, Python */
    JOBQ_STYLE_CAMEL = 1, /* maxTime    PHP */
    JOBQ_STYLE_KEBAB = 2  /* --max-time command line */
};

/* Creates an empty option set for a JOBQ_SCOPE_* and a JOBQ_STYLE_*. Free it with jobq_conf_free.
 * Returns NULL if out of memory. An option set is not thread-safe. @since 0.1 */
JOBQ_API jobq_conf *jobq_conf_new(int scope, int style);
JOBQ_API void jobq_conf_free(jobq_conf *conf);
/* Restores the defaults of all options. The scope and the style are kept. */
JOBQ_API void jobq_conf_reset(jobq_conf *conf);

/* These functions set the option `name`. A string value of `n` bytes is copied. Durations are in
 * seconds. Numbers are parsed strictly: whitespace, trailing characters and NaN are errors.
 *
 * They return 0, JOBQ_ECONF if the option is unknown or belongs to another scope, JOBQ_EINVAL if
 * the value is invalid, or JOBQ_ENOMEM. */
JOBQ_API int jobq_conf_set(jobq_conf *conf, const char *name, const char *value, size_t n);
JOBQ_API int jobq_conf_set_int(jobq_conf *conf, const char *name, int64_t value);
JOBQ_API int jobq_conf_set_double(jobq_conf *conf, const char *name, double value);
JOBQ_API int jobq_conf_set_bool(jobq_conf *conf, const char *name, bool value);
/* Appends one element to a list option such as backoff or tags. Fails like
 * jobq_conf_set. */
JOBQ_API int jobq_conf_add(jobq_conf *conf, const char *name, const char *value, size_t n);

JOBQ_END_DECLS
#endif
