import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

const end = '\u0001'
const commandMsMax = 60_000
/** What bash says of a job that was killed. */
const jobNotice = /^bash: line \d+: +\d+ (?:Killed|Terminated) .*\n?/gm
/** What a node logs while its start takes long. That depends on the machine. */
const slowStartNotice = /^\{.*"event":"still-starting".*\n?/gm

/** A shell as in a terminal: its directory, its variables and its jobs in the background stay from command to command. */
export class Shell implements AsyncDisposable {
  readonly #process: ChildProcessWithoutNullStreams
  #output = ''

  constructor(cwd: string, env: NodeJS.ProcessEnv) {
    // With a process group of its own, so that its jobs end with it.
    this.#process = spawn('bash', ['--noprofile', '--norc'], { cwd, env, detached: true })
    this.#process.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      this.#output += chunk
    })
    this.#process.stdin.write('exec 2>&1\n')
  }

  /** Resolves to what the command has printed at its end; if it runs in the background (`… &`), once that is as `expected`. */
  async run(command: string, expected = /(?:)/): Promise<string> {
    this.#output = ''
    this.#process.stdin.write(`{ ${command}\n} </dev/null\nprintf '${end}'\n`)
    const deadline = performance.now() + commandMsMax
    for (;;) {
      const printed = this.#output.replace(end, '').replace(jobNotice, '').replace(slowStartNotice, '').trimEnd()
      const hasEnded = this.#output.includes(end)
      if (hasEnded && (!command.endsWith('&') || expected.test(printed))) return printed
      if (performance.now() > deadline) throw new Error(`${command}\nstill runs, and has printed\n${printed}`)
      await sleep(10)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#process, 'close')
    process.kill(-this.#process.pid!, 'SIGKILL')
    await closed
  }
}
