import { spawnSync } from 'node:child_process'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { RedisProcess, type RedisSettings } from './redis-process.js'

/* The redis-server whose replies ours must equal. It has the version that a node reports. */

/** Where .ci/programs.sh puts it. */
const cached = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'caskade-redis-7.2/bin/redis-server')
const program = [cached, 'redis-server'].find((each) => spawnSync(each, ['--version']).stdout?.includes('v=7.2.'))

export const hasReference: boolean = program !== undefined

export const startReference = (settings?: RedisSettings): Promise<RedisProcess> => RedisProcess.start(settings, program)
