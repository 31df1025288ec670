import { readU32, writeU32 } from '../multi-master/causality/vector-bytes.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorOf } from '../store/store-error.js'

const metaName = 'boot'
/** Delay before the number is stored again after a store error, such as a full disk. */
const retryMs = 500
/** An old copy skips this many numbers, which processes may have used without any peer noticing. */
const gap = 64

/**
 * The boot number, which counts a node's process starts. Other nodes use it to tell its processes apart, so it must be
 * durable before it is sent.
 */
export class BootNumber {
  /** The durable number of this process, or 0 until there is one. */
  value = 0
  /** Whether an earlier process has stored a number. */
  readonly hasRestarted: boolean
  readonly #store: ReplicaStore
  readonly #event: NodeSink['event']
  #wanted: number
  /** LSN of the write that stores `wanted`, or `undefined` until that write has succeeded. */
  #lsn: number | undefined
  #storeAtMs = 0

  /** @throws the store's errors */
  constructor(store: ReplicaStore, event: NodeSink['event']) {
    this.#store = store
    this.#event = event
    const stored = store.getMeta(metaName)
    this.hasRestarted = stored !== undefined
    this.#wanted = stored === undefined ? 1 : readU32(stored, 0) + 1
  }

  /** Whether `value` is yet to change. */
  get isPending(): boolean {
    return this.value !== this.#wanted
  }

  get wakeAtMs(): number {
    if (this.#lsn === undefined) return this.#storeAtMs
    return this.isPending && this.#store.durableTicket >= this.#lsn ? 0 : Number.POSITIVE_INFINITY
  }

  /** Whether this process has, or is about to have, a number of at least `boot`. */
  reaches(boot: number): boolean {
    return this.#wanted >= boot
  }

  /** Moves on to a number above `boot`, which a process on a later state of this disk has used. */
  skipPast(boot: number, now: Now): void {
    this.#wanted = Math.max(this.#wanted, boot) + gap
    this.#write(now)
  }

  /** Stores the number. Returns true in the call in which `value` changes. */
  onTimer(now: Now): boolean {
    if (this.#lsn === undefined) {
      if (now.monotonicMs >= this.#storeAtMs) this.#write(now)
      return false
    }
    if (!this.isPending || this.#store.durableTicket < this.#lsn) return false
    this.value = this.#wanted
    return true
  }

  #write(now: Now): void {
    const bytes = new Uint8Array(4)
    writeU32(bytes, 0, this.#wanted)
    const code = storeErrorOf(() => this.#store.putMeta(metaName, bytes))
    this.#lsn = code === undefined ? this.#store.ticket : undefined
    this.#storeAtMs = now.monotonicMs + retryMs
    if (code !== undefined) this.#event('boot-not-counted', { code })
  }
}
