<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Console\Command;
use Illuminate\Console\Events\CommandStarting;
use JobQueue\Console;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Worker;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Output\ConsoleOutputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/**
 * `artisan jobqueue COMMAND`: the library's command line on the store of a queue connection.
 *
 * @internal
 */
#[AsCommand(name: 'jobqueue')]
final class ConsoleCommand extends Command
{
    private const PROGRAM = 'php artisan jobqueue';
    private const WORK_COMMAND = '/^(queue:)?(work|listen)$/';
    private const HELP_EDITS = [
        '/jobqueue work .*/' => 'jobqueue:work --queue=high,default',
        '/^Global options:$/m' => "$0\n  --connection=NAME            use the store of this queue connection",
    ];
    private const FRAMEWORK_OPTION = '/^(-[nv]+$|--(connection|env|ansi|no-interaction|verbose)(=|$))/';
    private const DELETION_NOTE =
        'note: only an erasure (forget --state=any with --tag, --arg, --group or --search) releases the unique lock ' .
        'of a waiting job and updates its batch; otherwise, cancel the job and let a worker fail it first';

    protected $signature = 'jobqueue
        {arguments?* : A command with its arguments and options}
        {--connection= : The name of the queue connection}';

    protected $description = 'Inspect and control jobs, queues and workers: status, doctor, jobs, retry and more';

    protected function configure(...$arguments): void
    {
        $this->ignoreValidationErrors(); // The library knows the options.
    }

    public function handle(): int
    {
        if (!extension_loaded('jobqueue')) {
            $this->components->error(Fallback::missingExtension('This command'));

            return self::INVALID;
        }
        if ($this->input instanceof ArgvInput) {
            $arguments = self::forwarded($this->input->getRawTokens());
        } else {
            $this->input->bind($this->getDefinition()); // Throws for an option that would be lost.
            $arguments = array_map(strval(...), (array) $this->argument('arguments'));
        }
        $command = self::commandOf($arguments);
        if ($command === 'help') {
            return self::printHelp($arguments, $this->output);
        }
        if (preg_match(self::WORK_COMMAND, $command)) {
            $this->components->error('Start workers with "php artisan jobqueue:start" or "php artisan jobqueue:work".');

            return self::INVALID;
        }
        $name = $this->input->getParameterOption('--connection', null, onlyParams: true);
        $default = config('queue.default');
        $connection = $name ?? (Queue::of($this->laravel, $default) ? $default : Settings::CONNECTION);
        if (!($driver = Queue::of($this->laravel, $connection))) {
            $this->components->error("The [$connection] connection does not use the jobqueue driver.");

            return self::INVALID;
        }
        // `copy` also takes the values of the setting "store", whose DSNs have parts such as Redis's prefix.
        $stores = $command === 'copy' ? preg_grep('~^(sqlite|(database|redis)(:[^/]+)?)$~', $arguments) : [];
        foreach ($stores ?: [] as $i => $store) {
            $arguments[$i] = $this->laravel->make(Store::class)->dsn(['store' => $store]);
        }
        $argv = [self::PROGRAM . ($name ? " --connection=$name" : ''), ...$arguments];
        // The console takes the store from a worker, so the connection's options apply. The worker is never started.
        $worker = new Worker($driver->native());
        if ($this->output->getOutput() instanceof ConsoleOutputInterface) {
            $options = implode(' ', $arguments);
            $isErasure =
                preg_match('/--state[= ]any\b/', $options) && preg_match('/--(tag|arg|group|search)/', $options);
            if ($command === 'clear' || ($command === 'forget' && !$isErasure)) {
                $this->output->getErrorStyle()->writeln(self::DELETION_NOTE);
            }

            return Console::run($argv, $worker);
        }
        $status = Console::run($argv, $worker, $text);
        $this->output->write($text, false, ConsoleOutputInterface::OUTPUT_RAW);

        return $status;
    }

    /** The framework answers --help with its own command, which describes only generic options. This silences it. */
    public static function replaceHelp(CommandStarting $event): void
    {
        $input = $event->input;
        if ($event->command !== 'help' || !($input instanceof ArgvInput) || !extension_loaded('jobqueue')) {
            return;
        }
        if ($input->getFirstArgument() === 'jobqueue' || $input->getRawTokens() === ['help', 'jobqueue']) {
            self::printHelp(self::forwarded($input->getRawTokens()), $event->output);
            $event->output->setVerbosity(OutputInterface::VERBOSITY_QUIET);
        }
    }

    /** @param array<string> $words */
    private static function printHelp(array $words, OutputInterface $output): int
    {
        $topic = self::commandOf(array_diff($words, ['help']));
        if (preg_match(self::WORK_COMMAND, $topic)) {
            $output->writeln('See "' . self::PROGRAM . ':work --help".');

            return self::SUCCESS;
        }
        $status = Console::run([self::PROGRAM, $topic, '--help'], new Worker(new \JobQueue\Queue('memory:')), $help);
        $help = preg_replace(array_keys(self::HELP_EDITS), self::HELP_EDITS, (string) $help);
        $output->write((string) $help, false, OutputInterface::OUTPUT_RAW);

        return $status;
    }

    /** @param array<string> $arguments */
    private static function commandOf(array $arguments): string
    {
        return current(array_filter($arguments, static fn($word) => !str_starts_with($word, '-'))) ?: 'help';
    }

    /**
     * Removes the name of this command and the options that the framework has handled, such as --env.
     *
     * @param list<string> $words
     * @return list<string>
     */
    private static function forwarded(array $words): array
    {
        $kept = [];
        while ($words && $words[0] !== '--') {
            $word = array_shift($words);
            if (in_array($word, ['--connection', '--env'], true)) {
                array_shift($words);
            } elseif (!preg_match(self::FRAMEWORK_OPTION, $word)) {
                $kept[] = ['-q' => '--quiet', '--silent' => '--quiet', '--no-ansi' => '--no-color'][$word] ?? $word;
            }
        }
        unset($kept[(int) array_search('jobqueue', $kept, true)]);

        return [...$kept, ...$words];
    }
}
