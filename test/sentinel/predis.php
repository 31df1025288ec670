<?php
// Writes each line of its input to a key, and prints "ok" or the error. The argument is a `Target` of clients.ts.
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

$target = json_decode($argv[1], true);
$options = ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => $target['login'] ?? []];

while (($line = fgets(STDIN)) !== false) {
    try {
        $redis ??= new Predis\Client($target['sentinels'], $options);
        $redis->set(trim($line), 'Predis');
        echo "ok\n";
    } catch (Predis\PredisException $error) {
        // As the next web request would, it begins again with the first Sentinel.
        $redis = null;
        echo $error->getMessage(), "\n";
    }
}
