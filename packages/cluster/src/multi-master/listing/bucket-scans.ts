import type { MemberNumber } from '../../port/identity.js'
import { isAlive, type SharedParts } from '../replication/shared-parts.js'
import {
  QuorumScan,
  type QuorumScanHost,
  type QuorumScanRange,
  type ScannedPage,
  type ScanRounds,
} from './quorum-scan.js'
import { answerCompare, answerScan } from './replica-scan.js'
import type { CompareAnswer, CompareQuestion, ScanAnswer, ScanQuestion } from './scan-format.js'

/** The scans of one node over multi-master buckets. The caller carries the questions between the nodes. */
export class BucketScans {
  readonly #parts: SharedParts

  constructor(parts: SharedParts) {
    this.#parts = parts
  }

  /** See `QuorumScan.run`. */
  page(host: QuorumScanHost, range: QuorumScanRange): ScanRounds<ScannedPage | undefined> {
    return new QuorumScan(this.#parts, host, range).run()
  }

  answer(question: ScanQuestion | CompareQuestion, wallMs: number): ScanAnswer | CompareAnswer | undefined {
    return question.about === 'bucket-scan'
      ? answerScan(this.#parts, question, wallMs)
      : answerCompare(this.#parts, question, wallMs)
  }

  /** The node that should work on a partition of the bucket: its first living minter, or else this node. */
  workerOf(bucket: number, partition: number): MemberNumber {
    const { routes, self } = this.#parts
    const { members, minters } = routes.writeRoute(partition, routes.bucketNumbered(bucket)!)
    return minters.map((place) => members[place]!).find((member) => isAlive(this.#parts, member)) ?? self
  }
}
