import { type ChildProcess, spawn } from 'node:child_process'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { freePorts, RespClient } from '@caskade/loadgen/testing'

/** The compiled command `caskade`. */
export const caskadePath = join(
  dirname(createRequire(import.meta.url).resolve('@caskade/server/package.json')),
  'dist/bin/caskade.js',
)

export { nodeFlags } from '@caskade/server/node-flags'

export interface ServerOptions {
  directory: string
  /** Default: `caskadePath`. */
  program?: string
  args?: readonly string[]
  /** Default: a free one. */
  respPort?: number
  httpPort?: number
  /** Where it answers, if `args` make it listen elsewhere than on 127.0.0.1. */
  host?: string
  /** A command that runs Node in its own process, such as `nsenter`. */
  wrapper?: readonly string[]
  nodeArgs?: readonly string[]
  env?: Readonly<Record<string, string>>
  readyTimeoutMs?: number
}

const outputCharsMax = 20_000

async function answersPing(port: number, host: string | undefined): Promise<boolean> {
  try {
    const client = await RespClient.connect(port, host)
    const reply = await client.call('PING')
    client.close()
    return reply === '+PONG\r\n'
  } catch {
    return false
  }
}

/** A server in a process of its own, on free loopback ports. */
export class ServerProcess {
  readonly directory: string
  readonly respPort: number
  readonly httpPort: number
  readonly #options: ServerOptions
  readonly #child: ChildProcess
  readonly #exited: Promise<number | NodeJS.Signals>
  #exit: number | NodeJS.Signals | undefined
  /** The last part of its output. */
  output = ''

  private constructor(options: ServerOptions, respPort: number, httpPort: number) {
    const { directory, args = [], wrapper = [], nodeArgs = [], env } = options
    this.#options = options
    this.directory = directory
    this.respPort = respPort
    this.httpPort = httpPort
    const ports = ['--resp-port', String(respPort), '--http-port', String(httpPort)]
    const [command, ...words] = [...wrapper, process.execPath, ...nodeArgs, options.program ?? caskadePath]
    this.#child = spawn(command, [...words, 'server', '--data-dir', directory, ...ports, ...args], {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on('data', (chunk) => {
        this.output = (this.output + chunk).slice(-outputCharsMax)
      })
    this.#exited = new Promise((resolve, reject) => {
      this.#child.once('error', reject)
      this.#child.once('close', (code, signal) => {
        this.#exit = code ?? signal!
        resolve(this.#exit)
      })
    })
    this.#exited.catch(() => {})
  }

  /** Starts the process without waiting for its first answer. */
  static async spawn(options: ServerOptions): Promise<ServerProcess> {
    const [respPort, httpPort] = await freePorts(2)
    return new ServerProcess(options, options.respPort ?? respPort!, options.httpPort ?? httpPort!)
  }

  /** Starts the process, and waits until it is ready. */
  static async start(options: ServerOptions): Promise<ServerProcess> {
    const server = await ServerProcess.spawn(options)
    await server.ready()
    return server
  }

  /** Resolves when it answers PING. If it ends or does not answer, rejects with its output. */
  async ready(): Promise<void> {
    const { readyTimeoutMs = 60_000, host } = this.#options
    const deadline = performance.now() + readyTimeoutMs
    while (!(await answersPing(this.respPort, host))) {
      if (this.#exit !== undefined) throw new Error(`the server ended with ${this.#exit}:\n${this.output}`)
      if (performance.now() > deadline) {
        await this.signal('SIGKILL')
        throw new Error(`the server does not answer:\n${this.output}`)
      }
      await delay(40)
    }
  }

  /** Its exit code, or the signal that ended it. `undefined` while it runs. */
  get exit(): number | NodeJS.Signals | undefined {
    return this.#exit
  }

  get pid(): number {
    return this.#child.pid!
  }

  /** Sends a signal. Resolves when the process has ended, with its exit code or the signal that ended it. */
  async signal(signal: NodeJS.Signals): Promise<number | NodeJS.Signals> {
    this.#child.kill(signal)
    return this.#exited
  }
}
