<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Event;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\Pool\Pool;
use JobQueue\Symfony\Pool\SteppedWorker;
use JobQueue\Symfony\Pool\WorkerMode;
use Psr\Cache\CacheItemPoolInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Attribute\Argument;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Attribute\Option;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Console\Exception\InvalidOptionException;
use Symfony\Component\Console\Style\SymfonyStyle;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\EventListener\ResetServicesListener;
use Symfony\Component\Messenger\EventListener\StopWorkerOnFailureLimitListener;
use Symfony\Component\Messenger\RoutableMessageBus;
use Symfony\Component\RateLimiter\RateLimiterFactoryInterface;
use Symfony\Contracts\Service\ServiceProviderInterface;

/** `bin/console jobqueue:work`: the counterpart of messenger:consume that handles messages in a pool of forked processes. */
#[AsCommand('jobqueue:work', 'Consume messages in a pool of supervised processes')]
final class WorkCommand
{
    /** @param ServiceProviderInterface<RateLimiterFactoryInterface>|null $rateLimiters */
    public function __construct(
        private readonly RoutableMessageBus $buses,
        private readonly Transports $receivers,
        private readonly EventDispatcherInterface $events,
        private readonly LoggerInterface $logger,
        private readonly ResetServicesListener $resetServices,
        private readonly CacheItemPoolInterface $restartSignalCache,
        private readonly Connections $connections,
        private readonly WorkerMode $mode,
        private readonly ?ServiceProviderInterface $rateLimiters,
    ) {}

    /** @param list<string> $receivers */
    public function __invoke(
        SymfonyStyle $io,
        #[Argument('Names of the transports to consume, highest priority first')]
        array $receivers,
        #[Option('Number of child processes')]
        int $processes = 1,
        #[Option('Add child processes up to this number while messages are waiting; 0 keeps the number fixed')]
        int $maxProcesses = 0,
        #[Option('Idle seconds after which an added child process is removed')]
        float $scaleDownAfter = 30,
        #[Option('One weight per transport, such as 3,1, to take messages in that ratio instead of in strict order')]
        ?string $weights = null,
        #[Option('Seconds that one message may take; 0 is unlimited')]
        float $timeout = 0,
        #[Option('Replace a child after this many messages; 0 is unlimited', shortcut: 'l')]
        int $limit = 0,
        #[Option('Stop after this many failures in one child; 0 is unlimited', shortcut: 'f')]
        int $failureLimit = 0,
        #[Option('Replace a child after this many seconds; 0 is unlimited', shortcut: 't')]
        float $timeLimit = 0,
        #[Option('Replace a child that uses more memory than this; 0 is unlimited', shortcut: 'm')]
        string $memoryLimit = '128M',
        #[Option('Stop when no message is ready, without waiting for delayed ones')]
        bool $stopWhenEmpty = false,
        #[Option('Seconds between the events of an idle worker, and between polls if the store needs them')]
        float $sleep = 1,
        #[Option('Seconds that running messages may continue after a stop request; 0 is unlimited')]
        float $drain = 0,
        #[Option('Dispatch to this bus instead of the one that sent the message', shortcut: 'b')]
        ?string $bus = null,
        #[Option('Reset the container\'s services after each message')]
        bool $reset = true,
        #[Option('Boot the application once and fork it, instead of booting it in each child')]
        bool $preload = true,
        #[Option('A file that exists while the worker accepts messages, for readiness probes')]
        ?string $readyFile = null,
        #[Option('After messenger:stop-workers, start the new code at once while running messages finish')]
        bool $rollingRestart = false,
    ): int {
        if ($processes < 1) {
            throw new InvalidOptionException("--processes must be at least 1, got $processes. To avoid forking, use messenger:consume.");
        }
        $this->mode->pool = true;
        $this->mode->killsChildren = $timeout > 0 || $drain > 0;
        $transports = $this->transports($receivers);
        $messenger = new SteppedWorker(
            $transports,
            $bus === null ? $this->buses : $this->buses->getMessageBus($bus),
            $this->events,
            $this->logger,
            $this->rateLimitersOf($receivers),
        );
        if ($reset) {
            $this->events->addSubscriber($this->resetServices);
        }
        if ($failureLimit !== 0) {
            $this->events->addSubscriber(new StopWorkerOnFailureLimitListener($failureLimit, $this->logger));
        }
        $options = [
            'processes' => $processes,
            'maxProcesses' => $maxProcesses,
            'scaleDownAfter' => $scaleDownAfter,
            'weights' => $weights,
            'timeout' => $timeout,
            'recycleJobs' => $limit,
            'recycleTime' => $timeLimit,
            'memory' => self::megabytes($memoryLimit),
            'stopWhenEmpty' => $stopWhenEmpty,
            'sleep' => $sleep,
            'drain' => $drain,
            'preload' => $preload,
            'readyFile' => $readyFile,
            'rollingRestart' => $rollingRestart,
        ];

        try {
            $pool = new Pool($transports, $messenger, $this->restartSignalCache, $this->connections, $this->logger, $options);
            $io->getErrorStyle()->writeln(sprintf('Consuming messages from "%s". Use -vv to log them.', implode('", "', $receivers)));
            if ($preload) {
                $this->connections->closeBeforeFork();
            }

            return $pool->run(static function (Event $event) use ($io): void {
                assert(is_string($event->data['message']));
                $io->getErrorStyle()->writeln(date('[Y-m-d H:i:s] ') . $event->data['message']);
            });
        } catch (\ValueError $e) {
            throw new InvalidOptionException(str_replace('--preload=false', '--no-preload', $e->getMessage()));
        }
    }

    /**
     * @param list<string> $names
     * @return non-empty-array<string, Transport>
     */
    private function transports(array $names): array
    {
        $transports = [];
        foreach (array_unique($names) as $name) {
            $transport = $this->receivers->get($name);
            foreach ($transports as $otherName => $other) {
                if ($other->storeKey !== $transport->storeKey || $other->queue === $transport->queue) {
                    throw new InvalidArgumentException(
                        "The transports \"$otherName\" and \"$name\" must be different queues with the same DSN and connection options.",
                    );
                }
            }
            $transports[$name] = $transport;
        }

        return $transports ?: throw new InvalidArgumentException('Name at least one transport.');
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

    private static function megabytes(string $size): int
    {
        if (! preg_match('/^(\d+[KMG]?)B?$/i', $size, $match)) {
            throw new InvalidOptionException("--memory-limit must be a number of bytes with an optional K, M or G, got \"$size\".");
        }

        return (int) ceil(ini_parse_quantity($match[1]) / (1 << 20));
    }
}
