import type { Profiler } from 'node:inspector'
import { join } from 'node:path'
import { freePorts } from '@caskade/loadgen/testing'
import { nodeFlags, Program } from '@caskade/server/processes'
import { temporaryDirectory } from '../runner/index.js'
import { type Order, orders } from './probe-orders.js'

export const password = 'a-password-of-the-benchmark'
const probe = new URL('./probe-process-main.js', import.meta.url).href
/** Optimized code does not count the calls of the functions that it has inlined. */
const probeFlags = ['--no-opt', '--no-maglev', '--import', probe]

export interface Ports {
  readonly resp: number
  readonly http: number
  readonly peer: number
  readonly 'cluster-client': number
}

export async function portsOfNode(): Promise<Ports> {
  const [resp, http, peer, clusterClient] = (await freePorts(4)) as [number, number, number, number]
  return { resp, http, peer, 'cluster-client': clusterClient }
}

/** A process of `caskade server` with the probe. */
export class ProbedNode implements AsyncDisposable {
  readonly ports: Ports
  readonly #directory = temporaryDirectory()
  readonly #program: Program

  /** `server`: the directory of a built server package. */
  constructor(server: string, ports: Ports, flags: readonly string[]) {
    this.ports = ports
    const command = [process.execPath, ...nodeFlags, ...probeFlags, join(server, 'dist/bin/caskade.js'), 'server']
    const portFlags = Object.entries(ports).flatMap(([name, port]) => [`--${name}-port`, `${port}`])
    // With the default size, a small or idle store would flush its memtable early.
    const storage = ['--data-dir', join(this.#directory.path, 'data'), '--memtable-bytes', '64MiB']
    const options = { hasChannel: true, env: { CASKADE_PASSWORD: password } }
    this.#program = new Program([...command, ...storage, ...portFlags, ...flags], options)
    // If the node has ended, `message` reports that with its output.
    this.#program.child.stdin!.on('error', () => {})
  }

  async ready(): Promise<void> {
    await this.until(() => / is ready/.test(this.#program.output))
  }

  /** Polls a condition. Rejects with the node's output if the node ends, or after two minutes. */
  async until(isMet: () => boolean | Promise<boolean>): Promise<void> {
    await this.#program.until(isMet, { everyMs: 200, timeoutMs: 120_000 })
  }

  /** Sends a request to a path below /api/v1, and returns the JSON of its response. */
  async api<Result>(method: string, path: string, body?: object): Promise<Result> {
    const headers = { authorization: `Bearer ${password}`, ...(body && { 'content-type': 'application/json' }) }
    const request = { method, headers: { ...headers, connection: 'close' }, body: body ? JSON.stringify(body) : null }
    const response = await fetch(`http://127.0.0.1:${this.ports.http}/api/v1/${path}`, request)
    if (!response.ok) throw new Error(`${method} ${path} has failed: ${await response.text()}`)
    return (await response.json()) as Result
  }

  /** The memtables of all the node's stores: an active one in each, and the full ones that wait for a flush. */
  async memtables(): Promise<number> {
    const headers = { authorization: `Bearer ${password}`, connection: 'close' }
    const metrics = await (await fetch(`http://127.0.0.1:${this.ports.http}/metrics`, { headers })).text()
    return Number(/^caskade_store_lsm_memtables (\d+)$/m.exec(metrics)?.[1])
  }

  /** Stops the node's clock and timers. From now on, it runs only in `step`. */
  async pause(): Promise<void> {
    this.#program.child.send({})
    await this.#program.message()
  }

  /** Lets the paused node handle the input that has arrived. */
  async step(): Promise<void> {
    await this.#order(orders.step)
  }

  /** The blocks that the paused node has executed since the last call. */
  takeCoverage(): Promise<Profiler.ScriptCoverage[]> {
    return this.#order(orders.takeCoverage)
  }

  #order<Answer>(order: Order): Promise<Answer> {
    this.#program.child.stdin!.write(order)
    return this.#program.message()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program.signal('SIGKILL')
    this.#directory[Symbol.dispose]()
  }
}
