import {
  bucketOfKey,
  clientKeyOf,
  covers,
  decodeContext,
  decodeRecord,
  joinVectors,
  type VersionVector,
} from '@caskade/cluster/testing'
import type { HistorySibling } from '@caskade/engine'
import { scopeOverlaps } from '@caskade/engine/internal'
import type { ModelDisk } from './disk.js'
import { type SimulatedNode, wallClockBeginsMs } from './simulated-node.js'
import type { World } from './world.js'
import { probeKeyPrefix } from './write-probe.js'

/** A write to a multi-master key, as one node has stored it. */
export interface StoredWrite {
  readonly key: string
  readonly storedKey: Uint8Array
  readonly partition: number
  /** Its entry in the record's history. A revision has one too, although its sibling keeps the dot of its origin. */
  readonly actor: number
  readonly counter: number
  /** When the first node stored it. */
  readonly mintedAtMs: number
  readonly storedAtMs: number
  readonly text: string
}

export const prefixOf = (bucket: string): Uint8Array => Buffer.from(`${bucket}:`)

export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

/** The history has the first byte of a stored value as its tag. */
export const storedValueOf = ({ tag, value }: HistorySibling): string => String.fromCharCode(tag) + textOf(value)

/** Compares the writes that the nodes store with the states that the leaders commit to the history. */
export class WriteWatch {
  /** The bucket of each key that a node has stored. */
  readonly buckets = new Map<string, string>()
  /** Writes that were minted earlier need no event, because the history was off. */
  owedSinceMs = 0
  /** For each bucket, the time of the latest reset that its readers get. Earlier writes need no event either. */
  readonly #resetAtMs = new Map<string, number>()
  readonly #world: World
  readonly #minted = new Map<string, Pick<StoredWrite, 'actor' | 'counter' | 'mintedAtMs'>>()
  /** By key: all that any node has stored. */
  readonly #seen = new Map<string, VersionVector>()
  readonly #stored = new Map<SimulatedNode, Map<string, StoredWrite>>()
  /** By key: all that its published states have seen. */
  readonly #published = new Map<string, VersionVector>()
  #changesTaken = 0

  constructor(world: World) {
    this.#world = world
    world.onNode = (node) => this.#watch(node)
    for (const node of world.nodes) this.#watch(node)
    world.strongLog.onCommit = () => world.after(0, () => this.#takeChanges())
  }

  /** The most by which two wall clocks have differed, or one from the true time. */
  get clockErrorMs(): number {
    return 2 * Math.max(...this.#world.nodes.map(({ clockErrorMaxMs }) => clockErrorMaxMs))
  }

  /** A time that is not behind that of any node. */
  get latestMs(): number {
    const { nodes, nowMs } = this.#world
    if (nodes[0]!.keepsTime) return Math.max(...nodes.map(({ wallMs }) => wallMs)) + 1000
    return wallClockBeginsMs + Math.ceil(nowMs) + this.clockErrorMs
  }

  /** The oldest write that the node has, and that no published state has seen. */
  oldestUnpublished(node: SimulatedNode, bucket?: string): StoredWrite | undefined {
    this.#takeChanges()
    const writes = this.#stored.get(node)!
    for (const [name, write] of writes) if (!this.#isOwed(write) || !has(node, write)) writes.delete(name)
    return [...writes.values()].find(({ key }) => bucket === undefined || this.buckets.get(key) === bucket)
  }

  #isOwed({ key, partition, actor, counter, mintedAtMs }: StoredWrite): boolean {
    const { strongLog, events } = this.#world
    // The commits of a partition are not recorded after it has reported a loss, or has been given up.
    const isGivenUp = events['machines-given-up'] !== undefined && strongLog.diverged.has(partition)
    const owedSinceMs = Math.max(this.owedSinceMs, this.#resetAtMs.get(this.buckets.get(key)!) ?? 0)
    if (mintedAtMs < owedSinceMs || strongLog.lost.has(partition) || isGivenUp) return false
    return !covers(this.#published.get(key) ?? [], actor, counter)
  }

  #watch(node: SimulatedNode): void {
    const world = this.#world
    const writes = new Map<string, StoredWrite>()
    this.#stored.set(node, writes)
    ;(node.disk as ModelDisk).store.onPut = (partition, storedKey, record) => {
      const key = textOf(clientKeyOf(storedKey))
      if (key.startsWith(probeKeyPrefix)) return
      const { nowMs, trace } = world
      this.buckets.set(key, world.topology!.buckets.find(({ number }) => number === bucketOfKey(storedKey))!.name)
      const { history, siblings } = decodeRecord(record)
      const seen = this.#seen.get(key) ?? []
      this.#seen.set(key, joinVectors(seen, history))
      for (const { actor, counter, tombstone, value, stampMs, revisedAt } of siblings) {
        const name = `${key} ${actor} ${counter} ${revisedAt?.stampMs} ${revisedAt?.stampLogical}`
        const text = `${key} = ${tombstone ? 'deleted' : textOf(value).slice(0, 30)} @${stampMs}`
        const minted = this.#minted.getOrInsertComputed(name, () => ({
          ...(revisedAt === undefined ? { actor, counter } : newEntry(history, seen)),
          mintedAtMs: nowMs,
        }))
        if (trace.isLogged) trace.log(nowMs, `node ${node.index} stores ${text}`)
        if (!writes.has(name)) writes.set(name, { key, storedKey, partition, ...minted, storedAtMs: nowMs, text })
      }
    }
  }

  #takeChanges(): void {
    const { strongLog, trace, nowMs, topology } = this.#world
    for (; this.#changesTaken < strongLog.history.length; this.#changesTaken++) {
      const { type, key: bytes, value, multiMaster } = strongLog.history[this.#changesTaken]!
      const key = textOf(bytes)
      const values = multiMaster?.siblings.map((each) => storedValueOf(each).slice(0, 30))
      if (trace.isLogged) trace.log(nowMs, `the history gets ${type} ${key} [${values}]`)
      if (type === 'reset')
        for (const { name } of topology!.buckets)
          if (scopeOverlaps(value, prefixOf(name))) this.#resetAtMs.set(name, nowMs)
      if (multiMaster === undefined || multiMaster.context.length === 0) continue
      this.#published.set(key, joinVectors(this.#published.get(key) ?? [], decodeContext(multiMaster.context).history))
    }
  }
}

/** Returns the entry that a minter has just added to a history. An entry for its folded epochs would come before it. */
function newEntry(history: VersionVector, seen: VersionVector): Pick<StoredWrite, 'actor' | 'counter'> {
  const at = history.findLastIndex((actor, i) => i % 2 === 0 && !covers(seen, actor, history[i + 1]!))
  if (at < 0) throw new Error('a new revision has no new entry in its history')
  return { actor: history[at]!, counter: history[at + 1]! }
}

function has({ disk }: SimulatedNode, { partition, storedKey, actor, counter }: StoredWrite): boolean {
  const record = (disk as ModelDisk).store.peek(partition, storedKey)
  return record !== undefined && covers(decodeRecord(record).history, actor, counter)
}
