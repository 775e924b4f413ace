/* SPDX-License-Identifier: MIT
 *
 * Compares queue names with those in the store, and suggests the nearest one.
 */
#include "api/admin/unknown_queues.h"

#include <jobqueue/inspect.h>
#include <string.h>

#include "core/queue.h"
#include "util/str.h"

static const char *name_at(void *user_data, size_t i)
{
    const jobq__names *list = user_data;

    return i < list->count ? list->names[i] : NULL;
}

void jobq__queue_warn_unknown(jobq_queue *queue, const char *const *names, size_t count,
                              void (*warn)(void *user_data, const char *message), void *user_data)
{
    jobq__names known = {0};

    if (count == 0 || jobq_queue_names(queue, &known.names, &known.count) < 0)
        return;
    for (size_t i = 0; i < count; i++) {
        bool found = strcmp(names[i], jobq_queue_default(queue)) == 0;
        const char *similar;
        char message[512];

        for (size_t k = 0; k < known.count && !found; k++)
            found = strcmp(names[i], known.names[k]) == 0;
        if (found || jobq__check_queue(names[i], strlen(names[i])) < 0)
            continue;
        similar = jobq__str_nearest(names[i], name_at, &known);
        if (similar)
            jobq__format(message, sizeof(message),
                         "queue \"%s\" was not found in the store; did you mean \"%s\"?", names[i],
                         similar);
        else
            jobq__format(message, sizeof(message),
                         "queue \"%s\" was not found in the store; it is unused or misspelled",
                         names[i]);
        warn(user_data, message);
    }
    jobq_names_free(known.names, known.count);
}
