/* SPDX-License-Identifier: MIT
 *
 * Watches files for `work --reload`. It polls with stat(), because inotify misses changes on
 * network mounts and some container volumes.
 */
#include "worker/pools/watch.h"

#include <string.h>
#include <sys/stat.h>

#include "util/alloc.h"
#include "util/platform.h"

typedef struct {
    uint64_t device, inode;
    int64_t size, changed_s, changed_ns;
} file_state; /* all zero if the file is missing */

typedef struct {
    char *path;
    file_state state;
} watched_file;

static watched_file *file_at(const jobq__watch_list *list, size_t i)
{
    return i < list->files.n / sizeof(watched_file) ? (watched_file *)list->files.p + i : NULL;
}

static bool stat_file(const char *path, file_state *out)
{
    struct stat st;

    memset(out, 0, sizeof(*out));
    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode))
        return false;
    *out = (file_state){st.st_dev, st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec};
    return true;
}

void jobq__watch_list_add(jobq__watch_list *list, const char *path)
{
    watched_file added, *file;

    for (size_t i = 0; (file = file_at(list, i)) != NULL; i++)
        if (strcmp(file->path, path) == 0)
            return;
    if (!stat_file(path, &added.state) || !(added.path = jobq__strdup(path)))
        return;
    jobq__buf_add(&list->files, &added, sizeof(added));
    if (list->files.failed)
        jobq__free(added.path);
}

const char *jobq__watch_list_poll(jobq__watch_list *list)
{
    const char *changed = NULL;
    watched_file *file;
    file_state now;

    for (size_t i = 0; (file = file_at(list, i)) != NULL; i++) {
        stat_file(file->path, &now);
        if (!changed && memcmp(&now, &file->state, sizeof(now)) != 0)
            changed = file->path;
        file->state = now;
    }
    return changed;
}

void jobq__watch_list_free(jobq__watch_list *list)
{
    watched_file *file;

    for (size_t i = 0; (file = file_at(list, i)) != NULL; i++)
        jobq__free(file->path);
    jobq__buf_free(&list->files);
}
