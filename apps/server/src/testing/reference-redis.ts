import { spawnSync } from 'node:child_process'
import { cachedRedis, RedisProcess, type RedisSettings } from './redis-process.js'

/* The redis-server whose replies ours must equal. It has the version that a node reports. */

const program = [cachedRedis('7.2'), 'redis-server'].find((each) =>
  spawnSync(each, ['--version']).stdout?.includes('v=7.2.'),
)

export const hasReference: boolean = program !== undefined

export const startReference = (settings?: RedisSettings): Promise<RedisProcess> => RedisProcess.start(settings, program)
