/* SPDX-License-Identifier: MIT
 *
 * A set of ids (see id_set.h).
 */
#include "api/admin/id_set.h"

#include <stdlib.h>

#include "driver/common.h"
#include "util/error.h"

static int compare_ids(const void *a, const void *b)
{
    return jobq__slice_compare(*(const jobq_slice *)a, *(const jobq_slice *)b);
}

int jobq__id_set_add(jobq__id_set *set, jobq_slice id)
{
    const jobq_slice copy = jobq__arena_slice(&set->arena, id.p, id.n);
    jobq_slice *ids = jobq__arena_grow(&set->arena, set->ids, set->count, sizeof(*ids));

    if (!copy.p || !ids)
        return jobq__error_nomem();
    ids[set->count++] = copy;
    set->ids = ids;
    set->is_sorted = false;
    return 0;
}

void jobq__id_set_sort(jobq__id_set *set)
{
    size_t distinct = 1;

    if (set->is_sorted || set->count == 0)
        return;
    qsort(set->ids, set->count, sizeof(*set->ids), compare_ids);
    for (size_t i = 1; i < set->count; i++)
        if (!jobq__slice_equal(set->ids[i], set->ids[distinct - 1]))
            set->ids[distinct++] = set->ids[i];
    set->count = distinct;
    set->is_sorted = true;
}

bool jobq__id_set_has(jobq__id_set *set, jobq_slice id)
{
    jobq__id_set_sort(set);
    return set->count > 0 && bsearch(&id, set->ids, set->count, sizeof(id), compare_ids);
}

void jobq__id_set_free(jobq__id_set *set)
{
    jobq__arena_free(&set->arena);
    *set = (jobq__id_set){0};
}
