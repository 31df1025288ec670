import { partitionOfSlot } from '@caskade/cluster'
import type { Block, BlockCursor, StrongMessage, sealEntry } from '@caskade/cluster/testing'
import { viewOf } from '@caskade/engine'
import { chooseFrom, keyOf, type NextKey, writeDigits } from '../cluster/cluster-load.js'
import { slotOfNumber } from '../cluster/scale-records.js'

/** Offsets of the digits of the key in the writes of a SET: they follow the flags, two lengths and "key:". */
const digitsEnd = 7 + keyOf(0).length
const digitsStart = 7 + keyOf(0).indexOf('0')

export interface StandInOptions {
  /** Keys of the partitions that this node leads and the measured node follows. */
  readonly keys: Int32Array
  /** By partition: its last entry. */
  readonly lastEntries: { term: number; number: number }[]
  readonly format: { BlockCursor: new () => BlockCursor; sealEntry: typeof sealEntry }
  readonly wake: () => void
}

/**
 * The replication of a peer of the measured node, without any storage. It acknowledges each block unread. For each such block a
 * stand-in sends one with as many writes, so the measured node follows as many writes as its equals would give it.
 */
export class StandIn {
  /** Messages for the measured node. */
  readonly outbox: StrongMessage[] = []
  /** The stand-in that sends a block for each one that arrives here. */
  mirror: StandIn = this
  /** It reports that it has no writes on disk, so the measured node keeps them in its backlog, as for a dead peer. */
  isBehind = false
  readonly #options: StandInOptions
  readonly #nextKey: NextKey
  readonly #cursor: BlockCursor
  /** Received blocks that are not committed yet. */
  readonly #received: { number: number; entries: number }[] = []
  /** Numbers of its own blocks. */
  #sent = 0
  #acknowledged = 0
  #committed = 0

  constructor(options: StandInOptions) {
    this.#options = options
    this.#nextKey = chooseFrom(options.keys, 'uniform')
    this.#cursor = new options.format.BlockCursor()
  }

  /** Returns false for a message that the real node must handle, such as a heartbeat. */
  take(message: StrongMessage): boolean {
    if (message.kind === 'block') this.#acknowledge(message)
    else if (message.kind === 'blockAck') {
      if (message.refused.length > 0) throw new Error('the measured node has refused the writes of a stand-in')
      this.#acknowledged = message.number
    } else if (message.kind === 'append') {
      const { partition, term, prevIndex, entries, commit } = message
      const matchIndex = prevIndex + entries.length
      this.outbox.push({ kind: 'appendAck', partition, term, matchIndex, applied: Math.min(matchIndex, commit) })
    } else if (message.kind === 'positionsRequest' && !this.isBehind) {
      this.outbox.push({ kind: 'positionsResponse', applied: this.#options.lastEntries.map(() => 2 ** 30) })
    } else return false
    return true
  }

  #acknowledge({ boot, number, committedUpTo, entries }: Block): void {
    const received = this.#received
    let applied = 0
    while (received.length > 0 && received[0]!.number <= committedUpTo) applied += received.shift()!.entries
    this.outbox.push({ kind: 'blockAck', boot, number, refused: [], applied })
    if (entries.length > 0) received.push({ number, entries: this.mirror.#lead(entries) })
  }

  /** Rewrites the entries as writes to its own partitions, and sends them. Returns their number. */
  #lead(entries: Uint8Array): number {
    const { lastEntries, format, wake } = this.#options
    const view = viewOf(entries)
    let count = 0
    for (const cursor = this.#cursor.begin(entries); cursor.next(); count++) {
      const { start, end, time } = cursor
      const key = this.#nextKey()
      const partition = partitionOfSlot(slotOfNumber(key), lastEntries.length)
      const last = lastEntries[partition]!
      format.sealEntry(view, { partition, term: last.term, number: ++last.number, time, start, end }, 0, false)
      for (let at = digitsStart; at < digitsEnd; at++) entries[start + at] = 0x30
      writeDigits(entries, start + digitsEnd, key)
    }
    const committedAfter = this.#committed
    const committedUpTo = this.#acknowledged
    this.#committed = committedUpTo
    this.outbox.push({
      kind: 'block',
      boot: 0,
      number: ++this.#sent,
      committedAfter,
      committedUpTo,
      uncommitted: [],
      entries,
    })
    wake()
    return count
  }
}
