/* SPDX-License-Identifier: MIT
 *
 * Finds and kills the processes that a job started. They are recognized by a tag: a number in the
 * unused resource limit RLIMIT_LOCKS, which every descendant inherits. subprocess.h explains why.
 */
#include "worker/common/subprocess.h"

#include <dirent.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "util/process.h"
#include "util/rng.h"

enum { KILL_PASSES = 20, KILL_PAUSE_US = 2000 };

/* Tags are far above any limit that an administrator would set, and far below RLIM_INFINITY. */
static const uint64_t min_tag = UINT64_C(1) << 61;

static void set_soft_limit(rlim_t value)
{
    const struct rlimit limit = {.rlim_cur = value, .rlim_max = RLIM_INFINITY};

    setrlimit(RLIMIT_LOCKS, &limit);
}

uint64_t jobq__subprocess_tag(uint64_t previous)
{
    const uint64_t tag =
        previous ? previous + 1 : min_tag + (uint64_t)(jobq__rng_unit() * (double)min_tag);

    set_soft_limit((rlim_t)tag);
    return tag;
}

void jobq__subprocess_untag(void)
{
    set_soft_limit(RLIM_INFINITY);
}

bool jobq__process_is_running(int32_t pid)
{
    const char state = jobq__process_state(pid);

    return state && state != 'Z' && state != 'X';
}

/* Sends the signal (0: none) to every tagged process. Returns whether any was still running. */
static bool signal_tagged(uint64_t first, uint64_t last, int signal_number)
{
    /* The range may come from shared memory that a crashing child has overwritten. */
    const bool valid = first >= min_tag && last < 3 * min_tag && last - first <= UINT32_MAX;
    DIR *proc = valid ? opendir("/proc") : NULL;
    const pid_t self = getpid();
    const struct dirent *entry;
    bool found = false;

    if (!proc)
        return false;
    while ((entry = readdir(proc)) != NULL) {
        const pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        struct rlimit limit;

        if (pid <= 0 || pid == self || prlimit(pid, RLIMIT_LOCKS, NULL, &limit) != 0 ||
            limit.rlim_cur < first || limit.rlim_cur > last)
            continue;
        found |= jobq__process_is_running(pid);
        kill(pid, signal_number);
    }
    closedir(proc);
    return found;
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
