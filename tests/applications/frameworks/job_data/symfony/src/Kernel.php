<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace Shop;

final class Kernel extends \Symfony\Component\HttpKernel\Kernel
{
    use \Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;

    public function registerBundles(): iterable
    {
        yield new \Symfony\Bundle\FrameworkBundle\FrameworkBundle();
        yield new \Symfony\Bundle\MonologBundle\MonologBundle();
        yield new \Doctrine\Bundle\DoctrineBundle\DoctrineBundle();
        yield new \JobQueue\Symfony\JobQueueSymfonyBundle();
    }
}
