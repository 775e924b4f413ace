/* SPDX-License-Identifier: MIT
 *
 * How this process was started. Applications change their command line, environment and working
 * directory, so these are recorded when the library is loaded. Free the NULL-terminated arrays with
 * jobq__free. They are NULL if the information is not available.
 */
#ifndef JOBQ_UTIL_LAUNCH_H
#define JOBQ_UTIL_LAUNCH_H

#include <stdbool.h>
#include <stddef.h>

/* The arguments that the running executable received, such as "/usr/bin/php ./worker -v". */
char **jobq__launch_arguments(void);
/* The program to execute with those arguments. The result may be stored in `path`. */
const char *jobq__launch_executable(char *path, size_t size);
/* The command as the parent process gave it, with symbolic links unresolved. For a script with a #!
 * line, it is the script and not its interpreter. *program_out is the argument for execvp. */
char **jobq__launch_command(const char **program_out);
/* The environment, with `entry` ("NAME=value", borrowed) added or replaced. */
char **jobq__launch_environment(char *entry);

/* Whether this process was forked since, so that the command is that of an ancestor. */
bool jobq__launch_is_forked(void);

/* The working directory, with symbolic links resolved. */
const char *jobq__launch_directory(void);
/* The value of PWD if it named that directory, otherwise NULL. It may contain symbolic links. */
const char *jobq__launch_pwd(void);

/* Whether `fd` was inherited and is still the same file. Only descriptors below the limit count. */
enum { JOBQ__LAUNCH_FD_LIMIT = 32 };
bool jobq__launch_inherited(int fd);

#endif
