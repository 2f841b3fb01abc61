<?php
// The settings that need the other services, which do not run during the build.

$wgDBserver = 'db';

$wgObjectCaches['redis'] = [ 'class' => 'RedisBagOStuff', 'servers' => [ 'redis:6379' ] ];
$wgMainCacheType = 'redis';
$wgSessionCacheType = 'redis';

// JobQueueRedis demands `daemonized`. Debian lacks the daemon that hands out a job again after its runner has died.
$wgJobTypeConf['default'] = [ 'class' => 'JobQueueRedis', 'redisServer' => 'redis:6379', 'redisConfig' => [], 'daemonized' => true ];
$wgJobRunRate = 0;

// The whole load is one user at one address.
$wgRateLimits = [];
$wgPasswordAttemptThrottle = [];

$wgDebugLogGroups['exception'] = 'php://stderr';
