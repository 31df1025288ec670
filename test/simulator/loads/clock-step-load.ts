import { cursorOf, wallMsOf } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { stepEveryMs } from '../plans/clock-step-plans.js'
import type { ClockStepPlan, Plan } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import { type SimulatedNode, wallClockBeginsMs } from '../world/simulated-node.js'
import type { World } from '../world/world.js'

interface Key {
  readonly name: string
  /** The true time at which it is due. */
  readonly dueMs: number
  /** The expiry by the clock, if it was given that way. */
  readonly expiresAt: number | undefined
  /** The number of steps before it was written, and `leadMs` then. */
  readonly steps: number
  readonly leadMs: number
  goneAtMs?: number
}

/** Covers the skew and the time of a request. */
const toleranceMs = 600
/** After a step, the nodes need this long to restart, and to pass the times that they had reserved for a power loss. */
const settleMs = 16_000
/** How far a step can move store time by more than the clock: the skew, and those reserved times. */
const stepToleranceMs = 12_000
const downMs = 1500
/** A change is in the stream after this time, even if all nodes restart meanwhile. */
const streamLagMs = 25_000

/** Steps the clocks, and checks that keys of both kinds of bucket expire on time, never early, and for good. */
export class ClockStepLoad {
  readonly counts = { foundInTime: 0, goneInTime: 0, survivedSteps: 0, stayedGone: 0, withOffset: 0, streamed: 0 }
  readonly #world: World
  readonly #plan: Plan
  readonly #random: SeededRandom
  readonly #keys: Key[] = []
  readonly #violations = new Map<string, string>()
  /** When each strong key was written, until the change stream has shown it. */
  readonly #unstreamed = new Map<string, number>()
  /** How many records each process had purged at the last look, and how many all have since the last step settled. */
  readonly #purgedBy = new WeakMap<object, number>()
  #purged = 0
  #cursor: string | undefined
  #steps = 0
  #settledAtMs = 3000
  /** The error of most clocks, and the largest that it has been. Store time is ahead of true time by at most that. */
  #errorMs = 0
  #leadMs = 0
  #isStopped = false

  constructor(world: World, plan: Plan) {
    this.#world = world
    this.#plan = plan
    this.#random = randomStream(plan.seed, 'clock step load')
    for (const node of world.nodes) node.keepsTime = true
    for (const step of plan.clockSteps!) world.at(step.atMs, () => this.#step(step))
    this.#repeat()
    this.#follow()
  }

  stop(): void {
    if (!this.#isStopped) this.#checkPurged()
    this.#isStopped = true
  }

  check(): string[] {
    return [...this.#violations.values()]
  }

  #step({ errorMs, nodes: chosen, how }: ClockStepPlan): void {
    const [world, random] = [this.#world, this.#random]
    const { nodes } = world
    this.#checkPurged()
    this.#steps++
    this.#settledAtMs = world.nowMs + settleMs
    this.#errorMs = 2 * chosen.length > nodes.length ? errorMs : 0
    this.#leadMs = Math.max(this.#leadMs, this.#errorMs)
    for (const node of nodes) {
      const { index } = node
      const byMs = (chosen.includes(index) ? errorMs : 0) + this.#plan.clockErrorsMs[index]! - node.clockErrorMs
      if (how !== 'running') node[how]()
      world.after(random.between(0, downMs), () => node.jumpClock(byMs))
      if (how !== 'running') world.after(downMs + random.between(1, 300), () => node.start())
    }
    const restarted = random.pick(nodes)
    world.after(random.between(settleMs, stepEveryMs - 6000), () => {
      restarted.stop()
      world.after(downMs, () => restarted.start())
    })
  }

  #repeat(): void {
    if (this.#isStopped) return
    const [world, random] = [this.#world, this.#random]
    const node = random.pick(world.nodes)
    const isSettled = world.nowMs >= this.#settledAtMs
    if (isSettled) this.#checkTimes()
    this.#countPurged(isSettled)
    if (node.process?.server !== undefined) {
      if (isSettled && random.chance(0.2)) this.#write(node)
      else if (this.#keys.length > 0)
        this.#read(node, random.pick(random.chance(0.6) ? this.#keys.slice(-20) : this.#keys))
    }
    world.after(random.between(1, 100), () => this.#repeat())
  }

  #follow(): void {
    const world = this.#world
    const isLate = ([, atMs]: [string, number]): boolean => world.nowMs - atMs > streamLagMs
    const [late] = [...this.#unstreamed].find(isLate) ?? []
    if (late !== undefined) this.#report('stream', `the stream lacks ${late}`)
    if (this.#isStopped) return
    const since = this.#cursor
    this.#random.pick(world.nodes).process?.server?.use(async ({ history }) => {
      const { id, changes, end } = await history.read({ since, database: 0, multiMaster: true })
      for (const { key } of changes)
        this.counts.streamed += Number(this.#unstreamed.delete(Buffer.from(key).toString()))
      if (this.#cursor === since) this.#cursor = cursorOf(id, end)
    })
    world.after(500, () => this.#follow())
  }

  /** Streams and the collection of tombstones wait for a time that is ahead of the nodes' own. */
  #checkTimes(): void {
    const known = this.#world.nodes.filter(({ process, clock }) => process?.strong !== undefined && clock!.isKnown)
    for (const { index, process, wallMs } of known) {
      const storedMs = Math.max(wallMsOf(process!.strong!.times.latest), process!.node!.local.watermarks.fencedMs)
      const aheadMs = Math.max(storedMs, known[0]!.wallMs) - wallMs
      if (aheadMs > toleranceMs) this.#report('time', `node ${index} is ${aheadMs} ms behind`)
    }
  }

  #countPurged(isSettled: boolean): void {
    for (const { process } of this.#world.nodes) {
      const collection = process?.node?.repair.collection
      if (collection === undefined) continue
      if (isSettled) this.#purged += collection.collected - (this.#purgedBy.get(collection) ?? 0)
      this.#purgedBy.set(collection, collection.collected)
    }
  }

  /** Between two steps, dozens of multi-master keys expire, so frequent repair must purge some. */
  #checkPurged(): void {
    if (this.#steps > 0 && this.#purged === 0 && this.#plan.repair !== undefined)
      this.#report('purge', `nothing has been purged since step ${this.#steps}`)
    this.#purged = 0
  }

  #write(node: SimulatedNode): void {
    const [world, random] = [this.#world, this.#random]
    const name = `${random.pick([`{${random.below(8)}}`, 'lww:', 'siblings:'])}timed${world.nowMs}`
    const ttlMs = random.pick([1500, 3000, 3000, 600_000])
    const [atMs, steps, leadMs] = [world.nowMs, this.#steps, this.#leadMs]
    const expiresAt = random.chance(0.5) ? Math.floor(wallClockBeginsMs + atMs) + this.#errorMs + ttlMs : undefined
    const expiry = expiresAt === undefined ? ['PX', `${ttlMs}`] : ['PXAT', `${expiresAt}`]
    const isStreamed = this.#cursor !== undefined && !name.includes(':')
    if (isStreamed) this.#unstreamed.set(name, Number.POSITIVE_INFINITY)
    node.process!.server!.call(['SET', name, 'x', ...expiry, ...random.pick([[], ['NX']])], (reply) => {
      if (reply === '+OK\r\n' && this.#unstreamed.has(name)) this.#unstreamed.set(name, world.nowMs)
      if (reply !== '+OK\r\n' || world.nowMs > atMs + toleranceMs / 2) return
      this.#keys.push({ name, dueMs: atMs + ttlMs, expiresAt, steps, leadMs })
      this.counts.withOffset += Number(node.clock!.time.offsetMs > 0)
    })
  }

  #read(node: SimulatedNode, key: Key): void {
    const world = this.#world
    const sentAtMs = world.nowMs
    node.process!.server!.call(['PEXPIRETIME', key.name], (reply) => {
      if (reply?.startsWith(':') !== true) return
      const expiresAt = Number(reply.slice(1))
      const steps = this.#steps - key.steps
      const earliestMs = key.dueMs - (this.#leadMs - key.leadMs) - toleranceMs - steps * stepToleranceMs
      const what = `${key.name}, which is due at ${key.dueMs}, at node ${node.index}`
      if (expiresAt < 0) {
        if (world.nowMs < earliestMs) this.#report('early', `${what} is gone`)
        this.counts[key.goneAtMs !== undefined && steps > 0 ? 'stayedGone' : 'goneInTime']++
        key.goneAtMs ??= world.nowMs
        return
      }
      // While a step forward reaches the nodes, one is ahead of another. A key may be gone only there.
      const isGone = sentAtMs >= this.#settledAtMs || key.goneAtMs! > key.dueMs
      if (isGone && sentAtMs > key.goneAtMs! + toleranceMs) this.#report('revived', `${what} is back`)
      this.counts[steps > 0 ? 'survivedSteps' : 'foundInTime']++
      if (steps > 0) return
      if (sentAtMs > key.dueMs + toleranceMs) this.#report('late', `${what} is still there`)
      if (expiresAt !== (key.expiresAt ?? expiresAt))
        this.#report('expiry', `${what} is off by ${expiresAt - key.expiresAt!} ms`)
    })
  }

  #report(kind: string, message: string): void {
    if (!this.#violations.has(kind))
      this.#violations.set(kind, `clock steps: ${kind}: at ${this.#world.nowMs}, ${message}`)
  }
}
