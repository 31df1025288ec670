import assert from 'node:assert'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ClientRequest } from '../../port/client-request.js'
import type { Result } from '../../port/result.js'
import { nameOf } from '../../testing/replica-rig.js'
import { defaultBucket, SmallCluster, siblingsBucket, text } from '../../testing/small-cluster.js'
import { recordText } from '../../testing/test-records.js'
import { Peer } from '../replication/peers.js'
import { keyPrefix } from '../replication/stored-key.js'

// A differential test: the same histories must give the same replies and records with and without the packed path.

const members = [1, 2, 3, 4, 5, 6]
const keys = Array.from({ length: 12 }, (_, i) => `k${i}`)
const timeoutMs = 100

interface Shape {
  readonly n: number
  readonly r: number
  readonly w: number
}

/** What a client can see of a result, as plain data. */
function plain(result: Result): unknown {
  if (result.status === 'many') return result.results.map(plain)
  if (result.status === 'error') return result.code
  const { status, version, context } = result
  const values =
    result.status === 'ok' ? result.values.map((each) => ({ ...each, value: String(Buffer.from(each.value)) })) : []
  return { status, version, context: Buffer.from(context).toString('hex'), values }
}

/** One run of a history. The wall clock stands still during each step, so that timestamps do not depend on latency. */
class Run {
  readonly cluster: SmallCluster
  readonly log: unknown[] = []
  readonly #random: SeededRandom
  readonly #shape: Shape
  /** With hash trees, the packed path needs fewer loads, which changes the order of writes. Such runs have none. */
  readonly #hasTrees: boolean
  /** The latest reply for each bucket and key. */
  readonly #known = new Map<string, { context: Uint8Array; version: number }>()
  readonly #loads: (() => void)[] = []
  #ids = 0

  constructor(shape: Shape, seed: number, packsRequests: boolean) {
    this.#shape = shape
    this.#random = new SeededRandom(seed)
    const buckets = [defaultBucket, siblingsBucket].map((bucket) => ({ ...bucket, ...shape }))
    this.#hasTrees = seed % 2 === 1
    // There is no round of anti-entropy. Without hedging, both paths ask the same replicas.
    const repairIntervalMs = this.#hasTrees ? 1e12 : Number.POSITIVE_INFINITY
    const config = { packsRequests, repairIntervalMs, hintBytesMax: 0, hedgeDelayMinMs: 200 }
    this.cluster = new SmallCluster({ nodes: members.length, replicas: members.slice(0, shape.n), buckets, config })
    // The minter's clock is ahead, so that its timestamps do not depend on when it sees the writes of other replicas.
    for (const member of members) this.cluster.clockErrorsMs.set(member, -member)
  }

  /** Starts a request for most keys in one turn, at random nodes, and records the replies and all stores. */
  step(): void {
    const { cluster } = this
    const random = this.#random
    cluster.wallMs += 1000
    const dead = random.chance(0.3) ? [random.between(1, this.#shape.n + 1)] : []
    cluster.isolate(...dead)
    if (!this.#hasTrees && random.chance(0.15)) this.#coolDown(random.pick(members))
    const bucket = random.pick(['b', 's'])
    const alive = members.filter((member) => !dead.includes(member))
    const coordinators = [random.pick(alive), random.pick(alive)]
    const [batch, single] = [keys.filter(() => random.chance(0.2)), keys.filter(() => random.chance(0.8))]
    const requests = single.filter((key) => !batch.includes(key)).map((key) => ({ key, ...this.#draw(bucket, key) }))
    const ids = [...requests, { key: '', type: 'getMany', keys: batch.map(text) }].map(({ key, ...fields }) => {
      const request = { ...fields, id: ++this.#ids, bucket, key: text(key), deadlineMs: cluster.nowMs + timeoutMs }
      const member = random.pick(coordinators)
      cluster.nodes[member]!.request(request as ClientRequest, cluster.now(member))
      return request.id
    })
    while (cluster.sent.length > 0 || this.#loads.length > 0 || ids.some((id) => !cluster.results.has(id))) this.#turn()
    const results = ids.map((id) => cluster.results.get(id)!)
    for (const [i, { key }] of requests.entries()) {
      const result = results[i]!
      if ('context' in result) this.#known.set(bucket + key, result)
    }
    this.log.push({ requests, replies: results.map(plain), records: this.#records(bucket === 'b' ? 0 : 1) })
  }

  #turn(): void {
    for (const end of this.#loads.splice(0)) end()
    this.cluster.wallMs--
    this.cluster.run(1)
  }

  #coolDown(member: number): void {
    this.cluster.stores[member]!.loadLater = (end) => this.#loads.push(end)
  }

  #draw(bucket: string, key: string): object {
    const random = this.#random
    const known = this.#known.get(bucket + key)
    const level = random.pick(['quorum', 'quorum', 'quorum', 'one', 'all'])
    if (random.chance(0.45)) return { type: 'get', level, isPlain: random.chance(0.5) }
    const mode = random.pick([
      {},
      { context: known?.context },
      { context: known?.context },
      { replacesAll: true },
      { condition: { ifAbsent: true } },
      { context: known?.context, condition: { ifVersion: known?.version ?? 0 } },
    ])
    if (random.chance(0.2)) return { type: 'delete', level, ...mode }
    const expiresAt = random.chance(0.2) ? this.cluster.wallMs + random.between(1, 5000) : 0
    return { type: 'put', level, value: text(`v${random.below(1000)}`), expiresAt, ...mode }
  }

  #records(bucket: number): string[] {
    return members.flatMap((member) =>
      this.cluster.stores[member]!.scan(0, undefined, keys.length, keyPrefix(bucket)).map(
        ({ key, record }) => `${member} ${nameOf(key)} ${recordText(record)}`,
      ),
    )
  }

  total(count: 'packed' | 'general'): number {
    return members.reduce((sum, member) => sum + this.cluster.nodes[member]!.paths[count], 0)
  }
}

test.each<Shape>([
  { n: 1, r: 1, w: 1 },
  { n: 3, r: 2, w: 2 },
  { n: 3, r: 1, w: 3 },
  { n: 3, r: 3, w: 1 },
  { n: 3, r: 1, w: 1 },
  { n: 5, r: 3, w: 3 },
  { n: 5, r: 2, w: 4 },
  { n: 5, r: 2, w: 2 },
])('both paths give the same replies and records with %j', (shape) => {
  // Latencies are measured by block on one path and by read on the other, and would select different replicas.
  const spy = vi.spyOn(Peer.prototype, 'recordLatency').mockImplementation(() => {})
  onTestFinished(() => spy.mockRestore())
  for (let seed = 1; seed <= rounds(6, 2); seed++) {
    const [packed, general] = [new Run(shape, seed, true), new Run(shape, seed, false)]
    for (let step = 0; step < 25; step++) {
      for (const run of [packed, general]) run.step()
      assert.deepStrictEqual(packed.log[step], general.log[step])
    }
    expect([packed.total('packed') > 80, general.total('packed')]).toEqual([true, 0])
    expect(members.map((member) => packed.cluster.stores[member]!.blockingReads)).toEqual(members.map(() => 0))
  }
})
