<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Fallback;

use JobQueue\Symfony\Doctrine\StoreConnections;
use JobQueue\Symfony\Transport;
use PHPUnit\Framework\TestCase;
use Psr\Log\LoggerInterface;
use Symfony\Component\Filesystem\Filesystem;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;

/**
 * Serves the jobqueue transports with files when a developer's PHP lacks the extension. Messenger's own transports
 * would need a package and a table or server that the application may not have.
 *
 * The service exists only in dev and test. There it is registered even if the extension is loaded, because a PHP
 * without the extension may use the same compiled container.
 *
 * @internal
 */
final class Fallback
{
    /** @var array<string, FileTransport> those that replace a jobqueue transport, by name */
    public array $transports = [];

    /** @var list<array{FileTransport, Transport}> the sources and destinations for moveMessages() */
    private array $moves = [];

    /** Holds the messages that last only as long as the kernel. */
    private ?string $temporaryDirectory = null;

    public function __construct(
        private readonly string $directory,
        private readonly StoreConnections $connections,
        private readonly LoggerInterface $logger,
    ) {}

    public function __destruct()
    {
        (new Filesystem())->remove($this->temporaryDirectory ?? []);
    }

    /**
     * @param bool $inMemory whether the DSN is "memory:", so that the messages must not outlast the kernel
     * @param bool $afterCommit whether sending waits for the commit of Doctrine's open transactions
     */
    public function createTransport(
        string $name,
        SerializerInterface $serializer,
        bool $inMemory,
        bool $afterCommit,
    ): FileTransport {
        $directory =
            $inMemory || self::isInTest()
                ? ($this->temporaryDirectory ??= sys_get_temp_dir() . '/jobqueue-' . bin2hex(random_bytes(8)))
                : $this->createDirectory();

        return $this->transports[$name] = new FileTransport(
            "$directory/" . rawurlencode($name),
            $serializer,
            $afterCommit ? $this->connections : null,
        );
    }

    /** Registers the real transport $name, to which moveMessages() moves the messages that were saved as files. */
    public function addDestination(string $name, SerializerInterface $serializer, Transport $transport): void
    {
        if (!self::isInTest()) {
            $this->moves[] = [new FileTransport("$this->directory/" . rawurlencode($name), $serializer), $transport];
        }
    }

    /**
     * Moves the ready messages from the files to the real transports. A worker with the extension does this, because
     * the developer's web server may use another PHP that lacks it.
     */
    public function moveMessages(): void
    {
        foreach ($this->moves as [$files, $transport]) {
            while ($envelope = current($files->get())) {
                $transport->send($envelope->withoutAll(DelayStamp::class)->withoutAll(TransportMessageIdStamp::class));
                $files->ack($envelope);
            }
        }
    }

    /** Each test must start without messages, so it does not use the shared files. */
    private static function isInTest(): bool
    {
        return class_exists(TestCase::class, autoload: false);
    }

    /**
     * Only the process that creates the directory warns about the missing extension, so that not every request does.
     */
    private function createDirectory(): string
    {
        if (!is_dir($this->directory) && @mkdir($this->directory, recursive: true)) {
            $notice =
                "The PHP extension jobqueue is not loaded, so in development messages are kept in $this->directory. " .
                'Steps run in place, and limits and JobOptions do not apply.';
            if (PHP_SAPI === 'cli') {
                file_put_contents('php://stderr', "$notice\n");
            } else {
                $this->logger->warning($notice);
            }
        }

        return $this->directory;
    }
}
