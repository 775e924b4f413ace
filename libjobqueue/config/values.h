/* SPDX-License-Identifier: MIT
 *
 * The types, keywords and limits of option values. Other headers include this one and not
 * settings.h, so that a new option recompiles only the files that read options.
 */
#ifndef JOBQ_CONFIG_VALUES_H
#define JOBQ_CONFIG_VALUES_H

#include <jobqueue/conf.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct jobq__settings jobq__settings;

/* Values of options that take a keyword, in the order of their names in conf_table.c. */
enum { JOBQ__RECYCLE_CHILD, JOBQ__RECYCLE_POOL, JOBQ__RECYCLE_COMMAND };
enum {
    JOBQ__FAIL_ON_CRASH_NEVER,
    JOBQ__FAIL_ON_CRASH_CHILD,
    JOBQ__FAIL_ON_CRASH_ANY,
    JOBQ__FAIL_ON_CRASH_ONE_TRY
};
enum { JOBQ__ERRORS_FULL, JOBQ__ERRORS_CLASS };
enum { JOBQ__ASYNC_NONE, JOBQ__ASYNC_BLOCKED, JOBQ__ASYNC_FULL };
enum { JOBQ__MAPS_ARRAY, JOBQ__MAPS_OBJECT };
enum { JOBQ__MISSED_ONCE, JOBQ__MISSED_SKIP, JOBQ__MISSED_ALL };
enum { JOBQ__OVERLAP_ALLOW, JOBQ__OVERLAP_SKIP };
enum { JOBQ__ON_EXPIRE_DEAD, JOBQ__ON_EXPIRE_DROP };
enum { JOBQ__ON_FAILURE_CONTINUE, JOBQ__ON_FAILURE_CANCEL };
enum { JOBQ__UNIQUE_UNTIL_DONE, JOBQ__UNIQUE_UNTIL_STARTED };

/* The maximum of any duration: ten years, including three leap days. */
#define JOBQ__TEN_YEARS_S 315619200
#define JOBQ__TEN_YEARS_MS ((int64_t)JOBQ__TEN_YEARS_S * 1000)

enum { JOBQ__PRELOAD_AUTO = -1 };
enum { JOBQ__BACKOFF_MAX = 16 }; /* delays in a list */

/* Retry delays: either a list, or a base that doubles after each failure up to a cap. */
typedef struct {
    uint8_t count; /* length of list_ms; 0 if exponential */
    bool exponential;
    int64_t list_ms[JOBQ__BACKOFF_MAX]; /* list_ms[0] = base, list_ms[1] = cap when exponential */
} jobq__backoff;

/* A deadline, either absolute or relative to the job's push or manual retry. */
typedef struct {
    bool set, relative;
    int64_t ms; /* a duration if `relative`, and otherwise a Unix time */
} jobq__deadline_option;

/* A list of names; owned by the conf. */
typedef struct {
    char **names;
    size_t count;
} jobq__names;

enum { JOBQ__TAGS_MAX = 16, JOBQ__TAG_MAX_BYTES = 128 };

enum {
    JOBQ__WEIGHTS_MAX = 64, /* the longest list */
    JOBQ__WEIGHT_MAX = 1000 /* the highest value */
};

/* The weights of a worker's queues, in the order of the queues. */
typedef struct {
    uint16_t count, values[JOBQ__WEIGHTS_MAX];
} jobq__weight_list;

/* Values of on_duplicate. The first two must match the drivers' JOBQ_DUPLICATE_* values. */
enum { JOBQ__ON_DUPLICATE_KEEP, JOBQ__ON_DUPLICATE_REPLACE, JOBQ__ON_DUPLICATE_ERROR };

#endif
