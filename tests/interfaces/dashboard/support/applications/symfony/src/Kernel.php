<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use JobQueue\Symfony\JobQueueSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Routing\Attribute\Route;

final class Kernel extends BaseKernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new SecurityBundle(), new JobQueueSymfonyBundle()];
    }

    public function getProjectDir(): string
    {
        return dirname(__DIR__);
    }

    #[Route('/login', name: 'login')]
    public function login(): Response
    {
        return new Response(file_get_contents($this->getProjectDir() . '/login.html'));
    }
}
