/* SPDX-License-Identifier: MIT */
#include "core/string_set.h"

#include <stdlib.h>

#include "driver/common/common.h"
#include "util/error.h"

int jobq__string_set_add(jobq__string_set *set, jobq_slice string)
{
    const jobq_slice copy = jobq__arena_slice(&set->arena, string.p, string.n);
    jobq_slice *items = jobq__arena_grow(&set->arena, set->items, set->count, sizeof(*items));

    if (!copy.p || !items)
        return jobq__error_nomem();
    items[set->count++] = copy;
    set->items = items;
    set->is_sorted = false;
    return 0;
}

void jobq__string_set_sort(jobq__string_set *set)
{
    size_t distinct = 1;

    if (set->is_sorted || set->count == 0)
        return;
    qsort(set->items, set->count, sizeof(*set->items), jobq__compare_slices);
    for (size_t i = 1; i < set->count; i++)
        if (!jobq__slice_equal(set->items[i], set->items[distinct - 1]))
            set->items[distinct++] = set->items[i];
    set->count = distinct;
    set->is_sorted = true;
}

bool jobq__string_set_has(jobq__string_set *set, jobq_slice string)
{
    jobq__string_set_sort(set);
    return set->count > 0 &&
           bsearch(&string, set->items, set->count, sizeof(string), jobq__compare_slices);
}

void jobq__string_set_free(jobq__string_set *set)
{
    jobq__arena_free(&set->arena);
    *set = (jobq__string_set){0};
}
