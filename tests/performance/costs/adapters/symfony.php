<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: symfony.php APPLICATION DSN PUSHES (see ./run)
 */
use Symfony\Bundle\FrameworkBundle\{FrameworkBundle, Kernel\MicroKernelTrait};
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;

require "$argv[1]/vendor/autoload.php";

final class SendInvoice
{
    public function __construct(public int $id, private string $email, private float $amount) {}
}

final class Kernel extends Symfony\Component\HttpKernel\Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new JobQueue\Symfony\JobQueueSymfonyBundle()];
    }

    public function getProjectDir(): string
    {
        return getcwd();
    }

    private function configureContainer(ContainerConfigurator $container): void
    {
        $transports = ['async' => "jobqueue:{$_SERVER['argv'][2]}"];
        $container->extension('framework', [
            'messenger' => ['transports' => $transports, 'routing' => [SendInvoice::class => 'async']],
        ]);
    }
}

($kernel = new Kernel('prod', false))->boot();
$bus = $kernel->getContainer()->get('messenger.default_bus');
foreach (['warm-up', 'measured'] as $round) {
    for ($i = 0; $i < $argv[3]; $i++) {
        $bus->dispatch(new SendInvoice($i, 'user@example.com', 3.14));
    }
    sys_getloadavg();
}
