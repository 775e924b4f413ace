<phpunit bootstrap="vendor/autoload.php" cacheDirectory="var/phpunit" failOnRisky="true" failOnWarning="true">
    <testsuite name="shop">
        <directory>tests</directory>
    </testsuite>
</phpunit>
