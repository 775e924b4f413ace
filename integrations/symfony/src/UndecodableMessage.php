<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

/** Stands in for a message that cannot be decoded, so that Messenger's commands can list and remove it. */
final class UndecodableMessage
{
    /**
     * @param string $name the name of the job
     * @param string $error why it cannot be decoded
     */
    public function __construct(public readonly string $name, public readonly string $error) {}
}
