/* SPDX-License-Identifier: MIT
 *
 * Finds and kills the processes that a job started. They are recognized by a tag: a number in the
 * unused resource limit RLIMIT_LOCKS, which every descendant inherits. subprocess.h explains why.
 */
#include "worker/common/subprocess.h"

#include <signal.h>
#include <unistd.h>

#include "util/platform.h"
#include "util/process.h"
#include "util/rng.h"

enum { KILL_PASSES = 20, KILL_PAUSE_US = 2000 };

/* Tags are far above any limit that an administrator would set, and far below RLIM_INFINITY. */
static const uint64_t min_tag = UINT64_C(1) << 61;

uint64_t jobq__subprocess_tag(uint64_t previous)
{
    const uint64_t tag =
        previous ? previous + 1 : min_tag + (uint64_t)(jobq__rng_unit() * (double)min_tag);

    jobq__os_tag_set(tag);
    return tag;
}

void jobq__subprocess_untag(void)
{
    jobq__os_tag_set(0);
}

bool jobq__process_is_running(int32_t pid)
{
    const char state = jobq__process_state(pid);

    return state && state != 'Z' && state != 'X';
}

typedef struct {
    uint64_t first, last;
    int signal_number;
    pid_t self;
    bool found;
} tag_scan;

static int signal_if_tagged(void *user_data, int pid)
{
    tag_scan *scan = user_data;
    const uint64_t tag = pid == scan->self ? 0 : jobq__os_tag_get(pid);

    if (tag >= scan->first && tag <= scan->last) {
        scan->found |= jobq__process_is_running(pid);
        kill(pid, scan->signal_number);
    }
    return 0;
}

/* Sends the signal (0: none) to every tagged process. Returns whether any was still running. */
static bool signal_tagged(uint64_t first, uint64_t last, int signal_number)
{
    /* The range may come from shared memory that a crashing child has overwritten. */
    const bool valid = first >= min_tag && last < 3 * min_tag && last - first <= UINT32_MAX;
    tag_scan scan = {first, last, signal_number, getpid(), false};

    if (valid)
        jobq__process_each_pid(signal_if_tagged, &scan);
    return scan.found;
}

bool jobq__subprocess_exists(uint64_t first, uint64_t last)
{
    return signal_tagged(first, last, 0);
}

/* Repeats the scan because a process can fork while it is under way. */
void jobq__subprocess_kill(uint64_t first, uint64_t last)
{
    for (int pass = 0; pass < KILL_PASSES && signal_tagged(first, last, SIGKILL); pass++)
        usleep(KILL_PAUSE_US);
}
