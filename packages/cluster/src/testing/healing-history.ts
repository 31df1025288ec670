import { isDeepStrictEqual } from 'node:util'
import type { MemberNumber } from '../port/identity.js'
import { Violation } from './checked-partition.js'
import { StrongHistory, type StrongHistoryOptions } from './strong-history.js'

export const healedKeys: readonly string[] = Array.from({ length: 100 }, (_, i) => `key${100 + i}`)

/**
 * A scripted test cluster for corruption tests. The replicas, by default members 1 to 3, start with 100 records, and a
 * store scan reads one record per event loop turn.
 */
export class HealingHistory extends StrongHistory {
  /** Bytes of records and entries that were sent during `run`. */
  sentBytes = 0

  constructor(options: StrongHistoryOptions = {}) {
    super({ owners: [1, 2, 3], scannedPerTurn: 1, ...options })
    for (const key of healedKeys) this.write(1, key)
    this.work(100, this.partitionConfigs[0]!.owners)
  }

  /** Corrupts these keys on the member, which then detects the corruption. The keys may be deleted ones. */
  damage(number: MemberNumber, ...keys: string[]): void {
    const { store } = this.member(number)
    for (const key of keys) store.corruptKey(this.partition.keyOf(key))
    store.scrub()
    this.turn(number)
  }

  run(ms: number, members: readonly MemberNumber[] = this.members.map(({ number }) => number)): void {
    this.work(ms, members, (message) => {
      if (message.kind === 'snapshotChunk') this.sentBytes += message.writes.length
      if (message.kind === 'append') for (const { writes } of message.entries) this.sentBytes += writes.length
      if (message.kind === 'rangeResponse') for (const { writes } of message.copies) this.sentBytes += writes.length
      return false
    })
  }

  finish(): void {
    this.run(800)
    const records = this.member(1).store.contents(1)
    if (!healedKeys.every((key) => records[key]?.startsWith(key))) throw new Violation('a record is lost, or old')
    for (const { number, node, store } of this.members) {
      if (node.damagedPartitions > 0) throw new Violation(`member ${number} does not heal`)
      if (!isDeepStrictEqual(store.contents(1), this.partitionConfigs[0]!.owners.includes(number) ? records : {}))
        throw new Violation(`member ${number} has wrong records`)
    }
    this.expectNothingHeld(1000, () => this.run(10))
  }
}
