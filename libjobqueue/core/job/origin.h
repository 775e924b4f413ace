/* SPDX-License-Identifier: MIT
 *
 * A job's origin is the job from which a framework has derived it outside any flow, such as the
 * previous job of a Laravel chain. The adapter stores its id in the context entry "$origin".
 */
#ifndef JOBQ_CORE_JOB_ORIGIN_H
#define JOBQ_CORE_JOB_ORIGIN_H

#include "driver/common.h"
#include "payload/header.h"

/* Returns that entry, or NULL. */
static inline const jobq__pair *jobq__origin_find(const jobq__header *header)
{
    for (size_t i = 0; i < header->context_count; i++)
        if (jobq__slice_equal(header->context[i].key, jobq__slice_text("$origin")))
            return &header->context[i];
    return NULL;
}

#endif
