import type { CaskadeError } from '@caskade/engine'
import { deleteOrphans, type TaskRound } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { Router } from '../../routing/router.js'
import { waitForLocalReplicas } from '../../routing/strong/local-replicas.js'
import { compactStores } from './compact-stores.js'
import type { CompactionReport } from './compaction-schema.js'
import { checkNodeNumber, nodeNumbers, ownNumber } from './node-numbers.js'

interface CompactionPeerRequest {
  readonly about: 'compaction'
  readonly begins: boolean
}

interface CompactionPeerResponse {
  readonly report?: CompactionReport | undefined
}

const peerTimeoutMs = 5000
/** How long a compaction waits for the node's replicas to apply the latest writes. */
const catchUpMsMax = 5000
/** How long a compaction waits for the journal to shrink, which takes a few seconds after a burst of writes. */
const trimMsMax = 15_000
const trimPollMs = 100

/** Runs the compaction that an operator requests for this node, and forwards requests for other nodes. */
export class ManualCompaction {
  readonly #router: Router
  #report: CompactionReport | undefined

  constructor(router: Router) {
    this.#router = router
    router.localMember?.peers.handlers.set('compaction', (request: CompactionPeerRequest) =>
      this.#handleRequest(request),
    )
  }

  /** The numbers of the nodes that can be named in `request`. */
  get nodes(): number[] {
    return nodeNumbers(this.#router.localMember)
  }

  /**
   * Returns the report of the node's latest manual compaction. If `begins` is true, first starts a compaction unless
   * one is running.
   */
  async request(node: number, begins: boolean): Promise<CompactionReport> {
    const response = await this.#callNode(node, { about: 'compaction', begins })
    if (response === undefined) throw new RequestError('CASKADE_UNAVAILABLE', `node ${node} does not answer`)
    if (response.report === undefined)
      throw new RequestError('CASKADE_NOT_FOUND', `node ${node} has not started a compaction since its last restart`)
    return response.report
  }

  async #callNode(node: number, request: CompactionPeerRequest): Promise<CompactionPeerResponse | undefined> {
    const cluster = this.#router.localMember
    checkNodeNumber(cluster, node)
    if (node === ownNumber(cluster)) return this.#handleRequest(request)
    return cluster!.livingOthers.includes(node) ? cluster!.peers.callNode(node, request, peerTimeoutMs) : undefined
  }

  #handleRequest({ begins }: CompactionPeerRequest): CompactionPeerResponse {
    if (begins && this.#report?.state !== 'running') {
      this.#report = { state: 'running', doneBytes: 0, totalBytes: 0, diskBytesBefore: 0 }
      this.#router.env.tasks
        .runOnce('compaction', 'full', (round) => this.#run(round))
        .catch(({ message, code }: CaskadeError) => {
          this.#report = { ...this.#report!, state: 'failed', failure: message, failureCode: code }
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
    // A failure of the first step must not prevent the compaction, which may be the way out of a full disk.
    await this.#applyDeletions(round.signal).catch(() => {})
    const { localMember, store } = this.#router
    const report = await compactStores(localMember?.node.files?.stores ?? [store], onProgress, round.signal)
    await this.#waitForJournal(round.signal)
    this.#report = report
  }

  /** Waits until the journal, which has copies of the dead records too, has been trimmed. Writes can prevent that. */
  async #waitForJournal(signal: AbortSignal): Promise<void> {
    const { localMember, runtime } = this.#router
    const deadlineMs = runtime.nowMs() + trimMsMax
    while (!signal.aborted && runtime.nowMs() < deadlineMs && (await localMember?.node.files?.canJournalShrink()))
      await runtime.sleep(trimPollMs)
  }

  /** Brings recent deletions into the store, which a follower or a background task would otherwise apply too late. */
  async #applyDeletions(signal: AbortSignal): Promise<void> {
    const { localMember, env, garbage } = this.#router
    if (localMember?.isClustered !== true) await deleteOrphans(env, garbage, signal)
    else if (!localMember.isCutOff) await waitForLocalReplicas(this.#router.clusterParts!, catchUpMsMax, signal)
  }
}
