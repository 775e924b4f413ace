/* SPDX-License-Identifier: MIT
 *
 * Records the command line, environment, directory and descriptors with which this process was
 * started, so that a worker can execute the same command again for a restart or a new child.
 *
 * On Linux, /proc has the original environment even if the application has changed variables before
 * then.
 */
#include "util/os/launch.h"

#include <fcntl.h>
#include <jobqueue/sys/worker.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/os/fd.h"
#include "util/os/platform.h"
#include "util/os/process.h"

#if JOBQ__LINUX
#include <sys/auxv.h>
#endif

/* Strings that are each followed by a NUL. The unused pages of `text` occupy no memory. */
typedef struct {
    bool known; /* the list was recorded completely */
    size_t size;
    char text[1024 * 1024];
} string_list;

static string_list arguments, environment;
/* An unknown path is empty, except that `directory` is then ".". */
static char program[PATH_MAX];     /* Linux: the path that was passed to exec, possibly a script */
static char interpreter[PATH_MAX]; /* other systems: a replacement for argv[0], set by Python */
static char directory[PATH_MAX];   /* the working directory, with symbolic links resolved */
static char pwd[PATH_MAX];         /* the same directory as $PWD names it */
static pid_t pid;
static jobq__fd_identity inherited[JOBQ__LAUNCH_FD_LIMIT];

/* ---- recording ------------------------------------------------------------------------------- */

static void copy_list(string_list *list, char *const *strings)
{
    const char *next = strings ? strings[0] : NULL;

    for (size_t i = 0; strings && strings[i]; i++) {
        /* To prepare for setting a process title, PHP replaces the pointers in argv with an empty
         * string. The original text is still in memory at `next`, behind the previous argument. */
        const bool is_blanked_argument = list == &arguments && strings[i][0] == '\0';
        const char *string = is_blanked_argument ? next : strings[i];
        const size_t n = strlen(string) + 1;

        if (n >= sizeof(list->text) - list->size)
            return;
        memcpy(list->text + list->size, string, n);
        list->size += n;
        next = string + n;
    }
    list->known = true;
}

#if JOBQ__LINUX
static bool read_list(string_list *list, const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t n = fd < 0 ? -1 : read(fd, list->text, sizeof(list->text));

    if (fd >= 0)
        close(fd);
    list->known = n >= 0 && (size_t)n < sizeof(list->text);
    list->size = list->known ? (size_t)n : 0;
    return list->known;
}

__attribute__((constructor)) static void record_command(void)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
    const char *path = (const char *)getauxval(AT_EXECFN);

    read_list(&arguments, "/proc/self/cmdline");
    if (!read_list(&environment, "/proc/self/environ"))
        copy_list(&environment, environ);
    if (path && strncmp(path, "/dev/fd/", strlen("/dev/fd/")) != 0) /* not from fexecve */
        snprintf(program, sizeof(program), "%s", path);
}
#elif defined(__APPLE__) || defined(__FreeBSD__) || defined(__GLIBC__)
/* These systems pass the program's arguments to constructors. */
__attribute__((constructor)) static void record_command(int argc, char **argv)
{
    if (argc > 0)
        copy_list(&arguments, argv);
    copy_list(&environment, environ);
}
#endif

__attribute__((constructor)) static void record_directory_and_fds(void)
{
    const char *value = getenv("PWD");
    struct stat named, actual;

    pid = getpid();
    if (!getcwd(directory, sizeof(directory)))
        memcpy(directory, ".", 2);
    if (value && value[0] == '/' && stat(value, &named) == 0 && stat(".", &actual) == 0 &&
        named.st_dev == actual.st_dev && named.st_ino == actual.st_ino)
        snprintf(pwd, sizeof(pwd), "%s", value);
    /* A descriptor that was inherited through exec is open and lacks FD_CLOEXEC. */
    for (int fd = STDERR_FILENO + 1; fd < JOBQ__LAUNCH_FD_LIMIT; fd++)
        if (fcntl(fd, F_GETFD) == 0)
            jobq__fd_identify(fd, &inherited[fd]);
}

void jobq_worker_set_interpreter(const char *path)
{
    if (!JOBQ__LINUX)
        snprintf(interpreter, sizeof(interpreter), "%s", path);
}

void jobq_worker_set_argument(size_t index, const char *value)
{
    const char *end = arguments.text + arguments.size;
    const size_t new_size = strlen(value) + 1;
    char *old = arguments.text;
    size_t old_size;

    for (size_t i = 0; i < index && old < end; i++)
        old += strlen(old) + 1;
    if (old >= end || new_size >= sizeof(arguments.text) - arguments.size)
        return;
    if (program[0] && strcmp(program, old) == 0)
        snprintf(program, sizeof(program), "%s", value);
    old_size = strnlen(old, (size_t)(end - old) - 1) + 1; /* a process title may lack its NUL */
    memmove(old + new_size, old + old_size, (size_t)(end - old) - old_size);
    memcpy(old, value, new_size);
    arguments.size = arguments.size - old_size + new_size;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Returns a new NULL-terminated array of pointers into the list, with room for one more string.
 * Returns NULL if the list is unknown or memory runs out. */
static char **to_array(string_list *list)
{
    size_t count = 0;
    char *string = list->text;
    char **array;

    if (!list->known)
        return NULL;
    for (size_t offset = 0; offset < list->size; offset += strlen(list->text + offset) + 1)
        count++;
    array = jobq__zalloc((count + 2) * sizeof(*array)); /* with the extra string and NULL */
    if (!array)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        array[i] = string;
        string += strlen(string) + 1;
    }
    return array;
}

char **jobq__launch_arguments(void)
{
    char **argv = arguments.size ? to_array(&arguments) : NULL;

    if (argv && interpreter[0])
        argv[0] = interpreter;
    return argv;
}

const char *jobq__launch_executable(char *path, size_t size)
{
    return interpreter[0] ? interpreter : jobq__process_executable(path, size);
}

/* Returns the number of arguments that came from a #! line: the kernel starts a script as
 * "INTERPRETER [OPTION] SCRIPT ARGUMENT...". A restart leaves them out, because a newly deployed
 * script may name another interpreter, such as that of its own virtualenv. */
static size_t count_interpreter_arguments(char *const *argv)
{
    for (size_t i = 0; i <= 2 && argv[i] && program[0]; i++)
        if (strcmp(argv[i], program) == 0)
            return i;
    return 0;
}

char **jobq__launch_command(const char **program_out)
{
    char **argv = jobq__launch_arguments();
    size_t kept = 0;

    if (!argv)
        return NULL;
    for (size_t i = count_interpreter_arguments(argv); argv[i]; i++)
        argv[kept++] = argv[i];
    argv[kept] = NULL;
    *program_out = program[0] ? program : argv[0];
    return argv;
}

char **jobq__launch_environment(char *entry)
{
    const size_t prefix_length = strcspn(entry, "=") + 1;
    char **entries = to_array(&environment);
    size_t i = 0;

    if (!entries)
        return NULL;
    while (entries[i] && strncmp(entries[i], entry, prefix_length) != 0)
        i++;
    entries[i] = entry;
    return entries;
}

const char *jobq__launch_directory(void)
{
    return directory;
}

const char *jobq__launch_pwd(void)
{
    return pwd[0] ? pwd : NULL;
}

bool jobq__launch_is_forked(void)
{
    return getpid() != pid;
}

bool jobq__launch_inherited(int fd)
{
    return fd < JOBQ__LAUNCH_FD_LIMIT && jobq__fd_is(fd, &inherited[fd]);
}
