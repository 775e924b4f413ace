<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Console;

use Illuminate\Console\Command;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Support\Facades\Artisan;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Queue;
use JobQueue\Shared\CommandLine;
use Symfony\Component\Console\Application as Console;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/**
 * `artisan jobqueue COMMAND`: runs a command of the C library on a connection's store.
 *
 * @internal
 */
#[AsCommand(name: 'jobqueue')]
final class ConsoleCommand extends Command
{
    protected $signature = 'jobqueue
        {arguments?* : A command with its arguments and options}
        {--connection= : The name of the queue connection}';

    protected $description = 'Inspect and control jobs, queues and workers: status, doctor, jobs, retry and more';

    protected function configure(mixed ...$arguments): void
    {
        $this->ignoreValidationErrors(); // The library knows the options.
    }

    public function handle(): int
    {
        if (!($this->input instanceof ArgvInput)) {
            // With Artisan::call(), there is no raw command line from which the library could read its options. bind()
            // throws for such an option, which would otherwise be ignored.
            $this->input->bind($this->getDefinition());
        }
        $line = self::parse($this->input);
        /** @var Console $artisan */
        $artisan = $this->getApplication();
        // Some commands are Artisan's own: `jobqueue work` runs jobqueue:work, for example.
        $artisanName = $line->frameworkName();
        if ($artisan->has($artisanName)) {
            return $artisan->find($artisanName)->run($line->frameworkInput(), $this->output->getOutput());
        }

        if (!extension_loaded('jobqueue')) {
            $this->components->error(Fallback::missingExtension('This command'), OutputInterface::VERBOSITY_QUIET);

            return self::INVALID;
        }

        return $line->command() === 'help' ? $line->printHelp($artisan, $this->output) : $this->runOnStore($line);
    }

    /**
     * Prints the library's help for `artisan jobqueue --help`. Artisan runs its own command `help` for that, which
     * knows only the generic options, so its output is turned off.
     */
    public static function replaceHelp(CommandStarting $event): void
    {
        if ($event->command === 'help' && CommandLine::isSubjectOfHelp($event->input)) {
            /** @var Console $artisan */
            $artisan = Artisan::all()['help']->getApplication();
            self::parse($event->input)->printHelp($artisan, $event->output);
            $event->output->setVerbosity(OutputInterface::VERBOSITY_QUIET);
        }
    }

    /** Returns `jobqueue:work` for a call of `jobqueue work`, and the name of any other Artisan command unchanged. */
    public static function fullName(?string $command, InputInterface $input): ?string
    {
        return $command === 'jobqueue' ? self::parse($input)->frameworkName() : $command;
    }

    private static function parse(InputInterface $input): CommandLine
    {
        return new CommandLine($input, 'php artisan jobqueue', '--connection');
    }

    private function runOnStore(CommandLine $line): int
    {
        $default = Settings::defaultConnection($this->laravel);
        $connection = $line->storeName() ?? (Queue::of($this->laravel, $default) ? $default : Settings::CONNECTION);
        $driver = Queue::of($this->laravel, $connection);
        if (!$driver) {
            $this->components->error(
                "The [$connection] connection does not use the jobqueue driver.",
                OutputInterface::VERBOSITY_QUIET,
            );

            return self::INVALID;
        }

        // `copy` takes two DSNs. Here, a short name as in the setting `store`, such as redis:cache, is expanded to one.
        if ($line->command() === 'copy') {
            $schema = Settings::connection($this->laravel, $connection)['options']['schema'] ?? null;
            foreach ($line->words as $i => $word) {
                if (preg_match('~^(sqlite|(database|redis)(:[^/]+)?)$~', $word)) {
                    $line->words[$i] = $this->dsnOf($word, $schema);
                }
            }
        }

        return $line->run($driver->native(), $this->output->getOutput());
    }

    /** The command receives only the DSN, which must therefore name PostgreSQL's schema. */
    private function dsnOf(string $store, ?string $schema): string
    {
        $dsn = $this->laravel->make(Store::class)->dsn(['store' => $store, 'options' => ['schema' => $schema]]);
        if ($schema === null || !str_starts_with($dsn, 'postgresql:')) {
            return $dsn;
        }

        return $dsn . (str_contains($dsn, '?') ? '&' : '?') . http_build_query(['schema' => $schema]);
    }
}
