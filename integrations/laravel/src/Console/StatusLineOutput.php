<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Console;

use Illuminate\Console\OutputStyle;

/**
 * Prints the RUNNING and DONE lines of queue:work unchanged, but faster and with one write each.
 *
 * Laravel pads these lines with dots, each in a style tag of its own, and parsing all those tags takes longer than a
 * short job. This class formats one dot and repeats it. The layout, which differs between versions, is left to Laravel.
 *
 * @internal
 */
final class StatusLineOutput extends OutputStyle
{
    private const DOT = '<fg=gray>.</>';

    private string $line = '';
    private ?string $dot = null;

    /** @param string|iterable<string> $messages */
    public function write(string|iterable $messages, bool $newline = false, int $options = 0, mixed ...$arguments): void
    {
        foreach (is_string($messages) ? [$messages] : $messages as $message) {
            $this->line .= $this->format($message);
            if ($newline) {
                $line = $this->line;
                $this->line = '';
                $this->getOutput()->writeln($line, self::OUTPUT_RAW);
            }
        }
    }

    /** @param string|iterable<string> $messages */
    public function writeln(string|iterable $messages, int $type = self::OUTPUT_NORMAL, mixed ...$arguments): void
    {
        $this->write($messages, true);
    }

    private function format(string $message): string
    {
        $dots = substr_count($message, self::DOT);

        return $message === ' ' . str_repeat(self::DOT, $dots)
            ? ' ' . str_repeat($this->dot ??= (string) $this->getFormatter()->format(self::DOT), $dots)
            : (string) $this->getFormatter()->format($message);
    }
}
