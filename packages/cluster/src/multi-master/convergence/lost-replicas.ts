import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { membersMax } from '../replication/quorum.js'
import { type RoutingTable, readReplicas } from '../replication/route.js'

/**
 * Remembers when partitions have replaced a dead replica. Its successor lacks the writes that only it had, so `WAIT`
 * must not take the successor's records for them.
 */
export class LostReplicas {
  readonly #deps: MultiMasterDeps
  /** For each partition and `n`, the epochs of the latest losses. No write has more copies than `membersMax`. */
  readonly #epochs = new Map<string, number[]>()

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
  }

  adopt(before: RoutingTable): void {
    const { routes } = this.#deps
    for (const n of new Set(before.topology.buckets.map(({ n }) => n)))
      for (let partition = 0; partition < routes.topology.partitions; partition++) {
        if (routes.replicaEpochOf(partition) === before.replicaEpochOf(partition)) continue
        const kept = readReplicas(routes.route(partition, n))
        for (const member of readReplicas(before.route(partition, n))) {
          if (kept.includes(member) || isAlive(this.#deps, member)) continue
          const name = `${partition} ${n}`
          this.#epochs.set(name, [...(this.#epochs.get(name) ?? []), routes.epoch].slice(-membersMax))
        }
      }
  }

  /** Returns how many dead replicas the partition has replaced after that epoch. */
  countSince(partition: number, n: number, epoch: number): number {
    return this.#epochs.get(`${partition} ${n}`)?.filter((each) => each > epoch).length ?? 0
  }
}
