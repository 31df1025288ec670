import { restoreKey } from '@caskade/backup/node-side'
import { WriteCursor } from '@caskade/cluster'
import { type Entry, hiddenPrefix, hiddenSpace, inSpace, isHeadOf } from '@caskade/engine'
import { inTurns, kindOf, paging } from '@caskade/engine/internal'
import { encodeGarbageStep, type GarbageStep, runGarbageStep } from '../../keyspace/garbage-step.js'
import { keyName } from '../../keyspace/keys.js'
import { decodeVersions, entryAt } from '../../keyspace/passed-command-format.js'
import type { EntryPage } from '../buckets/bucket-listing.js'
import type { Router } from '../router.js'

type NodeParts = Pick<Router, 'store' | 'partitions' | 'route' | 'runtime'>

/** An owner record whose head has gone. */
type Garbage = Omit<GarbageStep, 'deleted'>

const owners = hiddenPrefix(hiddenSpace.owner)
const pages = hiddenPrefix(hiddenSpace.page)
const restoreKeyBytes = Buffer.from(restoreKey)

const recordsPerStep = 256
const stepMsMax = 2
/** Between two rounds, unless a command has left garbage. */
const idleMs = 60_000
/** From such a command to the next round. It may not be committed by then, so the following waits grow slowly. */
const wakeMs = 100
/** Pauses are so much longer than the work: about 1 % of a processor while it only looks, and 20 % after a command has woken it. */
const idlePause = 100
const wokenPause = 4

/** Deletes the pages that no head reaches: docs/engine/collections.md#the-collector. */
export class GarbageCollector {
  readonly #router: NodeParts
  #onFailure: ((reason: string) => void) | undefined
  #cancelTimer: (() => void) | undefined
  #isRunning = false
  /** Another round must begin soon. */
  #isWoken = false
  #pause = idlePause
  #waitMs = idleMs

  constructor(router: NodeParts) {
    this.#router = router
  }

  start(onFailure: (reason: string) => void): void {
    this.#onFailure = onFailure
    this.#schedule()
  }

  stop(): void {
    this.#onFailure = undefined
    this.#cancelTimer?.()
  }

  /** There may be garbage. */
  wake(): void {
    if (this.#isWoken) return
    this.#isWoken = true
    this.#pause = wokenPause
    this.#schedule()
  }

  /** Removes the garbage of the whole cluster, also that of other leaders. */
  async collectEverywhere(): Promise<void> {
    for await (const entries of this.#inPages((after) => this.#list(owners, after))) await this.#remove(entries)
  }

  #schedule(): void {
    if (this.#isRunning || this.#onFailure === undefined) return
    this.#cancelTimer?.()
    this.#waitMs = this.#isWoken ? wakeMs : Math.min(4 * this.#waitMs, idleMs)
    this.#cancelTimer = this.#router.runtime.after(this.#waitMs, () => void this.#round())
  }

  async #round(): Promise<void> {
    const { store, runtime } = this.#router
    this.#isRunning = true
    this.#pause = this.#isWoken ? wokenPause : idlePause
    this.#isWoken = false
    try {
      // Otherwise the store has never had a collection.
      if (store.isFormatRaised === false) return
      let found: Entry[] = []
      for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined; ) {
        const startMs = runtime.nowMs()
        const { entries, last } = await listHere(
          this.#router,
          { prefix: owners, keysOnly: false },
          after,
          () => this.#pause,
        )
        found.push(...entries.filter((owner) => this.#looksLikeGarbage(owner)))
        after = last
        if (after !== undefined) await runtime.sleep(this.#pause * Math.min(runtime.nowMs() - startMs, 2 * stepMsMax))
        if (this.#onFailure === undefined) return
        if (after !== undefined && found.length < recordsPerStep) continue
        if (found.length > 0) this.#pause = wokenPause
        await this.#remove(found)
        found = []
      }
    } catch (error) {
      this.#onFailure?.((error as Error).message)
    } finally {
      this.#isRunning = false
      this.#schedule()
    }
  }

  /** By the store of this node, which may be behind. */
  #looksLikeGarbage({ key: ownerKey, value: key }: Entry): boolean {
    const { store, route } = this.#router
    return route.leaderOf(ownerKey) === 'self' && !isHeadOf(ownerKey, key, store.borrow(key, 0, key.length))
  }

  async #remove(ownerRecords: readonly Entry[]): Promise<void> {
    const asked = await Promise.all(
      ownerRecords.map(async ({ key: ownerKey }) => ({
        ownerKey,
        version: await this.#step({ ownerKey, version: 0, deleted: [] }),
      })),
    )
    const garbage = asked.filter(({ version }) => version !== 0)
    if (garbage.length === 0 || (await this.#isRestoring())) return
    // An unordered store looks at all keys for a prefix, so all its collections share one pass.
    if (!this.#router.store.capabilities.ordered) await this.#removePages(pages, garbage)
    else for (const each of garbage) await this.#removePages(inSpace(each.ownerKey, hiddenSpace.page), [each])
  }

  /** A restore writes pages before their heads. */
  async #isRestoring(): Promise<boolean> {
    const asker = { session: undefined, context: undefined, sawSession() {}, sawContext() {} }
    return (await this.#router.route.read([restoreKeyBytes], 'strong', asker))[0] !== undefined
  }

  /** The owner records go last, so it can stop anywhere. */
  async #removePages(prefix: Uint8Array, garbage: readonly Garbage[]): Promise<void> {
    const byOwner = new Map(garbage.map((each) => [keyName(each.ownerKey), each]))
    const partition = this.#router.partitions?.of(garbage[0]!.ownerKey, 0, garbage[0]!.ownerKey.length)
    for await (const entries of this.#inPages((after) => this.#list(prefix, after, partition))) {
      const found = new Map<string, Uint8Array[]>()
      for (const { key } of entries) {
        const name = keyName(inSpace(key, hiddenSpace.owner))
        if (byOwner.has(name) && found.get(name)?.push(key) === undefined) found.set(name, [key])
      }
      for (const [name, deleted] of found)
        if ((await this.#step({ ...byOwner.get(name)!, deleted })) === 0) byOwner.delete(name)
    }
    for (const each of byOwner.values()) await this.#step({ ...each, deleted: [each.ownerKey] })
  }

  /** Clients are served between two pages. */
  async *#inPages(list: (after: Uint8Array) => Promise<EntryPage>): AsyncGenerator<Entry[], undefined> {
    for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined; ) {
      const { entries, last }: EntryPage = await list(after)
      yield entries
      after = last
      if (after !== undefined) await this.#router.runtime.sleep(1)
    }
  }

  /** It has all that was acknowledged before. */
  async #list(prefix: Uint8Array, after: Uint8Array, partition?: number): Promise<EntryPage> {
    const { partitions } = this.#router
    if (partitions?.areShared !== true) return listHere(this.#router, { prefix, keysOnly: true }, after, () => 1)
    const only = partition === undefined ? {} : { partitions: new Set([partition]) }
    const { records, last } = await partitions.list({ prefix, after, limit: recordsPerStep, ...only })
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(records); cursor.next(); )
      if (kindOf(cursor.tag) === 'page') entries.push(entryAt(cursor))
    return { entries, last }
  }

  async #step(step: GarbageStep): Promise<number> {
    const { store, partitions } = this.#router
    await store.backpressure()
    if (partitions?.areShared !== true) return runGarbageStep(store, step)
    const partition = partitions.of(step.ownerKey, 0, step.ownerKey.length)
    return decodeVersions((await partitions.ask(partition, encodeGarbageStep(step), true)).reply)[0]!
  }
}

/** Before its first record, a scan may have to sort the newest writes. It rests `pause()` times as long as it works on that. */
async function listHere(
  { store, runtime }: NodeParts,
  options: { readonly prefix: Uint8Array; readonly keysOnly: boolean },
  after: Uint8Array,
  pause: () => number,
): Promise<EntryPage> {
  const turns = { nowMs: () => runtime.nowMs(), nextTurn: () => runtime.sleep(pause() * stepMsMax) }
  const range = { ...options, ...(after.length > 0 && { after }), limit: recordsPerStep, workMax: 4096 }
  const { entries, last } = await inTurns(turns, paging(store, range))
  return { entries: entries.filter(({ tag }) => kindOf(tag) === 'page'), last }
}
