<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Transport;

use JobQueue\Job;
use JobQueue\Symfony\Failure\DeadJobTrimmer;
use JobQueue\Symfony\Failure\FailureRouting;
use JobQueue\Symfony\Failure\FailureView;
use JobQueue\Symfony\Transport;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Messenger\Transport\CloseableTransportInterface;
use Symfony\Component\Messenger\Transport\Receiver\ReceiverInterface;
use Symfony\Component\Messenger\Transport\Sync\SyncTransport;
use Symfony\Contracts\Service\ServiceProviderInterface;

/**
 * Finds the application's jobqueue transports among all of Messenger's.
 *
 * A transport "of another kind" is not jobqueue's, such as Doctrine's.
 *
 * @internal
 */
final class Transports
{
    public readonly FailureRouting $failures;

    public readonly DeadJobTrimmer $trimmer;

    /**
     * The transports that TransportFactory has passed to add(). They cannot be recognized by the class of their
     * service, because the application may decorate it.
     *
     * @var array<string, Transport> by name
     */
    private array $jobqueueTransports = [];

    /** @var array<string, object> the transports of any kind that find() has loaded, by name */
    private array $loaded = [];

    /** @var array<string, FailureView> by name */
    private array $failureViews = [];

    /**
     * @param ServiceProviderInterface<object> $receivers
     * @param list<string> $configuredNames in the order of the configuration. Symfony 6.4 sorts those of $receivers.
     * @param array<string, int> $priorities Symfony 8.2's setting `priority`, by name
     * @param list<string> $failureNames the names of the failure transports
     * @param ServiceProviderInterface<object>|null $failureTransports by the name of the transport that they serve
     * @param list<string> $withOwnFailureTransport the names of the transports that have the setting failure_transport
     */
    public function __construct(
        private readonly ServiceProviderInterface $receivers,
        private readonly array $configuredNames,
        private readonly array $priorities,
        private readonly array $failureNames = [],
        ?ServiceProviderInterface $failureTransports = null,
        array $withOwnFailureTransport = [],
    ) {
        $this->failures = new FailureRouting(
            $this,
            $receivers,
            $failureNames,
            $failureTransports,
            $withOwnFailureTransport,
        );
        $this->trimmer = new DeadJobTrimmer($this, $this->failures);
    }

    /** Records a new transport, and returns the object that Messenger uses for it. */
    public function add(string $name, Transport $transport): Transport|FailureView
    {
        $this->jobqueueTransports[$name] = $transport;
        $transport->beforeDeadJob = fn(Job $job) => $this->trimmer->beforeFailure($name, $transport, $job);
        $transport->onDeadJob = fn() => $this->trimmer->afterFailure($name, $transport->queue);

        if (!in_array($name, $this->failureNames, true)) {
            return $transport;
        }

        return $this->failureViews[$name] = new FailureView($transport, fn() => $this->failures->servedBy($name));
    }

    /** @return array<string> the names of all transports, of any kind */
    public function names(): array
    {
        // The locator also lists each transport under its service id.
        return array_filter(
            array_unique([...$this->configuredNames, ...array_keys($this->receivers->getProvidedServices())]),
            static fn(string $id) => !str_starts_with($id, 'messenger.transport.'),
        );
    }

    /** Returns the jobqueue transport $name, or null if it does not exist or is of another kind. */
    public function find(string $name): ?Transport
    {
        if ($this->receivers->has($name)) {
            // Creating the service of a jobqueue transport calls add().
            $this->loaded[$name] = $this->receivers->get($name);
        }

        return $this->jobqueueTransports[$name] ?? null;
    }

    /** @throws InvalidArgumentException if there is no such transport, or if it is of another kind */
    public function get(string $name): Transport
    {
        TransportFactory::requireExtension();
        $receiver = $this->receiver($name);

        return $receiver instanceof Transport
            ? $receiver
            : throw new InvalidArgumentException(
                "The DSN of the transport \"$name\" does not start with \"jobqueue:\".",
            );
    }

    /**
     * Returns the transport $name, which may be of any kind.
     *
     * @throws InvalidArgumentException if there is no such transport, or if it cannot be consumed
     */
    public function receiver(string $name): ReceiverInterface
    {
        if (!$this->receivers->has($name)) {
            throw new InvalidArgumentException(
                sprintf('The transport "%s" does not exist. Use: %s.', $name, implode(', ', $this->names())),
            );
        }
        $receiver = $this->find($name) ?? $this->receivers->get($name);

        return $receiver instanceof ReceiverInterface && !($receiver instanceof SyncTransport)
            ? $receiver
            : throw new InvalidArgumentException(
                "The transport \"$name\" is synchronous, so it has no messages to consume.",
            );
    }

    public function first(): Transport
    {
        TransportFactory::requireExtension();
        foreach ($this->names() as $name) {
            $transport = $this->find($name);
            if ($transport) {
                return $transport;
            }
        }

        throw new InvalidArgumentException('No transport has a DSN that starts with "jobqueue:".');
    }

    /**
     * Returns one jobqueue transport for each combination of a DSN and connection options.
     *
     * @return array<string, Transport> by Transport::$storeKey
     */
    public function onePerStore(): array
    {
        return array_column(array_filter(array_map($this->find(...), $this->names())), null, 'storeKey');
    }

    /**
     * Returns the name of the first jobqueue transport of each store. Unlike onePerStore(), it ignores the options that
     * do not change where the jobs are.
     *
     * @return array<string, string> by Transport::$location
     */
    public function namesByLocation(): array
    {
        $names = [];
        foreach ($this->names() as $name) {
            $transport = $this->find($name);
            if ($transport) {
                $names[$transport->location] ??= $name;
            }
        }

        return $names;
    }

    /** @return list<string> the names of all transports that a worker can consume, except the failure transports */
    public function consumable(): array
    {
        return $this->inWorkerOrder(array_diff($this->names(), $this->failureNames));
    }

    /**
     * Replaces each regular expression by the transports that it matches, as messenger:consume does since Symfony 8.1.
     * One without a match stays, so that the caller reports it as an unknown name.
     *
     * @param list<string> $patterns
     * @return ($patterns is non-empty-list ? non-empty-list<string> : list<string>)
     */
    public function matching(array $patterns): array
    {
        $names = [];
        foreach ($patterns as $pattern) {
            $isMatch = static fn(string $name) => @preg_match("{^$pattern\$}", $name) === 1;
            $isName = $this->receivers->has($pattern);
            $matches = $isName ? [] : $this->inWorkerOrder(array_filter($this->names(), $isMatch));
            // If only failure transports that list dead jobs match, the caller explains why they are refused.
            $matches = array_filter($matches, $this->failures->isConsumable(...)) ?: $matches;
            array_push($names, ...$matches ?: [$pattern]);
        }

        return array_values(array_unique($names));
    }

    /**
     * @param array<string> $names
     * @return list<string> by priority, and without the synchronous transports
     */
    private function inWorkerOrder(array $names): array
    {
        $names = array_filter(
            $names,
            fn(string $name) => $this->find($name) || !($this->receivers->get($name) instanceof SyncTransport),
        );
        usort($names, fn(string $a, string $b) => ($this->priorities[$b] ?? 0) <=> ($this->priorities[$a] ?? 0));

        return $names;
    }

    /** Closes the connections of the loaded transports of other kinds. They reconnect on their next use. */
    public function close(): void
    {
        foreach ($this->loaded as $transport) {
            if ($transport instanceof CloseableTransportInterface) {
                $transport->close();
            }
        }
    }

    /** Returns the FailureView of a jobqueue failure transport that has been loaded, or null. */
    public function view(string $name): ?FailureView
    {
        return $this->failureViews[$name] ?? null;
    }

    /**
     * Stops messenger:consume and messenger:setup-transports if a failure transport cannot work as configured.
     * Dispatching and messenger:failed:* stay possible, so that the mistake loses and hides no message.
     */
    public function checkCommand(ConsoleCommandEvent $event): void
    {
        $command = $event->getCommand()?->getName();
        if ($command === 'messenger:consume') {
            /** @var list<string> $patterns */
            $patterns = $event->getInput()->getArgument('receivers');
            $names = $this->matching($patterns);
            $this->refuseConcurrency($event->getInput(), $names ?: $this->names());
            foreach ($names as $name) {
                $this->failures->checkConsumable($name);
            }
            $this->trimmer->atStart($names);
        } elseif ($command === 'messenger:setup-transports') {
            /** @var list<string> $names */
            $names = (array) $event->getInput()->getArgument('transport');
        } else {
            return;
        }
        foreach ($names ?: $this->names() as $name) {
            $this->failures->checkFailureStore($name);
        }
    }

    /**
     * Symfony 8.2's --concurrency sends envelopes to other processes, but a reserved job cannot be serialized.
     *
     * @param array<string> $names
     */
    private function refuseConcurrency(InputInterface $input, array $names): void
    {
        if (!$input->hasOption('concurrency') || $input->getOption('concurrency') <= 1) {
            return;
        }
        /** @var list<string> $excluded */
        $excluded = $input->getOption('exclude-receivers');
        foreach (array_diff($names, $excluded) as $name) {
            if ($this->find($name)) {
                throw new InvalidArgumentException(
                    "messenger:consume cannot consume \"$name\" with --concurrency. Use jobqueue:work, which can.",
                );
            }
        }
    }
}
