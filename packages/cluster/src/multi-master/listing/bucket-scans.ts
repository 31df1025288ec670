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

/** The scans of one node over multi-master buckets. The caller carries the questions between the nodes. */
export class BucketScans {
  readonly #deps: MultiMasterDeps

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
  }

  /** See `QuorumScan.run`. */
  page(host: QuorumScanHost, range: QuorumScanRange): ScanRounds<ScannedPage | undefined> {
    return new QuorumScan(this.#deps, host, range).run()
  }

  handleRequest(request: ScanRequest | CompareRequest, wallMs: number): ScanResponse | CompareResponse | undefined {
    return request.about === 'bucket-scan'
      ? handleScan(this.#deps, request, wallMs)
      : handleCompare(this.#deps, request, wallMs)
  }

  /** The node that should work on a partition of the bucket: its first living minter, or else this node. */
  workerOf(bucket: number, partition: number): MemberNumber {
    const { routes, self } = this.#deps
    const { members, minters } = routes.writeRoute(partition, routes.bucketByNumber(bucket)!)
    return minters.map((index) => members[index]!).find((member) => isAlive(this.#deps, member)) ?? self
  }
}
