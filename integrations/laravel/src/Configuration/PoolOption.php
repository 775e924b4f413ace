<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Configuration;

/**
 * An option that jobqueue:work adds to those of queue:work. all() is the only list of them. The option max-processes,
 * for example, is also the key max_processes of a pool in config/jobqueue.php, and maxProcesses of JobQueue\Worker.
 *
 * @internal
 */
final class PoolOption
{
    /**
     * @param string|null $type what the key of a pool accepts (see Settings::checkKeys()), or null for a flag that
     *     exists only on the command line
     * @param bool $needsPool whether --once and --processes=0 refuse the option, unless it is 0 or empty
     * @param bool $isNative whether its value is passed to JobQueue\Worker
     */
    private function __construct(
        public readonly string $name,
        public readonly ?string $type,
        private readonly string $help,
        private readonly string $default = '',
        public readonly bool $needsPool = false,
        public readonly bool $isNative = true,
    ) {}

    /** @return list<self> in the order of --help */
    public static function all(): array
    {
        return [
            new self(
                'processes',
                'a number',
                'The number of child processes (0 runs jobs in this process, like queue:work)',
                default: '1',
            ),
            new self(
                'max-processes',
                'a number',
                'Add child processes up to this number while jobs are waiting (0 keeps the number fixed)',
                default: '0',
                needsPool: true,
            ),
            new self(
                'scale-down-after',
                'a number',
                'The number of idle seconds after which an added child process is removed',
                default: '30',
            ),
            new self(
                'weights',
                'an array',
                'One weight per queue, such as 3,1, to take jobs in that ratio instead of in strict order',
                needsPool: true,
            ),
            new self(
                'preload',
                'a boolean or "auto"',
                'Boot once and fork (true) or boot each child (false); auto forks if that is safe',
                default: 'auto',
            ),
            new self(
                'recycle-memory',
                'a size',
                'The same as --memory: replace a process that has grown by this many megabytes',
                isNative: false,
            ),
            new self(
                'max-memory',
                'a size',
                'Kill a job whose process uses more than this many megabytes (0 is unlimited)',
                default: '0',
                needsPool: true,
            ),
            new self(
                'timeout-grace',
                'a number',
                'The number of seconds that failed() and listeners may take after a timeout',
                default: '30',
            ),
            new self(
                'drain',
                'a number',
                'The number of seconds that running jobs may continue after a stop request (0 is unlimited)',
                default: '0',
            ),
            new self(
                'lease',
                'a number',
                'The number of seconds after which the jobs of a killed worker return (at most 30 by default)',
            ),
            new self(
                'reload',
                null,
                'Restart the worker whenever the code or the configuration changes, for development',
                needsPool: true,
                isNative: false,
            ),
            new self('ready-file', 'a string', 'A file that exists while the worker accepts jobs'),
        ];
    }

    /** The option in the notation of a command's $signature. */
    public function signature(): string
    {
        return $this->type === null ? "{--$this->name : $this->help}" : "{--$this->name=$this->default : $this->help}";
    }
}
