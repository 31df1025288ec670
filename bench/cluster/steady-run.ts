import { setTimeout as delay } from 'node:timers/promises'
import { diskBytes } from '../runner/index.js'
import type { CaskadeCluster, NodeProcess } from './caskade-cluster.js'
import type { NodeFacts } from './node-process-main.js'
import { load } from './rounds.js'
import type { Cycle } from './steady-cycles.js'

/** Level 0 is compacted when it has so many tables. */
const level0Tables = 4

const count = ({ details }: NodeFacts, name: string): number => details[`lsm.${name}`]!
const memtablesBegun = (facts: NodeFacts): number => count(facts, 'flushes') + count(facts, 'memtables')

/**
 * Loads a node alone in cycles. Each begins one memtable before a compaction of level 0, and ends when no work is left. So
 * writes go on during compactions, but cannot get ahead of them, which would make them fewer.
 */
export class SteadyRun {
  /** The highest that were seen. */
  readonly peaks = { rssBytes: 0, anonymousBytes: 0, diskBytes: 0 }
  readonly #cluster: CaskadeCluster
  readonly #node: NodeProcess

  constructor(cluster: CaskadeCluster) {
    this.#cluster = cluster
    this.#node = cluster.processes[0]!
  }

  /** Call before the first cycle. */
  async prepare(): Promise<void> {
    await this.writeMemtables(level0Tables - 1 - count(await this.#settle(), 'level0.tables'))
  }

  async writeMemtables(memtables: number): Promise<void> {
    await this.#writeUntil(memtablesBegun(await this.#node.ask()) + memtables)
  }

  /** `first`: another load to begin with. It gets a wait for the end of the cycle, with a limit. Writes do the rest. */
  async cycle(first?: (untilEnd: (secondsMax: number) => Promise<unknown>) => Promise<void>): Promise<Cycle> {
    const before = await this.#settle()
    const end = memtablesBegun(before) + level0Tables
    await first?.((secondsMax) => {
      const deadlineMs = performance.now() + 1000 * secondsMax
      return this.#until((facts) => memtablesBegun(facts) >= end || performance.now() > deadlineMs)
    })
    await this.#writeUntil(end)
    const after = await this.#settle()
    return {
      writes: after.sequence - before.sequence,
      flushed: count(after, 'recordsFlushed') - count(before, 'recordsFlushed'),
      compacted: count(after, 'recordsCompacted') - count(before, 'recordsCompacted'),
      threadsUs: after.cpuUs - after.mainThreadUs - (before.cpuUs - before.mainThreadUs),
      tableBytes: Object.entries(after.details).reduce(
        (all, [name, bytes]) => (/level\d+\.bytes/.test(name) ? all + bytes : all),
        0,
      ),
    }
  }

  async #writeUntil(memtables: number): Promise<void> {
    const way = { pipeline: 256, connections: 4, reads: 0 }
    await load(this.#cluster, way, () => this.#until((facts) => memtablesBegun(facts) >= memtables))
  }

  #settle(): Promise<NodeFacts> {
    return this.#until((facts) => count(facts, 'memtables') === 1 && count(facts, 'debtBytes') === 0)
  }

  async #until(isDone: (facts: NodeFacts) => boolean): Promise<NodeFacts> {
    const { peaks } = this
    for (; ; await delay(100)) {
      const facts = await this.#node.ask()
      peaks.rssBytes = Math.max(peaks.rssBytes, facts.rssBytes)
      peaks.anonymousBytes = Math.max(peaks.anonymousBytes, facts.anonymousBytes)
      peaks.diskBytes = Math.max(peaks.diskBytes, diskBytes(this.#node.directory))
      if (isDone(facts)) return facts
    }
  }
}
