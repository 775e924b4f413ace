/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module
 * deletes their "failure hooks". A hook is an internal job that runs a dead job's `failed`
 * callback. It must be erased too, because it contains the dead job's error message.
 */
#ifndef JOBQ_API_ADMIN_ERASE_HOOKS_H
#define JOBQ_API_ADMIN_ERASE_HOOKS_H

#include "api/admin/erasure.h"

/* Deletes the waiting hooks. With `includes_running`, it also reports those that cannot be deleted
 * because they are running. Returns 0 or an error code. */
int jobq__erasure_delete_hooks(jobq__erasure *erasure, bool includes_running);

#endif
