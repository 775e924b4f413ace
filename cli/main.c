/* SPDX-License-Identifier: MIT
 *
 * The program `jobqueue`: the library's console, and a worker that runs a program per job (--exec).
 */
#include <jobqueue/console.h>
#include <stdio.h>
#include <string.h>

#include "exec.h"

int main(int argc, char **argv)
{
    const jobq_console console = {
        .size = sizeof(console),
        .program = "jobqueue",
        .source_option = "exec",
        .source_help = "PROGRAM: program to run for each job, with optional arguments; it receives "
                       "the payload as JSON on standard input",
        .work = exec_work,
    };
    int code = program_child(argc, argv);

    if (code >= 0)
        return code;
    for (int i = 1; i < argc; i++) /* masking overwrites the original strings */
        if (!(argv[i] = strdup(argv[i]))) {
            perror("jobqueue");
            return 1;
        }
    jobq_mask_process_title();
    return jobq_console_main(&console, argc, argv);
}
