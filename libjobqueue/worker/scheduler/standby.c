/* SPDX-License-Identifier: MIT
 *
 * A recycled child's replacement starts before it exits, so for a while there are more than
 * pool_size children. The surplus is put on standby, and receives no jobs.
 */
#include "worker/scheduler/standby.h"

/* The order in which children are chosen to stay active. An old child (RECYCLE_DUE) thus keeps
 * working until it exits, while its replacement waits. */
enum { BUSY, RECYCLE_DUE, OTHER };

static int standby_group(const jobq__child_state *child)
{
    if (child->assigned.count > 0)
        return BUSY;
    return atomic_load(&child->slot->recycle_due) ? RECYCLE_DUE : OTHER;
}

void jobq__standby_choose(jobq__child_state *children, size_t child_count, size_t pool_size)
{
    size_t remaining = pool_size;

    for (int group = BUSY; group <= OTHER; group++)
        for (size_t i = 0; i < child_count; i++) {
            jobq__child_state *child = &children[i];

            if (!child->accepts_jobs || standby_group(child) != group)
                continue;
            child->standby = remaining == 0;
            child->accepts_jobs = !child->standby;
            if (remaining > 0)
                remaining--;
        }
}
