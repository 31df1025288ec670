import { messageTypesIn } from '@caskade/cluster/testing'
import { hybridTimeOf } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { machinesLost } from '../faults/quorums.js'
import type { Plan } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { prefixOf, WriteWatch } from '../world/write-watch.js'
import { ChangeMirror } from './change-mirror.js'

const sampleEveryMs = 50
/** Clocks count whole milliseconds, and a node reads them once in a turn. */
const roundingMs = 5
/** After the faults, all changes must be published, and the mirror must catch up, each within this time. */
const drainMs = 60_000
/** The most by which a bucket that has a majority lags, which includes the detection of a dead leader. */
const lagMsMax = 10_000
const foreverMs = 2 ** 50
const corruptions = ['bit-rot', 'store-damaged', 'log-damaged']

type Found = Parameters<ChangeMirror['differences']>[0]

export const hasChangeMessage = (frame: Uint8Array): boolean =>
  messageTypesIn(frame).some((type) => type >= 122 && type <= 125)

export const unpublishedMsOf = (node: SimulatedNode): number | undefined =>
  node.process?.node?.changes.agesAt(node.wallMs).reduce((max, [, ms]) => Math.max(max, ms), 0)

/** Switches the history, follows each bucket with a mirror, and checks the publication of multi-master changes. */
export class ChangeLoad {
  readonly #world: World
  readonly #plan: Plan
  readonly #random: SeededRandom
  readonly #watch: WriteWatch
  readonly #mirrors: readonly ChangeMirror[]
  /** The first violation of each kind. */
  readonly #violations = new Map<string, string>()
  #isWanted: boolean
  #isSwitching = false
  #isOver = false
  #statuses = 0

  constructor(world: World, plan: Plan) {
    const { switchesAtMs } = plan.changes!
    this.#world = world
    this.#plan = plan
    this.#random = randomStream(plan.seed, 'changes')
    this.#watch = new WriteWatch(world)
    this.#mirrors = world.topology!.buckets.map(({ name }) => new ChangeMirror(world, this.#watch, name))
    this.#isWanted = switchesAtMs.length % 2 === 0
    for (const atMs of switchesAtMs) world.at(atMs, () => (this.#isWanted = !this.#isWanted))
    // The strong partitions may then report losses.
    for (const { kind, details } of plan.faults)
      if (kind === machinesLost.name)
        for (const index of (details as { nodes: number[] }).nodes) world.nodes[index]!.strongDisk.wasHarmed = true
    world.onFrame = (frame) => {
      if (world.topology!.catalog === undefined && hasChangeMessage(frame))
        this.#report('idle', 'nodes send messages about changes, although the history has never been on')
    }
    world.watch(({ type }) => type === 'new-epoch' && this.#onTopology())
    this.#onTopology()
    this.#sample()
    this.#askStatus()
  }

  get counts(): Record<string, number> {
    const counts: Record<string, number> = { statuses: this.#statuses }
    for (const [name, count] of this.#mirrors.flatMap((mirror) => Object.entries(mirror.counts)))
      counts[name] = (counts[name] ?? 0) + count
    return counts
  }

  get #isOn(): boolean {
    return Boolean(this.#world.topology!.catalog?.value.history?.since)
  }

  #report(kind: string, message: string): void {
    const { nowMs, trace } = this.#world
    if (this.#violations.has(kind)) return
    trace.log(nowMs, `violation: ${message}`)
    this.#violations.set(kind, `at ${nowMs.toFixed(1)}, ${message}`)
  }

  #onTopology(): void {
    const watch = this.#watch
    if (!this.#isOn) watch.owedSinceMs = Number.POSITIVE_INFINITY
    else if (watch.owedSinceMs === Number.POSITIVE_INFINITY) watch.owedSinceMs = this.#world.nowMs
  }

  #sample(): void {
    if (this.#isOver) return
    const world = this.#world
    const { switched, history } = world.topology!.catalog?.value ?? {}
    if (!this.#isSwitching && this.#isWanted !== (history !== undefined)) this.#switch()
    for (const node of world.nodes) {
      const write = this.#watch.oldestUnpublished(node)
      const own = node.process?.topology?.catalog?.value
      if (write === undefined || node.isPaused || node.clock?.isKnown === false || this.#mayLoseMarks(node)) continue
      if (world.nodes.some((each) => this.#mayPassOnLostMarks(each))) continue
      if (own?.switched !== switched || !own?.history?.since) continue
      node.use(() => {
        const stated = unpublishedMsOf(node)
        const { storedAtMs, text } = this.#watch.oldestUnpublished(node) ?? { storedAtMs: world.nowMs }
        if (stated !== undefined && this.#understates(node, stated, world.nowMs - storedAtMs))
          this.#report('age', `node ${node.index} states ${stated} ms, but has had ${text} since ${storedAtMs}`)
      })
    }
    world.after(sampleEveryMs, () => this.#sample())
  }

  /** A node takes the end of a suspension for a jump of its clock, which it ignores at first. */
  #understates({ index }: SimulatedNode, statedMs: number, ageMs: number): boolean {
    const suspendedMs = this.#plan.faults
      .filter(({ kind, details }) => kind === 'suspend' && (details as { node: number }).node === index)
      .reduce((sum, { durationMs }) => sum + durationMs, 0)
    return statedMs + suspendedMs + this.#watch.clockErrorMs + roundingMs < ageMs * (1 - this.#plan.clockDrift)
  }

  #switch(): void {
    const server = this.#random.pick(this.#world.nodes).process?.server
    const settings = this.#isWanted && { keepMs: foreverMs }
    this.#isSwitching = server !== undefined
    server?.use(
      ({ history }) => history.set(settings),
      () => (this.#isSwitching = false),
    )
  }

  /** If all members respond, the age in the history's status covers their writes to the bucket that it asks about. */
  #askStatus(): void {
    const world = this.#world
    const again = (): void => world.after(this.#random.between(200, 1000), () => this.#askStatus())
    const server = this.#random.pick(world.nodes).process?.server
    const askedAtMs = world.nowMs
    if (this.#isOver) return
    if (server === undefined) return void again()
    const { bucket } = this.#random.pick(this.#mirrors)
    server.use(
      ({ history }) => history.status(prefixOf(bucket)),
      (status) => {
        again()
        const lag = status?.isOn && bucket === this.#plan.changes!.unharmed ? status.multiMaster : undefined
        // A node that returns has old marks.
        if (lag !== undefined && lag.unreachableNodes > 0 && lag.unpublishedMs > lagMsMax)
          this.#report('lag', `no fault explains that ${bucket} lags by ${lag.unpublishedMs} ms`)
        if (!status?.isOn || status.multiMaster?.unreachableNodes !== 0) return
        this.#statuses++
        const stated = status.multiMaster.unpublishedMs
        for (const node of this.#members) {
          const { storedAtMs, text } = this.#watch.oldestUnpublished(node, bucket) ?? { storedAtMs: askedAtMs }
          if (this.#understates(node, stated, askedAtMs - storedAtMs) && !this.#mayLoseMarks(node))
            this.#report(
              'status',
              `the status of ${askedAtMs} states ${stated} ms, but node ${node.index} has had ${text} since ${storedAtMs}`,
            )
        }
      },
    )
  }

  get #members(): SimulatedNode[] {
    const { members } = this.#world.topology!
    const ids = members.filter(({ state }) => state !== 'removed').map(({ id }) => id)
    return this.#world.nodes.filter(({ identity, isRetired }) => !isRetired && ids.includes(identity.id))
  }

  /** Call it after the cluster has recovered. */
  async check(): Promise<string[]> {
    const world = this.#world
    const mirrors = this.#mirrors
    await this.#waitUntil('the history is on', () => this.#isOn && !this.#isSwitching)
    // Reads repair replicas, which marks keys. So first all must be published without them.
    await this.#drain()
    const found: Found[] = []
    for (const mirror of mirrors) await this.#readAll(mirror)
    for (const mirror of mirrors) found.push(await this.#readAll(mirror))
    await this.#drain()
    const time = hybridTimeOf(this.#watch.latestMs)
    for (const [i, mirror] of mirrors.entries()) {
      const hasReached = (target: number) => this.#waitUntil('the mirror has caught up', () => mirror.time >= target)
      if ((await hasReached(time)) && (await hasReached(mirror.latest)))
        for (const message of mirror.differences(found[i]!)) this.#report('mirror', message)
      if (mirror.resetAtMs !== undefined && !this.#mayReset(mirror.bucket))
        this.#report('reset', `no fault explains the reset of ${mirror.bucket} at ${mirror.resetAtMs}`)
      mirror.stop()
    }
    this.#isOver = true
    // A clock that stays wrong is noted every 10 s, and the last checks need a topology that is at rest.
    for (const { process } of world.nodes) process?.server?.member.history?.close()
    return [...mirrors.flatMap(({ violations }) => violations).slice(0, 1), ...this.#violations.values()]
  }

  /** Whether a fault may have cost this bucket a change. */
  #mayReset(bucket: string): boolean {
    const { events, nodes } = this.#world
    if (bucket === this.#plan.changes!.unharmed) return false
    if (events['bucket-writes-may-be-lost'] || events['machines-given-up']) return true
    // Lost machines are removed without `give-up` if the strong partitions can do without them.
    const lost = this.#plan.faults.flatMap(({ kind, details }) =>
      kind === machinesLost.name ? (details as { nodes: number[] }).nodes : [],
    )
    if (this.#plan.buckets.some(({ name, n }) => name === bucket && 2 * lost.length >= n)) return true
    const hasSoleReplicas = this.#plan.buckets.some(({ name, n }) => name === bucket && n === 1)
    return nodes.some((node) => this.#mayLoseMarks(node) || (node.hasLostDisk && hasSoleReplicas))
  }

  /** A node with corrupt marks owes a reset instead, and no longer knows the age of its changes. */
  #mayLoseMarks({ index }: SimulatedNode): boolean {
    return this.#plan.faults.some(({ kind, details }) => {
      const { node, second } = details as { node: number; second?: number }
      return corruptions.includes(kind) && (node === index || second === index)
    })
  }

  /** Until the reset of a node with corrupt marks is published, the copies of its records lack marks too. */
  #mayPassOnLostMarks(node: SimulatedNode): boolean {
    return this.#mayLoseMarks(node) && unpublishedMsOf(node) !== 0
  }

  async #drain(): Promise<void> {
    const hasMarks = (node: SimulatedNode): boolean => unpublishedMsOf(node) !== 0
    if (!(await this.#waitUntil('no marks are left', () => !this.#members.some(hasMarks)))) return
    for (const node of this.#members) {
      const write = this.#watch.oldestUnpublished(node)
      if (write !== undefined) this.#report('lost', `node ${node.index} has no marks, but ${write.text} is unpublished`)
    }
  }

  /** Keys that are beyond repair are left out. The other checkers report any further read that fails. */
  async #readAll(mirror: ChangeMirror): Promise<Found> {
    let result: Found | undefined
    mirror.readKeys('all', 20, (found) => (result = found))
    await this.#waitUntil('all keys are read', () => result !== undefined)
    return result ?? new Map()
  }

  async #waitUntil(what: string, holds: () => boolean): Promise<boolean> {
    const world = this.#world
    for (const untilMs = world.nowMs + drainMs; !holds(); await world.run(world.nowMs + 100))
      if (world.nowMs > untilMs) {
        this.#report(what, `the run has waited in vain until ${what}`)
        return false
      }
    return true
  }
}
