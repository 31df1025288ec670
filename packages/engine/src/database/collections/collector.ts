import { prefixSuccessor } from '../../bytes/bytes.js'
import { versionOf } from '../../bytes/hybrid-time.js'
import type { Store } from '../../interface/store.js'
import { hiddenPrefix, hiddenSpace } from '../../keys/hidden-key-format.js'
import { kindOf } from '../../keys/spaces.js'
import { type ListPage, listPage } from '../../store-parts/listing.js'
import { type DatabaseEnv, type GarbageStep, pagesOf } from '../database-env.js'
import { withoutReadTracking } from '../recent-reads.js'
import type { TaskHandle, TaskRound } from '../tasks.js'
import { inSpace } from './collection-format.js'
import { isHeadOf } from './stored-collections.js'

/** Key that holds the plan of a restore into a running database. It exists until the restore is complete. */
export const restoreKey = 'caskade-restore:unfinished'

/** A collection whose internal records still exist, although its key has been deleted or overwritten. */
type OrphanedCollection = Omit<GarbageStep, 'deleted'>

const name = 'collector'
const ownerPrefix = hiddenPrefix(hiddenSpace.owner)
const pagePrefix = hiddenPrefix(hiddenSpace.page)
const recordsPerStep = 256
/**
 * Interval between scans for orphaned collection pages, in milliseconds, unless a command has reported that it left
 * some.
 */
const idleMs = 60_000
/**
 * Delay before the collector scans for orphaned B-tree pages after a command has left some behind, in milliseconds. The
 * command may not have committed by then, so further scans follow at intervals that grow gradually to `idleMs`.
 */
const wakeMs = 100

const isPage = (tag: number): boolean => kindOf(tag) === 'page'
const mapKeyOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1')

/**
 * Background task that deletes the internal records (B-tree pages and owner record) of collections whose key was
 * deleted or overwritten, for example by `SET`, expiry or `FLUSHDB`. The server's router and each embedded database own
 * one.
 *
 * It finds candidates in the local store, then confirms and deletes each through `DatabaseEnv.collect`, which runs
 * atomically at the leader. It deletes no pages during a restore. See
 * docs/internals/engine/collections.md#the-collector.
 */
export class Collector {
  readonly #env: DatabaseEnv
  readonly #task: TaskHandle
  #round: TaskRound | undefined
  #waitMs = idleMs

  /**
   * Set `isEmbedded` for an embedded database, which never creates collections. The task then stops once no collection
   * has pages, and does not keep the process alive.
   */
  constructor(env: DatabaseEnv, onError: (error: Error) => void, isEmbedded = false) {
    this.#env = env
    this.#task = env.tasks.add({
      name,
      endsWithProcess: isEmbedded,
      // Writing a collection upgrades the store's on-disk format, so a store in the original format has nothing to
      // collect.
      isWanted: () => env.store.isFormatRaised !== false,
      everyMs: () => (this.#waitMs = Math.min(4 * this.#waitMs, idleMs)),
      run: async (round) => {
        this.#round = round
        if (this.#waitMs > wakeMs) round.pace = 'slow'
        await this.#collectLocal(round)
        if (isEmbedded && round.done === 0) this.#task.stop()
      },
      onError,
    })
  }

  /** Schedules a scan for orphaned collection pages soon, because a command may have left some. */
  wake(): void {
    this.#waitMs = wakeMs
    if (this.#round !== undefined) this.#round.pace = 'shared'
    this.#task.wake(wakeMs)
  }

  stop(): void {
    this.#task.stop()
  }

  /** Does the work of the background task at once and at full speed. */
  collectNow(signal?: AbortSignal): Promise<void> {
    if (this.#env.store.isFormatRaised === false) return Promise.resolve()
    return this.#env.tasks.runOnce(name, 'full', (round) => this.#collectLocal(round), signal)
  }

  /** Removes the orphaned pages of the entire database, including partitions that other nodes lead. */
  collectEverywhere(): Promise<void> {
    return this.#env.tasks.runOnce(name, 'full', async (round) => {
      for await (const keys of this.#keysUnder(ownerPrefix, round)) await this.collect(keys, round)
    })
  }

  /**
   * Finds orphaned collections by scanning the local owner records, which map collection ids back to keys. The local
   * store may be stale, so the scan yields only candidates, which `collect` confirms at the leader.
   */
  async #collectLocal(round: TaskRound): Promise<void> {
    const env = this.#env
    const { store } = env
    const candidates: Uint8Array[] = []
    const headAt = (key: Uint8Array) => withoutReadTracking(store, () => store.borrow(key, 0, key.length))
    let after: Uint8Array | undefined
    do {
      const range = { prefix: ownerPrefix, after, limit: recordsPerStep, workMax: 16 * recordsPerStep }
      const { entries, last }: ListPage = await round.through(listPage(store, range))
      for (const { key: ownerKey, value: key, tag } of entries)
        if (isPage(tag) && env.leads(ownerKey) && !isHeadOf(ownerKey, key, headAt(key))) candidates.push(ownerKey)
      round.done += entries.length
      after = last
      if (after === undefined || candidates.length >= recordsPerStep) await this.collect(candidates.splice(0), round)
      await round.pause()
    } while (after !== undefined)
  }

  /**
   * Checks the given collections, and deletes the internal records of each whose key was deleted or overwritten.
   * `ownerKeys` are the keys of their owner records, which map collection ids back to user keys.
   */
  async collect(ownerKeys: readonly Uint8Array[], round: TaskRound): Promise<void> {
    const env = this.#env
    const checked = await Promise.all(
      ownerKeys.map(async (ownerKey) => ({ ownerKey, version: await this.#step({ ownerKey, version: 0 }, []) })),
    )
    const garbage = checked.filter(({ version }) => version !== 0)
    // Delete nothing during a restore: it may write a collection's pages before its root record, so they only look
    // orphaned.
    if (garbage.length === 0 || (await env.has(Buffer.from(restoreKey)))) return
    if (round.pace === 'slow') round.pace = 'shared'
    // An unordered store scans all keys to list a prefix, so use a single scan for all orphaned collections.
    if (!env.store.capabilities.ordered) await this.#removePages(pagePrefix, garbage, round)
    else for (const each of garbage) await this.#removePages(inSpace(each.ownerKey, hiddenSpace.page), [each], round)
  }

  /**
   * Deletes the B-tree pages of orphaned collections. Each owner record, through which an orphan is found, is deleted
   * last, so that an interrupted run can be resumed.
   */
  async #removePages(prefix: Uint8Array, garbage: readonly OrphanedCollection[], round: TaskRound): Promise<void> {
    const byOwner = new Map(garbage.map((each) => [mapKeyOf(each.ownerKey), each]))
    for await (const keys of this.#keysUnder(prefix, round)) {
      const pagesByOwner = new Map<string, Uint8Array[]>()
      for (const key of keys) {
        const owner = mapKeyOf(inSpace(key, hiddenSpace.owner))
        if (byOwner.has(owner) && pagesByOwner.get(owner)?.push(key) === undefined) pagesByOwner.set(owner, [key])
      }
      for (const [owner, deleted] of pagesByOwner)
        if ((await this.#step(byOwner.get(owner)!, deleted)) === 0) byOwner.delete(owner)
    }
    for (const each of byOwner.values()) await this.#step(each, [each.ownerKey])
    await round.pause()
  }

  async *#keysUnder(gte: Uint8Array, round: TaskRound): AsyncGenerator<Uint8Array[], undefined> {
    const range = { gte, lt: prefixSuccessor(gte), limit: recordsPerStep, isInOneSlot: gte.length > pagePrefix.length }
    for await (const { entries } of pagesOf(this.#env, range, round)) {
      round.done += entries.length
      yield entries.flatMap(({ key, tag }) => (isPage(tag) ? [key] : []))
    }
  }

  async #step(garbage: OrphanedCollection, deleted: readonly Uint8Array[]): Promise<number> {
    await this.#env.store.backpressure()
    return this.#env.collect({ ...garbage, deleted })
  }
}

/**
 * Atomically checks that a collection's key was deleted or overwritten, and if so deletes the internal records listed
 * in `deleted`. Returns the version of the collection's owner record, which maps its id to the user's key. Returns 0
 * and deletes nothing if the user's key still holds the collection, or if the owner record has changed or is gone.
 */
export function runGarbageStep(
  store: Pick<Store, 'borrow' | 'atomic' | 'deleteSync'>,
  { ownerKey, version, deleted }: GarbageStep,
): number {
  const owner = store.borrow(ownerKey, 0, ownerKey.length)
  if (owner === undefined || !isPage(owner.tag)) return 0
  const ownerVersion = versionOf(owner)
  if (version !== 0 && version !== ownerVersion) return 0
  const key = Buffer.from(owner.bytes.subarray(owner.valueStart, owner.valueEnd))
  const head = store.borrow(key, 0, key.length)
  if (isHeadOf(ownerKey, key, head)) return 0
  store.atomic(() => {
    // The user's key reads as missing, but it may only have expired, so delete it explicitly. Otherwise a clock that is
    // behind could make the collection visible again after its B-tree pages are gone.
    if (version === 0 && head === undefined) store.deleteSync(key)
    for (const each of deleted) store.deleteSync(each)
  })
  return ownerVersion
}
