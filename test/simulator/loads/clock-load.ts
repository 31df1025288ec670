import type { Bucket } from '@caskade/cluster/internal/checking'
import { decodeRecord, type Level, storedKey } from '@caskade/cluster/testing'
import { wallMsOf } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import type { Router, SimulatedServer } from '@caskade/server/simulated'
import { partitionOf } from '../clusters/caskade-cluster.js'
import { restartsAtMs } from '../plans/clock-plans.js'
import type { ClocksPlan, Plan } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import { type SimulatedNode, wallClockBeginsMs } from '../world/simulated-node.js'
import type { World } from '../world/world.js'

interface Request {
  readonly node: SimulatedNode
  /** Absent for a strong key. */
  readonly bucket: Bucket | undefined
  readonly key: string
  readonly what: string
  /** Whether its quorum is one replica, and its node is one. */
  readonly needsNoPeer: boolean
  /** Whether it must succeed on a node that is alone. A write at the level `one` may first try the usual minter. */
  readonly worksAlone: boolean
}

interface Sent extends Request {
  readonly atMs: number
  /** The errors that the request's time may have. */
  readonly errorsMs: number[]
}

const requester = { session: undefined, context: undefined, setSession(): void {}, setContext(): void {} }
const levels: readonly Level[] = ['one', 'eventual', 'quorum', 'quorum', 'all']
/** The TTL of all values but the brief ones. It outlasts a run, and is less than the error of the clock. */
const ttlMs = 1_800_000
/** Brief values expire while the nodes are down. */
const briefTtlMs = 3500
const seededAtMs = 2000
const seededKeys = 6
/** Covers request timeouts, and the times that are reserved ahead for power losses and conditional writes. */
const toleranceMs = 30_000
/** After a majority has started, requests must succeed within this time. */
const recoveryMs = 9000

/**
 * Sends requests of all kinds and levels to a cluster in which one node starts with a wrong clock. Checks that only
 * requests that need no peer use that clock, and that it leaves no trace but their own records.
 */
export class ClockLoad {
  readonly counts = { writesByWrongClock: 0, readsAlone: 0, listingsAlone: 0, refused: 0, servedByMajority: 0 }
  readonly #world: World
  readonly #plan: Plan
  readonly #clocks: ClocksPlan
  readonly #random: SeededRandom
  readonly #writes: Sent[] = []
  /** The first violation of each kind. */
  readonly #violations = new Map<string, string>()
  #isStopped = false

  constructor(world: World, plan: Plan) {
    this.#world = world
    this.#plan = plan
    this.#clocks = plan.clocks!
    this.#random = randomStream(plan.seed, 'clock load')
    world.at(seededAtMs, () => this.#seed())
    world.at(restartsAtMs, () => this.#repeat())
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Call it after the cluster has recovered. Checks the times in all records, including those of failed writes. */
  check(): string[] {
    for (const write of this.#writes)
      for (const { stampMs, expiresAt } of this.#storedValues(write)) {
        const errors = [stampMs, expiresAt - ttlMs].map((ms) => ms - wallClockBeginsMs - write.atMs)
        const isNear = (errorMs: number): boolean => write.errorsMs.some((ms) => Math.abs(errorMs - ms) < toleranceMs)
        // A timestamp from a clock that is behind is raised above the fences.
        const isRaised = this.#clocks.byMs < 0 && Math.abs(errors[0]!) < toleranceMs
        if (!(isNear(errors[0]!) || isRaised) || !isNear(errors[1]!))
          this.#report('record', `${describe(write)} has a timestamp and an expiry that are off by ${errors} ms`)
        if (Math.abs(errors[1]!) > toleranceMs) this.counts.writesByWrongClock++
      }
    return [...this.#violations.values()]
  }

  #storedValues({ bucket, key }: Sent): { stampMs: number; expiresAt: number }[] {
    const { number } = this.#world.topology!.buckets.find(({ name }) => name === bucket!.name)!
    const records = this.#world.nodes.map(({ disk }) =>
      disk.read(partitionOf(key), storedKey(number, Buffer.from(key))),
    )
    const record = records.find((each) => each !== undefined)
    return record === undefined ? [] : [...decodeRecord(record).siblings]
  }

  #report(kind: string, message: string): void {
    if (!this.#violations.has(kind)) this.#violations.set(kind, `clocks: ${kind}: ${message}`)
  }

  #seed(): void {
    const server = this.#world.nodes[0]!.process!.server!
    for (let i = 0; i < seededKeys; i++) {
      server.call(['SET', `{${i}}lasting`, 'x', 'PX', `${ttlMs}`], () => {})
      for (const { name } of this.#plan.buckets)
        for (const put of [putOf(`${name}:lasting${i}`), { ...putOf(`${name}:brief${i}`), ttlMs: briefTtlMs }])
          server.use((router) => router.write(put, { consistency: 'all' }, requester))
    }
  }

  #repeat(): void {
    if (this.#isStopped) return
    const [world, random] = [this.#world, this.#random]
    this.#checkNodes()
    const node = random.chance(0.6) ? world.nodes[this.#clocks.wrongNode]! : random.pick(world.nodes)
    if (node.process?.server !== undefined)
      random
        .pick([this.#write, this.#write, this.#write, this.#read, this.#read, this.#list, this.#useStrong])
        .call(this, node)
    world.after(random.between(1, world.nowMs < this.#clocks.majorityAtMs + 2000 ? 40 : 200), () => this.#repeat())
  }

  #checkNodes(): void {
    const { nodes, nowMs, topology } = this.#world
    const check = (kind: string, owner: string, timeMs = 0, mayBeBehind = true): void => {
      const errorMs = timeMs - wallClockBeginsMs - nowMs
      if (errorMs > toleranceMs || (!mayBeBehind && errorMs < -toleranceMs))
        this.#report(kind, `at ${nowMs}, the ${kind} of ${owner} is off by ${errorMs} ms`)
    }
    for (const { index, process, clock, wallMs } of nodes) {
      if (process === undefined) continue
      check('store time', `node ${index}`, wallMs, !clock!.isKnown)
      check('partition time', `node ${index}`, wallMsOf(process.strong?.times.latest ?? 0))
      check('fence', `node ${index}`, process.node!.local.watermarks.fencedMs)
    }
    for (const { began } of topology!.catalog!.value.history!.timelines ?? [])
      check('timeline', 'the history', wallMsOf(began), wallMsOf(began) > wallClockBeginsMs - toleranceMs)
  }

  #write(node: SimulatedNode): void {
    const random = this.#random
    const bucket = random.pick(this.#plan.buckets)
    const key = `${bucket.name}:new${this.#writes.length}`
    const what = random.pick(['put', 'put', 'batch', 'SET', 'SET NX'])
    const level = what.startsWith('SET') ? 'quorum' : random.pick(levels)
    const isSmall = bucket.w === 1 && level !== 'all'
    const isLocal = what !== 'SET NX' && this.#isReplica(node, bucket, key)
    // Under `siblings`, these may read first.
    const reads = bucket.rule !== 'lww' && what !== 'put'
    const request = {
      node,
      bucket,
      key,
      what: `${what} (${level})`,
      needsNoPeer: isLocal && (isSmall || level === 'one' || level === 'eventual'),
      worksAlone: isLocal && (isSmall || level === 'eventual') && !(reads && level === 'quorum' && bucket.r > 1),
    }
    const quorum = { consistency: level }
    const sent = this.#send(request, (router, server) => {
      if (what === 'put') return router.write(putOf(key), quorum, requester)
      if (what === 'batch') return router.writePerPartition([putOf(key)], quorum, requester, 'replace')
      return call(server, ['SET', key, 'x', 'PX', `${ttlMs}`, ...what.split(' ').slice(1)])
    })
    this.#writes.push(sent)
  }

  #read(node: SimulatedNode): void {
    const random = this.#random
    const bucket = random.pick(this.#plan.buckets)
    const key = `${bucket.name}:${random.pick(['lasting', 'brief'])}${random.below(seededKeys)}`
    const what = random.pick(['get', 'get', 'PTTL'])
    const level = what === 'get' ? random.pick(levels) : 'quorum'
    const needsNoPeer = this.#isReplica(node, bucket, key) && (level === 'quorum' ? bucket.r === 1 : level !== 'all')
    const request = { node, bucket, key, what: `${what} (${level})`, needsNoPeer, worksAlone: needsNoPeer }
    const sent: Sent = this.#send(request, async (router, server) => {
      const leftMs = what === 'PTTL' ? Number((await call(server, [what, key])).slice(1)) : undefined
      const entry = what === 'get' && (await router.read(Buffer.from(key), { consistency: level }, requester))
      this.#checkFound(sent, key, leftMs === undefined ? entry !== undefined : leftMs >= 0)
      if (leftMs! >= 0 && !sent.errorsMs.some((ms) => Math.abs(leftMs! - this.#leftMs(key, ms)) < toleranceMs))
        this.#report('TTL', `${describe(sent)} has returned ${leftMs}`)
      if (this.#isAlone(sent)) this.counts.readsAlone++
    })
  }

  #list(node: SimulatedNode): void {
    const bucket = this.#random.pick(this.#plan.buckets)
    const name = this.#random.pick(['lasting', 'brief'])
    const key = `${bucket.name}:${name}`
    const request = { node, bucket, key, what: 'listing', needsNoPeer: bucket.r === 1, worksAlone: false }
    const sent: Sent = this.#send(request, async (router) => {
      const found: string[] = []
      await router.visit(
        { database: 0, prefix: Buffer.from(key) },
        (entry) => found.push(Buffer.from(entry.key).toString()) > 0,
      )
      for (let i = 0; i < seededKeys; i++) this.#checkFound(sent, key, found.includes(`${key}${i}`))
      if (this.#isAlone(sent)) this.counts.listingsAlone++
    })
  }

  #useStrong(node: SimulatedNode): void {
    const key = `{${this.#random.below(seededKeys)}}lasting`
    const request = { node, bucket: undefined, key, what: 'PTTL', needsNoPeer: false, worksAlone: false }
    const sent: Sent = this.#send(request, async (_, server) => {
      await call(server, ['SET', `${key}-new`, 'x', 'PX', `${ttlMs}`])
      const leftMs = Number((await call(server, ['PTTL', key])).slice(1))
      if (Math.abs(leftMs - this.#leftMs(key, 0)) > toleranceMs)
        this.#report('strong key', `${describe(sent)} has returned ${leftMs}`)
    })
  }

  /** The time until a seeded key expires, by a clock with this error. */
  #leftMs(key: string, errorMs: number): number {
    return seededAtMs + (key.includes('brief') ? briefTtlMs : ttlMs) - this.#world.nowMs - errorMs
  }

  #checkFound(sent: Sent, key: string, isFound: boolean): void {
    if (!sent.errorsMs.some((ms) => this.#leftMs(key, ms) > 0 === isFound))
      this.#report('expiry', `${describe(sent)} has ${isFound ? 'found an expired' : 'missed a live'} value`)
  }

  #send(request: Request, run: (router: Router, server: SimulatedServer) => Promise<unknown>): Sent {
    const { node, needsNoPeer, worksAlone } = request
    const world = this.#world
    const server = node.process!.server!
    const { clockErrorMs } = node
    const sent: Sent = { ...request, atMs: world.nowMs, errorsMs: [0] }
    if (needsNoPeer && !node.clock!.isKnown) sent.errorsMs.push(clockErrorMs)
    server.use(
      (router) => run(router, server),
      (_, error) => {
        const isServed = this.#hasAllItNeeds(sent)
        if (error === undefined) this.counts.servedByMajority += Number(isServed)
        else if (isServed || (worksAlone && this.#isAlone(sent)))
          this.#report('availability', `${describe(sent)} has failed: ${error.message}`)
        else this.counts.refused++
      },
    )
    // Well before the others return or the clock is corrected, a node that is alone has no other time.
    if (worksAlone && this.#isAlone(sent) && sent.atMs < this.#clocks.aloneUntilMs - 1200) sent.errorsMs.shift()
    return sent
  }

  #isAlone({ node }: Sent): boolean {
    const { wrongNode, aloneUntilMs } = this.#clocks
    return node.index === wrongNode && this.#world.nowMs < aloneUntilMs
  }

  #isReplica(node: SimulatedNode, bucket: Bucket, key: string): boolean {
    return this.#world.options.owners(this.#world, bucket, key).includes(node.index)
  }

  /** Whether the nodes that the request needs have been running for long enough, even if they cannot outvote a clock. */
  #hasAllItNeeds({ bucket, key, what, atMs }: Sent): boolean {
    const { nodes, nowMs } = this.#world
    const { aloneUntilMs, majorityAtMs } = this.#clocks
    const needsLeader = bucket === undefined || what.includes('NX')
    if (atMs < (needsLeader ? majorityAtMs : aloneUntilMs) + recoveryMs || nowMs >= this.#plan.healAtMs) return false
    const owners = this.#world.options.owners(this.#world, bucket ?? this.#plan.buckets[0]!, key)
    const isUp = (index: number): boolean => nodes[index]!.isUp && nodes[index]!.disturbedAtMs < atMs - 3000
    const needsAll = what.includes('(all)') || what === 'listing' || bucket?.w === 3
    return nodes.every(({ index }) => isUp(index)) || (!needsAll && owners.filter(isUp).length >= 2)
  }
}

const describe = ({ what, key, node, atMs }: Sent): string => `${what} of ${key} at node ${node.index} at ${atMs}`

const putOf = (key: string): Parameters<Router['write']>[0] => ({
  type: 'put',
  key: Buffer.from(key),
  value: Buffer.from('x'),
  tag: 0,
  expiresAt: 0,
  ttlMs,
  conditions: [],
})

async function call(server: SimulatedServer, words: readonly string[]): Promise<string> {
  const reply = await new Promise<string | undefined>((resolve) => server.call(words, resolve))
  if (reply?.startsWith('-') !== false) throw Object.assign(new Error(reply), { code: 'CASKADE_UNAVAILABLE' })
  return reply
}
