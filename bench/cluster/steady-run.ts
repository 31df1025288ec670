import { setTimeout as delay } from 'node:timers/promises'
import { diskBytes, sum } from '../runner/index.js'
import type { NodeProcess } from './caskade-cluster.js'
import type { NodeStats, Order } from './node-process-main.js'
import { readSome } from './scale-run.js'
import type { Cycle } from './steady-cycles.js'

/** Level 0 is compacted when it has so many tables. */
const level0Tables = 4
/** Size of a direct write in the log. */
const logBytesPerWrite = 152

const count = ({ details }: NodeStats, name: string): number => details[`lsm.${name}`]!
const tableBytesOf = ({ details }: NodeStats): number =>
  sum(Object.entries(details).map(([name, bytes]) => (/level\d+\.bytes/.test(name) ? bytes : 0)))
const memtablesBegun = (stats: NodeStats): number => count(stats, 'flushes') + count(stats, 'memtables')

/**
 * Loads a node alone in cycles. Each begins one memtable before a compaction of level 0, and ends when no work is left. So
 * writes go on during compactions, but cannot get ahead of them, which would make them fewer.
 */
export class SteadyRun {
  /** The highest that were seen. */
  readonly peaks = { rssBytes: 0, anonymousBytes: 0, diskBytes: 0 }
  readonly #node: NodeProcess
  readonly #keys: number
  /** Writes between two looks at the node: a small part of a memtable. */
  readonly #stepWrites: number

  constructor(node: NodeProcess, keys: number, memtableBytes: number) {
    this.#node = node
    this.#keys = keys
    this.#stepWrites = Math.ceil(memtableBytes / 16_384)
  }

  /** In the order of the keys, so that each record is compacted only once. */
  async fill(): Promise<void> {
    await this.#node.order({ write: { first: 0, count: this.#keys } })
    await readSome(this.#node, this.#keys, 100)
  }

  /** Call before the first cycle. */
  async prepare(): Promise<void> {
    await this.writeMemtables(level0Tables - 1 - count(await this.settle(), 'level0.tables'))
  }

  /** Writes until about `writesLeft` more cause a flush, and that a compaction of level 0. */
  async approachCompaction(writesLeft: number): Promise<void> {
    let stats: NodeStats
    do {
      await this.writeMemtables(1)
      stats = await this.settle()
    } while (count(stats, 'level0.tables') !== level0Tables - 1)
    const writes = (stats.diskBytes - tableBytesOf(stats)) / logBytesPerWrite - count(stats, 'memtable.keys')
    await this.#node.order({ write: { keys: this.#keys, count: writes - writesLeft } })
  }

  async writeMemtables(memtables: number): Promise<void> {
    await this.#writeUntil(memtablesBegun(await this.#node.ask()) + memtables)
  }

  /** `first`: another load to begin with. It gets a wait for the end of the cycle, with a limit. Writes do the rest. */
  async cycle(first?: (untilEnd: (secondsMax: number) => Promise<unknown>) => Promise<void>): Promise<Cycle> {
    const before = await this.settle()
    const end = memtablesBegun(before) + level0Tables
    await first?.((secondsMax) => {
      const deadlineMs = performance.now() + 1000 * secondsMax
      return this.#until((stats) => memtablesBegun(stats) >= end || performance.now() > deadlineMs)
    })
    await this.#writeUntil(end)
    const after = await this.settle()
    return {
      writes: after.sequence - before.sequence,
      flushed: count(after, 'recordsFlushed') - count(before, 'recordsFlushed'),
      compacted: count(after, 'recordsCompacted') - count(before, 'recordsCompacted'),
      threadsUs: after.cpuUs - after.mainThreadUs - (before.cpuUs - before.mainThreadUs),
      tableBytes: tableBytesOf(after),
    }
  }

  async #writeUntil(memtables: number): Promise<void> {
    await this.#until((stats) => memtablesBegun(stats) >= memtables, {
      write: { keys: this.#keys, count: this.#stepWrites },
    })
  }

  /** Waits until no flush or compaction is left. */
  settle(): Promise<NodeStats> {
    return this.#until((stats) => count(stats, 'memtables') === 1 && count(stats, 'debtBytes') === 0)
  }

  /** Repeats the order meanwhile. */
  async #until(isDone: (stats: NodeStats) => boolean, order?: Order): Promise<NodeStats> {
    const { peaks } = this
    for (; ; await (order === undefined ? delay(200) : this.#node.order(order))) {
      const stats = await this.#node.ask()
      peaks.rssBytes = Math.max(peaks.rssBytes, stats.rssBytes)
      peaks.anonymousBytes = Math.max(peaks.anonymousBytes, stats.anonymousBytes)
      peaks.diskBytes = Math.max(peaks.diskBytes, diskBytes(this.#node.directory))
      if (isDone(stats)) return stats
    }
  }
}
