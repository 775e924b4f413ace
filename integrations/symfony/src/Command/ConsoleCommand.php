<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Command;

use JobQueue\Shared\CommandLine;
use JobQueue\Symfony\Transport;
use JobQueue\Symfony\Transport\Transports;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Input\InputArgument;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Input\InputOption;
use Symfony\Component\Console\Output\ConsoleOutputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/**
 * `bin/console jobqueue COMMAND`: runs a command of the C library on a transport's store.
 *
 * @internal
 */
#[AsCommand('jobqueue', 'Inspect and control jobs, queues and workers: status, doctor, jobs, retry and more')]
final class ConsoleCommand extends Command
{
    public function __construct(private readonly Transports $transports)
    {
        parent::__construct();
        $this->addArgument('arguments', InputArgument::IS_ARRAY, 'A command with its arguments and options');
        $this->addOption('transport', null, InputOption::VALUE_REQUIRED, 'Selects the store (default: the first)');
        $this->ignoreValidationErrors(); // The library knows the options.
    }

    protected function execute(InputInterface $input, OutputInterface $output, mixed ...$arguments): int
    {
        if (CommandLine::tokensOf($input) === null) {
            // Only a real command line can pass on options that Symfony does not know. This throws for any other input
            // that has one, instead of dropping the option.
            $input->bind($this->getDefinition());
        }
        // Lets Ctrl-C end the process. Symfony's signal handlers would not run until the extension has returned.
        if ($output instanceof ConsoleOutputInterface && function_exists('pcntl_signal')) {
            pcntl_signal(SIGINT, SIG_DFL);
            pcntl_signal(SIGTERM, SIG_DFL);
        }

        $line = self::parse($input);
        $console = $this->getApplication();
        // A command that exists in Symfony takes precedence: "jobqueue work" runs "jobqueue:work".
        if ($console?->has($line->frameworkName())) {
            return $console->doRun($line->frameworkInput(), $output);
        }
        if ($console && $line->command() === 'help' && extension_loaded('jobqueue')) {
            return $line->printHelp($console, $output);
        }

        $transportName = $line->storeName();
        $transport = $transportName === null ? $this->transports->first() : $this->transports->get($transportName);
        if (
            $output instanceof ConsoleOutputInterface &&
            $transportName === null &&
            count($this->transports->namesByLocation()) > 1
        ) {
            $output->getErrorOutput()->writeln('note: using the first of several stores; select one with --transport');
        }

        if ($line->command() === 'status' && !preg_grep('/^--worker(=|$)/', $line->words)) {
            $this->exemptFailureViews($line, $transport);
        }

        return $line->run($transport->store, $output);
    }

    /**
     * Keeps `status` from checking workers and age for queues that no worker may consume. These thresholds come first,
     * so that the user's own for such a queue replace them.
     */
    private function exemptFailureViews(CommandLine $line, Transport $transport): void
    {
        $afterCommand = (int) array_search('status', $line->words, true) + 1;
        foreach ($this->transports->failures->unconsumableQueues($transport) as $queue) {
            array_splice($line->words, $afterCommand, 0, ["--min-workers=$queue:0", "--max-age=$queue:3650d"]);
        }
    }

    /**
     * Prints the extension's help for `jobqueue ... --help`. Symfony goes on to run its own help command, which knows
     * only the generic options, so the output is then set to quiet.
     */
    public static function replaceHelp(ConsoleCommandEvent $event): void
    {
        $command = $event->getCommand();
        $console = $command?->getApplication();
        if ($command?->getName() === 'help' && $console && CommandLine::isSubjectOfHelp($event->getInput())) {
            self::parse($event->getInput())->printHelp($console, $event->getOutput());
            $event->getOutput()->setVerbosity(OutputInterface::VERBOSITY_QUIET);
        }
    }

    private static function parse(InputInterface $input): CommandLine
    {
        return new CommandLine($input, 'bin/console jobqueue', '--transport');
    }
}
