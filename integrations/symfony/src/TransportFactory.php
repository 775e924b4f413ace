<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\OpenTelemetry\TracedQueue;
use JobQueue\Queue;
use OpenTelemetry\API\Globals;
use Psr\Log\LoggerInterface;
use Psr\Log\NullLogger;
use Symfony\Component\Messenger\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\TransportFactoryInterface;

/**
 * Creates a transport from `jobqueue:` followed by the DSN of a store, such as `jobqueue:redis://localhost`.
 *
 * @implements TransportFactoryInterface<Transport|FailureView>
 */
final class TransportFactory implements TransportFactoryInterface
{
    private const SCHEME = 'jobqueue:';

    /** Messenger's own transports do not limit the size of a message, so use the largest that the library supports. */
    private const MAX_PAYLOAD_BYTES = 64 << 20;

    /** The longest lease that the library supports. */
    private const MAX_REDELIVER_SECONDS = 86400;

    public function __construct(private readonly LoggerInterface $logger = new NullLogger(), private readonly ?Transports $transports = null) {}

    /** @param array<mixed> $options */
    public function supports(#[\SensitiveParameter] string $dsn, array $options): bool
    {
        return str_starts_with($dsn, self::SCHEME);
    }

    /**
     * Does not connect. Options in the DSN's query string take precedence, as in Messenger's own transports.
     *
     * @param array<mixed> $options `queue` (default: the transport's name), `redeliver_timeout` (seconds, default 30),
     *     `tracing` (default false), and the library's connection options, such as `prefix`
     * @throws InvalidArgumentException if the DSN or an option is invalid
     */
    public function createTransport(#[\SensitiveParameter] string $dsn, array $options, SerializerInterface $serializer): Transport|FailureView
    {
        [$address, $query] = explode('?', substr($dsn, strlen(self::SCHEME)), 2) + [1 => ''];
        if ($address === '') {
            throw new InvalidArgumentException('The DSN "jobqueue:" names no store. Write, for example, "jobqueue:redis://localhost".');
        }
        $parameters = self::parameters($query);
        $options = array_diff_key($options, $parameters);
        $own = array_map(rawurldecode(...), $parameters) + $options;

        $queue = $own['queue'] ?? $own['transport_name'] ?? 'default';
        if (! is_string($queue)) {
            throw new InvalidArgumentException(sprintf('The option "queue" must be a string, got %s.', get_debug_type($queue)));
        }
        $timeout = $own['redeliver_timeout'] ?? 30;
        if (! is_numeric($timeout) || $timeout < 1 || $timeout > self::MAX_REDELIVER_SECONDS) {
            throw new InvalidArgumentException(sprintf(
                'The option "redeliver_timeout" must be 1 to %d seconds, got %s.',
                self::MAX_REDELIVER_SECONDS,
                json_encode($timeout),
            ));
        }
        $tracing = filter_var($own['tracing'] ?? false, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE)
            ?? throw new InvalidArgumentException('The option "tracing" must be true or false.');
        if ($tracing && ! (class_exists(TracedQueue::class) && class_exists(Globals::class))) {
            throw new InvalidArgumentException('The option "tracing" needs the packages jobqueue/jobqueue and open-telemetry/sdk.');
        }

        $ownNames = array_flip(['queue', 'redeliver_timeout', 'tracing', 'transport_name']);
        $storeDsn = self::withParameters($address, array_diff_key($parameters, $ownNames));
        $storeOptions = [];
        foreach (array_diff_key($options + ['max_payload' => self::MAX_PAYLOAD_BYTES], $ownNames, $parameters) as $name => $value) {
            $storeOptions[lcfirst(str_replace('_', '', ucwords((string) $name, '_')))] = $value;
        }
        ksort($storeOptions);
        try {
            $store = new Queue($storeDsn, ['queue' => $queue] + $storeOptions);
        } catch (\ValueError $e) {
            throw new InvalidArgumentException("Invalid jobqueue transport: {$e->getMessage()}", 0, $e);
        }
        $storeKey = hash('sha256', serialize([$storeDsn, $storeOptions]));
        $transport = new Transport($store, $storeKey, $queue, (float) $timeout, $serializer, $this->logger, $tracing);

        return $this->transports && is_string($name = $options['transport_name'] ?? null) ? $this->transports->add($name, $transport) : $transport;
    }

    /**
     * Unlike parse_str(), this leaves names and values as they are, so that the library receives them unchanged.
     *
     * @return array<string, string>
     */
    private static function parameters(#[\SensitiveParameter] string $query): array
    {
        $parameters = [];
        foreach (array_filter(explode('&', $query)) as $parameter) {
            [$name, $value] = explode('=', $parameter, 2) + [1 => ''];
            $parameters[$name] = $value;
        }

        return $parameters;
    }

    /** @param array<string, string> $parameters */
    private static function withParameters(#[\SensitiveParameter] string $address, #[\SensitiveParameter] array $parameters): string
    {
        $pairs = array_map(static fn($name, $value) => "$name=$value", array_keys($parameters), $parameters);

        return $pairs ? $address . '?' . implode('&', $pairs) : $address;
    }
}
