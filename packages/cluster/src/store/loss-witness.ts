import type { Witness, Witnesses } from '@caskade/engine/internal'

export interface LossWitnessOptions {
  readonly witnesses: Witnesses
  /** Whether writes are fsynced before they are acknowledged, so that a reboot loses none of them. */
  readonly syncsWrites: boolean
}

/** The first character of the stored entry. The id of the witness follows `synced` and `unsynced`. */
const kind = { synced: 's', unsynced: 'u', lost: '!' } as const

/**
 * Tells a killed process, which has lost nothing, from a power cut, a truncated log or a copy of a running node's disk
 * (docs/internals/cluster/repair.md#after-a-power-cut). It keeps the sequence number of the last acknowledged write in
 * shared memory, and the name of that memory in an entry of the store. `EngineReplicaStore` owns it.
 */
export class LossWitness {
  /** See `ReplicaStore.forgotWrites`. */
  readonly forgotWrites: boolean | undefined
  readonly #options: LossWitnessOptions
  readonly #write: (entry: string) => boolean
  #witness: Witness | undefined
  readonly #previousId: string | undefined
  #isStored = false

  /**
   * `stored` is the entry that the store holds. `write` replaces it, and returns false if that fails. `sequence` is that
   * of the store's last write.
   */
  constructor(
    options: LossWitnessOptions,
    stored: string | undefined,
    wasClosed: boolean,
    sequence: number,
    write: (entry: string) => boolean,
  ) {
    this.#options = options
    this.#write = write
    this.#previousId = stored?.slice(1)
    const acknowledged = this.#previousId ? options.witnesses.read(this.#previousId) : undefined
    if (stored === kind.lost || wasClosed || sequence === 0) this.forgotWrites = stored === kind.lost
    else if (acknowledged !== undefined) this.forgotWrites = acknowledged > sequence
    else this.forgotWrites = stored?.[0] === kind.unsynced || undefined
    // The node records a loss before its first sync. Until then, the entry keeps it for the next start.
    if (this.forgotWrites) write(kind.lost)
    else this.beforeSync()
  }

  /** Stores the name of this process's witness, unless that is done. */
  beforeSync(): void {
    if (this.#isStored) return
    const { witnesses, syncsWrites } = this.#options
    this.#witness ??= witnesses.create()
    this.#isStored = this.#write(`${syncsWrites ? kind.synced : kind.unsynced}${this.#witness?.id ?? ''}`)
    if (this.#isStored && this.#previousId !== undefined) witnesses.remove(this.#previousId)
  }

  /** Call it before the writes up to this sequence number are acknowledged. */
  onDurable(sequence: number): void {
    this.#witness?.set(sequence)
  }

  /** Frees the shared memory at a clean shutdown, and clears the entry, which an earlier release would leave outdated. */
  close(): void {
    if (this.#isStored) this.#write('')
    const witness = this.#witness
    this.#witness = undefined
    witness?.close()
    if (witness !== undefined) this.#options.witnesses.remove(witness.id)
  }
}
