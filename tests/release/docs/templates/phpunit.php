<?php
// SPDX-License-Identifier: MIT
// Template for a sample that declares the PHPUnit test case InvoiceTest, which Debian's PHPUnit then runs.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\JobInfo;

require getenv('JOBQ_DOCS') . '/application.php';
require getenv('JOBQ_DOCS') . '/../../../../integrations/composer/tests/autoload.php';
require 'PHPUnit/Autoload.php';
// SAMPLE
$result = (new PHPUnit\Framework\TestSuite(InvoiceTest::class))->run();
foreach ([...$result->errors(), ...$result->failures()] as $failure) {
    echo $failure->getExceptionAsString();
}
check(count($result) > 0 && $result->wasSuccessful(), 'the test case passes');
