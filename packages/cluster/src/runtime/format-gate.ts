import { type Cancel, type Runtime, realRuntime } from '@caskade/engine/internal'
import { gates, highestProtocol, implicitProtocol, protocolOf } from '../port/protocol.js'
import type { Topology } from '../port/topology.js'

type FormatVersion = 2 | 3 | 4 | 5

/** The lowest version of the manifest that all programs without this protocol refuse. */
function formatFor(protocol: number): FormatVersion {
  if (protocol >= gates.manifestV5.protocol) return 5
  if (protocol >= gates.manifestV4.protocol) return 4
  return protocol >= gates.manifestV3.protocol ? 3 : 2
}

/** A store or a record log. */
interface Raisable {
  raiseFormat(version: FormatVersion): Promise<void>
}

const retryMs = 5000

/**
 * Makes the stores of a member unreadable for programs that do not speak its protocol. Such a program would take newer bytes
 * for damage, or write on without them.
 *
 * `caskade upgrade finish` calls `raise` on every member before it changes the protocol, so that no node gets newer bytes
 * while an old program can still open its directory. Nodes that found or join a cluster raise their stores in `onTopology`.
 */
export class FormatGate {
  /** Each is set when it is open. */
  state: Raisable | undefined
  journal: Raisable | undefined
  records: Raisable | undefined
  readonly #runtime: Runtime
  readonly #onFailure: (reason: string) => void
  /** Under way, or done. */
  #raising: { readonly version: FormatVersion; readonly done: Promise<void> } | undefined
  #cancelRetry: Cancel | undefined
  #isClosed = false

  constructor(onFailure: (reason: string) => void, runtime: Runtime = realRuntime) {
    this.#runtime = runtime
    this.#onFailure = onFailure
  }

  /** Call it with each topology, also the stored one at a start: a crash or a repair may have left a store behind. */
  onTopology(topology: Pick<Topology, 'protocol'>): void {
    const protocol = protocolOf(topology)
    if (protocol === implicitProtocol || (this.#raising?.version ?? 1) >= formatFor(protocol) || this.#isClosed) return
    this.#cancelRetry?.()
    this.raise(protocol).catch((error: unknown) => {
      this.#onFailure(String(error))
      if (!this.#isClosed) this.#cancelRetry = this.#runtime.after(retryMs, () => this.onTopology(topology))
    })
  }

  /** Resolves when all stores have the new version on disk. After a failure, such as a full disk, it may be called again. */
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

  /** In the order in which a node opens them: after a crash in between, an old program stops before it changes a file. */
  async #raiseAll(version: FormatVersion): Promise<void> {
    for (const store of [this.state, this.journal, this.records]) await store!.raiseFormat(version)
  }

  /** Before the stores are closed. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelRetry?.()
    await this.#raising?.done.catch(() => {})
  }
}
