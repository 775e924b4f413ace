/* SPDX-License-Identifier: MIT
 *
 * Tests that each public header compiles on its own, as C11 and as C++11, without warnings.
 */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "harness/harness.h"

static const char *getenv_or(const char *name, const char *fallback)
{
    const char *value = getenv(name);

    return value && *value ? value : fallback;
}

static int compile(const char *compiler, const char *language, const char *header)
{
    char command[1024];

    snprintf(command, sizeof(command),
             "printf '#include <jobqueue/%s>\nint unused;\n' | %s -x %s -Wall -Wextra -Wpedantic "
             "-Werror -I'%s/libjobqueue/include' -fsyntax-only -",
             header, compiler, language, getenv_or("JOBQ_SRCDIR", "."));
    return system(command);
}

static void compile_directory(const char *directory)
{
    char path[512];
    struct dirent *entry;
    int count = 0;
    DIR *dir;

    snprintf(path, sizeof(path), "%s/libjobqueue/include/jobqueue/%s",
             getenv_or("JOBQ_SRCDIR", "."), directory);
    dir = opendir(path);
    assert_non_null(dir);
    while ((entry = readdir(dir)) != NULL) {
        size_t n = strlen(entry->d_name);
        char header[300];

        if (n < 2 || strcmp(entry->d_name + n - 2, ".h") != 0)
            continue;
        snprintf(header, sizeof(header), "%s%s", directory, entry->d_name);
        if (compile(getenv_or("CC", "cc"), "c -std=c11", header) != 0 ||
            compile(getenv_or("CXX", "c++"), "c++ -std=c++11", header) != 0)
            fail_msg("%s does not compile alone", header);
        count++;
    }
    closedir(dir);
    assert_true(count > 0);
}

static void each_header_compiles_alone(void **state)
{
    (void)state;
    compile_directory("");
    compile_directory("sys/");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_header_compiles_alone)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
