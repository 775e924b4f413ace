<?php

// SPDX-License-Identifier: MIT
// The smallest Symfony application with the bundle. follow-route copies it beside vendor/.

use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\MessageBusInterface;

require __DIR__ . '/vendor/autoload.php';

final class Message {}

#[AsCommand('example')]
final class Example
{
    public function __construct(private MessageBusInterface $bus) {}

    public function __invoke(): int
    {
        $this->bus->dispatch(new Message());

        return 0;
    }

    #[AsMessageHandler]
    public function handle(Message $message): void
    {
        echo "handled the message\n";
    }
}

final class Kernel extends Symfony\Component\HttpKernel\Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new JobQueue\Symfony\JobQueueSymfonyBundle()];
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $container->services()->set(Example::class, Example::class)->autowire()->autoconfigure();
        $container->extension('framework', ['messenger' => [
            'transports' => ['async' => 'jobqueue:sqlite:%kernel.project_dir%/queue.db'],
            'routing' => [Message::class => 'async'],
        ]]);
    }
}

exit((new Application(new Kernel('prod', false)))->run());
