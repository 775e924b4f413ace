/* SPDX-License-Identifier: MIT
 *
 * Polls with stat(), because inotify misses changes on network mounts and some container volumes.
 */
#include "worker/supervisor/watch.h"

#include <dirent.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "util/alloc.h"
#include "util/os/platform.h"
#include "util/str.h"

typedef struct {
    uint64_t device, inode;
    int64_t size, changed_s, changed_ns;
} file_state; /* all zero if the file is missing */

typedef struct {
    char *path;
    file_state state;
} watched_file;

static size_t file_count(const jobq__watch_list *list)
{
    return list->files.n / sizeof(watched_file);
}

static watched_file *file_at(const jobq__watch_list *list, size_t i)
{
    return (watched_file *)list->files.p + i;
}

/* Returns the file's mode, or 0 if it is missing. */
static mode_t stat_file(const char *path, file_state *out)
{
    struct stat st;

    memset(out, 0, sizeof(*out));
    if (stat(path, &st) != 0)
        return 0;
    *out = (file_state){st.st_dev, st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec};
    return st.st_mode;
}

/* Returns whether the path was added. */
static bool add_entry(jobq__watch_list *list, const char *path, bool may_be_missing)
{
    watched_file added;
    mode_t mode;

    for (size_t i = 0; i < list->ignored_count; i++)
        if (jobq__path_is_within(path, list->ignored[i]))
            return false;
    for (size_t i = 0; i < file_count(list); i++)
        if (strcmp(file_at(list, i)->path, path) == 0)
            return false;
    mode = stat_file(path, &added.state);
    if (mode == 0 && !may_be_missing)
        return false;
    if (mode != 0 && !S_ISREG(mode) && !S_ISDIR(mode))
        return false;
    added.path = jobq__strdup(path);
    if (!added.path)
        return false;
    jobq__buf_add(&list->files, &added, sizeof(added));
    if (list->files.failed)
        jobq__free(added.path);
    return !list->files.failed;
}

/* Adds everything below a directory, and returns whether anything was new. It skips the hidden
 * files and backups of editors, and does not descend into links, which could form a cycle. */
static bool add_contents(jobq__watch_list *list, const char *directory)
{
    DIR *entries = opendir(directory);
    char path[PATH_MAX];
    struct stat st;
    bool has_new = false;

    if (!entries)
        return false;
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        if (entry->d_name[0] == '.' || strchr(entry->d_name, '~'))
            continue;
        jobq__format(path, sizeof(path), "%s/%s", directory, entry->d_name);
        if (!add_entry(list, path, /* may_be_missing */ false))
            continue;
        has_new = true;
        if (lstat(path, &st) == 0 && S_ISDIR(st.st_mode))
            add_contents(list, path);
    }
    closedir(entries);
    return has_new;
}

void jobq__watch_list_add(jobq__watch_list *list, const char *path)
{
    add_entry(list, path, /* may_be_missing */ false);
}

void jobq__watch_list_add_tree(jobq__watch_list *list, const char *path)
{
    if (add_entry(list, path, /* may_be_missing */ true))
        add_contents(list, path);
}

/* Visits all files, so that the next call does not report the same changes. */
const char *jobq__watch_list_poll(jobq__watch_list *list)
{
    const char *changed = NULL;
    file_state current;

    for (size_t i = 0; i < file_count(list); i++) {
        watched_file *file = file_at(list, i);
        const char *path = file->path; /* add_contents may move `file` */
        const bool is_directory = S_ISDIR(stat_file(path, &current));

        if (memcmp(&current, &file->state, sizeof(current)) == 0)
            continue;
        file->state = current;
        /* A directory counts as changed only if it has new files to watch, which are added here. An
         * editor's temporary file therefore causes no restart. */
        if (is_directory && !add_contents(list, path))
            continue;
        if (!changed)
            changed = path;
    }
    return changed;
}

void jobq__watch_list_free(jobq__watch_list *list)
{
    for (size_t i = 0; i < file_count(list); i++)
        jobq__free(file_at(list, i)->path);
    jobq__buf_free(&list->files);
}
