import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '@caskade/loadgen/testing'
import { Program } from './program.js'

/** Returns the path at which .ci/programs.sh installs redis-server of the given version. */
export const cachedRedis = (version: string): string =>
  join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), `caskade-redis-${version}/bin/redis-server`)

export function majorOf(program: string): number {
  try {
    return Number(/v=(\d+)/.exec(execFileSync(program, ['--version'], { encoding: 'utf8' }))?.[1] ?? 0)
  } catch {
    return 0
  }
}

/** Major version of the installed redis-server, or 0. */
export const redisMajor = (): number => majorOf('redis-server')

export const valkeyMajor = (): number => majorOf('valkey-server')

export type RedisSettings = Record<string, string | number>

/** A redis-server process on a free port, configured with Caskade's default value size limit of 8 MiB. */
export class RedisProcess {
  readonly port: number
  /** The server's temporary data directory, which `stop` removes. */
  readonly directory: string
  readonly #process: Program

  private constructor(port: number, process: Program, directory: string) {
    this.port = port
    this.#process = process
    this.directory = directory
  }

  static async start(settings: RedisSettings = {}, program = 'redis-server'): Promise<RedisProcess> {
    const directory = mkdtempSync(join(tmpdir(), 'caskade-oracle-'))
    const port = await freePort()
    const options = { port, bind: '127.0.0.1', save: '', appendonly: 'no', dir: directory }
    const flags = Object.entries({ ...options, 'proto-max-bulk-len': 8 * 1024 * 1024, ...settings })
    const child = new Program([program, ...flags.flatMap(([name, value]) => [`--${name}`, String(value)])])
    return new RedisProcess(port, await child.printed(/Ready to accept/i), directory)
  }

  async stop(): Promise<void> {
    await this.#process.signal('SIGKILL')
    rmSync(this.directory, { recursive: true, force: true })
  }
}
