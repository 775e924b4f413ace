<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Database\Eloquent\ModelNotFoundException;

/**
 * Unserializes a job although some of its Eloquent models have been deleted, where SerializesModels would throw.
 * GuardedCallQueuedHandler needs this to resume a half-finished job, which may have deleted a model itself.
 *
 * @internal
 */
final class MissingModels
{
    /** Restores the properties one by one. One whose model is missing is left unset, so that only reading it throws. */
    public static function restoreCommand(array $data): object
    {
        $serialized = str_starts_with($data['command'], 'O:') ? $data['command'] : decrypt($data['command']);
        $command = (new \ReflectionClass($data['commandName']))->newInstanceWithoutConstructor();
        // Replacing O:length:"class" by "a" turns the serialized object into an array of its properties.
        foreach (unserialize(preg_replace('/^O:\d+:"[^"]+"/', 'a', $serialized)) as $key => $value) {
            try {
                $command->__unserialize([$key => $value]);
            } catch (ModelNotFoundException) {
                // The key of a private or protected property has a prefix that ends in a NUL byte.
                $property = new \ReflectionProperty($command, last(explode("\0", $key)));
                $unset = function (string $name): void {
                    unset($this->$name);
                };
                $unset->bindTo($command, $property->class)($property->name);
                logger()->warning("$property->class::\$$property->name is unset, because its model has been deleted.");
            }
        }

        return $command;
    }
}
