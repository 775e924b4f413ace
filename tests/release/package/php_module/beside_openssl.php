<?php
// SPDX-License-Identifier: MIT
// Usage: beside_openssl.php ADDRESS
// Connects to one Redis server over TLS with the module, with PHP's streams and with curl.
$certificate = getenv('CERTIFICATE');
$queue = new JobQueue\Queue("rediss://$argv[1]/1?ca=$certificate");
$queue->push('example');

$context = stream_context_create(['ssl' => ['cafile' => $certificate]]);
$stream = stream_socket_client("tls://$argv[1]", context: $context);
fwrite($stream, "PING\r\n");
echo 'stream: ', trim(fgets($stream)), "\n";

$curl = curl_init("https://$argv[1]");
curl_setopt_array($curl, [CURLOPT_CAINFO => $certificate, CURLOPT_CONNECT_ONLY => true, CURLOPT_PROXY => '']);
echo 'curl: ', curl_exec($curl) ? 'connected' : curl_error($curl), "\n";

$queue->push('example');
