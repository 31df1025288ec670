/* `@caskade/server/processes`: starts nodes and other servers for the tests and benchmarks. Not published. */
import { fileURLToPath } from 'node:url'
import { replyToPing } from '@caskade/loadgen/internal'
import { freePorts } from '@caskade/loadgen/testing'
import { nodeFlags } from '../node-flags.js'
import { Program } from './program.js'

export { streamLines } from '../cli/client/stream-lines.js'
export { builtCommit, commitNamed } from './built-commit.js'
export { nodeFlags, Program }

/** Path of the compiled `caskade` command. */
export const caskadePath: string = fileURLToPath(new URL('../bin/caskade.js', import.meta.url))

export interface ServerOptions {
  directory: string
  /** Path of the script to run. Defaults to `caskadePath`. */
  program?: string
  args?: readonly string[]
  /** The Redis port. Defaults to a free port. */
  respPort?: number
  httpPort?: number
  /** The server's host address. Set it if `args` make the server listen on an address other than 127.0.0.1. */
  host?: string
  /** A command prefix that executes Node.js within its own process, such as `nsenter`. */
  wrapper?: readonly string[]
  /** Flags for Node.js. Defaults to `nodeFlags`, so that the server need not restart itself to apply them. */
  nodeArgs?: readonly string[]
  env?: Readonly<Record<string, string>>
  readyTimeoutMs?: number
}

export const answersPing = async (port: number, host?: string): Promise<boolean> =>
  (await replyToPing(port, host)) === '+PONG\r\n'

/** Runs `caskade server` in a child process, by default on free loopback ports. */
export class ServerProcess extends Program {
  readonly directory: string
  readonly respPort: number
  readonly httpPort: number
  readonly #options: ServerOptions

  private constructor(options: ServerOptions, respPort: number, httpPort: number) {
    const { directory, program = caskadePath, args = [], wrapper = [], nodeArgs = nodeFlags, env } = options
    const flags = ['--data-dir', directory, '--resp-port', String(respPort), '--http-port', String(httpPort), ...args]
    super([...wrapper, process.execPath, ...nodeArgs, program, 'server', ...flags], { env })
    this.#options = options
    this.directory = directory
    this.respPort = respPort
    this.httpPort = httpPort
  }

  /** Starts the process without waiting until it is ready. */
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

  /** Resolves once the server answers PING. Rejects with the server's output if it exits or times out first. */
  async ready(): Promise<void> {
    const { readyTimeoutMs = 60_000, host } = this.#options
    await this.until(() => answersPing(this.respPort, host), { timeoutMs: readyTimeoutMs })
  }
}
