/* SPDX-License-Identifier: MIT
 *
 * The option table, which drives parsing, validation, help and doc/reference/configuration.md.
 */
#ifndef JOBQ_CONFIG_CONF_TABLE_H
#define JOBQ_CONFIG_CONF_TABLE_H

#include <jobqueue/payload.h>

#include "config/settings.h"

/* Option types. The comments give the C type of the field in jobq__settings. */
typedef enum {
    JOBQ__TYPE_BOOL,      /* bool; int8_t if it also accepts a keyword */
    JOBQ__TYPE_INT,       /* int64_t */
    JOBQ__TYPE_BYTES,     /* int64_t */
    JOBQ__TYPE_MEGABYTES, /* int64_t, MB */
    JOBQ__TYPE_SECONDS,   /* int64_t, milliseconds */
    JOBQ__TYPE_NUMBER,    /* double */
    JOBQ__TYPE_TEXT,      /* char * */
    JOBQ__TYPE_KEYWORD,   /* char *, one of `keywords` */
    JOBQ__TYPE_ENUM,      /* int, index into `keywords` */
    JOBQ__TYPE_BACKOFF,   /* jobq__backoff */
    JOBQ__TYPE_NAMES,     /* jobq__names */
    JOBQ__TYPE_WEIGHTS,   /* jobq__weight_list */
    JOBQ__TYPE_DEADLINE,  /* jobq__deadline_option */
    JOBQ__TYPE_TIME,      /* int64_t, milliseconds since 1970 */
    JOBQ__TYPES
} jobq__type;

typedef struct jobq__option {
    const char *name; /* snake_case */
    jobq__type type;
    int scopes;                /* JOBQ_SCOPE_* */
    int category;              /* JOBQ_OPTION_* */
    size_t offset;             /* into jobq__settings */
    double min, max;           /* in the user's unit; for NAMES, max limits the list's length */
    const char *range;         /* description of the valid values, for help and errors */
    const char *default_value; /* may be NULL; a string's default is shown in help, but not set */
    /* The words that the option accepts, ending with NULL. A BOOL or INT option may have one such
     * word ("auto"), which is stored as -1. */
    const char *const *keywords;
    int (*check)(const char *p, size_t n); /* optional validator; returns 0 or JOBQ_EINVAL */
    const char *description;
} jobq__option;

extern const jobq__option jobq__options[];
extern const size_t jobq__option_count;
extern const struct jobq__type_info {
    const char *name;         /* for help and documentation */
    const char *range_prefix; /* goes between "must be" and the option's range in an error */
    int kinds;                /* has bit 1 << k if PHP or Python may pass the jobq_kind k */
    const char *expected;     /* describes those kinds */
} jobq__type_info[JOBQ__TYPES];
const jobq__option *jobq__conf_find_option(const char *snake);
/* Returns NULL if the option accepts the value's type, or else describes the expected type. */
const char *jobq__option_expects(const jobq__option *o, const jobq_token *value);

/* Parses a value into the option's field of `s`, which is changed only on success. Returns 0,
 * JOBQ_ENOMEM or JOBQ_EINVAL. The caller must set the error message for JOBQ_EINVAL. */
int jobq__option_parse(const jobq__option *o, jobq__settings *s, jobq__arena *strings,
                       const char *p, size_t n);
/* Like jobq__option_parse, but adds one element to an option that is a list. */
int jobq__option_append(const jobq__option *o, jobq__settings *s, jobq__arena *strings,
                        const char *p, size_t n);
/* Copies the option's value. Strings are duplicated in the arena. */
int jobq__option_copy(const jobq__option *o, jobq__settings *to, jobq__arena *strings,
                      const jobq__settings *from);
/* Restores the default value. No arena is needed because defaults contain no strings. */
void jobq__option_restore(const jobq__option *o, jobq__settings *s, const jobq__settings *defaults);

#endif
