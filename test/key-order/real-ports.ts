import { setTimeout as delay } from 'node:timers/promises'
import { SeededRandom } from '@caskade/engine/testing'
import { Random } from '@caskade/loadgen'
import { HttpConnections, RespConnections, type Target } from '@caskade/server/verify'
import { open, type RemoteDatabase } from 'caskade'
import type { Found, Ports, RecordWrite } from './calls.js'
import { OrderClients } from './order-clients.js'

interface Item {
  readonly value?: string
  readonly encoding?: 'base64'
  readonly version: number
}

const foundOf = ({ value, encoding, version }: Item): Found | null =>
  value === undefined ? null : { value: Buffer.from(value, encoding).toString('latin1'), version }

const pathOf = (key: string): string => `/api/v1/kv/${encodeURIComponent(key)}`

const bodyOf = ({ value, ttlMs, condition }: RecordWrite): object => ({
  ...(value !== null && { value }),
  ...(ttlMs > 0 && { ttlSeconds: ttlMs / 1000 }),
  ...(condition !== undefined && { condition: condition === 'exists' ? 'ifExists' : { ifVersion: condition } }),
})

/** The Redis and HTTP ports of real nodes, and the package. */
export class RealPorts implements Ports, AsyncDisposable {
  readonly hasScriptCache = true
  readonly database: () => RemoteDatabase<string>
  readonly #target: Target
  readonly #random: Random
  readonly #resp: RespConnections
  readonly #http: HttpConnections
  readonly #databases: readonly RemoteDatabase<string>[]

  private constructor(target: Target, seed: number, databases: readonly RemoteDatabase<string>[]) {
    const context = { target, random: new Random(seed), late: [] }
    this.#target = target
    this.#random = context.random
    this.#resp = new RespConnections(context)
    this.#http = new HttpConnections(context)
    this.#databases = databases
    this.database = () => this.#random.pick(databases)
  }

  static async open(target: Target, seed: number): Promise<RealPorts> {
    const seeds = target.nodes().map(({ resp }) => `${resp.host}:${resp.port}`)
    return new RealPorts(target, seed, await Promise.all([0, 1].map(() => open<string>(`caskade://${seeds.join()}`))))
  }

  /** Returns clients for the `lww` bucket with this prefix, whose nodes use this machine's clock. */
  clients(prefix: string, seed: number, pauseMs: number, moves = 0): OrderClients {
    return new OrderClients({
      ports: this,
      random: new SeededRandom(seed),
      now: () => performance.timeOrigin + performance.now(),
      sleep: delay,
      prefix: () => prefix,
      // Nodes correct their time by that of their peers, and the system clock drifts against this one.
      skewMs: 1000,
      pauseMs,
      moves,
    })
  }

  async redis(commands: readonly (readonly string[])[]): Promise<readonly string[]> {
    const connection = await this.#resp.acquire()
    if (connection === undefined) return commands.map(() => '-TRYAGAIN no node is reachable')
    const replies = await this.#resp.send(connection, commands)
    this.#resp.release(connection)
    return replies
  }

  async exec(commands: readonly (readonly string[])[]): Promise<string | undefined> {
    const replies = await this.redis([['multi'], ...commands, ['exec']])
    const reply = replies[commands.length + 1]
    return reply?.startsWith('-EXECABORT') ? (replies.find((each) => each.startsWith('-')) ?? reply) : reply
  }

  async read(keys: readonly string[], isBatch: boolean): Promise<(Found | null)[]> {
    if (!isBatch) return [foundOf((await this.#request('GET', pathOf(keys[0]!))).json)]
    return (await this.#request('POST', '/api/v1/kv/batch', { keys })).json.items.map(foundOf)
  }

  async write(writes: readonly RecordWrite[], isBatch: boolean): Promise<boolean> {
    const operations = writes.map((each) => ({ type: each.value ? 'put' : 'delete', key: each.key, ...bodyOf(each) }))
    const first = writes[0]!
    const { status } = await (isBatch
      ? this.#request('POST', '/api/v1/kv/batch/write?atomic=false', { operations })
      : this.#request(first.value === null ? 'DELETE' : 'PUT', pathOf(first.key), bodyOf(first)))
    return status !== 412
  }

  async #request(method: 'GET' | 'PUT' | 'POST' | 'DELETE', path: string, body?: object) {
    const content = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const node = this.#random.pick(this.#target.nodes())
    const response = await this.#http.request(node, { method, path, accept: [412], ...content })
    if (response === 'uncertain') throw Object.assign(new Error('no response'), { code: 'CASKADE_UNCERTAIN' })
    const { status } = response
    const json = JSON.parse(response.body.toString())
    if (status >= 400 && status !== 404 && status !== 412) throw Object.assign(new Error(), json.error)
    return { status, json }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#resp.close()
    this.#http.close()
    await Promise.all(this.#databases.map((db) => db.close()))
  }
}
