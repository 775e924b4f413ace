<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Contracts\Service\ServiceProviderInterface;

/**
 * Finds the jobqueue transport that the argument of a command names.
 *
 * @internal
 */
final class Transports
{
    /** @param ServiceProviderInterface<object> $receivers */
    public function __construct(private readonly ServiceProviderInterface $receivers)
    {
    }

    /** @throws InvalidArgumentException if there is no such transport, or if it is of another kind */
    public function get(string $name): Transport
    {
        if (! $this->receivers->has($name)) {
            // The locator also lists each transport under its service id.
            $known = array_filter(
                array_keys($this->receivers->getProvidedServices()),
                static fn (string $id) => ! str_starts_with($id, 'messenger.transport.'),
            );

            throw new InvalidArgumentException(sprintf('The transport "%s" does not exist. Use: %s.', $name, implode(', ', $known)));
        }
        $transport = $this->receivers->get($name);

        return $transport instanceof Transport ? $transport : throw new InvalidArgumentException(
            "The DSN of the transport \"$name\" does not start with \"jobqueue:\". Use messenger:consume to consume it.");
    }
}
