/* SPDX-License-Identifier: MIT
 *
 * malloc wrappers with failure injection for tests.
 */
#include "util/alloc.h"

#include <stdlib.h>
#include <string.h>

static _Thread_local int64_t allocation_count;
static _Thread_local int64_t failure_countdown; /* 1: the next allocation fails; 0: none does */
static _Thread_local int fail_sticky; /* the countdown stays at 1, so all later ones fail */

static int count_and_check_failure(void)
{
    const int is_due = failure_countdown == 1;

    allocation_count++;
    if (failure_countdown > 0 && !(is_due && fail_sticky))
        failure_countdown--;
    return is_due;
}

void *jobq__alloc(size_t n)
{
    return count_and_check_failure() ? NULL : malloc(n ? n : 1);
}

void *jobq__zalloc(size_t n)
{
    return count_and_check_failure() ? NULL : calloc(1, n ? n : 1);
}

void *jobq__realloc(void *p, size_t n)
{
    return count_and_check_failure() ? NULL : realloc(p, n ? n : 1);
}

void *jobq__memdup(const void *p, size_t n)
{
    char *copy = jobq__alloc(n + 1);

    if (!copy)
        return NULL;
    if (n)
        memcpy(copy, p, n);
    copy[n] = '\0';
    return copy;
}

char *jobq__strdup(const char *s)
{
    return jobq__memdup(s, strlen(s));
}

void jobq__free(void *p)
{
    free(p);
}

void jobq__alloc_fail_at(int64_t n, int sticky)
{
    failure_countdown = n;
    fail_sticky = sticky;
}

int64_t jobq__alloc_count(void)
{
    return allocation_count;
}
