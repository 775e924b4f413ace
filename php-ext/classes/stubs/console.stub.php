<?php

/** @generate-class-entries */

namespace JobQueue;

/** The command line: `exit(JobQueue\Console::run($argv, $worker));` */
final class Console
{
    /** @implementation-alias JobQueue\Job::__construct */
    private function __construct() {}

    /**
     * Runs one command of the jobqueue console (work, push, stats ...) and returns its exit code.
     *
     * @phpstan-param list<string> $argv
     * @param Worker|null $worker the worker for the `work` command; if null, that command needs --bootstrap
     * @param string|null $output if given, receives the standard output and error of the whole process during the
     *     command. Do not use it with `work` or in a threaded server.
     */
    public static function run(#[\SensitiveParameter] array $argv, ?Worker $worker = null, ?string &$output = null): int {}
}
