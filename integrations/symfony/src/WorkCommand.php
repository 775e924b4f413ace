<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Connection;
use JobQueue\Event;
use JobQueue\Internal\WorkerInternals;
use JobQueue\Pools;
use JobQueue\Queue;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\Fallback\Consumer;
use JobQueue\Symfony\Pool\ApplicationFiles;
use JobQueue\Symfony\Pool\PollStore;
use JobQueue\Symfony\Pool\Pool;
use JobQueue\Symfony\Pool\PoolSettings;
use JobQueue\Symfony\Pool\SteppedWorker;
use JobQueue\Symfony\Pool\WorkerMode;
use Psr\Cache\CacheItemPoolInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Application;
use Symfony\Component\Console\Attribute\Argument;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Attribute\Option;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Console\Exception\InvalidOptionException;
use Symfony\Component\Console\Output\OutputInterface;
use Symfony\Component\Console\Style\SymfonyStyle;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\EventListener\ResetServicesListener;
use Symfony\Component\Messenger\EventListener\StopWorkerOnFailureLimitListener;
use Symfony\Component\Messenger\EventListener\StopWorkerOnMessageLimitListener;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\RoutableMessageBus;
use Symfony\Component\Messenger\Transport\Receiver\KeepaliveReceiverInterface;
use Symfony\Component\RateLimiter\RateLimiterFactoryInterface;
use Symfony\Contracts\Service\ServiceProviderInterface;

/**
 * `bin/console jobqueue:work`: the counterpart of messenger:consume that handles messages in pools of forked processes.
 *
 * A pool is a master process and its children, which consume the queues of one store (database or Redis server). The
 * command selects the pools from its arguments or the configuration, and runs a Pool for each.
 *
 * A transport that is not jobqueue's, such as the Scheduler's, gets a separate "polling" pool (see PollStore).
 *
 * @internal
 */
#[AsCommand('jobqueue:work', 'Consume messages in a pool of supervised processes')]
final class WorkCommand
{
    /**
     * @param ServiceProviderInterface<MessageBusInterface> $busesByName
     * @param Consumer|null $fallback runs messenger:consume if the extension is not loaded; null outside dev and test
     * @param ServiceProviderInterface<RateLimiterFactoryInterface>|null $rateLimiters
     * @param array<string, array{transports: non-empty-list<string>}> $configuredPools
     */
    public function __construct(
        private readonly RoutableMessageBus $buses,
        private readonly ServiceProviderInterface $busesByName,
        private readonly Transports $receivers,
        private readonly EventDispatcherInterface $events,
        private readonly LoggerInterface $logger,
        private readonly ResetServicesListener $resetServices,
        private readonly CacheItemPoolInterface $restartSignalCache,
        private readonly Connections $connections,
        private readonly WorkerMode $mode,
        private readonly ?Consumer $fallback,
        private readonly ?ServiceProviderInterface $rateLimiters,
        private readonly array $configuredPools,
        private readonly ApplicationFiles $files,
        private readonly Limits $limits,
        private readonly bool $hasBatchHandlers,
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
        $givenOptions =
            array_filter(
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
            ) + array_filter(compact('stopWhenEmpty', 'rollingRestart'));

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

        $usesConfiguration = !$all && !$receivers;
        if ($this->fallback && !extension_loaded('jobqueue')) {
            if ($reload) {
                $io->getErrorStyle()->note('--reload needs the extension. Restart this command after a change.');
            }
            $selected = $all ? $this->poolsForAllTransports($excludeReceivers) : $this->configuredPools;
            $names = $receivers ?: array_merge(...array_column($selected, 'transports'));

            return $this->fallback->run($console, $output, $names, $givenOptions);
        }
        TransportFactory::requireExtension();
        $initiallyClosed = array_filter($this->connections->all(), static fn(Connection $db) => !$db->isConnected());

        $selected = match (true) {
            $all => $this->poolsForAllTransports($excludeReceivers),
            $receivers !== [] => ['default' => ['transports' => $receivers]],
            default => $this->configuredPools,
        };
        [$pools, $workerOptions] = $this->configurePools($selected, $givenOptions, $usesConfiguration);
        if (!$pools) {
            throw new InvalidArgumentException(
                'There is nothing to consume. Name a transport, pass --all, or configure jobqueue.pools.',
            );
        }

        $pollingPools = array_filter($pools, $this->isPollingPool(...));
        if ($keepalive !== false) {
            $this->warnOfIgnoredKeepalive($io, $pollingPools);
        }
        // A polling pool looks for restart requests in all of the application's stores.
        $stores = $pollingPools ? array_column($this->receivers->onePerStore(), 'store') : [];

        // Creating Messenger's Doctrine and Redis transports above may have opened connections. They are closed again,
        // because a process with open connections cannot safely be forked.
        $this->receivers->close();
        foreach ($initiallyClosed as $db) {
            $db->close();
        }

        if ($usesConfiguration || count($pools) > 1) {
            // Pools::run() starts this command again for each pool, and calls the callback in that process.
            $run = fn(): int => Pools::run(
                $workerOptions,
                fn(string $name, array $queues, array $options) => $this->runPool(
                    $io,
                    $pools[$name],
                    $options,
                    $stores,
                ),
            );
        } else {
            $onlyPool = reset($pools);
            $run = fn(): int => $this->runPool($io, $onlyPool, $onlyPool->workerOptions(), $stores);
        }

        return $this->runToEnd($run, $reload);
    }

    /**
     * Merges the defaults, each pool's configuration and the command line, and splits off the polling pools.
     *
     * @param array<string, array{transports: non-empty-list<string>}> $selected
     * @param array<string, mixed> $givenOptions
     * @return array{array<string, PoolSettings>, array<string, array<string, mixed>>} the settings, and the options for
     *     Pools::run(), both by pool name
     */
    private function configurePools(array $selected, array $givenOptions, bool $usesConfiguration): array
    {
        $pools = $workerOptions = [];
        foreach ($selected as $name => $pool) {
            $defaults = new PoolSettings(
                $pool['transports'],
                // A batch handler's process fetches further messages itself, which would overtake prefetched ones.
                prefetch: !$this->hasBatchHandlers,
                // --limit and --time-limit restart a configured pool, but otherwise end the command.
                recycleScope: $usesConfiguration ? 'pool' : 'command',
            );
            try {
                $parts = $this->splitOffPollingPools((string) $name, $defaults->with($pool)->with($givenOptions));
                foreach ($parts as $partName => $settings) {
                    $pools[$partName] = $settings;
                    $queueNames = array_map($this->queueOf(...), $settings->transports);
                    $workerOptions[$partName] = ['queues' => $queueNames] + $settings->workerOptions();
                }
            } catch (InvalidArgumentException $e) {
                throw $usesConfiguration
                    ? new InvalidArgumentException("jobqueue.pools.$name: {$e->getMessage()}")
                    : $e;
            }
        }

        return [$pools, $workerOptions];
    }

    /** Returns the queue of a jobqueue transport, or the one that a polling pool uses for any other transport. */
    private function queueOf(string $transport): string
    {
        return $this->receivers->find($transport)->queue ?? PollStore::NAME;
    }

    private function isPollingPool(PoolSettings $pool): bool
    {
        return $this->receivers->find($pool->transports[0]) === null; // find() returns only jobqueue's transports
    }

    /** @param array<string, PoolSettings> $pollingPools */
    private function warnOfIgnoredKeepalive(SymfonyStyle $io, array $pollingPools): void
    {
        foreach ($pollingPools as $pool) {
            $name = $pool->transports[0];
            if ($this->receivers->receiver($name) instanceof KeepaliveReceiverInterface) {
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

    /**
     * Runs one pool with this process as its master, and returns the exit status.
     *
     * @param array<string, mixed> $options those of JobQueue\Worker
     * @param list<Queue> $stores the application's stores, in which a polling pool looks for restart requests
     */
    private function runPool(SymfonyStyle $io, PoolSettings $settings, array $options, array $stores): int
    {
        $this->mode->killsChildren = $settings->timeout > 0 || $settings->drain > 0;
        if ($this->hasBatchHandlers) {
            // Messenger's Acknowledger throws when it is destroyed without ack() or nack(). As an argument in a stack
            // trace it would live on, and throw while an unrelated message is being handled.
            ini_set('zend.exception_ignore_args', true);
        }
        $receivers = array_combine(
            $settings->transports,
            array_map($this->receivers->receiver(...), $settings->transports),
        );
        $messenger = new SteppedWorker(
            $receivers,
            $settings->bus === null ? $this->buses : $this->busesByName->get($settings->bus),
            $this->events,
            $this->logger,
            $this->rateLimitersOf($settings->transports),
        );
        $this->addListeners($settings);
        // Delete the stored limits that have been removed from the configuration.
        $this->limits->removeUnlisted($settings->transports);
        $transports = array_filter($receivers, static fn(object $receiver) => $receiver instanceof Transport);
        $pool = new Pool(
            $transports,
            $messenger,
            $this->restartSignalCache,
            $this->files,
            $this->logger,
            $settings,
            $options,
            $transports ? [] : $stores,
        );
        $io->getErrorStyle()->writeln(
            sprintf('Consuming messages from "%s". Use -vv to log them.', implode('", "', $settings->transports)),
        );

        return $pool->run(static function (Event $event) use ($io): void {
            assert(is_string($event->data['message']));
            $io->getErrorStyle()->writeln(date('[Y-m-d H:i:s] ') . $event->data['message']);
        });
    }

    private function addListeners(PoolSettings $settings): void
    {
        if ($settings->reset) {
            $this->events->addSubscriber($this->resetServices);
        }
        if ($settings->failureLimit !== 0) {
            $this->events->addSubscriber(new StopWorkerOnFailureLimitListener($settings->failureLimit, $this->logger));
        }
        // The extension applies --limit to other pools. In a polling pool, it would count polls instead of messages.
        if ($settings->polls && $settings->limit !== 0) {
            $this->events->addSubscriber(new StopWorkerOnMessageLimitListener($settings->limit, $this->logger));
        }
    }

    /**
     * @param list<string> $excluded
     * @return array<string, array{transports: non-empty-list<string>}> one pool for each store, named after its first
     *     transport
     */
    private function poolsForAllTransports(array $excluded): array
    {
        $pools = $poolNames = [];
        foreach (array_diff($this->receivers->consumable(), $excluded) as $name) {
            $storeKey = $this->receivers->find($name)->storeKey ?? '';
            $poolNames[$storeKey] ??= $name;
            $pools[$poolNames[$storeKey]]['transports'][] = $name;
        }

        return $pools;
    }

    /**
     * Splits a pool into a main pool for its jobqueue transports, and a polling pool for each other transport. A
     * polling pool has one process, because several would each run the Scheduler's tasks.
     *
     * @return array<string, PoolSettings> by name
     */
    private function splitOffPollingPools(string $pool, PoolSettings $settings): array
    {
        $pools = $jobqueueTransports = [];
        foreach (array_unique($settings->transports) as $name) {
            $this->receivers->checkConsumable($name);
            $transport = $this->receivers->receiver($name);
            if (!($transport instanceof Transport)) {
                $pools["$pool.$name"] = $settings->with([
                    'transports' => [$name],
                    'processes' => 1,
                    'maxProcesses' => 0,
                    'weights' => null,
                    'polls' => true,
                    'longWait' => 0,
                    'readyFile' => null,
                ]);
                continue;
            }
            foreach ($jobqueueTransports as $otherName => $other) {
                if ($other->storeKey !== $transport->storeKey || $other->queue === $transport->queue) {
                    throw new InvalidArgumentException(
                        "The transports \"$otherName\" and \"$name\" must be different " .
                            'queues with the same DSN and connection options.',
                    );
                }
            }
            $jobqueueTransports[$name] = $transport;
        }
        if (!$jobqueueTransports) {
            return $pools;
        }

        // A polling pool that reaches --limit or --time-limit only restarts itself. If it ended the command, the main
        // pool would take no messages while it waits for a slow handler to finish.
        return [$pool => $settings->with(['transports' => array_keys($jobqueueTransports)])] +
            array_map(static fn(PoolSettings $part) => $part->with(['recycleScope' => 'pool']), $pools);
    }

    /**
     * @param list<string> $names
     * @return array<string, RateLimiterFactoryInterface>
     */
    private function rateLimitersOf(array $names): array
    {
        $limiters = [];
        foreach ($names as $name) {
            if ($this->rateLimiters?->has($name)) {
                $limiters[$name] = $this->rateLimiters->get($name);
            }
        }

        return $limiters;
    }
}
