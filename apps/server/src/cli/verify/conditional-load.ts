import { stringsIn } from '@caskade/client/internal'
import {
  type Bucket,
  type ConditionalOperation,
  type CounterOperation,
  checkConditionalWrites,
  checkCounters,
} from '@caskade/cluster/internal/checking'
import type { HttpConnections } from './http-connections.js'
import { type Check, type Load, type LoadContext, recoveryMsMax, succeedsWithin } from './load.js'
import { failureOf, type RespConnections } from './resp-connections.js'

type Operation = ConditionalOperation & CounterOperation
/** What a client knows before it sends a request. `saw` is the state that the condition demands. */
type Intent = Pick<Operation, 'writes' | 'saw'> & { readonly expires?: boolean }
/** What the response adds to that. */
type Result = Pick<Operation, 'outcome' | 'saw' | 'count'> & { readonly version?: number | undefined }

interface Key {
  readonly name: string
  readonly rule: 'lww' | 'siblings'
  readonly isCounter: boolean
  readonly operations: Operation[]
  requests: number
}

interface Body {
  readonly value?: string
  readonly version?: number
  readonly siblings?: readonly { readonly value: string }[]
}

const clients = 6
/** The workload moves on to a new key after this many requests, which keeps the check fast. */
const requestsPerKey = 60
const expiryMs = 100
const kinds = ['ifVersion', 'ifVersion', 'delete', 'ifNotExists', 'ifExists', 'NX', 'XX', 'GET', 'GETDEL'] as const

const pathOf = (key: string): string => `/api/v1/kv/${encodeURIComponent(key)}`

/**
 * A workload in which several clients contend for a few keys of multi-master buckets with conditional writes only, over
 * HTTP and the Redis port of all nodes. Each bucket has a register with unique values, and an `lww` bucket a counter too.
 */
export class ConditionalLoad implements Load {
  /** The number of acknowledged writes so far. */
  acknowledged = 0
  readonly #context: LoadContext
  readonly #http: HttpConnections
  readonly #resp: RespConnections
  readonly #mayHaveLostWrites: () => boolean
  readonly #keys: Key[] = []
  readonly #keysInUse: Key[]
  readonly #wrongResponses: string[] = []
  readonly #running: Promise<unknown>[]
  #written = 0
  #isStopped = false

  /** The history ends once `mayHaveLostWrites` is true, because the guarantees need every write of a majority. */
  constructor(
    context: LoadContext,
    http: HttpConnections,
    resp: RespConnections,
    buckets: readonly Bucket[],
    mayHaveLostWrites: () => boolean,
  ) {
    this.#context = context
    this.#http = http
    this.#resp = resp
    this.#mayHaveLostWrites = mayHaveLostWrites
    this.#keysInUse = buckets.flatMap(({ name, rule }) =>
      rule === 'lww'
        ? [this.#newKey(`${name}/register`, rule, false), this.#newKey(`${name}/counter`, rule, true)]
        : [this.#newKey(`${name}/register`, 'siblings', false)],
    )
    this.#running = Array.from({ length: clients }, (_, i) => this.#run(i + 1).catch(this.#onWrongResponse))
  }

  get keys(): readonly string[] {
    return this.#keys.map(({ name }) => name)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#running)
  }

  async check(): Promise<Check> {
    await this.#readAll().catch(this.#onWrongResponse)
    const violations = this.#keys.flatMap(({ operations, isCounter, rule }) =>
      isCounter ? checkCounters(operations) : checkConditionalWrites(operations, rule),
    )
    return {
      promise: 'Each conditional write to a multi-master key sees the previous one, and no refused one is applied',
      operations: this.#keys
        .flatMap(({ operations }) => operations)
        .filter(({ outcome }) => outcome === 'acknowledged' || outcome === 'unchanged').length,
      violations: [...this.#wrongResponses, ...violations],
    }
  }

  readonly #onWrongResponse = ({ message }: Error): void => void this.#wrongResponses.push(`wrong answer: ${message}`)

  #newKey(stem: string, rule: Key['rule'], isCounter: boolean): Key {
    const key = { name: `${stem}${this.#keys.length}`, rule, isCounter, operations: [], requests: 0 }
    this.#keys.push(key)
    return key
  }

  async #run(client: number): Promise<void> {
    const { random, pace } = this.#context
    while (!this.#isStopped) {
      const i = random.below(this.#keysInUse.length)
      const { name, rule, isCounter, requests } = this.#keysInUse[i]!
      if (requests >= requestsPerKey) this.#keysInUse[i] = this.#newKey(name.replace(/\d+$/, ''), rule, isCounter)
      const key = this.#keysInUse[i]!
      do await (isCounter ? this.#increment(client, key) : this.#write(client, key))
      while (!this.#isStopped && random.chance(0.3))
      await pace.next()
    }
  }

  #increment(client: number, key: Key): Promise<Result> {
    return this.#record(client, key, {}, () =>
      this.#call(['INCR', key.name], (reply) =>
        reply.startsWith(':') ? { outcome: 'acknowledged', count: Number(reply.slice(1)) } : undefined,
      ),
    )
  }

  async #write(client: number, key: Key): Promise<unknown> {
    const { random } = this.#context
    const kind = random.pick(kinds)
    const writes = kind === 'delete' || kind === 'GETDEL' ? null : `v${++this.#written}`
    const expires = writes !== null && random.chance(0.1)
    const send = (saw: Intent['saw'], request: () => Promise<Result>): Promise<Result> =>
      this.#record(client, key, { writes, expires, saw }, request)
    const overHttp = (headers: Record<string, string>, otherwise?: Intent['saw']): Promise<Result> =>
      this.#sendOverHttp(key, headers, writes === null ? undefined : { value: writes, expires }, otherwise)
    const command = writes === null ? [kind, key.name] : ['SET', key.name, writes, kind]
    if (expires) command.push('PX', `${expiryMs}`)
    switch (kind) {
      case 'ifNotExists':
        return send([], () => overHttp({ 'if-none-match': '*' }, 'present'))
      case 'ifExists':
        return send('present', () => overHttp({ 'if-match': '*' }, []))
      case 'ifVersion':
      case 'delete': {
        const { saw, version } = await this.#read(client, key, 'quorum')
        return version && send(saw, () => overHttp({ 'if-match': `"${version}"` }))
      }
      case 'NX':
        return send([], () => this.#call(command, (reply) => resultOfSet(reply, 'present')))
      case 'XX':
        return send('present', () => this.#call(command, (reply) => resultOfSet(reply, [])))
      default:
        return send(undefined, () => this.#call(command, (reply) => resultOfSwap(reply, writes === null)))
    }
  }

  #read(client: number, key: Key, level: 'quorum' | 'all'): Promise<Result> {
    const { random, target } = this.#context
    return this.#record(client, key, undefined, async () => {
      const path = `${pathOf(key.name)}?consistency=${level}`
      const response = await this.#http.request(random.pick(target.nodes()), { path })
      if (response === 'uncertain' || response.status > 404) return { outcome: 'refused' }
      const { value, version, siblings }: Body = JSON.parse(response.body.toString())
      if (key.isCounter) return { outcome: 'unchanged', count: Number(value ?? 0) }
      const saw = siblings?.map((each) => each.value) ?? (value === undefined ? [] : [value])
      return { outcome: 'unchanged', saw, version }
    })
  }

  async #readAll(): Promise<void> {
    for (const key of this.#keys)
      if (!(await succeedsWithin(recoveryMsMax, async () => (await this.#read(0, key, 'all')).outcome === 'unchanged')))
        throw new Error(`some replicas did not answer the final read of ${key.name}`)
  }

  /** Sends a request, and adds it to the key's history. A read has no `intent`. */
  async #record(client: number, key: Key, intent: Intent | undefined, send: () => Promise<Result>): Promise<Result> {
    const invokedAt = performance.now()
    const operation: Operation = {
      client,
      key: key.name,
      invokedAt,
      answeredAt: Number.POSITIVE_INFINITY,
      outcome: intent === undefined ? 'refused' : 'unknown',
      writes: intent?.writes,
      saw: intent?.saw,
      // The clock of a node may be ahead by any time.
      expiresAfter: intent?.expires ? invokedAt : undefined,
    }
    key.requests++
    if (!this.#mayHaveLostWrites()) key.operations.push(operation)
    const result = await send()
    if (result.outcome === 'acknowledged') this.acknowledged++
    if (!this.#mayHaveLostWrites()) Object.assign(operation, result, { answeredAt: performance.now() })
    return result
  }

  /** Sends a `PUT`, or without `put` a `DELETE`. `otherwise` is the state that a failed condition reveals. */
  async #sendOverHttp(
    key: Key,
    condition: Record<string, string>,
    put: { value: string; expires: boolean } | undefined,
    otherwise: Intent['saw'],
  ): Promise<Result> {
    const { random, target } = this.#context
    const response = await this.#http.request(random.pick(target.nodes()), {
      method: put ? 'PUT' : 'DELETE',
      path: pathOf(key.name),
      headers: { ...condition, ...(put && { 'content-type': 'application/json' }) },
      ...(put && { body: JSON.stringify({ value: put.value, ...(put.expires && { ttlSeconds: expiryMs / 1000 }) }) }),
      accept: [412],
    })
    if (response === 'uncertain' || response.status === 500) return { outcome: 'unknown' }
    if (response.status === 404 || response.status === 412) return { outcome: 'unchanged', saw: otherwise }
    return { outcome: response.status < 400 ? 'acknowledged' : 'refused' }
  }

  /** Sends a Redis command. `resultOf` returns `undefined` for a reply that is no result of the command. */
  async #call(command: readonly string[], resultOf: (reply: string) => Result | undefined): Promise<Result> {
    const connection = await this.#resp.acquire()
    if (connection === undefined) return { outcome: 'refused' }
    const [reply] = await this.#resp.send(connection, [command])
    this.#resp.release(connection)
    if (reply === undefined) return { outcome: 'unknown' }
    const failure = failureOf(reply)
    if (failure !== undefined) return { outcome: failure === 'refused' ? 'refused' : 'unknown' }
    const result = resultOf(reply)
    if (result === undefined) throw new Error(`${command.join(' ')}: ${reply.slice(0, 200).trimEnd()}`)
    return result
  }
}

function resultOfSet(reply: string, otherwise: Intent['saw']): Result | undefined {
  if (reply === '+OK\r\n') return { outcome: 'acknowledged' }
  return reply === '$-1\r\n' ? { outcome: 'unchanged', saw: otherwise } : undefined
}

/** The result of `SET … GET` or `GETDEL`, which return the latest sibling that they replace. */
function resultOfSwap(reply: string, isDeletion: boolean): Result | undefined {
  if (!reply.startsWith('$')) return undefined
  const saw = stringsIn(reply).filter((value) => value !== null)
  return { outcome: isDeletion && saw.length === 0 ? 'unchanged' : 'acknowledged', saw }
}
