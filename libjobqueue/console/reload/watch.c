/* SPDX-License-Identifier: MIT
 *
 * Watches files for `work --reload`. It polls with stat(), because inotify misses changes on
 * network mounts and some container volumes.
 */
#include <string.h>
#include <sys/stat.h>

#include "console/reload/reload.h"
#include "util/alloc.h"
#include "util/platform.h"

enum { MAX_FILES = 65536 }; /* a power of two, because the list grows by doubling */

typedef struct {
    uint64_t device, inode;
    int64_t size, changed_s, changed_ns;
} file_state; /* all zero if the file is missing */

struct jobq__watched_file {
    char *path;
    file_state state;
};

static bool stat_file(const char *path, file_state *out)
{
    struct stat st;

    memset(out, 0, sizeof(*out));
    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode))
        return false;
    *out = (file_state){st.st_dev, st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec};
    return true;
}

static bool is_known(const jobq__watch_list *files, const char *path, size_t n)
{
    for (size_t i = 0; i < files->count; i++)
        if (strncmp(files->list[i].path, path, n) == 0 && files->list[i].path[n] == '\0')
            return true;
    return false;
}

static bool grow_list(jobq__watch_list *files)
{
    const size_t capacity = files->capacity ? files->capacity * 2 : 64;
    jobq__watched_file *grown;

    if (files->count < files->capacity)
        return true;
    grown = capacity > MAX_FILES ? NULL : jobq__realloc(files->list, capacity * sizeof(*grown));
    if (!grown)
        return false;
    files->list = grown;
    files->capacity = capacity;
    return true;
}

void jobq__watch_list_add(jobq__watch_list *files, const char *path, size_t n)
{
    jobq__watched_file file = {.path = NULL};

    if (is_known(files, path, n) || !grow_list(files))
        return;
    file.path = jobq__memdup(path, n);
    if (file.path && stat_file(file.path, &file.state))
        files->list[files->count++] = file;
    else
        jobq__free(file.path);
}

size_t jobq__watch_list_poll(jobq__watch_list *files, const char **path_out)
{
    size_t changed = 0;
    file_state now;

    for (size_t i = 0; i < files->count; i++) {
        stat_file(files->list[i].path, &now);
        if (memcmp(&now, &files->list[i].state, sizeof(now)) == 0)
            continue;
        files->list[i].state = now;
        if (changed++ == 0)
            *path_out = files->list[i].path;
    }
    return changed;
}

void jobq__watch_list_free(jobq__watch_list *files)
{
    for (size_t i = 0; i < files->count; i++)
        jobq__free(files->list[i].path);
    jobq__free(files->list);
    *files = (jobq__watch_list){.list = NULL};
}
