import { bufferOf, type LeaderlessIndex, type NodeBuilds } from '@caskade/engine/internal'
import type { BucketIndex } from './bucket-index.js'

/** Begins a position of a check that names its bucket (u16). A position within a bucket begins with a zero byte. */
const bucketMark = 0xff
const bucketHeadBytes = 3

/** Reports the builds, and runs the checks, of an index's parts in all its multi-master buckets. */
export class IndexParts implements LeaderlessIndex {
  readonly hasStrongKeys: boolean
  /** In the order of the buckets' numbers. */
  readonly #parts: readonly BucketIndex[]

  constructor(parts: readonly BucketIndex[], hasStrongKeys: boolean) {
    this.#parts = parts
    this.hasStrongKeys = hasStrongKeys
  }

  async builds(): Promise<NodeBuilds> {
    const all = await Promise.all(this.#parts.map((part) => part.builds()))
    const byNode = Map.groupBy(
      all.flatMap(({ nodes }) => nodes),
      ({ node }) => node,
    )
    const total = (builds: readonly { scanned: number }[]): number =>
      builds.reduce((sum, each) => sum + each.scanned, 0)
    return {
      nodes: Array.from(byNode.values(), (builds) => ({
        ...(builds.find(({ problem }) => problem) ?? builds[0]!),
        scanned: total(builds),
      })),
      scanned: total(all),
      problem: all.find(({ problem }) => problem)?.problem,
      hasQuorum: all.every(({ hasQuorum }) => hasQuorum),
    }
  }

  /** Checks one bucket after the other. */
  async check(position: Uint8Array | undefined): ReturnType<LeaderlessIndex['check']> {
    const isMarked = position?.[0] === bucketMark
    const first = isMarked ? bufferOf(position).readUInt16BE(1) : this.#parts[0]!.bucketNumber
    const inner = isMarked ? position.subarray(bucketHeadBytes) : position
    const [part, following] = this.#parts.filter(({ bucketNumber }) => bucketNumber >= first)
    if (part === undefined) return { records: 0, entries: 0, missing: [], extra: [], unindexed: {} }
    const { next, ...step } = await part.check(part.bucketNumber === first && inner?.length ? inner : undefined)
    if (next === undefined) return { ...step, next: following && positionIn(following) }
    return { ...step, next: this.#parts.length === 1 ? next : Buffer.concat([positionIn(part), next]) }
  }
}

const positionIn = ({ bucketNumber }: BucketIndex): Uint8Array =>
  Uint8Array.of(bucketMark, bucketNumber >>> 8, bucketNumber)
