<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/**
 * Puts the bundle's middleware first on each bus of framework.messenger. It must run before Messenger's own compiler pass.
 *
 * @internal
 */
final class MiddlewarePass implements CompilerPassInterface
{
    public function process(ContainerBuilder $container): void
    {
        foreach (array_keys($container->findTaggedServiceIds('messenger.bus')) as $bus) {
            if ($container->hasParameter($name = "$bus.middleware")) {
                $own = [['id' => 'jobqueue.tracing_middleware'], ['id' => 'jobqueue.transaction_middleware']];
                $container->setParameter($name, [...$own, ...(array) $container->getParameter($name)]);
            }
        }
    }
}
