/* SPDX-License-Identifier: MIT
 *
 * The jobqueue program: the library's command line, with a `work` command that runs an external
 * program for each job (--exec).
 */
#include <jobqueue/sys/console.h>
#include <stdio.h>
#include <string.h>

#include "exec.h"

int main(int argc, char **argv)
{
    const jobq_console console = {
        .size = sizeof(console),
        .program = "jobqueue",
        .source_option = "exec",
        .source_placeholder = "PROGRAM",
        .source_help = "program to run for each job, with optional arguments; it receives "
                       "the payload as JSON on standard input",
        .work = exec_work,
    };
    int code = program_run_wrapper(argc, argv);

    if (code >= 0) /* this process was only meant to start a job's program; see exec.h */
        return code;
    /* jobq_mask_process_title() hides passwords from ps by overwriting the original argument
     * strings, so the command is parsed from copies. */
    for (int i = 1; i < argc; i++) {
        argv[i] = strdup(argv[i]);
        if (!argv[i]) {
            perror("jobqueue");
            return 1;
        }
    }
    jobq_mask_process_title();
    return jobq_console_main(&console, argc, argv);
}
