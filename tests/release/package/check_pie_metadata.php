<?php
// SPDX-License-Identifier: MIT
// Usage: check_pie_metadata.php REPOSITORY CONFIGURE_HELP_FILE
// Validates the "php-ext" section of composer.json against the format documented by PIE, the PHP Installer for
// Extensions. Prints each invalid entry and exits with 1 if there is any.
[, $root, $helpFile] = $argv;
$package = json_decode(file_get_contents("$root/composer.json"), true);
$extension = $package['php-ext'];
$types = [
    'extension-name' => 'string', 'priority' => 'integer', 'support-zts' => 'boolean', 'support-nts' => 'boolean',
    'build-path' => 'string', 'download-url-method' => 'array', 'os-families' => 'array',
    'os-families-exclude' => 'array', 'configure-options' => 'array',
];
$osFamilies = ['windows', 'bsd', 'darwin', 'solaris', 'linux', 'unknown'];

$valid = [
    'type' => $package['type'] === 'php-ext',
    'name' => preg_match('~^[a-z0-9-]+/[a-z0-9-]+$~', $package['name']),
    'extension-name' => preg_match('~^(ext-)?[a-z0-9_]+$~i', $extension['extension-name']),
    'os-families' => !isset($extension['os-families'], $extension['os-families-exclude'])
        && !array_diff($extension['os-families'], $osFamilies),
    'support-zts' => $extension['support-zts'],
    // The fallback is the release's source archive, because GitHub's archive of a tag lacks the dashboard's pages.
    'download-url-method' => $extension['download-url-method'] === ['pre-packaged-binary', 'pre-packaged-source'],
    'build-path' => is_file("$root/{$extension['build-path']}/config.m4"),
];
foreach ($extension as $key => $value) {
    $valid["type of $key"] = gettype($value) === ($types[$key] ?? null);
}

preg_match_all('/--with(?:out)?-([a-z-]+)/', file_get_contents($helpFile), $accepted);
foreach ($extension['configure-options'] as $option) {
    $valid["option $option[name]"] = !array_diff(array_keys($option), ['name', 'needs-value', 'description'])
        && is_bool($option['needs-value'])
        && preg_match('/^with(?:out)?-([a-z-]+)$/', $option['name'], $name)
        && in_array($name[1], $accepted[1], true);
}

$invalid = array_keys($valid, false);
foreach ($invalid as $entry) {
    echo "composer.json: invalid $entry\n";
}
exit($invalid ? 1 : 0);
