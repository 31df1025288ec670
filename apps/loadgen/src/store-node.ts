import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Target } from '@caskade/client/internal'
import { listenOnce, replyToPing } from './ports.js'
import type { StoreKind } from './settings.js'

const readyMs = 30_000
const outputCharsMax = 4000

/** Returns the command that starts a node: the program or script in `CASKADE_BIN`, else `caskade` on the `PATH`. */
function nodeCommand(): { command: string; leadingArgs: string[] } {
  const command = process.env.CASKADE_BIN ?? 'caskade'
  return /\.[cm]?js$/.test(command)
    ? {
        command: process.execPath,
        leadingArgs: ['--single-threaded-gc', '--v8-pool-size=1', '--no-maglev-osr', command],
      }
    : { command, leadingArgs: [] }
}

/**
 * A Caskade node in a child process, with a temporary data directory. Disposal stops the process and deletes the
 * directory.
 */
export class StoreNode implements AsyncDisposable {
  readonly resp: Target
  readonly http: Target
  readonly #directory: string
  readonly #child: ChildProcess
  readonly #exited: Promise<string>
  #output = ''

  private constructor(store: StoreKind, respPort: number, httpPort: number) {
    this.resp = { host: '127.0.0.1', port: respPort }
    this.http = { host: '127.0.0.1', port: httpPort }
    this.#directory = mkdtempSync(join(tmpdir(), `caskade-loadgen-${store}-`))
    const { command, leadingArgs } = nodeCommand()
    const options = ['--data-dir', this.#directory, '--resp-port', `${respPort}`, '--http-port', `${httpPort}`]
    this.#child = spawn(command, [...leadingArgs, 'server', '--store', store, ...options, '--log-level', 'warn'], {
      stdio: ['ignore', 'pipe', 'pipe'],
      // Unset `CASKADE_BIN`, because the node rejects any `CASKADE_*` variable that is not one of its settings.
      env: { ...process.env, CASKADE_BIN: undefined },
    })
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on('data', (chunk) => {
        this.#output = (this.#output + chunk).slice(-outputCharsMax)
      })
    this.#exited = new Promise((resolve) => {
      this.#child.once('error', (error) => resolve(error.message))
      this.#child.once('close', (code, signal) => resolve(`it exited with ${code ?? signal}: ${this.#output}`))
    })
  }

  /** Starts a node and resolves once it responds. If the node exits instead, the error contains its output. */
  static async start(store: StoreKind, triesLeft = 3): Promise<StoreNode> {
    const node = new StoreNode(store, await listenOnce(0), await listenOnce(0))
    let exitReason: string | undefined
    void node.#exited.then((reason) => {
      exitReason = reason
    })
    const deadline = performance.now() + readyMs
    // Any reply shows that the node is up, including the error from a node that requires a password.
    while ((await replyToPing(node.resp.port)) === undefined) {
      if (exitReason === undefined && performance.now() < deadline) {
        await delay(20)
        continue
      }
      await node[Symbol.asyncDispose]()
      // Retry with new ports if another process bound one of them before the node did.
      if (triesLeft > 0 && exitReason?.includes('is taken by another process'))
        return StoreNode.start(store, triesLeft - 1)
      const { command } = nodeCommand()
      throw new Error(
        `'${command}' did not start a node with --store ${store}: ` +
          `${exitReason ?? 'it does not answer'}. Set CASKADE_BIN to use another program`,
      )
    }
    return node
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGTERM')
    await this.#exited
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
