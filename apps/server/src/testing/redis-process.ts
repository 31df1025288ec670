import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '@caskade/loadgen/testing'

function majorOf(program: string): number {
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

/** redis-server on a free port, with the limit of our server: values of 8 MiB. */
export class RedisProcess {
  readonly port: number
  /** It has the files of the server. */
  readonly directory: string
  readonly #process: ChildProcess
  readonly #closed: Promise<unknown>

  private constructor(port: number, process: ChildProcess, directory: string) {
    this.port = port
    this.#process = process
    this.#closed = once(process, 'close')
    this.directory = directory
  }

  static async start(settings: RedisSettings = {}, program = 'redis-server'): Promise<RedisProcess> {
    const directory = mkdtempSync(join(tmpdir(), 'caskade-oracle-'))
    const port = await freePort()
    const options = { port, bind: '127.0.0.1', save: '', appendonly: 'no', dir: directory }
    const flags = Object.entries({ ...options, 'proto-max-bulk-len': 8 * 1024 * 1024, ...settings })
    const child = spawn(
      program,
      flags.flatMap(([name, value]) => [`--${name}`, String(value)]),
    )
    const redis = new RedisProcess(port, child, directory)
    let log = ''
    const ready = new Promise<boolean>((resolve) => {
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk) => {
          log = log.slice(-2000) + chunk
          if (/Ready to accept/i.test(log)) resolve(true)
        })
    })
    if ((await Promise.race([ready, redis.#closed])) === true) return redis
    await redis.stop()
    throw new Error(`${program} did not start:\n${log}`)
  }

  async stop(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#closed
    rmSync(this.directory, { recursive: true, force: true })
  }
}
