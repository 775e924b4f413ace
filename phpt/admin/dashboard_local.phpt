--TEST--
Dashboard::whyNotLocal() accepts development setups, and refuses tunnels and DNS rebinding (rule X7)
--FILE--
<?php
foreach ([
    'artisan serve' => ['::1', ['Host' => '[::1]:8000']],
    'Docker' => ['::ffff:172.18.0.1', ['Host' => 'localhost']],
    'Valet' => ['127.0.0.1', ['Host' => 'admin.shop.test']],
    'DDEV' => ['172.18.0.5', ['Host' => 'shop.ddev.site', 'X-Forwarded-For' => '192.168.65.1, 10.0.0.2']],
    'Symfony CLI' => ['127.0.0.1', ['Host' => 'shop.wip', 'Forwarded' => 'for="[::1]:80";proto=https']],
    'public client' => ['172.32.0.1', ['Host' => 'localhost']],
    'rebinding' => ['127.0.0.1', ['Host' => 'shop.test.example.com:8000']],
    'ssh -R' => ['127.0.0.1', ['Host' => '203.0.113.9:8080']],
    'ngrok' => ['127.0.0.1', ['host' => ['shop.test'], 'x-forwarded-for' => ['127.0.0.1', '::1, 2001:db8::1']]],
    'cloudflared' => ['127.0.0.1', ['Host' => 'localhost', 'Cf-Connecting-Ip' => '203.0.113.9']],
    'Expose' => ['127.0.0.1', ['Host' => 'shop.test', 'X-Original-Host' => 'a.sharedwithexpose.com']],
    'hidden client' => ['127.0.0.1', ['Host' => 'localhost', 'Forwarded' => 'for=unknown']],
] as $name => $request) {
    echo "$name: ", JobQueue\Dashboard::whyNotLocal(...$request) ?? 'local', "\n";
}
?>
--EXPECT--
artisan serve: local
Docker: local
Valet: local
DDEV: local
Symfony CLI: local
public client: "172.32.0.1" (the client's address) is not local
rebinding: "shop.test.example.com:8000" (Host) is not local
ssh -R: "203.0.113.9:8080" (Host) is not local
ngrok: "2001:db8::1" (X-Forwarded-For) is not local
cloudflared: "203.0.113.9" (CF-Connecting-IP) is not local
Expose: "a.sharedwithexpose.com" (X-Original-Host) is not local
hidden client: "unknown" (Forwarded) is not local
