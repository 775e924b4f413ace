<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Transport;

use JobQueue\Queue;
use JobQueue\Symfony\Doctrine\StoreConnections;
use JobQueue\Symfony\Failure\FailureView;
use JobQueue\Symfony\Fallback\Fallback;
use JobQueue\Symfony\Fallback\FileTransport;
use JobQueue\Symfony\Transport;
use OpenTelemetry\API\Globals;
use Psr\Log\LoggerInterface;
use Psr\Log\NullLogger;
use Symfony\Component\DependencyInjection\ParameterBag\ContainerBagInterface;
use Symfony\Component\Messenger\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\TransportFactoryInterface;

/**
 * Creates a transport from `jobqueue:` followed by the DSN of a store, such as `jobqueue:redis://localhost`, or by
 * `doctrine://` and the name of a Doctrine connection.
 *
 * @implements TransportFactoryInterface<Transport|FailureView|FileTransport>
 *
 * @internal
 */
final class TransportFactory implements TransportFactoryInterface
{
    private const SCHEME = 'jobqueue:';

    /** Messenger's own transports do not limit the size of a message, so this is the library's maximum. */
    private const MAX_PAYLOAD_BYTES = 64 << 20;

    /** The longest time for which the library can reserve a job. */
    private const MAX_REDELIVER_SECONDS = 86400;

    /** One less than the library allows, because takeStoreOptions() adds one. */
    private const MAX_CRASHES = 999_999;

    /**
     * Each Queue on "memory:" has its own data, so transports with the same DSN and options must share one.
     *
     * @var array<string, Queue> by Transport::$storeKey
     */
    private array $memoryStores = [];

    /** @var array<string, ?string> */
    private array $signedSerializers = [];

    private readonly Holds $holds;

    public function __construct(
        private readonly LoggerInterface $logger = new NullLogger(),
        private readonly ?Transports $transports = null,
        private readonly StoreConnections $connections = new StoreConnections(),
        private readonly ?Fallback $fallback = null,
        ?Holds $holds = null,
        private readonly ?ContainerBagInterface $parameters = null,
    ) {
        $this->holds = $holds ?? new Holds($connections, $logger);
    }

    /**
     * @internal
     * @param array<string, ?string> $classes by transport, the class of the serializer that Symfony's
     *     SigningSerializer wraps, or null if unknown.
     */
    public function setSignedSerializers(array $classes): void
    {
        $this->signedSerializers = $classes;
    }

    /** @param array<mixed> $options */
    public function supports(
        #[\SensitiveParameter] string $dsn,
        #[\SensitiveParameter] array $options,
        mixed ...$arguments,
    ): bool {
        return str_starts_with(self::trim($dsn), self::SCHEME);
    }

    /**
     * Does not connect. Options in the DSN's query string take precedence, as in Messenger's own transports.
     *
     * @param array<mixed> $options `queue` (default: the transport's name), `redeliver_timeout` (seconds, default 30),
     *     `after_commit`, `tracing` (default false), and the library's connection options, such as `prefix`
     * @throws InvalidArgumentException if the DSN or an option is invalid
     */
    public function createTransport(
        #[\SensitiveParameter] string $dsn,
        #[\SensitiveParameter] array $options,
        SerializerInterface $serializer,
        mixed ...$arguments,
    ): Transport|FailureView|FileTransport {
        if (!$this->fallback) {
            self::requireExtension();
        }
        $name = is_string($options['transport_name'] ?? null) ? $options['transport_name'] : null;
        unset($options['transport_name']);
        try {
            $storeDsn = substr(self::trim($dsn), strlen(self::SCHEME));
            $parsed = new TransportDsn($storeDsn, $options, $this->connections->dsnOf(...));
            $inMemory = str_starts_with($parsed->storeDsn(), 'memory:');
            if ($this->fallback && !extension_loaded('jobqueue')) {
                // With doctrine:// or memory:, rolling back Doctrine's transaction also discards the messages sent in
                // it. Files cannot be rolled back, so they are written after the commit to get the same effect.
                $afterCommit = self::takeFlag($parsed, 'after_commit') || $parsed->connectionName !== null || $inMemory;

                return $this->fallback->createTransport($name ?? 'default', $serializer, $inMemory, $afterCommit);
            }
            $transport = $this->create($parsed, $name ?? 'default', $serializer);
        } catch (\ValueError | \TypeError | InvalidArgumentException $e) {
            throw new InvalidArgumentException(sprintf('Invalid jobqueue transport "%s": %s', $name, $e->getMessage()));
        }
        // Another process, such as a web server without the extension, may have saved messages as files. This lets a
        // worker move them into the store.
        if (!$inMemory) {
            $this->fallback?->addDestination($name ?? 'default', $serializer, $transport);
        }

        return $this->transports && $name !== null ? $this->transports->add($name, $transport) : $transport;
    }

    /** @internal */
    public static function requireExtension(): void
    {
        if (!extension_loaded('jobqueue')) {
            throw new InvalidArgumentException(
                'The PHP extension jobqueue is not loaded. Install it with "pie install jobqueue/jobqueue-ext".',
            );
        }
    }

    /** A DSN that comes from a file can begin with a byte order mark, and end in a newline. */
    private static function trim(#[\SensitiveParameter] string $dsn): string
    {
        return trim((string) preg_replace('/^\xEF\xBB\xBF/', '', $dsn));
    }

    private function create(
        #[\SensitiveParameter] TransportDsn $dsn,
        string $name,
        SerializerInterface $serializer,
    ): Transport {
        $queue = $dsn->take('queue') ?? $name;
        if (!is_string($queue)) {
            throw new InvalidArgumentException(
                sprintf('The option "queue" must be a string, got %s.', json_encode($queue)),
            );
        }
        $timeout = self::takeNumber($dsn, 'redeliver_timeout', 1, self::MAX_REDELIVER_SECONDS) ?? 30;
        $maxCrashes = (int) (self::takeNumber($dsn, 'max_crashes', 0, self::MAX_CRASHES) ?? 3);
        $afterCommit = self::takeFlag($dsn, 'after_commit');
        $tracing = self::takeTracing($dsn);

        $migrate = self::takeFlag($dsn, 'migrate') ?? true;
        $persistent = self::takeFlag($dsn, 'persistent') ?? !$dsn->usesDoctrineServer();
        $schema = $dsn->take('schema');
        $storeOptions = self::takeStoreOptions($dsn, $maxCrashes, $schema);
        $store = new Queue($dsn->storeDsn(), compact('queue', 'migrate', 'persistent') + $storeOptions);

        // Transports with the same $storeKey can share a connection and worker processes. They may differ in the
        // three options above, which is why $storeOptions lacks them.
        $storeKey = hash('sha256', serialize([$dsn->storeDsn(), $storeOptions]));
        $location = hash('sha256', serialize([$dsn->storeDsn(), $storeOptions['prefix'] ?? null, $schema]));
        $inMemory = str_starts_with($dsn->storeDsn(), 'memory:');
        if ($inMemory) {
            $store = $this->memoryStores[$storeKey] ??= $store;
            $location = $storeKey; // Different options give a different Queue, and so different jobs.
        }

        // In tests, memory: stands in for Doctrine's database, so a rollback must discard the messages sent in the
        // transaction. Setting `after_commit` to either value turns this emulation off.
        $sender = new Sender(
            $store,
            $this->connections,
            $this->holds,
            $dsn->connectionName,
            is_string($schema) ? $schema : null,
            $afterCommit,
            $tracing,
            emulatesDatabase: $inMemory && $afterCommit === null,
        );

        return new Transport(
            $store,
            $storeKey,
            $location,
            $inMemory ? null : hash('sha256', $dsn->address),
            $queue,
            $timeout,
            $maxCrashes,
            $sender,
            $serializer,
            new PayloadBuilder($serializer, $this->signedSerializers[$name] ?? null, $this->parameters),
            $this->logger,
            $tracing,
            setsKeepDead: isset($storeOptions['keepDead']) || preg_match('/[?&]keep_dead=/', $dsn->storeDsn()),
        );
    }

    /**
     * Returns the options for the Queue. They include all that remain in $dsn, so take the transport's own first.
     *
     * @return array<string, mixed>
     */
    private static function takeStoreOptions(
        #[\SensitiveParameter] TransportDsn $dsn,
        int $maxCrashes,
        mixed $schema,
    ): array {
        $maxPayload = $dsn->take('max_payload') ?? self::MAX_PAYLOAD_BYTES;
        $options = [
            'maxPayload' => is_numeric($maxPayload) ? +$maxPayload : $maxPayload,
            // 0 is unlimited. A crashed process cannot report its failure to Messenger, so after the last crash the
            // library must deliver the message once more. AbortMiddleware then fails it without calling a handler.
            'maxCrashes' => $maxCrashes ? $maxCrashes + 1 : 0,
        ];
        $options += $dsn->storeOptions();
        if ($schema !== null) {
            $options['schema'] = $schema;
        }

        return $options;
    }

    private static function takeTracing(#[\SensitiveParameter] TransportDsn $dsn): bool
    {
        $tracing = self::takeFlag($dsn, 'tracing') ?? false;
        if ($tracing && !class_exists(Globals::class)) {
            throw new InvalidArgumentException('The option "tracing" needs the package open-telemetry/sdk.');
        }

        return $tracing;
    }

    private static function takeNumber(
        #[\SensitiveParameter] TransportDsn $dsn,
        string $name,
        int $min,
        int $max,
    ): ?float {
        $value = $dsn->take($name);
        if ($value !== null && (!is_numeric($value) || $value < $min || $value > $max)) {
            throw new InvalidArgumentException(
                sprintf('The option "%s" must be %d to %d, got %s.', $name, $min, $max, json_encode($value)),
            );
        }

        return $value === null ? null : (float) $value;
    }

    private static function takeFlag(#[\SensitiveParameter] TransportDsn $dsn, string $name): ?bool
    {
        $value = $dsn->take($name);
        if ($value === null) {
            return null;
        }

        return filter_var($value, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE) ??
            throw new InvalidArgumentException(
                sprintf('The option "%s" must be true or false, got %s.', $name, json_encode($value)),
            );
    }
}
