import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { brokenInvariant } from '@caskade/engine/internal'

/** A process's exit code, or the signal that killed it. */
export type Exit = number | NodeJS.Signals

export interface ProgramOptions {
  cwd?: string
  /** Variables to add to this process's environment. A value of `undefined` removes the variable. */
  env?: NodeJS.ProcessEnv | undefined
  /** Whether to open an IPC channel to a Node.js child, for `child.send` and `message`. */
  hasChannel?: boolean
}

const outputCharsMax = 1_000_000

const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

/**
 * A child process that a test or benchmark runs, such as a node or another server. It is killed on disposal, or when
 * this process exits.
 */
export class Program implements AsyncDisposable {
  readonly startedAtMs: number = performance.now()
  readonly child: ChildProcess
  /** Resolves when the process has exited. Rejects if it could not be started. */
  readonly ended: Promise<Exit>
  /** The exit code or signal, or `undefined` while the process is running. */
  exit: Exit | undefined
  /** The most recent part of the process's combined standard output and standard error. */
  output = ''

  constructor([command, ...args]: readonly string[], { cwd, env, hasChannel }: ProgramOptions = {}) {
    this.child = spawn(command!, args, {
      cwd,
      env: { ...process.env, ...env },
      stdio: ['pipe', 'pipe', 'pipe', ...(hasChannel ? ['ipc' as const] : [])],
    })
    running.add(this.child)
    for (const stream of [this.child.stdout!, this.child.stderr!])
      stream.on('data', (chunk) => {
        this.output += chunk
        if (this.output.length > outputCharsMax) this.output = this.output.slice(-outputCharsMax / 2)
      })
    // A test must fail at a child's broken invariant, even if it has expected the child to end.
    this.child.once('close', () => {
      const rule = /^caskade: broken invariant: (.*)\. This is a bug/m.exec(this.output)?.[1]
      if (rule !== undefined) brokenInvariant(rule)
    })
    this.ended = once(this.child, 'close').then(([code, signal]) => (this.exit = code ?? signal))
    void this.ended.catch(() => {}).then(() => running.delete(this.child))
  }

  get pid(): number {
    return this.child.pid!
  }

  /**
   * Polls `isReady` until it returns true. Rejects with the process's output if the process exits first, or after
   * killing it on timeout.
   */
  async until(isReady: () => boolean | Promise<boolean>, { everyMs = 20, timeoutMs = Infinity } = {}): Promise<this> {
    const deadline = performance.now() + timeoutMs
    while (!(await isReady())) {
      if (!running.has(this.child)) await this.#throwAtEnd()
      if (performance.now() > deadline) {
        await this.signal('SIGKILL')
        throw this.#error('does not answer')
      }
      await delay(everyMs)
    }
    return this
  }

  printed(pattern: RegExp): Promise<this> {
    return this.until(() => pattern.test(this.output))
  }

  /** Resolves to the process's next IPC message. Rejects with its output if it exits first. */
  async message<Message>(): Promise<Message> {
    return (await Promise.race([once(this.child, 'message'), this.#throwAtEnd()]))[0]
  }

  /** Sends a signal, and waits for the process to exit. */
  signal(signal: NodeJS.Signals): Promise<Exit> {
    this.child.kill(signal)
    return this.ended
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.signal('SIGKILL')
  }

  async #throwAtEnd(): Promise<never> {
    throw this.#error(`ended with ${await this.ended}`)
  }

  #error(what: string): Error {
    return new Error(`the server ${what}:\n${this.output.slice(-20_000)}`)
  }
}
