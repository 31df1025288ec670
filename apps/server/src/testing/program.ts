import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'

/** An exit code, or the signal that has ended a process. */
export type Exit = number | NodeJS.Signals

export interface ProgramOptions {
  cwd?: string
  /** Added to the variables of this process. `undefined` removes one. */
  env?: NodeJS.ProcessEnv | undefined
  /** For Node: `child.send` and `message` work. */
  hasChannel?: boolean
}

const outputCharsMax = 1_000_000

const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

/** A node or another server that a test or benchmark runs. It is killed when it is disposed of, or this process exits. */
export class Program implements AsyncDisposable {
  readonly startedAtMs: number = performance.now()
  readonly child: ChildProcess
  /** Rejects if it could not be started. */
  readonly ended: Promise<Exit>
  /** `undefined` while it runs. */
  exit: Exit | undefined
  /** The last part of its standard output and error. */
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
    this.ended = once(this.child, 'close').then(([code, signal]) => (this.exit = code ?? signal))
    void this.ended.catch(() => {}).then(() => running.delete(this.child))
  }

  get pid(): number {
    return this.child.pid!
  }

  /** Asks until it is ready. Rejects with its output if it ends before, or is killed because the time is over. */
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

  /** Its next message. Rejects with its output if it ends before. */
  async message<Message>(): Promise<Message> {
    return (await Promise.race([once(this.child, 'message'), this.#throwAtEnd()]))[0]
  }

  /** Sends a signal, and waits for the end. */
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
