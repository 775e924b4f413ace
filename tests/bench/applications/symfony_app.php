<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: symfony_app.php push JOBS MICROSECONDS | work PROCESSES
 * A minimal Symfony application. It uses the packages of the test application in $BENCH_APP, but not its
 * configuration, whose listeners would slow down every message.
 */
use JobQueue\Symfony\JobQueueSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\{Console\Application, FrameworkBundle, Kernel\MicroKernelTrait};
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;

require getenv('BENCH_APP') . '/vendor/autoload.php';

final class SleepMessage
{
    public function __construct(public readonly int $microseconds) {}
}

final class BenchKernel extends Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new JobQueueSymfonyBundle()];
    }

    public function getProjectDir(): string
    {
        return getenv('BENCH_DIRECTORY');
    }

    #[AsMessageHandler]
    public function sleepAndRecord(SleepMessage $message): void
    {
        usleep($message->microseconds);
        file_put_contents(getenv('BENCH_LEDGER'), getmypid() . "\n", FILE_APPEND);
    }

    private function configureContainer(ContainerConfigurator $container): void
    {
        $container->extension('framework', ['messenger' => [
            'transports' => ['async' => 'jobqueue:%env(BENCH_DSN)%'],
            'routing' => [SleepMessage::class => 'async'],
        ]]);
    }
}

$kernel = new BenchKernel('prod', false);
if ($argv[1] === 'work') {
    exit((new Application($kernel))->run(new StringInput("jobqueue:work async --processes=$argv[2]")));
}
$kernel->boot();
for ($i = 0; $i < $argv[2]; $i++) {
    $kernel->getContainer()->get('messenger.default_bus')->dispatch(new SleepMessage((int) $argv[3]));
}
