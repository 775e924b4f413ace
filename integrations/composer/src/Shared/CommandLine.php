<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\Console;
use JobQueue\Queue;
use JobQueue\Worker;
use Symfony\Component\Console\Application;
use Symfony\Component\Console\Helper\DescriptorHelper;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\ConsoleOutputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/**
 * One call of `artisan jobqueue COMMAND` or `bin/console jobqueue COMMAND`.
 *
 * The call goes to one of two places:
 *
 * - If the framework has a command `jobqueue:COMMAND`, the call is another spelling of it. frameworkInput() turns
 *   `jobqueue work --connection=main` into `jobqueue:work main`.
 * - run() passes any other command to the extension's Console, which parses its own options and does not know the
 *   framework's. For `jobqueue retry 42 --env=local --connection=main`, it receives `retry 42`.
 *
 * @internal
 */
final class CommandLine
{
    /** Matches the options that are not passed to the extension, such as -n, -vvv and --env=local. */
    private const FRAMEWORK_OPTION = '/^(-[nv]+$|-e|--(env|ansi|no-interaction|no-debug|verbose)(=|$))/';

    /** The framework's options that the extension has too, each with the extension's spelling. */
    private const TRANSLATED_OPTIONS = ['-q' => '--quiet', '--silent' => '--quiet', '--no-ansi' => '--no-color'];

    /** @var array<int, string> the command, its arguments and the extension's options */
    public array $words = [];

    /** @var list<string> such as --env */
    private array $frameworkOptions = [];

    /**
     * @param string $program what the user types before the command
     * @param string $storeOption the option that selects the store: --connection or --transport
     */
    public function __construct(
        private readonly InputInterface $input,
        private readonly string $program,
        private readonly string $storeOption,
    ) {
        $tokens = self::tokensOf($input);
        if ($tokens !== null) {
            $this->parse($tokens);
        } else {
            /** @var list<scalar> $arguments */
            $arguments = (array) $input->getArgument('arguments');
            $this->words = array_map(strval(...), $arguments);
        }
    }

    /** @return list<string>|null the unparsed command line, or null if the input has none */
    public static function tokensOf(InputInterface $input): ?array
    {
        if (method_exists($input, 'getRawTokens') && $input instanceof ArgvInput) {
            return $input->getRawTokens();
        }

        // Symfony 6.4 lacks that method, so only the process's own command line is available.
        /** @var list<string> $argv */
        $argv = $_SERVER['argv'] ?? [];
        $isOwn = $input instanceof ArgvInput && (string) $input === (string) new ArgvInput($argv);

        return $isOwn ? array_slice($argv, 1) : null;
    }

    /** Given the input of the framework's help command, returns whether its subject is `jobqueue`. */
    public static function isSubjectOfHelp(InputInterface $input): bool
    {
        $tokens = self::tokensOf($input);
        if ($tokens === null || !extension_loaded('jobqueue')) {
            return false;
        }

        return $input->getFirstArgument() === 'jobqueue' || $tokens === ['help', 'jobqueue'];
    }

    public function command(): string
    {
        return self::firstArgument($this->words) ?? 'help';
    }

    /** Returns the name of the selected connection or transport. */
    public function storeName(): ?string
    {
        $name = $this->input->getParameterOption($this->storeOption, null, onlyParams: true);

        return is_string($name) ? $name : null;
    }

    public function frameworkName(): string
    {
        return self::frameworkNameOf($this->command());
    }

    public function frameworkInput(): InputInterface
    {
        $words = self::withoutFirst($this->command(), $this->words);
        // `listen` and `queue:listen` are aliases of `work --reload`.
        $implied = str_ends_with($this->command(), 'listen') ? ['--reload'] : [];
        // The frameworks' workers take the connection or transport as an argument.
        $store = (array) $this->storeName();
        $argv = [$this->program, $this->frameworkName(), ...$store, ...$implied, ...$this->frameworkOptions, ...$words];
        $input = new ArgvInput($argv);
        $input->setInteractive($this->input->isInteractive());

        return $input;
    }

    public function run(Queue $store, OutputInterface $output): int
    {
        // Hints that suggest another command begin with this text, so it includes the selected store.
        $program = $this->program . ($this->storeName() ? " $this->storeOption={$this->storeName()}" : '');
        $options = array_intersect_key(self::TRANSLATED_OPTIONS, array_flip($this->frameworkOptions));
        $argv = [$program, ...array_values($options), ...$this->words];
        // The console takes the store from a worker, so that the store's options apply. The worker is never started.
        $worker = new Worker($store);
        if ($output instanceof ConsoleOutputInterface) {
            return Console::run($argv, $worker);
        }

        // Given a third argument, Console::run() fills it instead of printing.
        $status = Console::run($argv, $worker, $text);
        $output->write((string) $text, options: OutputInterface::OUTPUT_RAW);

        return $status;
    }

    /** Answers `help COMMAND` and `COMMAND --help`, and returns the exit status. */
    public function printHelp(Application $console, OutputInterface $output): int
    {
        $subject = self::firstArgument(array_diff($this->words, ['help']));
        if ($subject !== null && $console->has(self::frameworkNameOf($subject))) {
            (new DescriptorHelper())->describe($output, $console->find(self::frameworkNameOf($subject)));

            return 0;
        }

        // Help needs no real store.
        $argv = [$this->program, 'help', ...(array) $subject, ...array_intersect($this->words, ['--json'])];
        $status = Console::run($argv, new Worker(new Queue('memory:')), $help);
        $storeHelp = sprintf(
            '%-28s use the store of this %s',
            "$this->storeOption=NAME",
            ltrim($this->storeOption, '-'),
        );
        $help = str_replace("Global options:\n", "Global options:\n  $storeHelp\n", (string) $help);
        $output->write($help, options: OutputInterface::OUTPUT_RAW);

        return $status;
    }

    /**
     * Divides the command line into $words and $frameworkOptions, and drops the store option and the name "jobqueue".
     * Everything from `--` on goes to $words unchanged.
     *
     * @param list<string> $tokens
     */
    private function parse(array $tokens): void
    {
        $words = [];
        while ($tokens && $tokens[0] !== '--') {
            $token = array_shift($tokens);
            if ($token === $this->storeOption) {
                array_shift($tokens); // storeName() reads the value from the input.
            } elseif (in_array($token, ['--env', '-e'], true)) {
                array_push($this->frameworkOptions, $token, (string) array_shift($tokens));
            } elseif ($this->isFrameworkOption($token)) {
                $this->frameworkOptions[] = $token;
            } elseif (!str_starts_with($token, "$this->storeOption=")) {
                $words[] = $token;
            }
        }
        // The user may have abbreviated the name "jobqueue".
        $name = in_array('jobqueue', $words, true) ? 'jobqueue' : self::firstArgument($words);
        $this->words = [...self::withoutFirst((string) $name, $words), ...$tokens];
    }

    private function isFrameworkOption(string $token): bool
    {
        return isset(self::TRANSLATED_OPTIONS[$token]) || preg_match(self::FRAMEWORK_OPTION, $token);
    }

    /** The extension's aliases of `work` must also start the framework's worker, which alone can run its jobs. */
    private static function frameworkNameOf(string $command): string
    {
        return in_array($command, ['queue:work', 'listen', 'queue:listen'], true)
            ? 'jobqueue:work'
            : "jobqueue:$command";
    }

    /** @param array<int, string> $words */
    private static function firstArgument(array $words): ?string
    {
        foreach ($words as $word) {
            if (!str_starts_with($word, '-')) {
                return $word;
            }
        }

        return null;
    }

    /**
     * @param array<int, string> $words
     * @return array<int, string>
     */
    private static function withoutFirst(string $word, array $words): array
    {
        $index = array_search($word, $words, true);
        if ($index !== false) {
            unset($words[$index]);
        }

        return $words;
    }
}
