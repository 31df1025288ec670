import type { PublicationStatus } from '@caskade/engine'
import { coversBucket } from '../multi-master/changes/bucket-scope.js'
import { publishesChanges } from '../multi-master/changes/change-feed.js'
import { allBuckets } from '../multi-master/changes/mark-format.js'
import { presentMembers } from '../port/topology.js'
import type { NodeRequests } from './node-requests.js'

const lagRequest = Buffer.from('{"about":"unpublished-buckets"}')
const requestTimeoutMs = 1000
const noBytes = new Uint8Array(0)

/** The response to `lagRequest`. */
interface NodeLag {
  /** The epoch of the node's topology. */
  readonly epoch: number
  readonly ages: readonly (readonly [bucket: number, ms: number])[]
}

type LagNode = Pick<NodeRequests, 'topology' | 'member' | 'now' | 'tryAsk'> & {
  readonly changeFeed: Pick<NonNullable<NodeRequests['changeFeed']>, 'agesAt'> | undefined
}

/** Asks all members for the age of their oldest multi-master change that the history lacks. */
export class PublicationLag {
  readonly #node: LagNode

  constructor(node: LagNode) {
    this.#node = node
  }

  get ownMs(): number {
    return Math.max(0, ...this.#own.ages.map(([, ms]) => ms))
  }

  get #own(): NodeLag {
    const { topology, changeFeed, now } = this.#node
    return { epoch: topology?.epoch ?? 0, ages: changeFeed?.agesAt(now.wallMs) ?? [] }
  }

  /** Returns the lag of the buckets that the prefix covers, or `undefined` unless the cluster publishes such changes. */
  async status(prefix: Uint8Array = noBytes): Promise<PublicationStatus | undefined> {
    const { topology, member: self } = this.#node
    if (topology === undefined || !publishesChanges(topology)) return undefined
    if (topology.buckets.length === 0) return { unpublishedMs: 0, unreachableNodes: 0 }
    const own = this.#own
    const others = [...presentMembers(topology).values()].filter(({ number }) => number !== self)
    const responses = await Promise.all(
      others.map(({ number }) => this.#node.tryAsk(number, lagRequest, requestTimeoutMs)),
    )
    const lags = responses.flatMap((response) =>
      response?.length ? (JSON.parse(Buffer.from(response).toString()) as NodeLag) : [],
    )
    // A newer topology may have given the prefix to any bucket.
    const isOutdated = lags.some(({ epoch }) => epoch > topology.epoch)
    let unpublishedMs = 0
    for (const [bucket, ms] of [own, ...lags].flatMap(({ ages }) => ages))
      if (ms > unpublishedMs && (isOutdated || bucket === allBuckets || coversBucket(topology, prefix, bucket)))
        unpublishedMs = ms
    return { unpublishedMs, unreachableNodes: others.length - lags.length }
  }

  /** Answers a peer's request. Returns `undefined` for any other request. */
  handleRequest(request: Uint8Array): Uint8Array | undefined {
    return lagRequest.equals(request) ? Buffer.from(JSON.stringify(this.#own)) : undefined
  }
}
