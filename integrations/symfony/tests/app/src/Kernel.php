<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use DAMA\DoctrineTestBundle\DAMADoctrineTestBundle;
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Doctrine\Bundle\MigrationsBundle\DoctrineMigrationsBundle;
use JobQueue\Symfony\JobQueueSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;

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

    public function boot(): void
    {
        $first = !$this->booted;
        parent::boot();
        if ($first && ($code = getenv('TEST_ON_BOOT'))) {
            $this->container->get(Script::class)->run($code);
        }
    }
}
