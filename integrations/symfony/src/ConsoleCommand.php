<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Console;
use JobQueue\Worker;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Input\InputArgument;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Input\InputOption;
use Symfony\Component\Console\Output\ConsoleOutputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/**
 * `bin/console jobqueue COMMAND`: the library's command line on the store of a transport.
 *
 * @internal
 */
#[AsCommand('jobqueue', 'Inspect and control jobs, queues and workers: status, doctor, jobs, retry and more')]
final class ConsoleCommand extends Command
{
    private const PROGRAM = 'bin/console jobqueue';
    private const WORK_COMMAND = '/^(queue:)?(work|listen)$/';
    private const HELP_EDITS = [
        '/jobqueue work .*/' => 'jobqueue:work async',
        '/^Global options:$/m' =>
            "$0\n  --transport=NAME             use the store of this transport (default: the first)",
    ];
    private const FRAMEWORK_OPTION = '/^(-[nv]+$|-e|--(transport|env|ansi|no-interaction|no-debug|verbose)(=|$))/';

    public function __construct(private readonly Transports $transports)
    {
        parent::__construct();
        $this->addArgument('arguments', InputArgument::IS_ARRAY, 'A command with its arguments and options');
        $this->addOption('transport', null, InputOption::VALUE_REQUIRED, 'Selects the store (default: the first)');
        $this->ignoreValidationErrors(); // The library knows the options.
    }

    protected function execute(InputInterface $input, OutputInterface $output, mixed ...$arguments): int
    {
        if ($input instanceof ArgvInput) {
            $words = self::forwarded($input->getRawTokens());
        } else {
            $input->bind($this->getDefinition()); // Throws for an option that would be lost.
            /** @var list<string> $words */
            $words = (array) $input->getArgument('arguments');
        }
        if (self::commandOf($words) === 'help' && extension_loaded('jobqueue')) {
            return self::printHelp($words, $output);
        }
        if (preg_match(self::WORK_COMMAND, self::commandOf($words))) {
            throw new InvalidArgumentException('Start workers with "bin/console jobqueue:work".', self::INVALID);
        }
        /** @var string|null $name */
        $name = $input->getParameterOption('--transport', null, onlyParams: true);
        $argv = [self::PROGRAM . ($name ? " --transport=$name" : ''), ...$words];
        // The console takes the store from a worker, so the transport's options apply. The worker is never started.
        $worker = new Worker(($name === null ? $this->transports->first() : $this->transports->get($name))->store);
        if (!($output instanceof ConsoleOutputInterface)) {
            $status = Console::run($argv, $worker, $text);
            $output->write((string) $text, false, OutputInterface::OUTPUT_RAW);

            return $status;
        }
        if ($name === null && count($this->transports->namesByLocation()) > 1) {
            $output->getErrorOutput()->writeln('note: using the first of several stores; select one with --transport');
        }
        // Symfony's signal handlers would not run until the command has ended.
        foreach (function_exists('pcntl_signal') ? [SIGINT, SIGTERM] : [] as $signal) {
            pcntl_signal($signal, SIG_DFL);
        }

        return Console::run($argv, $worker);
    }

    /** The framework answers --help with its own command, which describes only generic options. This silences it. */
    public static function replaceHelp(ConsoleCommandEvent $event): void
    {
        $input = $event->getInput();
        if (
            $event->getCommand()?->getName() !== 'help' ||
            !($input instanceof ArgvInput) ||
            !extension_loaded('jobqueue')
        ) {
            return;
        }
        if ($input->getFirstArgument() === 'jobqueue' || $input->getRawTokens() === ['help', 'jobqueue']) {
            self::printHelp(self::forwarded($input->getRawTokens()), $event->getOutput());
            $event->getOutput()->setVerbosity(OutputInterface::VERBOSITY_QUIET);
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
            if (in_array($word, ['--transport', '--env', '-e'], true)) {
                array_shift($words);
            } elseif (!preg_match(self::FRAMEWORK_OPTION, $word)) {
                $kept[] = ['-q' => '--quiet', '--silent' => '--quiet', '--no-ansi' => '--no-color'][$word] ?? $word;
            }
        }
        unset($kept[(int) array_search('jobqueue', $kept, true)]);

        return [...$kept, ...$words];
    }
}
