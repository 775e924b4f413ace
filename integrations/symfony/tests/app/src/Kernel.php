<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Composer\InstalledVersions;
use DAMA\DoctrineTestBundle\DAMADoctrineTestBundle;
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Doctrine\Bundle\MigrationsBundle\DoctrineMigrationsBundle;
use JobQueue\Symfony\JobQueueSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/** The test application. $TEST_ON_BOOT is PHP code that runs once it has booted. */
final class Kernel extends \Symfony\Component\HttpKernel\Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [
            new FrameworkBundle(),
            new DoctrineBundle(),
            new DoctrineMigrationsBundle(),
            new DAMADoctrineTestBundle(),
            new JobQueueSymfonyBundle(),
        ];
    }

    protected function build(ContainerBuilder $container): void
    {
        // DAMA's bundle needs savepoints, which later versions always use.
        if (str_starts_with(InstalledVersions::getVersion('doctrine/dbal'), '3.')) {
            $connections = array_fill_keys(['default', 'messages', 'postgres'], ['use_savepoints' => true]);
            $container->prependExtensionConfig('doctrine', ['dbal' => ['connections' => $connections]]);
        }
    }

    public function boot(): void
    {
        $first = !$this->booted;
        parent::boot();
        if ($first && ($code = getenv('TEST_ON_BOOT'))) {
            $this->container->get(Script::class)->run($code);
        }
    }
}
