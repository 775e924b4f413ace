/* SPDX-License-Identifier: MIT */
#include "config/hints.h"

#include <jobqueue/sys/array.h>
#include <string.h>

static const jobq__option_hint hints[] = {
    {"debounce", "give the push a unique key, a delay and the value \"replace\" for",
     "on_duplicate"},
    {"queues", "pass a worker's queues to run(), and choose the queue of a job with", "queue"},
    {"retries", "count the first attempt too, and use", "tries"},
};

const jobq__option_hint *jobq__option_hint_find(const char *name)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(hints); i++)
        if (strcmp(name, hints[i].name) == 0)
            return &hints[i];
    return NULL;
}
