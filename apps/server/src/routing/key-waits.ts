import { keyName } from '../keyspace/keys.js'
import type { Partitions } from './partitions.js'

/** A leader tells a node of writes to a key for so long after the node has asked for it. */
const keptMs = 3000
/** The node asks again after so long. */
const renewMs = 900

interface Question {
  readonly about: 'waits-for' | 'written'
  readonly node: number
  /** As stored, in latin1. */
  readonly keys: readonly string[]
}

/**
 * In a cluster: lets a node hear when a collection is written that its clients wait for. These are only hints. Whoever waits
 * also looks again from time to time, so a leader that forgets them, or dies, loses nothing.
 */
export class KeyWaits {
  /** Called with a key of `renew`. */
  onWritten: (key: string) => void = () => {}
  readonly #partitions: Partitions | undefined
  /** At a leader, by key and node: until when. */
  readonly #wanted = new Map<string, Map<number, number>>()
  /** At a leader, by node: the keys that were written in this turn. */
  readonly #news = new Map<number, Set<string>>()
  /** At the node of the clients, by key: its latest question. */
  readonly #asked = new Map<string, { leader: number; atMs: number; answered: Promise<unknown> }>()
  #willSweep = false

  constructor(partitions: Partitions | undefined) {
    this.#partitions = partitions
    partitions?.topics
      .set('waits-for', ({ node, keys }: Question) => this.#want(node, keys))
      .set('written', ({ keys }: Question) => this.#heard(keys))
  }

  /** The node is alone, so it sees all writes itself. */
  get isLocal(): boolean {
    return this.#partitions?.areShared !== true
  }

  /** Resolves when the leaders know that this node waits for the keys, or have not answered. */
  async renew(keys: readonly string[]): Promise<void> {
    const partitions = this.#partitions!
    const { topology, member } = partitions.node
    const atMs = partitions.runtime.nowMs()
    const byLeader = new Map<number, string[]>()
    for (const key of topology === undefined ? [] : keys) {
      const { leader } = topology!.rows[partitions.of(Buffer.from(key, 'latin1'), 0, key.length)]!.at(-1)!
      const asked = this.#asked.get(key)
      if (asked?.leader === leader && atMs - asked.atMs < renewMs) continue
      if (!byLeader.has(leader)) byLeader.set(leader, [])
      byLeader.get(leader)!.push(key)
    }
    for (const [leader, keys] of byLeader) {
      const question: Question = { about: 'waits-for', node: member, keys }
      const answered =
        leader === member ? Promise.resolve(this.#want(member, keys)) : partitions.askNode(leader, question)
      for (const key of keys) this.#asked.set(key, { leader, atMs, answered })
    }
    this.#sweepLater()
    await Promise.all(keys.map((key) => this.#asked.get(key)?.answered))
  }

  #want(node: number, keys: readonly string[]): true {
    const untilMs = this.#partitions!.runtime.nowMs() + keptMs
    for (const key of keys) this.#wanted.set(key, (this.#wanted.get(key) ?? new Map()).set(node, untilMs))
    this.#partitions!.node.onCollection = this.#applied
    this.#sweepLater()
    return true
  }

  readonly #applied = (source: Uint8Array, start: number, end: number): void => {
    const key = keyName(source, start, end)
    for (const node of this.#wanted.get(key)?.keys() ?? []) {
      if (this.#news.size === 0) this.#partitions!.runtime.soon(() => this.#tell())
      this.#news.set(node, (this.#news.get(node) ?? new Set<string>()).add(key))
    }
  }

  #tell(): void {
    const partitions = this.#partitions!
    const { member } = partitions.node
    for (const [node, keys] of partitions.isClosed ? [] : this.#news) {
      const question: Question = { about: 'written', node: member, keys: [...keys] }
      if (node === member) this.#heard(question.keys)
      else void partitions.askNode(node, question)
    }
    this.#news.clear()
  }

  #heard(keys: readonly string[]): true {
    for (const key of keys) this.onWritten(key)
    return true
  }

  #sweepLater(): void {
    if (this.#willSweep) return
    this.#willSweep = true
    const { runtime } = this.#partitions!
    runtime.after(keptMs, () => {
      const nowMs = runtime.nowMs()
      this.#willSweep = false
      for (const [key, { atMs }] of this.#asked) if (nowMs - atMs > renewMs) this.#asked.delete(key)
      for (const [key, nodes] of this.#wanted) {
        for (const [node, untilMs] of nodes) if (untilMs < nowMs) nodes.delete(node)
        if (nodes.size === 0) this.#wanted.delete(key)
      }
      if (this.#wanted.size === 0) this.#partitions!.node.onCollection = undefined
      if (this.#wanted.size + this.#asked.size > 0) this.#sweepLater()
    })
  }
}
