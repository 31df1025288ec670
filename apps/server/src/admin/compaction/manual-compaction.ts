import type { Store } from '@caskade/engine'
import type { TaskRound, Tasks } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { Partitions } from '../../routing/partitions.js'
import { compactStores } from './compact-stores.js'
import type { CompactionReport } from './compaction-schema.js'

interface CompactionPeerRequest {
  readonly about: 'compaction'
  readonly begins: boolean
}

interface CompactionPeerResponse {
  readonly report?: CompactionReport | undefined
}

const peerTimeoutMs = 5000

/** Runs the compaction that an operator requests for this node, and forwards requests for other nodes. */
export class ManualCompaction {
  readonly #store: Store
  readonly #partitions: Partitions | undefined
  readonly #tasks: Tasks
  #report: CompactionReport | undefined

  constructor(store: Store, partitions: Partitions | undefined, tasks: Tasks) {
    this.#store = store
    this.#partitions = partitions
    this.#tasks = tasks
    partitions?.requestHandlers.set('compaction', (request: CompactionPeerRequest) => this.#handleRequest(request))
  }

  /**
   * Returns the report of the node's latest manual compaction. If `begins` is true, first starts a compaction unless
   * one is running.
   */
  async request(node: number, begins: boolean): Promise<CompactionReport> {
    const response = await this.#callNode(node, { about: 'compaction', begins })
    if (response === undefined)
      throw new RequestError('CASKADE_UNAVAILABLE', `node ${node} does not answer, or runs a version before 0.3.0`)
    if (response.report === undefined)
      throw new RequestError('CASKADE_NOT_FOUND', `node ${node} has not begun a compaction since its last start`)
    return response.report
  }

  async #callNode(node: number, request: CompactionPeerRequest): Promise<CompactionPeerResponse | undefined> {
    const cluster = this.#partitions
    const members = cluster?.node.topology?.members
    if (node === (members === undefined ? 1 : cluster!.node.member)) return this.#handleRequest(request)
    if (members?.some(({ number, state }) => number === node && state !== 'removed') !== true)
      throw new RequestError('CASKADE_BAD_REQUEST', `there is no node ${node}`)
    return cluster!.livingOthers.includes(node) ? cluster!.callNode(node, request, peerTimeoutMs) : undefined
  }

  #handleRequest({ begins }: CompactionPeerRequest): CompactionPeerResponse {
    if (begins && this.#report?.state !== 'running') {
      this.#report = { state: 'running', doneBytes: 0, totalBytes: 0, diskBytesBefore: 0 }
      this.#tasks
        .runOnce('compaction', 'full', (round) => this.#run(round))
        .catch(({ message }: Error) => {
          this.#report = { ...this.#report!, state: 'failed', failure: message }
        })
    }
    return { report: this.#report }
  }

  async #run(round: TaskRound): Promise<void> {
    const onProgress = (report: CompactionReport): void => {
      if (round.signal.aborted) return
      this.#report = report
      round.done = report.doneBytes
      round.total = report.totalBytes
    }
    this.#report = await compactStores(this.#partitions?.node.files?.stores ?? [this.#store], onProgress, round.signal)
  }
}
