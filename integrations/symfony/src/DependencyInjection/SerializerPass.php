<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\DependencyInjection;

use JobQueue\Symfony\Transport\TransportFactory;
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
        // Transports are recognized by the arguments of their factory, createTransport($dsn, $options, $serializer),
        // because one that the application decorates has lost its id and tags.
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

    /** Returns the class inside a SigningSerializer, or null if $serializer is not one or the class is unknown. */
    private static function signedClassOf(ContainerBuilder $container, mixed $serializer): ?string
    {
        $outer = self::resolve($container, $serializer);
        if ($outer?->getClass() !== SigningSerializer::class) {
            return null;
        }
        $inner = self::resolve($container, $outer->getArgument(0));
        // Symfony defines the default serializer as current([$service]), which acts as an alias of $service.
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
