import { setTimeout as delay } from 'node:timers/promises'
import { diskBytes, sum } from '../runner/index.js'
import type { NodeProcess } from './caskade-cluster.js'
import type { NodeFacts, Order } from './node-process-main.js'
import { readSome } from './scale-run.js'
import type { Cycle } from './steady-cycles.js'

/** Level 0 is compacted when it has so many tables. */
const level0Tables = 4
/** Size of a direct write in the log. */
const logBytesPerWrite = 152

const count = ({ details }: NodeFacts, name: string): number => details[`lsm.${name}`]!
const tableBytesOf = ({ details }: NodeFacts): number =>
  sum(Object.entries(details).map(([name, bytes]) => (/level\d+\.bytes/.test(name) ? bytes : 0)))
const memtablesBegun = (facts: NodeFacts): number => count(facts, 'flushes') + count(facts, 'memtables')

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
    let facts: NodeFacts
    do {
      await this.writeMemtables(1)
      facts = await this.settle()
    } while (count(facts, 'level0.tables') !== level0Tables - 1)
    const writes = (facts.diskBytes - tableBytesOf(facts)) / logBytesPerWrite - count(facts, 'memtable.keys')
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
      return this.#until((facts) => memtablesBegun(facts) >= end || performance.now() > deadlineMs)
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
    await this.#until((facts) => memtablesBegun(facts) >= memtables, {
      write: { keys: this.#keys, count: this.#stepWrites },
    })
  }

  /** Waits until no flush or compaction is left. */
  settle(): Promise<NodeFacts> {
    return this.#until((facts) => count(facts, 'memtables') === 1 && count(facts, 'debtBytes') === 0)
  }

  /** Repeats the order meanwhile. */
  async #until(isDone: (facts: NodeFacts) => boolean, order?: Order): Promise<NodeFacts> {
    const { peaks } = this
    for (; ; await (order === undefined ? delay(200) : this.#node.order(order))) {
      const facts = await this.#node.ask()
      peaks.rssBytes = Math.max(peaks.rssBytes, facts.rssBytes)
      peaks.anonymousBytes = Math.max(peaks.anonymousBytes, facts.anonymousBytes)
      peaks.diskBytes = Math.max(peaks.diskBytes, diskBytes(this.#node.directory))
      if (isDone(facts)) return facts
    }
  }
}
