<?php
// SPDX-License-Identifier: MIT
// Template for a sample whose worker forks. It opens no database connection, which would prevent that.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\Worker;

require getenv('JOBQ_DOCS') . '/start.php';
// SAMPLE
