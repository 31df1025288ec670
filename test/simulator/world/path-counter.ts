import type { SimulatedNode } from './simulated-node.js'

/** Counts the paths that the multi-master requests of a run take. It does not change the run. */
export class PathCounter {
  readonly counts = {
    /** See `PathCounts`. */
    packed: 0,
    general: 0,
    /** Reads that have left the packed path because of a replica's reply. */
    readsLeft: 0,
    /** Records that an entry of a block has had to load from disk. */
    entryLoads: 0,
    /** Records that replicas have stored without a lookup, because their hash tree leaves were the sender's. */
    blindWrites: 0,
    /** Writes that have left their run because of a replica's reply. */
    writesLeft: 0,
    /** Writes with `replacesAll` that were minted again. */
    secondMints: 0,
  }
  /** Each process's counts after its previous turn. */
  readonly #before = new WeakMap<object, { packed: number; general: number }>()
  readonly #mintedAgain = new WeakSet<object>()

  onTurn({ process, disk, store }: SimulatedNode): void {
    const node = process!.node
    if (node === undefined) return
    const { paths, minter } = node
    const before = this.#before.get(node)
    if (before === undefined) {
      this.#countDuring(node.packedReads, 'onReply', 'readsLeft', () => paths.general)
      this.#countDuring(minter.packed, 'onReply', 'writesLeft', () => minter.table.pending.size)
      this.#countDuring(node.packedReplica, 'onBlock', 'entryLoads', () => disk.loads ?? 0)
      this.#countDuring(node.local, 'putBlindly', 'blindWrites', () => store!.ticket)
    }
    this.counts.packed += paths.packed - (before?.packed ?? 0)
    this.counts.general += paths.general - (before?.general ?? 0)
    this.#before.set(node, { ...paths })
    if (minter.table.pending.size === 0) return
    for (const { phase, write, record, minted } of minter.table.pending.values())
      if (phase === 'again' && write.replacesAll && record === minted && !this.#mintedAgain.has(record)) {
        this.#mintedAgain.add(record)
        this.counts.secondMints++
      }
  }

  /** Counts by how much `measure` rises during the calls of a method. */
  #countDuring<Name extends string>(
    target: Record<Name, (...args: never[]) => unknown>,
    name: Name,
    count: keyof PathCounter['counts'],
    measure: () => number,
  ): void {
    const method = target[name]
    target[name] = (...args) => {
      const before = measure()
      const result = method.apply(target, args)
      this.counts[count] += Math.max(0, measure() - before)
      return result
    }
  }
}
