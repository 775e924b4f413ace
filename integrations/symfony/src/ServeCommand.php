<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Console;
use JobQueue\Worker;
use Symfony\Component\Console\Attribute\Argument;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Attribute\Option;

/** `bin/console jobqueue:serve`: `jobqueue serve` for the store of a transport. */
#[AsCommand('jobqueue:serve', 'Serve the dashboard and the Prometheus metrics of a jobqueue transport')]
final class ServeCommand
{
    public function __construct(private readonly Transports $transports) {}

    /** @param list<string> $allowHost */
    public function __invoke(
        #[Argument('The name of a transport. All queues of its store are shown')] string $transport,
        #[Option('The address to listen on (127.0.0.1:8079 if omitted)')] ?string $listen = null,
        #[Option('A file that contains the access token (required unless the address is a loopback address)')]
        ?string $tokenFile = null,
        #[Option('Reject requests that change jobs, queues, schedules or flows')] bool $readOnly = false,
        #[Option('Do not show or search the data of jobs')] bool $hidePayloads = false,
        #[Option('A host name to accept besides localhost and IP addresses')] array $allowHost = [],
        #[Option('Serve everything under this path, for a reverse proxy')] ?string $pathPrefix = null,
    ): int {
        $arguments = [
            'jobqueue',
            'serve',
            ...array_keys(array_filter(['--read-only' => $readOnly, '--hide-payloads' => $hidePayloads])),
        ];
        $options = [
            'listen' => $listen,
            'token-file' => $tokenFile,
            'allow-host' => $allowHost,
            'path-prefix' => $pathPrefix,
        ];
        foreach ($options as $name => $values) {
            foreach ((array) $values as $value) {
                $arguments[] = "--$name=$value";
            }
        }

        // The console takes the store from a worker, so the transport's options apply. The worker is never started.
        return Console::run($arguments, new Worker($this->transports->get($transport)->store));
    }
}
