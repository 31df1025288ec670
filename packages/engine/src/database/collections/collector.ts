import { prefixSuccessor } from '../../bytes/bytes.js'
import { versionOf } from '../../bytes/hybrid-time.js'
import { hiddenPrefix, hiddenSpace } from '../../hidden-key-format.js'
import { type ListPage, listPage } from '../../listing.js'
import { kindOf } from '../../spaces.js'
import type { Store } from '../../store.js'
import { type DatabaseEnv, type GarbageStep, pagesOf } from '../database-env.js'
import { withoutReadTracking } from '../recent-reads.js'
import type { TaskHandle, TaskRound } from '../tasks.js'
import { inSpace } from './collection-format.js'
import { isHeadOf } from './stored-collections.js'

/** Has the plan of a restore into a running database, until that is complete. */
export const restoreKey = 'caskade-restore:unfinished'

/** An owner record whose head has gone. */
type OrphanedCollection = Omit<GarbageStep, 'deleted'>

const name = 'collector'
const ownerPrefix = hiddenPrefix(hiddenSpace.owner)
const pagePrefix = hiddenPrefix(hiddenSpace.page)
const recordsPerStep = 256
/** Between two rounds, unless a command has left garbage. */
const idleMs = 60_000
/** From such a command to the next round. It may not be committed by then, so the following waits grow slowly. */
const wakeMs = 100

const isPage = (tag: number): boolean => kindOf(tag) === 'page'
const mapKeyOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1')

/** Deletes the pages that no head reaches: docs/engine/collections.md#the-collector. */
export class Collector {
  readonly #env: DatabaseEnv
  readonly #task: TaskHandle
  #round: TaskRound | undefined
  #waitMs = idleMs

  /** `isEmbedded`: nobody creates collections here, so the task ends when none has pages, or with the program. */
  constructor(env: DatabaseEnv, onError: (error: Error) => void, isEmbedded = false) {
    this.#env = env
    this.#task = env.tasks.add({
      name,
      endsWithProcess: isEmbedded,
      // Otherwise the store has never had a collection.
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

  /** There may be garbage. */
  wake(): void {
    this.#waitMs = wakeMs
    if (this.#round !== undefined) this.#round.pace = 'shared'
    this.#task.wake(wakeMs)
  }

  stop(): void {
    this.#task.stop()
  }

  /** Removes the garbage of the whole database, also that of other leaders. */
  collectEverywhere(): Promise<void> {
    return this.#env.tasks.runOnce(name, 'full', async (round) => {
      for await (const keys of this.#keysUnder(ownerPrefix, round)) await this.collect(keys, round)
    })
  }

  /** The store of this process may be behind, so it only tells which collections to ask about. */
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

  /** Removes those of the collections with these owner records that have no head. */
  async collect(ownerKeys: readonly Uint8Array[], round: TaskRound): Promise<void> {
    const env = this.#env
    const checked = await Promise.all(
      ownerKeys.map(async (ownerKey) => ({ ownerKey, version: await this.#step({ ownerKey, version: 0 }, []) })),
    )
    const garbage = checked.filter(({ version }) => version !== 0)
    // A restore writes pages before their heads.
    if (garbage.length === 0 || (await env.has(Buffer.from(restoreKey)))) return
    if (round.pace === 'slow') round.pace = 'shared'
    // An unordered store looks at all keys for a prefix, so all its collections share one pass.
    if (!env.store.capabilities.ordered) await this.#removePages(pagePrefix, garbage, round)
    else for (const each of garbage) await this.#removePages(inSpace(each.ownerKey, hiddenSpace.page), [each], round)
  }

  /** The owner records go last, so it can stop anywhere. */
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

/** Returns the version of the owner record. 0: the collection is no garbage, and nothing was done. */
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
    // It may have expired, and a clock that is behind must not find it again.
    if (version === 0 && head === undefined) store.deleteSync(key)
    for (const each of deleted) store.deleteSync(each)
  })
  return ownerVersion
}
