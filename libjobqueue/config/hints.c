/* SPDX-License-Identifier: MIT */
#include "config/hints.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "config/settings.h"
#include "util/str.h"

/* Each text leads up to the option to use. */
static const struct {
    const char *name, *text, *option;
} hints[] = {
    {"debounce", "give the push a unique key, a delay and the value \"replace\" for",
     "on_duplicate"},
    {"queues", "pass a worker's queues to run(), and choose the queue of a job with", "queue"},
    {"retries", "count the first attempt too, and use", "tries"},
};

bool jobq__conf_hint(const jobq_conf *conf, const char *name, char out[JOBQ__OPTION_HINT_SIZE])
{
    char option[JOBQ__OPTION_NAME_SIZE];

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(hints); i++) {
        if (strcmp(name, hints[i].name) != 0)
            continue;
        jobq__format(out, JOBQ__OPTION_HINT_SIZE, "%s %s", hints[i].text,
                     jobq__conf_format_name(conf, hints[i].option, option, sizeof(option)));
        return true;
    }
    return false;
}
