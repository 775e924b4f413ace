<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use JobQueue\Symfony\JobQueueSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;

final class Kernel extends \Symfony\Component\HttpKernel\Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new DoctrineBundle(), new JobQueueSymfonyBundle()];
    }

    public function getProjectDir(): string
    {
        return dirname(__DIR__);
    }
}
