<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\Transport\Serialization\SigningSerializer;

/**
 * Tells the transport factory which class each transport's SigningSerializer decorates. Symfony decorates every
 * serializer if any handler requires signed messages. This pass must run after decorators have been resolved.
 *
 * PayloadBuilder needs the class because it shows a message's properties to operators only for Symfony's own
 * serializers. Another one may encrypt the message.
 *
 * @internal
 */
final class SerializerPass implements CompilerPassInterface
{
    public function process(ContainerBuilder $container, mixed ...$arguments): void
    {
        $classes = [];
        // A decorated transport has lost its id and tags, but not the arguments of createTransport().
        foreach ($container->getDefinitions() as $definition) {
            [, $options, $serializer] = $definition->getArguments() + [null, null, null];
            $name = is_array($options) ? $options['transport_name'] ?? null : null;
            if (is_string($name)) {
                $classes[$name] = self::signedClassOf($container, $serializer);
            }
        }
        foreach ($container->getDefinitions() as $definition) {
            if ($definition->getClass() === TransportFactory::class) {
                $definition->addMethodCall('setSignedSerializers', [$classes]);
            }
        }
    }

    private static function signedClassOf(ContainerBuilder $container, mixed $serializer): ?string
    {
        $outer = self::resolve($container, $serializer);
        if ($outer?->getClass() !== SigningSerializer::class) {
            return null;
        }
        $inner = self::resolve($container, $outer->getArgument(0));
        // This factory returns the service in its list. The default serializer is defined with it.
        while ($inner?->getFactory() === 'current') {
            $inner = self::resolve($container, current((array) $inner->getArgument(0)));
        }

        // Any other factory may return a subclass.
        return $inner?->getFactory() ? null : $inner?->getClass();
    }

    private static function resolve(ContainerBuilder $container, mixed $argument): ?Definition
    {
        return $argument instanceof Reference && $container->has((string) $argument)
            ? $container->findDefinition((string) $argument)
            : null;
    }
}
