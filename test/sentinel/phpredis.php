<?php
// Writes each line of its input to a key, and prints "ok" or the error. The argument is a `Target` of clients.ts.
$target = json_decode($argv[1], true);

// phpredis leaves it to the program to ask the Sentinels.
function connectToMaster(array $target): Redis
{
    foreach ($target['sentinels'] as ['host' => $host, 'port' => $port]) {
        try {
            $sentinel = version_compare(phpversion('redis'), '6', '<')
                ? new RedisSentinel($host, $port)
                : new RedisSentinel(['host' => $host, 'port' => $port]);
            $master = $sentinel->getMasterAddrByName('mymaster');
        } catch (RedisException) {
            continue;
        }
        if (!$master) continue;
        $redis = new Redis();
        $redis->connect($master[0], (int) $master[1]);
        if (isset($target['login'])) $redis->auth([$target['login']['username'], $target['login']['password']]);
        return $redis;
    }
    throw new RedisException('no Sentinel names a master');
}

while (($line = fgets(STDIN)) !== false) {
    try {
        $redis ??= connectToMaster($target);
        if (!$redis->set(trim($line), 'phpredis')) throw new RedisException((string) $redis->getLastError());
        echo "ok\n";
    } catch (RedisException $error) {
        $redis = null;
        echo $error->getMessage(), "\n";
    }
}
