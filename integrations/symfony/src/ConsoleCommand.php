<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Console;
use JobQueue\Worker;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Input\InputArgument;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Input\InputOption;
use Symfony\Component\Console\Output\ConsoleOutputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/** `bin/console jobqueue COMMAND`: the library's command line on the store of a transport. */
#[AsCommand('jobqueue', 'Inspect and control jobs, queues and workers: status, doctor, jobs, retry and more')]
final class ConsoleCommand extends Command
{
    private const PROGRAM = 'bin/console jobqueue';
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
            $words = $this->forwarded($input->getRawTokens());
        } else {
            $input->bind($this->getDefinition()); // Throws for an option that would be lost.
            /** @var list<string> $words */
            $words = (array) $input->getArgument('arguments');
        }
        if (preg_match('/^(queue:)?(work|listen)$/', self::commandOf($words))) {
            throw new InvalidArgumentException('Start workers with "bin/console jobqueue:work".', self::INVALID);
        }
        /** @var string|null $name */
        $name = $input->getParameterOption('--transport', null, onlyParams: true);
        $argv = [self::PROGRAM . ($name ? " --transport=$name" : ''), ...$words ?: ['help']];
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

    /** The console handles --help itself and does not pass on its input, so this reads the process's arguments. */
    public function getProcessedHelp(mixed ...$arguments): string
    {
        $words = (new ArgvInput())->getRawTokens();
        if (extension_loaded('jobqueue') && in_array('jobqueue', $words, true)) {
            $topic = self::commandOf(array_diff($this->forwarded($words), ['help']));
            Console::run([self::PROGRAM, $topic, '--help'], new Worker(new \JobQueue\Queue('memory:')), $help);
        }

        return $help ?? '';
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
    private function forwarded(array $words): array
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
