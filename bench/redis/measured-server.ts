import { type ChildProcess, spawn } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { connect } from 'node:net'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'

/** The compiled command `caskade`. */
export const caskadePath = join(
  dirname(createRequire(import.meta.url).resolve('@caskade/server/package.json')),
  'dist/bin/caskade.js',
)

export { nodeFlags } from '@caskade/server/node-flags'

/** Unit of the CPU times in /proc: 100 a second on every Linux that Node runs on. */
const ticksPerSecond = 100

/** User and system time of the process or thread with this directory in /proc, or of its children that have ended. */
export function cpuUsOf(directory: string, ofChildren = false): number {
  const fields = readFileSync(`${directory}/stat`, 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ')
  const user = ofChildren ? 13 : 11
  return ((Number(fields[user]) + Number(fields[user + 1])) * 1e6) / ticksPerSecond
}

function answersPing(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.write('PING\r\n'))
    socket.once('error', () => resolve(false))
    socket.once('close', () => resolve(false))
    socket.once('data', (bytes) => {
      resolve(bytes.toString().startsWith('+PONG'))
      socket.destroy()
    })
  })
}

/** They end with this process, also if it fails. */
const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

/** A server in a process of its own. Its CPU time and memory can be read. */
export class MeasuredServer {
  readonly port: number
  /** From the start of the process until it was ready. */
  readyAfterUs = 0
  readonly #child: ChildProcess
  readonly #closed: Promise<unknown>
  #output = ''

  private constructor(port: number, command: string, args: readonly string[]) {
    this.port = port
    this.#child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on('data', (chunk) => {
        this.#output = (this.#output + chunk).slice(-4000)
      })
    this.#closed = new Promise((resolve, reject) => this.#child.once('close', resolve).once('error', reject))
    this.#closed.catch(() => {})
    running.add(this.#child)
    this.#child.once('close', () => running.delete(this.#child))
  }

  /** Starts a command that listens on the port. Resolves when it is ready: without `isReady`, when it answers PING. */
  static async start(
    port: number,
    command: string,
    args: readonly string[],
    isReady = answersPing,
  ): Promise<MeasuredServer> {
    const startedAt = performance.now()
    const server = new MeasuredServer(port, command, args)
    const ended = server.#closed.then(() => {
      throw new Error(`${command} ended before it answered:\n${server.#output}`)
    })
    ended.catch(() => {})
    while (!(await Promise.race([isReady(port), ended]))) await delay(1)
    server.readyAfterUs = Math.round((performance.now() - startedAt) * 1000)
    return server
  }

  /** User and system time of all its threads. */
  cpuUs(): number {
    return cpuUsOf(`/proc/${this.#child.pid}`)
  }

  /** Redis rewrites its log in a child process. */
  childrenCpuUs(): number {
    return cpuUsOf(`/proc/${this.#child.pid}`, true)
  }

  /** As `cpuUs` to the microsecond, but without threads that have ended. */
  exactCpuUs(): number {
    const threads = `/proc/${this.#child.pid}/task`
    let ns = 0
    for (const id of readdirSync(threads)) ns += Number.parseInt(readFileSync(`${threads}/${id}/schedstat`, 'utf8'), 10)
    return Math.round(ns / 1000)
  }

  /** Of the main thread alone. */
  mainCpuUs(): number {
    return Number.parseInt(readFileSync(`/proc/${this.#child.pid}/schedstat`, 'utf8'), 10) / 1000
  }

  rssBytes(): number {
    const match = /^VmRSS:\s+(\d+) kB/m.exec(readFileSync(`/proc/${this.#child.pid}/status`, 'utf8'))
    return Number(match?.[1]) * 1024
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.#child.kill(signal)
    await this.#closed
  }
}
