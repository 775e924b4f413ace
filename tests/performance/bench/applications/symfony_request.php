<?php

/* SPDX-License-Identifier: MIT
 *
 * A web request that dispatches nothing, in a minimal Symfony application with Messenger. It uses the packages in
 * $BENCH_APP, and jobqueue's bundle if that is among them.
 */
use JobQueue\Symfony\JobQueueSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\{FrameworkBundle, Kernel\MicroKernelTrait};
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\{JsonResponse, Request};
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Routing\Attribute\Route;

require getenv('BENCH_APP') . '/vendor/autoload.php';

final class RequestKernel extends Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        yield new FrameworkBundle();
        if (class_exists(JobQueueSymfonyBundle::class)) {
            yield new JobQueueSymfonyBundle();
        }
    }

    public function getProjectDir(): string
    {
        return getenv('BENCH_DIRECTORY');
    }

    #[Route('/nothing')]
    public function nothing(): JsonResponse
    {
        return new JsonResponse([]);
    }

    private function configureContainer(ContainerConfigurator $container): void
    {
        $container->extension('framework', ['messenger' => ['transports' => ['async' => getenv('BENCH_DSN')]]]);
    }
}

$kernel = new RequestKernel('prod', false);
$response = $kernel->handle($request = Request::createFromGlobals())->send();
$kernel->terminate($request, $response);
