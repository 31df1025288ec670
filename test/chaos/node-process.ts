import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Address } from '@caskade/cluster'
import { freePorts } from '@caskade/loadgen/testing'
import { nodeFlags, type ServerOptions, ServerProcess } from '@caskade/server/processes'
import { NodeClient, type TargetNode } from '@caskade/server/verify'
import type { Layout } from './layout.js'
import type { Machines } from './machines.js'

/** The end of a run may have to wait for a repair. */
export const repairIntervalSeconds = 60

/** A node in a process and a directory of its own. It keeps its addresses for clients when it starts again. */
export class NodeProcess implements TargetNode {
  /** In the order of creation. The cluster has its own numbers. */
  readonly number: number
  /** Empty: it was started without `--zone`. */
  readonly zone: string
  readonly directory: string
  readonly resp: Address
  readonly http: Address
  /** The nodes that `--join` names at the next start. */
  seeds: () => readonly NodeProcess[]
  /** The latest process. */
  server: ServerProcess | undefined
  readonly #options: ServerOptions
  readonly #pauses: { fromMs: number; toMs: number }[] = []
  #peerPort: number
  #isMeantToRun = false
  #hasEnded = false

  /** `seeds`: it joins their cluster. Without `machines` it is on the loopback address. */
  static async create(
    parent: string,
    number: number,
    seeds: readonly NodeProcess[],
    machines?: Machines,
    layout?: Layout,
  ): Promise<NodeProcess> {
    const directory = join(parent, `node${number}`)
    const { host = '127.0.0.1', wrapper = [] } = (await machines?.add(number, directory)) ?? {}
    const [respPort, httpPort, peerPort] = (await freePorts(3)) as [number, number, number]
    const args = ['--machine', `machine${number}`, '--log-file', `${directory}.log`]
    args.push('--repair-interval-seconds', String(repairIntervalSeconds))
    const zone = layout?.zones[number] ?? ''
    if (layout !== undefined) args.push('--zone', zone, '--replicas', String(layout.replicas))
    if (machines !== undefined) args.push('--insecure', '--resp-host', host, '--http-host', host, '--peer-host', host)
    const hooks = ['wrong-clock-main.js', 'hanging-sync-main.js']
    const nodeArgs = [...nodeFlags, ...hooks.flatMap((name) => ['--import', new URL(name, import.meta.url).href])]
    const env = {
      CLOCK_ERROR_FILE: `${directory}.clock`,
      HANGING_SYNC_FILE: `${directory}.hangs`,
      NODE_COMPILE_CACHE: join(parent, 'compiled'),
    }
    return new NodeProcess(number, zone, peerPort, seeds, {
      directory,
      host,
      respPort,
      httpPort,
      args,
      wrapper,
      nodeArgs,
      env,
    })
  }

  private constructor(
    number: number,
    zone: string,
    peerPort: number,
    seeds: readonly NodeProcess[],
    options: ServerOptions,
  ) {
    this.number = number
    this.zone = zone
    this.directory = options.directory
    this.resp = { host: options.host!, port: options.respPort! }
    this.http = { host: options.host!, port: options.httpPort! }
    this.#peerPort = peerPort
    this.seeds = () => seeds
    this.#options = options
    this.setClockError(0)
  }

  toString(): string {
    return `node${this.number}`
  }

  get peerAddress(): string {
    return `${this.resp.host}:${this.#peerPort}`
  }

  /** From the next start on. */
  async takeNewPeerPort(): Promise<void> {
    this.#peerPort = (await freePorts(1))[0]!
  }

  /** The directory itself stays: it may be a mount point. */
  emptyDirectory(): void {
    for (const name of readdirSync(this.directory)) rmSync(join(this.directory, name), { recursive: true })
  }

  /** Does not wait for its first answer. */
  async spawn(): Promise<void> {
    if (this.#hasEnded) throw new Error(`${this} has ended for good`)
    const seeds = this.seeds().map(({ peerAddress }) => peerAddress)
    const peers = ['--peer-port', String(this.#peerPort), ...(seeds.length > 0 ? ['--join', seeds.join()] : [])]
    this.server = await ServerProcess.spawn({ ...this.#options, args: [...this.#options.args!, ...peers] })
    this.#isMeantToRun = true
  }

  async start(): Promise<void> {
    await this.spawn()
    await this.server!.ready()
  }

  async stop(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.expectExit()
    const exit = await this.server!.signal(signal)
    if (exit !== (signal === 'SIGKILL' ? signal : 0)) throw this.#exitError()
  }

  async pause(ms: number): Promise<void> {
    const fromMs = performance.now()
    process.kill(this.server!.pid, 'SIGSTOP')
    await delay(ms)
    process.kill(this.server!.pid, 'SIGCONT')
    this.#pauses.push({ fromMs, toMs: performance.now() })
  }

  wasPausedBetween(fromMs: number, toMs: number): boolean {
    return this.#pauses.some((pause) => pause.fromMs < toMs && fromMs < pause.toMs)
  }

  setClockError(ms: number): void {
    writeFileSync(`${this.directory}.clock`, String(ms))
  }

  setSyncsHanging(areHanging: boolean): void {
    if (areHanging) writeFileSync(`${this.directory}.hangs`, '')
    else rmSync(`${this.directory}.hangs`)
  }

  get isRunning(): boolean {
    return this.#isMeantToRun
  }

  expectExit(): void {
    this.#isMeantToRun = false
  }

  throwIfCrashed(): void {
    if (this.#isMeantToRun && this.server!.exit !== undefined) throw this.#exitError()
  }

  /** A request below `/api/v1/`: a GET, unless it has a body. */
  async ask<Answer>(path: string, body?: object, method: 'POST' | 'PUT' = 'POST'): Promise<Answer> {
    const url = new URL(`http://${this.http.host}:${this.http.port}`)
    const client = new NodeClient({ url, timeoutMs: 60_000, password: undefined })
    const post =
      body && ({ method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) } as const)
    const answer = await client.ask({ path: `/api/v1/${path}`, ...post }).finally(() => client.close())
    return JSON.parse(answer.body.toString())
  }

  /** Kills it for good. */
  async end(): Promise<void> {
    this.#hasEnded = true
    await this.server?.signal('SIGKILL')
  }

  #exitError(): Error {
    return new Error(`${this} ended with ${this.server!.exit}:\n${this.server!.output}`)
  }
}
