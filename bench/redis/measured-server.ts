import { readdirSync, readFileSync } from 'node:fs'
import { freePort } from '@caskade/loadgen/testing'
import { answersPing, Program, type ServerOptions, ServerProcess } from '@caskade/server/processes'
import { temporaryDirectory } from '../runner/index.js'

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

/** CPU time of a process to the microsecond, without threads that have ended. */
export function exactCpuUsOf(pid: number): number {
  const threads = `/proc/${pid}/task`
  let ns = 0
  for (const id of readdirSync(threads)) ns += Number.parseInt(readFileSync(`${threads}/${id}/schedstat`, 'utf8'), 10)
  return Math.round(ns / 1000)
}

/** A server in a process of its own. Its CPU time and memory can be read. */
export class MeasuredServer implements AsyncDisposable {
  readonly port: number
  readonly program: Program
  /** From the start of the process until it was ready. */
  readyAfterUs = 0
  readonly #directory: Disposable | undefined

  /** `directory` is removed with the server. */
  constructor(port: number, program: Program, directory?: Disposable) {
    this.port = port
    this.program = program
    this.#directory = directory
  }

  async ready(isReady: (port: number) => Promise<boolean> = answersPing): Promise<this> {
    await this.program.until(() => isReady(this.port), { everyMs: 1 })
    this.readyAfterUs = Math.round((performance.now() - this.program.startedAtMs) * 1000)
    return this
  }

  /** User and system time of all its threads. */
  cpuUs(): number {
    return cpuUsOf(`/proc/${this.program.pid}`)
  }

  /** Redis rewrites its log in a child process. */
  childrenCpuUs(): number {
    return cpuUsOf(`/proc/${this.program.pid}`, true)
  }

  /** As `cpuUs` to the microsecond, but without threads that have ended. */
  exactCpuUs(): number {
    return exactCpuUsOf(this.program.pid)
  }

  /** Of the main thread alone. */
  mainCpuUs(): number {
    return Number.parseInt(readFileSync(`/proc/${this.program.pid}/schedstat`, 'utf8'), 10) / 1000
  }

  rssBytes(): number {
    const match = /^VmRSS:\s+(\d+) kB/m.exec(readFileSync(`/proc/${this.program.pid}/status`, 'utf8'))
    return Number(match?.[1]) * 1024
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.program.signal('SIGKILL')
    this.#directory?.[Symbol.dispose]()
  }
}

/** With a log that is synced each second, in a new directory, unless the flags say otherwise. */
export async function startRedis(flags: string[] = []): Promise<MeasuredServer> {
  const [port, directory] = [await freePort(), temporaryDirectory()]
  const command = `redis-server --bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync everysec`.split(' ')
  const program = new Program([...command, '--save', '', '--dir', directory.path, ...flags])
  return new MeasuredServer(port, program, directory).ready()
}

/** `url`: of its HTTP port. */
export async function startCaskade(
  flags: string[] = [],
  options: Partial<ServerOptions> = {},
): Promise<MeasuredServer & { url: string }> {
  const directory = temporaryDirectory()
  const node = await ServerProcess.spawn({ directory: directory.path, args: ['--peer-port=0', ...flags], ...options })
  const server = await new MeasuredServer(node.respPort, node, directory).ready()
  return Object.assign(server, { url: `http://127.0.0.1:${node.httpPort}` })
}
