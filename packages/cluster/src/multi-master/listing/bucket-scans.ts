import type { MemberNumber } from '../../port/identity.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import {
  QuorumScan,
  type QuorumScanHost,
  type QuorumScanRange,
  type ScannedPage,
  type ScanRounds,
} from './quorum-scan.js'
import { handleCompare, handleScan } from './replica-scan.js'
import type { CompareRequest, CompareResponse, ScanRequest, ScanResponse } from './scan-format.js'

/**
 * A node's entry point for range scans of multi-master buckets. It starts quorum scans and serves the scan requests of
 * other nodes. The caller transports the requests and responses.
 */
export class BucketScans {
  readonly #deps: MultiMasterDeps

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
  }

  /** Starts reading one page of a bucket's keys from a quorum of replicas. See `QuorumScan.run`. */
  page(host: QuorumScanHost, range: QuorumScanRange): ScanRounds<ScannedPage | undefined> {
    return new QuorumScan(this.#deps, host, range).run()
  }

  handleRequest(request: ScanRequest | CompareRequest, wallMs: number): ScanResponse | CompareResponse | undefined {
    return request.about === 'bucket-scan'
      ? handleScan(this.#deps, request, wallMs)
      : handleCompare(this.#deps, request, wallMs)
  }

  /**
   * Returns the node that should run a scatter-gather operation (range job) on a partition of the bucket: the first
   * live replica that may coordinate writes, or else this node.
   */
  workerOf(bucket: number, partition: number): MemberNumber {
    const { routes, self } = this.#deps
    const { members, minters } = routes.writeRoute(partition, routes.bucketByNumber(bucket)!)
    return minters.map((index) => members[index]!).find((member) => isAlive(this.#deps, member)) ?? self
  }
}
