import { PublishedStates } from '@caskade/cluster/internal/checking'
import type { Level } from '@caskade/cluster/testing'
import { cursorOf, type HistoryChange, type HistoryPage, wallMsOf } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'
import { probeKeyPrefix } from '../world/write-probe.js'
import { prefixOf, storedValueOf, textOf, type WriteWatch } from '../world/write-watch.js'

interface Value {
  readonly value: string
  readonly timestampMs: number
  readonly expiresAt: number
}

const retryMs = 100
const timeoutMs = 2000

/**
 * A consumer that keeps a copy of one multi-master bucket. It reads the history through random nodes, and reads the keys
 * themselves only at its start, after a reset, and after the history was off.
 */
export class ChangeMirror {
  readonly violations: string[] = []
  readonly counts = { events: 0, deletions: 0, siblings: 0, resets: 0, snapshots: 0 }
  /** It has all commits up to this hybrid time. 0 during a snapshot. */
  time = 0
  /** The time of the latest commit. After a power cut, it may be ahead of the clocks. */
  latest = 0
  /** When it got its first reset of multi-master keys. */
  resetAtMs: number | undefined
  readonly bucket: string
  readonly #world: World
  readonly #watch: WriteWatch
  readonly #random: SeededRandom
  readonly #values = new Map<string, readonly Value[]>()
  #states!: PublishedStates
  #isStopped = false

  constructor(world: World, watch: WriteWatch, bucket: string) {
    this.bucket = bucket
    this.#world = world
    this.#watch = watch
    this.#random = randomStream(world.options.seed, `mirror of ${bucket}`)
    this.#begin()
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Describes the keys whose values differ from those of a read at all replicas. Call it while nothing changes. */
  differences(found: ReadonlyMap<string, readonly Value[]>): string[] {
    const nowMs = this.#watch.latestMs
    const describe = (values: readonly Value[] = []): string =>
      values
        .filter(({ expiresAt }) => expiresAt === 0 || expiresAt > nowMs)
        .map(({ value, timestampMs, expiresAt }) => `${value.slice(0, 40)} @${timestampMs} until ${expiresAt}`)
        .join()
    return [...found]
      .map(([key, values]) => [key, describe(this.#values.get(key)), describe(values)])
      .filter(([, own, stored]) => own !== stored)
      .map(([key, own, stored]) => `the mirror has [${own}] for ${key}, but the bucket has [${stored}]`)
  }

  /** Reads all keys that the bucket has ever had. A key that fails is read again, up to `attempts` times in all. */
  readKeys(level: Level | 'majority', attempts: number, done: (found: Map<string, readonly Value[]>) => void): void {
    const found = new Map<string, readonly Value[]>()
    const keys = [...this.#watch.buckets].filter(([, bucket]) => bucket === this.bucket)
    let left = keys.length
    const ended = (): void => {
      if (--left <= 0) done(found)
    }
    const read = (key: string, bucket: string, attemptsLeft: number): void => {
      if (attemptsLeft === 0 || this.#isStopped) return void ended()
      const again = (): void => this.#world.after(retryMs, () => read(key, bucket, attemptsLeft - 1))
      const node = this.#random.pick(this.#world.nodes)
      const quorum = level === 'majority' ? { isForUpdate: true } : { level }
      const get = { type: 'get', bucket, key: Buffer.from(key, 'latin1'), ...quorum } as const
      const isSent = node.request(
        (id) => ({ ...get, id, deadlineMs: node.monotonicMs(timeoutMs) }),
        (result) => {
          if (result?.status !== 'ok' && result?.status !== 'notFound') return again()
          found.set(
            key,
            result.status === 'ok' ? result.values.map((each) => ({ ...each, value: textOf(each.value) })) : [],
          )
          ended()
        },
      )
      if (!isSent) again()
    }
    if (left === 0) ended()
    for (const [key, bucket] of keys) read(key, bucket, attempts)
  }

  #begin(): void {
    this.time = 0
    this.#read(undefined, ({ id, end }) => this.#takeSnapshot(cursorOf(id, end)))
  }

  #takeSnapshot(cursor: string): void {
    this.time = 0
    this.counts.snapshots++
    this.#states = new PublishedStates(() => this.#watch.clockErrorMs)
    this.#world.trace.log(this.#world.nowMs, `the mirror of ${this.bucket} begins a snapshot`)
    this.readKeys('majority', Number.POSITIVE_INFINITY, (found) => {
      this.#values.clear()
      for (const [key, values] of found) this.#values.set(key, values)
      this.#follow(cursor)
    })
  }

  #follow(cursor: string): void {
    this.#read(cursor, ({ id, changes, end, latest }) => {
      this.latest = latest
      for (const change of changes) {
        if (change.type !== 'reset') {
          this.#apply(change)
          continue
        }
        this.counts.resets++
        if (change.multiMaster !== undefined) this.resetAtMs ??= this.#world.nowMs
        // A key that has lost its replicas may be published before the reset that reports the loss.
        if (change.multiMaster !== undefined && this.#world.events['machines-given-up']) this.violations.length = 0
        return this.#takeSnapshot(cursorOf(id, change))
      }
      this.time = end.time - 1
      this.#follow(cursorOf(id, end))
    })
  }

  #apply({ key: bytes, type, time, multiMaster }: HistoryChange): void {
    const key = textOf(bytes)
    if (multiMaster === undefined || key.startsWith(probeKeyPrefix)) return
    const siblings = multiMaster.siblings.map((each) => ({ ...each, value: storedValueOf(each) }))
    const problem = this.#states.add({ key, atMs: wallMsOf(time), context: multiMaster.context, siblings })
    if (problem !== undefined) this.violations.push(problem)
    this.#values.set(key, siblings)
    this.counts.events++
    if (type === 'delete') this.counts.deletions++
    if (siblings.length > 1) this.counts.siblings++
  }

  #read(since: string | undefined, onPage: (page: HistoryPage) => void): void {
    const random = this.#random
    this.#world.after(random.pick([20, 300]), () => {
      if (this.#isStopped) return
      const server = random.pick(this.#world.nodes).process?.server
      if (server === undefined) return this.#read(since, onPage)
      server.use(
        ({ history }) =>
          history.read({
            since,
            prefix: prefixOf(this.bucket),
            multiMaster: true,
            limit: random.pick([3, 1000]),
            waitMs: 1,
          }),
        (page, error) => {
          if (page !== undefined) onPage(page)
          else if (error?.code === 'CASKADE_TOO_OLD') this.#begin()
          else this.#read(since, onPage)
        },
      )
    })
  }
}
