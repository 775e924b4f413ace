<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Event;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\Transport;
use JobQueue\Symfony\Transport\Limits;
use JobQueue\Symfony\Transport\Transports;
use Psr\Cache\CacheItemPoolInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Event\ConsoleTerminateEvent;
use Symfony\Component\Console\Style\SymfonyStyle;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\EventListener\ResetServicesListener;
use Symfony\Component\Messenger\EventListener\StopWorkerOnFailureLimitListener;
use Symfony\Component\Messenger\EventListener\StopWorkerOnMessageLimitListener;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\RoutableMessageBus;
use Symfony\Component\RateLimiter\RateLimiterFactoryInterface;
use Symfony\Contracts\Service\ServiceProviderInterface;

/**
 * Sets up Messenger's worker for jobqueue:work, with the bus, listeners and rate limiters that messenger:consume would
 * give it, and runs it in a pool of forked processes.
 *
 * @internal
 */
final class PoolRunner
{
    /**
     * @param ServiceProviderInterface<MessageBusInterface> $busesByName
     * @param ServiceProviderInterface<RateLimiterFactoryInterface>|null $rateLimiters
     */
    public function __construct(
        private readonly RoutableMessageBus $buses,
        private readonly ServiceProviderInterface $busesByName,
        private readonly Transports $transports,
        private readonly EventDispatcherInterface $events,
        private readonly LoggerInterface $logger,
        private readonly ResetServicesListener $resetServices,
        private readonly CacheItemPoolInterface $restartSignalCache,
        private readonly WorkerMode $mode,
        private readonly ?ServiceProviderInterface $rateLimiters,
        private readonly ApplicationFiles $files,
        private readonly Limits $limits,
        private readonly UnixSignals $signals,
        private readonly Connections $connections,
        private readonly ?EventSubscriberInterface $postgresListener,
        private readonly bool $hasBatchHandlers,
    ) {}

    /**
     * Runs one pool with this process as its master, and returns the exit status.
     *
     * @param array<string, mixed> $options those of JobQueue\Worker
     * @param ConsoleTerminateEvent $childEnd what each child dispatches when it stops
     */
    public function run(SymfonyStyle $io, PoolSettings $settings, array $options, ConsoleTerminateEvent $childEnd): int
    {
        $this->mode->killsChildren = $settings->timeout > 0 || $settings->drain > 0;
        if ($this->hasBatchHandlers) {
            // Messenger's Acknowledger throws when it is destroyed without ack() or nack(). As an argument in a stack
            // trace it would live on, and throw while an unrelated message is being handled.
            ini_set('zend.exception_ignore_args', true);
        }
        $receivers = array_combine(
            $settings->transports,
            array_map($this->transports->receiver(...), $settings->transports),
        );
        $messenger = new SteppedWorker(
            $receivers,
            $settings->bus === null ? $this->buses : $this->busesByName->get($settings->bus),
            $this->events,
            $this->logger,
            $this->rateLimitersOf($settings->transports),
            $settings,
        );
        $this->addListeners($settings);
        $this->limits->declare($settings->transports);
        $this->transports->trimmer->atStart($settings->transports);
        $jobqueueTransports = array_filter($receivers, static fn(object $receiver) => $receiver instanceof Transport);
        $pool = new Pool(
            $jobqueueTransports,
            $messenger,
            $this->signals,
            new ConsoleTermination($this->events, $childEnd, $this->logger),
            $this->connections,
            $this->restartSignalCache,
            $this->files,
            $this->logger,
            $settings,
            $options,
        );
        $io->getErrorStyle()->writeln(
            sprintf('Consuming messages from "%s". Use -vv to log them.', implode('", "', $settings->transports)),
        );

        return $pool->run(
            onScaled: static function (Event $event) use ($io): void {
                assert(is_string($event->data['message']));
                $io->getErrorStyle()->writeln(date('[Y-m-d H:i:s] ') . $event->data['message']);
            },
        );
    }

    private function addListeners(PoolSettings $settings): void
    {
        if ($settings->reset) {
            $this->events->addSubscriber($this->resetServices);
        }
        if (is_int($settings->reset) && $settings->reset > 1) {
            // @phpstan-ignore method.notFound (PHPStan sees Symfony 7.4)
            $this->resetServices->setInterval($settings->reset);
        }
        // Since Symfony 8.1, an idle worker of the Doctrine transport waits in this listener for up to a minute. The
        // pool would take that for a running message.
        if ($this->postgresListener && ($this->mode->killsChildren || $settings->stopWhenEmpty)) {
            $this->events->removeSubscriber($this->postgresListener);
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
