<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Connection;
use JobQueue\Internal\WorkerInternals;
use JobQueue\Pools;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\Fallback\Consumer;
use JobQueue\Symfony\Pool\ApplicationFiles;
use JobQueue\Symfony\Pool\PoolPlanner;
use JobQueue\Symfony\Pool\PoolRunner;
use JobQueue\Symfony\Pool\PoolSettings;
use Symfony\Component\Console\Application;
use Symfony\Component\Console\Attribute\Argument;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Attribute\Option;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Console\Exception\InvalidOptionException;
use Symfony\Component\Console\Output\OutputInterface;
use Symfony\Component\Console\Style\SymfonyStyle;
use Symfony\Component\Messenger\Transport\Receiver\KeepaliveReceiverInterface;

/**
 * `bin/console jobqueue:work`: the counterpart of messenger:consume that handles messages in pools of forked processes.
 *
 * A pool is a master process and its children, which consume the queues of one store (database or Redis server). The
 * command checks its options, lets PoolPlanner choose the pools, and passes each to PoolRunner.
 *
 * A transport that is not jobqueue's, such as the Scheduler's, gets a separate "polling" pool (see PollStore).
 *
 * @internal
 */
#[AsCommand('jobqueue:work', 'Consume messages in a pool of supervised processes')]
final class WorkCommand
{
    /** @param Consumer|null $fallback runs messenger:consume if the extension is missing; null outside dev and test */
    public function __construct(
        private readonly PoolPlanner $planner,
        private readonly PoolRunner $runner,
        private readonly Transports $transports,
        private readonly Connections $connections,
        private readonly ?Consumer $fallback,
        private readonly ApplicationFiles $files,
    ) {}

    /**
     * @param list<string> $receivers
     * @param list<string> $excludeReceivers
     * @param list<string> $queues
     */
    public function __invoke(
        Application $console,
        OutputInterface $output,
        SymfonyStyle $io,
        #[Argument(
            'Names of the transports to consume, highest priority first. ' .
                'Without names, the configured pools are started',
        )]
        array $receivers = [],
        #[Option('Consume all transports except the failure transports')] bool $all = false,
        #[Option('With --all, a transport to leave out')] array $excludeReceivers = [],
        #[Option('Number of child processes (1 if omitted)')] ?int $processes = null,
        #[Option('Add child processes up to this number while messages are waiting; 0 keeps the number fixed')]
        ?int $maxProcesses = null,
        #[Option('Idle seconds after which an added child process is removed (30 if omitted)')]
        ?string $scaleDownAfter = null,
        #[Option('One weight per transport, such as 3,1, to take messages in that ratio instead of in strict order')]
        ?string $weights = null,
        #[Option('Seconds that one message may take; 0 is unlimited')] ?string $timeout = null,
        #[Option('Stop after this many messages in one child; 0 is unlimited', shortcut: 'l')] ?int $limit = null,
        #[Option('Stop after this many failures in one child; 0 is unlimited', shortcut: 'f')]
        ?int $failureLimit = null,
        #[Option('Stop after this many seconds; 0 is unlimited', shortcut: 't')] ?string $timeLimit = null,
        #[Option('Replace a child whose memory grows by this much (128M if omitted); 0 is unlimited', shortcut: 'm')]
        ?string $memoryLimit = null,
        #[Option('Kill a handler whose process uses more than this many megabytes; 0 is unlimited')]
        ?int $maxMemory = null,
        #[Option('Stop when no message is ready, without waiting for delayed ones')] bool $stopWhenEmpty = false,
        #[Option(
            'Seconds between the events of an idle worker, and between polls if the store needs them (1 if omitted)',
        )]
        ?string $sleep = null,
        #[Option('Seconds that running messages may continue after a stop request; 0 is unlimited')]
        ?string $drain = null,
        #[Option('Seconds that a message may wait before LongWaitEvent is dispatched (60 if omitted); 0 is never')]
        ?string $longWait = null,
        #[Option('Seconds after which the messages of a killed worker return (30 if omitted)')] ?string $lease = null,
        #[Option('Dispatch to this bus instead of the one that sent the message', shortcut: 'b')] ?string $bus = null,
        #[Option('Reset the container\'s services after each message')] ?bool $reset = null,
        #[Option(
            'Boot the application once and fork it (if omitted, unless it connects while booting), ' .
                'instead of booting it in each child',
        )]
        ?bool $preload = null,
        #[Option('Reserve messages in advance (if omitted, unless the application has a batch handler)')]
        ?bool $prefetch = null,
        #[Option('A file that exists while the worker accepts messages, for readiness probes')]
        ?string $readyFile = null,
        #[Option('After messenger:stop-workers, start the new code at once while running messages finish')]
        bool $rollingRestart = false,
        #[Option('Restart whenever the code or the configuration changes, for development')] bool $reload = false,
        #[Option('Has no effect: a jobqueue transport always keeps its running messages reserved')]
        bool|string $keepalive = false,
        #[Option('Not supported: name one transport for each queue')] array $queues = [],
    ): int {
        $scaleDownAfter = self::seconds('--scale-down-after', $scaleDownAfter);
        $timeout = self::seconds('--timeout', $timeout);
        $timeLimit = self::seconds('--time-limit', $timeLimit);
        $sleep = self::seconds('--sleep', $sleep);
        $drain = self::seconds('--drain', $drain);
        $longWait = self::seconds('--long-wait', $longWait);
        $lease = self::seconds('--lease', $lease);
        // Only the options that are on the command line override a pool's configuration.
        $givenValues = array_filter(
            compact(
                'processes',
                'maxProcesses',
                'scaleDownAfter',
                'weights',
                'timeout',
                'limit',
                'failureLimit',
                'timeLimit',
                'memoryLimit',
                'maxMemory',
                'sleep',
                'drain',
                'longWait',
                'lease',
                'bus',
                'reset',
                'preload',
                'prefetch',
                'readyFile',
            ),
            static fn(mixed $value) => $value !== null,
        );
        $givenFlags = array_filter(compact('stopWhenEmpty', 'rollingRestart'));
        $givenOptions = $givenValues + $givenFlags;

        if (($processes ?? 1) < 1) {
            throw new InvalidOptionException(
                "--processes must be at least 1, got $processes. To avoid forking, use messenger:consume.",
            );
        }
        if (($all && $receivers) || (!$all && $excludeReceivers)) {
            throw new InvalidOptionException(
                '--all cannot be combined with names of transports, and --exclude-receivers needs --all.',
            );
        }
        if ($queues) {
            throw new InvalidOptionException(
                '--queues is not supported. Name one transport for each queue, or use messenger:consume.',
            );
        }

        if ($this->fallback && !extension_loaded('jobqueue')) {
            if ($reload) {
                $io->getErrorStyle()->note('--reload needs the extension. Restart this command after a change.');
            }
            $selected = $this->planner->select($receivers, $all, $excludeReceivers);
            $names = array_merge(...array_column($selected, 'transports'));

            return $this->fallback->run($console, $output, $names, $givenOptions);
        }
        TransportFactory::requireExtension();

        // Planning creates the transports, which may open Doctrine and Redis connections. They are closed again below.
        $initiallyClosed = array_filter($this->connections->all(), static fn(Connection $db) => !$db->isConnected());

        $usesConfiguration = !$all && !$receivers;
        $selected = $this->planner->select($receivers, $all, $excludeReceivers);
        [$pools, $workerOptions] = $this->planner->configure($selected, $givenOptions, $usesConfiguration);
        if (!$pools) {
            throw new InvalidArgumentException(
                'There is nothing to consume. Name a transport, pass --all, or configure jobqueue.pools.',
            );
        }

        $pollingPools = array_filter($pools, $this->planner->isPollingPool(...));
        if ($keepalive !== false) {
            $this->warnOfIgnoredKeepalive($io, $pollingPools);
        }
        // A polling pool looks for restart requests in all of the application's stores.
        $stores = $pollingPools ? array_column($this->transports->onePerStore(), 'store') : [];

        // A process with open connections cannot safely be forked.
        $this->transports->close();
        foreach ($initiallyClosed as $db) {
            $db->close();
        }

        if ($usesConfiguration || count($pools) > 1) {
            // Pools::run() starts this command again for each pool, and calls the callback in that process.
            $run = fn(): int => Pools::run(
                $workerOptions,
                fn(string $name, array $queues, array $options) => $this->runner->run(
                    $io,
                    $pools[$name],
                    $options,
                    $stores,
                ),
            );
        } else {
            $onlyPool = reset($pools);
            $run = fn(): int => $this->runner->run($io, $onlyPool, $onlyPool->workerOptions(), $stores);
        }

        return $this->runToEnd($run, $reload);
    }

    /** @param array<string, PoolSettings> $pollingPools */
    private function warnOfIgnoredKeepalive(SymfonyStyle $io, array $pollingPools): void
    {
        foreach ($pollingPools as $pool) {
            $name = $pool->transports[0];
            if ($this->transports->receiver($name) instanceof KeepaliveReceiverInterface) {
                $io->getErrorStyle()->warning("--keepalive has no effect on \"$name\". Use messenger:consume for it.");
            }
        }
    }

    /**
     * Calls $run, under a file watcher if $reload is set, and returns the exit status.
     *
     * @param \Closure(): int $run
     */
    private function runToEnd(\Closure $run, bool $reload): int
    {
        try {
            $status = $reload
                ? WorkerInternals::watch($this->files->sources(), $this->files->generated(), $run)
                : $run();
        } catch (\ValueError $e) {
            // The extension has rejected an option, and this command spells one of them differently.
            throw new InvalidOptionException(str_replace('--preload=false', '--no-preload', $e->getMessage()));
        }

        // cache:clear may have deleted the container's files, from which Symfony loads services when it terminates.
        if (!$this->files->containerExists()) {
            exit($status);
        }

        return $status;
    }

    private static function seconds(string $option, ?string $duration): ?float
    {
        try {
            return match (true) {
                $duration === null => null,
                is_numeric($duration) => (float) $duration, // works without the extension
                default => WorkerInternals::parseDuration($option, $duration),
            };
        } catch (\ValueError $e) {
            throw new InvalidOptionException($e->getMessage());
        }
    }
}
