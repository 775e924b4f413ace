/* SPDX-License-Identifier: MIT
 *
 * Writes gcov's counters when a process ends with _exit(), as the dispatcher and the children do.
 * ./dev coverage links this file into every binary with --wrap=_exit.
 */
void __gcov_dump(void);
_Noreturn void __real__exit(int status);

__attribute__((visibility("hidden"))) _Noreturn void __wrap__exit(int status)
{
    __gcov_dump();
    __real__exit(status);
}
