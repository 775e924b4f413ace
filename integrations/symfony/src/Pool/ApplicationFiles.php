<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Symfony\Component\HttpKernel\KernelInterface;

/**
 * The files of the application, which may change while a worker runs.
 *
 * @internal
 */
final class ApplicationFiles
{
    private readonly string $containerFile;

    public function __construct(private readonly KernelInterface $kernel)
    {
        $this->containerFile = (string) (new \ReflectionObject($kernel->getContainer()))->getFileName();
    }

    /** @return list<string> what --reload watches besides the loaded PHP files, in Symfony's standard layout */
    public function sources(): array
    {
        $environment = $this->kernel->getEnvironment();
        $directories = ['src', 'config', 'templates', 'translations'];
        $files = ['composer.lock', '.env', '.env.local', ".env.$environment", ".env.$environment.local"];

        return array_map(fn(string $name) => "{$this->kernel->getProjectDir()}/$name", [...$directories, ...$files]);
    }

    /** @return list<string> the directories that a booting kernel writes to */
    public function generated(): array
    {
        return array_values(
            array_filter([realpath($this->kernel->getCacheDir()), realpath($this->kernel->getBuildDir())]),
        );
    }

    /**
     * The container loads each service from a file on first use. Clearing the cache or deleting a release removes them.
     */
    public function containerExists(): bool
    {
        return file_exists($this->containerFile);
    }
}
