import {
  type Bucket,
  type ConditionalOperation,
  type CounterOperation,
  checkConditionalWrites,
  checkCounters,
} from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import type { KeyPipeline, Router, SimulatedServer } from '@caskade/server/simulated'
import { leaderOf } from '../faults/targeted.js'
import { conditionsBeginMs } from '../plans/condition-plans.js'
import type { ConditionsPlan, Plan } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'

type Quorum = Parameters<Router['write']>[1]
type Conditions = Parameters<Router['write']>[0]['conditions']
type Facts = Pick<Operation, 'writes' | 'saw' | 'expiresAfter' | 'count' | 'isPlain'>
type Result = Facts & { readonly outcome: Operation['outcome']; readonly version?: number }

interface Operation extends ConditionalOperation, CounterOperation {
  /** A request that does not go through the leader. */
  readonly isPlain?: boolean
}

interface Key {
  readonly bucket: Bucket
  readonly key: string
  /**
   * - `register`: gets only conditional writes.
   * - `seeded`: the same, after one plain write, which may leave a stamp far in the future.
   * - `mixed`: gets plain and conditional puts.
   * - `INCR`, `APPEND`: counters.
   */
  readonly kind: 'register' | 'seeded' | 'mixed' | 'INCR' | 'APPEND'
  readonly history: Operation[]
  /** The node that gets the requests while it runs. By default, each goes to a random one. */
  readonly node?: SimulatedNode | undefined
  /** Set if the Redis commands come from one connection to that node. */
  readonly pipeline?: KeyPipeline
}

const kinds: readonly Key['kind'][] = ['register', 'register', 'seeded', 'seeded', 'seeded', 'seeded', 'INCR', 'APPEND']
export const requester = { session: undefined, context: undefined, setSession(): void {}, setContext(): void {} }
const refusals = /UNAVAILABLE|TRYAGAIN|OVERLOADED|DISK_FULL|MISCONF|siblings/
/** Time that a response may take beyond the request's timeout. */
const graceMs = 100

/** Lua that calls the command in its arguments. */
const callScript = 'return redis.call(unpack(ARGV))'

/**
 * Clients that send conditional writes to multi-master buckets: through the router as HTTP does, and as Redis commands,
 * which may be in a script, a MULTI or a pipeline.
 */
export class ConditionLoad {
  readonly keys: readonly Key[]
  readonly counts = {
    acknowledged: 0,
    unchanged: 0,
    refused: 0,
    unknown: 0,
    siblings: 0,
    scripts: 0,
    pipelined: 0,
    leaderIsNoReplica: 0,
    collected: 0,
  }
  readonly #world: World
  readonly #plan: ConditionsPlan
  readonly #isCalm: boolean
  readonly #random: SeededRandom
  readonly #violations: string[] = []
  #values = 0
  #openRequests = 0
  #isStopped = false

  constructor(world: World, { conditions, faults }: Plan) {
    const plan = conditions!
    const random = randomStream(world.options.seed, 'conditions')
    this.#world = world
    this.#plan = plan
    this.#isCalm = faults.length === 0
    this.#random = random
    // While N changes, a client cannot know what a majority is.
    this.keys = plan.buckets.flatMap((bucket) =>
      [...kinds, ...(bucket.isAltered ? [] : ['mixed' as const])].map((kind, i) => ({
        bucket,
        key: `${bucket.name}:${random.pick(plan.tags)}${kind}${i}`,
        kind,
        history: [],
      })),
    )
    for (const key of this.keys)
      if (key.kind === 'seeded') world.at(1500, () => void this.#putPlain(key, { consistency: 'all' }))
    for (const atMs of plan.burstsAtMs) world.at(atMs, () => this.#burst())
    world.at(conditionsBeginMs, () => this.#repeat())
  }

  get requests(): number {
    return this.keys.reduce((sum, { history }) => sum + history.length, 0)
  }

  stop(): void {
    this.#isStopped = true
    for (const { process } of this.#world.nodes)
      this.counts.collected += process?.node?.repair.collection.collected ?? 0
  }

  /** Call it after the cluster has recovered. Reads every key, overwrites it with a condition, and checks the history. */
  async check(): Promise<string[]> {
    const world = this.#world
    const violations = this.#violations
    if (this.#openRequests > 0) violations.push(`${this.#openRequests} requests were never answered`)
    let left = this.keys.length
    world.after(0, () => {
      for (const key of this.keys) void this.#finish(key).then(() => left--)
    })
    await world.run(world.nowMs + 60_000, () => left === 0)
    if (left > 0) violations.push(`${left} keys did not answer after the faults`)
    return [...violations, ...this.keys.flatMap((key) => this.#checkHistory(key))]
  }

  async #finish(key: Key): Promise<void> {
    await this.#read(key, { consistency: 'all' })
    // The write would disturb the history of a counter.
    const copy: Key = isCounter(key) ? { ...key, history: [] } : key
    const { outcome } = await this.#update(copy, {}, this.#newValue())
    if (outcome !== 'acknowledged') this.#violations.push(`${key.key}: after the faults, an update is ${outcome}`)
    await this.#read(copy, {})
  }

  #checkHistory({ bucket, kind, history }: Key): string[] {
    const rule = bucket.rule === 'lww' ? 'lww' : 'siblings'
    if (kind === 'mixed') return findMissedPlainWrite(history, rule)
    if (isCounter({ kind })) return checkCounters(history)
    // A plain write with an unknown outcome may overwrite later writes.
    if (kind === 'seeded' && history[0]!.outcome === 'unknown') return []
    const hasExactClocks = this.#world.nodes.every(({ clockErrorMaxMs }) => clockErrorMaxMs === 0)
    const anyTime = (each: Operation): Operation => ({ ...each, expiresAfter: each.expiresAfter && each.invokedAt })
    return checkConditionalWrites(hasExactClocks ? history : history.map(anyTime), rule)
  }

  #repeat(): void {
    if (this.#isStopped) return
    const random = this.#random
    // Two thirds of the keys rest at any time, so that their tombstones are collected.
    const turn = this.#plan.burstsAtMs.length === 0 ? Math.floor(this.#world.nowMs / 1500) % 3 : undefined
    const key = random.pick(this.keys.filter((_, i) => turn === undefined || i % 3 === turn))
    if (random.chance(0.1)) void this.#pipeline(key)
    for (let rivals = random.pick([1, 1, 1, 2, 3]); rivals > 0; rivals--) void this.#anyRequest(key)
    this.#world.after(2 * this.#plan.pauseMs * random.next(), () => this.#repeat())
  }

  /** The writes go straight to the leader, so that a fault finds many of them at the same step. */
  #burst(): void {
    for (const each of this.keys) {
      const key = { ...each, node: leaderOf(this.#world, each.key) }
      if (isCounter(key)) void this.#read(key, {}).then(() => this.#pipeline(key))
      else void this.#update(key, this.#random.pick([{}, { w: 1 }]), this.#newValue())
    }
  }

  #increment(key: Key): Promise<Result> {
    const words = key.kind === 'INCR' ? ['INCR', key.key] : ['APPEND', key.key, 'x']
    return this.#command(key, words, {}, (reply) => ({ outcome: 'acknowledged', count: Number(reply.slice(1)) }))
  }

  /** Sends some requests together. The increments of one connection must count in their order. */
  async #pipeline(key: Key): Promise<void> {
    const node = key.node ?? this.#random.pick(this.#world.nodes)
    if (!this.#serving.includes(node)) return
    const pipeline: KeyPipeline = {}
    const send = (each: Key): Promise<Result> => (isCounter(key) ? this.#increment(each) : this.#anyRequest(each))
    const sent = Array.from({ length: this.#random.between(2, 5) }, () => send({ ...key, node, pipeline }))
    const counts = (await Promise.all(sent)).flatMap(
      ({ outcome, count }) => (outcome === 'acknowledged' && count) || [],
    )
    this.counts.pipelined += counts.length
    if (counts.some((count, i) => count <= counts[i - 1]!))
      this.#violations.push(`${key.key}: the increments of a pipeline have counted\n  ${counts}`)
  }

  #anyRequest(key: Key): Promise<Result> {
    const random = this.#random
    const { kind, bucket } = key
    const value = this.#newValue()
    const quorum = random.pick<Quorum>([{}, {}, { w: 1 }, { consistency: 'one' }, { consistency: 'eventual' }])
    if (random.chance(0.15)) return this.#read(key, {})
    if (isCounter(key)) return this.#increment(key)
    if (kind === 'mixed')
      return random.chance(0.4) ? this.#putPlain(key, { w: (bucket.n >> 1) + 1 }) : this.#update(key, quorum, value)
    const ttlMs = random.chance(this.#plan.expiryChance) ? random.between(50, 2000) : 0
    const put = this.#putFacts(value, ttlMs)
    const set = ['SET', key.key, value, ...(ttlMs === 0 ? [] : ['PX', `${ttlMs}`])]
    const isNull = (reply: string): boolean => reply === '$-1\r\n'
    const valuesOf = (reply: string): string[] => (isNull(reply) ? [] : [reply.split('\r\n')[1]!])
    return random.pick<() => Promise<Result>>([
      () => this.#update(key, quorum, value, ttlMs),
      () => this.#update(key, quorum, value, ttlMs),
      () => this.#update(key, quorum, null),
      () => this.#write(key, quorum, { ...put, saw: [] }, [{ kind: 'equals', versions: [0] }], ttlMs, 'present'),
      () => this.#write(key, quorum, { ...put, saw: 'present' }, [{ kind: 'exists' }], ttlMs, []),
      () => this.#command(key, [...set, 'GET'], put, (reply) => ({ outcome: 'acknowledged', saw: valuesOf(reply) })),
      () => this.#command(key, [...set, 'GET'], put, (reply) => ({ outcome: 'acknowledged', saw: valuesOf(reply) })),
      () =>
        this.#command(key, [...set, 'NX'], { ...put, saw: [] }, (reply) =>
          isNull(reply) ? { outcome: 'unchanged', saw: 'present' } : { outcome: 'acknowledged' },
        ),
      () =>
        this.#command(key, ['GETDEL', key.key], { writes: null }, (reply) => ({
          outcome: isNull(reply) ? 'unchanged' : 'acknowledged',
          saw: valuesOf(reply),
        })),
    ])()
  }

  /** Reads the key, and writes it on the condition that it has not changed. */
  async #update(key: Key, quorum: Quorum, value: string | null, ttlMs = 0): Promise<Result> {
    // A read at one replica may be stale, so it stays out of the history. The condition must then fail.
    const isWeak = quorum.consistency !== undefined
    const read = await this.#read(isWeak ? { ...key, history: [] } : key, isWeak ? { consistency: 'one' } : {})
    const { version, saw } = read
    if (version === undefined || (version === 0 && value === null)) return read
    const facts = value === null ? { writes: null, saw } : { ...this.#putFacts(value, ttlMs), saw }
    return this.#write(key, quorum, facts, [{ kind: 'equals', versions: [version] }], ttlMs)
  }

  #putPlain(key: Key, quorum: Quorum): Promise<Result> {
    const saw = key.kind === 'seeded' ? [] : undefined
    // Conditional writes see only what a majority has, unless the bucket's quorums overlap.
    const { n, r, w } = key.bucket
    const wider = r + w <= n && { w: (n >> 1) + 1 }
    return this.#write(key, { ...quorum, ...wider }, { writes: this.#newValue(), saw, isPlain: true }, [], 0)
  }

  #read(key: Key, quorum: Quorum): Promise<Result> {
    return this.#request(key, { isPlain: true }, async (_, router) => {
      // If the quorums do not overlap, it takes a majority to see the conditional writes.
      const { n, r, w } = key.bucket
      const wider = r + w <= n && quorum.consistency === undefined && { r: (n >> 1) + 1 }
      const entry = await router.read(Buffer.from(key.key), { ...quorum, ...wider }, requester)
      const saw = (entry?.siblings ?? (entry ? [entry] : [])).map(({ value }) => Buffer.from(value).toString())
      if (saw.length > 1) this.counts.siblings++
      const counts = saw.map((value) => (key.kind === 'INCR' ? Number(value) : value.length))
      const count = isCounter(key) ? Math.max(0, ...counts) : undefined
      return { outcome: 'unchanged', saw, count, version: entry?.version ?? 0 }
    })
  }

  /** `otherwise` is the state that a failed condition reveals. */
  #write(
    key: Key,
    quorum: Quorum,
    facts: Facts,
    conditions: Conditions,
    ttlMs: number,
    otherwise?: Facts['saw'],
  ): Promise<Result> {
    const type = facts.writes === null ? 'delete' : 'put'
    const bytes = { key: Buffer.from(key.key), value: Buffer.from(facts.writes ?? '') }
    return this.#request(key, facts, (_, router) =>
      router.write({ type, ...bytes, tag: 0, expiresAt: 0, ttlMs, conditions }, quorum, requester).then(
        () => ({ outcome: 'acknowledged' }),
        (error) =>
          error.code === 'CASKADE_CONDITION_FAILED' ? { outcome: 'unchanged', saw: otherwise } : Promise.reject(error),
      ),
    )
  }

  #command(key: Key, words: readonly string[], facts: Facts, parse: (reply: string) => Result): Promise<Result> {
    return this.#request(key, facts, async (server) => {
      const reply = await this.#send(server, key, words)
      if (reply === undefined) return { outcome: 'unknown' }
      return reply.startsWith('-') ? { outcome: this.#outcomeOf(reply) } : parse(reply)
    })
  }

  /** Sends the command by itself, in a script, or in a MULTI with a script behind it, which may be postponed. */
  #send(server: SimulatedServer, { key, pipeline }: Key, words: readonly string[]): Promise<string | undefined> {
    const inScript = (called: readonly string[]): string[] => ['EVAL', callScript, '1', key, ...called]
    const way = this.#random.pick(pipeline === undefined ? ['alone', 'alone', 'script', 'multi'] : ['alone', 'script'])
    if (way !== 'alone') this.counts.scripts++
    if (way === 'multi')
      return server.exec([words, inScript(['EXISTS', key])]).then(
        (replies) => Buffer.from(replies![0]!).toString('latin1'),
        ({ code, message }) => `-${code} ${message}`,
      )
    return new Promise((resolve) => server.call(way === 'script' ? inScript(words) : words, resolve, pipeline))
  }

  get #serving(): SimulatedNode[] {
    return this.#world.nodes.filter(({ process }) => process?.server?.router.localMember?.buckets !== undefined)
  }

  /** Runs a request at a running node, and adds it to the key's history. */
  #request(key: Key, facts: Facts, run: (server: SimulatedServer, router: Router) => Promise<Result>): Promise<Result> {
    const world = this.#world
    const serving = this.#serving
    if (serving.length === 0) return Promise.resolve({ outcome: 'refused' })
    const node = serving.find((each) => each === key.node) ?? this.#random.pick(serving)
    const server = node.process!.server!
    const { timeoutMs } = this.#plan
    const invokedAt = world.nowMs
    Object.assign(server.router.localMember!.timeouts, { requestTimeoutMs: timeoutMs })
    this.#openRequests++
    return new Promise((resolve) =>
      server.use(
        (router) => run(server, router),
        (answer, error) => {
          const result = answer ?? { outcome: error ? this.#outcomeOf(`${error.code} ${error.message}`) : 'unknown' }
          const tookMs = (world.nowMs - invokedAt) * node.clockSpeed
          if (tookMs > timeoutMs + graceMs && node.disturbedAtMs < invokedAt)
            this.#violations.push(`${key.key}: node ${node.index} took ${tookMs} ms for a request at ${invokedAt}`)
          this.#openRequests--
          this.#record(key, {
            client: node.index,
            key: key.key,
            invokedAt,
            answeredAt: world.nowMs,
            ...facts,
            ...result,
          })
          resolve(result)
        },
      ),
    )
  }

  #record({ bucket, key, history }: Key, operation: Operation): void {
    const world = this.#world
    const { outcome, isPlain, invokedAt } = operation
    if (world.trace.isLogged) world.trace.log(world.nowMs, JSON.stringify(operation))
    if (this.#isCalm && (outcome === 'refused' || outcome === 'unknown'))
      this.#violations.push(`${key}: without faults, a request at ${invokedAt} is ${outcome}`)
    if (isPlain && outcome === 'unchanged' && world.mayHaveMissedWrites(invokedAt, operation.answeredAt)) return
    // A failed read would count as an increment with an unknown outcome.
    if (!isPlain || operation.writes !== undefined || outcome === 'unchanged') history.push(operation)
    if (isPlain) return
    this.counts[outcome]++
    if (outcome !== 'acknowledged') return
    const leader = leaderOf(world, key)
    if (leader && !world.options.owners(world, bucket, key).includes(leader.index)) this.counts.leaderIsNoReplica++
    world.reached({ type: 'acknowledged', bucket, key })
  }

  #outcomeOf(error: string): 'refused' | 'unknown' {
    this.#world.trace.log(this.#world.nowMs, error)
    if (error.includes('UNCERTAIN')) return 'unknown'
    if (!refusals.test(error)) this.#violations.push(`unexpected error: ${error}`)
    return 'refused'
  }

  #putFacts(value: string, ttlMs: number): Facts {
    // Clocks count whole milliseconds.
    return { writes: value, expiresAfter: ttlMs === 0 ? undefined : this.#world.nowMs + ttlMs - 1 }
  }

  #newValue(): string {
    return `v${this.#values++}`
  }
}

const isCounter = ({ kind }: Pick<Key, 'kind'>): boolean => kind === 'INCR' || kind === 'APPEND'

/** Checks that each conditional write saw the plain writes that a majority had acknowledged before it began. */
function findMissedPlainWrite(history: readonly Operation[], rule: 'lww' | 'siblings'): string[] {
  const acknowledged = history.filter(({ outcome }) => outcome === 'acknowledged')
  const conditional = history.filter(({ isPlain, outcome }) => !isPlain && /acknowledged|unknown/.test(outcome))
  const hasSeen = ({ saw }: Operation, { writes }: Operation): boolean => saw!.includes(writes!)
  const hasMissed = (write: Operation, plain: Operation): boolean =>
    rule === 'siblings'
      ? !conditional.some((each) => each.invokedAt < write.answeredAt && hasSeen(each, plain))
      : write.saw!.length === 0 || acknowledged.some((old) => old.answeredAt < plain.invokedAt && hasSeen(write, old))
  return acknowledged
    .filter(({ isPlain }) => !isPlain)
    .flatMap((write) =>
      acknowledged
        .filter((plain) => plain.isPlain && plain.answeredAt < write.invokedAt && hasMissed(write, plain))
        .map((plain) => `${write.key}: ${JSON.stringify(write)} has missed the plain write ${JSON.stringify(plain)}`),
    )
    .slice(0, 1)
}
