/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module tells
 * from a job's arguments whether the job is about a different person.
 *
 * With the filter user_id=42, a job with user_id=43 is someone else's. A text search names no
 * argument, so the names are learnt from the matching jobs. If a search for "ada@example.com" finds
 * that value in the argument `email`, then a job with another `email` is someone else's.
 */
#include "api/admin/erase_identity.h"

#include <string.h>

#include "core/job/info.h"
#include "payload/arguments.h"

typedef struct {
    jobq__id_set *names; /* of the arguments in which the search text was found */
    const jobq_filter *filter;
} identity;

static jobq_slice arguments_of(const jobq_info *job)
{
    jobq_slice map;

    map.p = jobq_info_arguments(job, &map.n);
    return map;
}

static int note_name_if_searched(void *context, jobq_slice name, jobq_slice value)
{
    const identity *person = context;

    if (!jobq__slice_equal(value, jobq__slice_text(person->filter->search)) ||
        jobq__id_set_has(person->names, name))
        return 0;
    return jobq__id_set_add(person->names, name);
}

int jobq__identifying_arguments_learn(jobq__id_set *names, const jobq_filter *filter,
                                      const jobq_info *job)
{
    identity person = {names, filter};

    return filter->search ? jobq__arguments_each(arguments_of(job), note_name_if_searched, &person)
                          : 0;
}

static int has_other_value(void *context, jobq_slice name, jobq_slice value)
{
    const identity *person = context;
    const jobq_filter *filter = person->filter;

    if (filter->arg)
        return jobq__slice_equal(name, jobq__slice(filter->arg, strcspn(filter->arg, "="))) &&
               !jobq__slice_equal(value, jobq__slice_text(strchr(filter->arg, '=') + 1));
    return jobq__id_set_has(person->names, name) &&
           !jobq__slice_equal(value, jobq__slice_text(filter->search));
}

bool jobq__job_names_someone_else(jobq__id_set *names, const jobq_filter *filter,
                                  const jobq_info *job)
{
    identity person = {names, filter};

    return jobq__arguments_each(arguments_of(job), has_other_value, &person);
}
