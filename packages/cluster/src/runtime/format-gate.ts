import { type Cancel, type Runtime, realRuntime } from '@caskade/engine/internal'
import { gates, highestProtocol, protocolOf } from '../port/protocol.js'
import type { Topology } from '../port/topology.js'

type FormatVersion = 7 | 8

/**
 * Returns the manifest version for the stores of a cluster with this protocol version. It is just high enough that
 * releases too old for the protocol refuse to open the stores.
 */
export const formatFor = (protocol: number): FormatVersion => (protocol >= gates.manifestV8.protocol ? 8 : 7)

/** A store or a record log whose on-disk format version can be raised. */
interface Raisable {
  raiseFormat(version: FormatVersion): Promise<void>
}

const retryMs = 5000

/**
 * Raises the on-disk format of a member's stores, so that releases without the cluster's protocol refuse to open them.
 * Such a release would mistake newer data for corruption, or ignore it and keep writing.
 *
 * `caskade upgrade finish` calls `raise` on every member before it changes the protocol, so that no node receives newer
 * data while an old release can still open its directory. Nodes that found or join a cluster raise their stores in
 * `onTopology`.
 */
export class FormatGate {
  /** The stores whose format version is raised. `NodeStores` sets each field when it opens that store. */
  state: Raisable | undefined
  journal: Raisable | undefined
  records: Raisable | undefined
  /** The protocol of the latest topology, or 0 before the first. */
  protocol = 0
  readonly #runtime: Runtime
  readonly #onFailure: (reason: string) => void
  /** The latest upgrade of the stores' on-disk format, either in progress or finished. */
  #raising: { readonly version: FormatVersion; readonly done: Promise<void> } | undefined
  #cancelRetry: Cancel | undefined
  #isClosed = false

  constructor(onFailure: (reason: string) => void, runtime: Runtime = realRuntime) {
    this.#runtime = runtime
    this.#onFailure = onFailure
  }

  /**
   * Raises the stores' on-disk format to the version that the topology's protocol needs, retrying after failures. Call
   * it with each topology, including the stored one at startup: a crash or a repair may have left a store at an older
   * version.
   */
  onTopology(topology: Pick<Topology, 'protocol'>): void {
    const protocol = protocolOf(topology)
    this.protocol = Math.max(this.protocol, protocol)
    if ((this.#raising?.version ?? 1) >= formatFor(protocol) || this.#isClosed) return
    this.#cancelRetry?.()
    this.raise(protocol).catch((error: unknown) => {
      this.#onFailure(String(error))
      if (!this.#isClosed) this.#cancelRetry = this.#runtime.after(retryMs, () => this.onTopology(topology))
    })
  }

  /**
   * Raises all stores to the protocol's format, and resolves once that is on disk. It can be called again after a
   * failure, such as a full disk.
   */
  raise(protocol: number = highestProtocol): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error('the node is stopping'))
    const version = formatFor(protocol)
    const before = this.#raising
    if (before !== undefined && before.version >= version) return before.done
    const raiseAll = () => this.#raiseAll(version)
    const done: Promise<void> = (before?.done.then(raiseAll, raiseAll) ?? raiseAll()).catch((error: unknown) => {
      if (this.#raising?.done === done) this.#raising = undefined
      throw error
    })
    this.#raising = { version, done }
    return done
  }

  /**
   * Raises the stores' format versions in the order in which a node opens the stores. If a crash leaves only some of
   * them raised, an old release then fails at the first store, before it has changed any file.
   */
  async #raiseAll(version: FormatVersion): Promise<void> {
    for (const store of [this.state, this.journal, this.records]) await store!.raiseFormat(version)
  }

  /** Stops retrying, and waits for any format change in progress. Call it before closing the stores. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelRetry?.()
    await this.#raising?.done.catch(() => {})
  }
}
