import { spawnSync } from 'node:child_process'
import { cachedRedis, RedisProcess, type RedisSettings } from './redis-process.js'

/*
 * Locates the reference redis-server, whose replies Caskade's must match. It is Redis 7.2, the version that a node
 * reports.
 */

const program = [cachedRedis('7.2'), 'redis-server'].find((each) =>
  spawnSync(each, ['--version']).stdout?.includes('v=7.2.'),
)

export const hasReference: boolean = program !== undefined

export const startReference = (settings?: RedisSettings): Promise<RedisProcess> => RedisProcess.start(settings, program)
