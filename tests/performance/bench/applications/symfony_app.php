<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: symfony_app.php push JOBS MICROSECONDS | work PROCESSES
 * A minimal Symfony application. It uses the packages of the test application in $BENCH_APP, but not its
 * configuration, whose listeners would slow down every message. $BENCH_TRANSPORT is jobqueue, redis or doctrine.
 * The last two use messenger:consume, which has one process.
 */
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use JobQueue\Symfony\JobQueueSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\{Console\Application, FrameworkBundle, Kernel\MicroKernelTrait};
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisTransportFactory;

$loader = require getenv('BENCH_APP') . '/vendor/autoload.php';
/* The test application has no Redis transport, so it comes from Debian's php-symfony-redis-messenger. */
$loader->addPsr4(
    'Symfony\\Component\\Messenger\\Bridge\\Redis\\',
    '/usr/share/php/Symfony/Component/Messenger/Bridge/Redis',
);

final class SleepMessage
{
    public function __construct(public readonly int $microseconds) {}
}

final class BenchKernel extends Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return match (getenv('BENCH_TRANSPORT')) {
            'jobqueue' => [new FrameworkBundle(), new JobQueueSymfonyBundle()],
            'redis' => [new FrameworkBundle()],
            'doctrine' => [new FrameworkBundle(), new DoctrineBundle()],
        };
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
        if (getenv('BENCH_TRANSPORT') === 'doctrine') {
            $container->extension('doctrine', ['dbal' => ['url' => '%env(BENCH_DSN)%', 'server_version' => '15']]);
        } elseif (getenv('BENCH_TRANSPORT') === 'redis') {
            $container->services()->set(RedisTransportFactory::class)->tag('messenger.transport_factory');
        }
        $container->extension('framework', [
            'messenger' => [
                'transports' => ['async' => '%env(MESSENGER_TRANSPORT_DSN)%'],
                'routing' => [SleepMessage::class => 'async'],
            ],
        ]);
    }
}

[$transport, $dsn] = [getenv('BENCH_TRANSPORT'), getenv('BENCH_DSN')];
$_ENV['MESSENGER_TRANSPORT_DSN'] = match ($transport) {
    'jobqueue' => "jobqueue:$dsn",
    'redis' => dirname($dsn) .
        '/messages?delete_after_ack=true&dbindex=' .
        basename($dsn) .
        '&consumer=worker' .
        getmypid(),
    'doctrine' => 'doctrine://default',
};
$kernel = new BenchKernel('prod', false);
if ($argv[1] === 'work') {
    $command =
        $transport === 'jobqueue' ? "jobqueue:work async --processes=$argv[2]" : 'messenger:consume async --quiet';
    exit((new Application($kernel))->run(new StringInput($command)));
}
$kernel->boot();
if ($transport === 'doctrine') {
    $kernel->getContainer()->get('database_connection')->executeStatement('DROP TABLE IF EXISTS messenger_messages');
}
for ($i = 0; $i < $argv[2]; $i++) {
    $kernel->getContainer()->get('messenger.default_bus')->dispatch(new SleepMessage((int) $argv[3]));
}
