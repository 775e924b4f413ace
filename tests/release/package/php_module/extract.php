<?php
// SPDX-License-Identifier: MIT
// Usage: extract.php DIRECTORY TARGET
// Extracts the archive in DIRECTORY that PIE would choose for this PHP.
[, $directory, $target] = $argv;
$pattern = sprintf(
    'php_jobqueue-v*_php%d.%d-%s-linux-glibc-%s.zip',
    PHP_MAJOR_VERSION,
    PHP_MINOR_VERSION,
    str_replace('aarch64', 'arm64', php_uname('m')),
    PHP_ZTS ? 'zts' : 'nts',
);
$archives = glob("$directory/$pattern");
if (count($archives) !== 1) {
    throw new RuntimeException("$directory must have exactly one $pattern");
}
(new PharData($archives[0]))->extractTo($target);
