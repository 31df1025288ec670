import { hash } from 'node:crypto'
import { withPlainReads } from '@caskade/engine/internal'
import type { LocalMember } from '../member/local-member.js'

/** Minimum number of keys for a confirmed read. Below it, a transaction costs little, and always succeeds. */
export const confirmedKeysMin = 101
/** The second try succeeds if the first has only waited for a transaction that had already committed. */
const triesMax = 2
/** Size of the keys at which a request is full. A leader gets one at a time, and serves other clients in between. */
const requestBytes = 32 << 10
const about = 'versions'

interface VersionsRequest {
  readonly about: typeof about
  /** The concatenated stored keys, with one character per byte. */
  readonly keys: string
  readonly lengths: readonly number[]
}

type RequestsByLeader = Map<number, VersionsRequest[]>

type Member = Pick<LocalMember, 'node' | 'runtime' | 'peers' | 'partitionOf' | 'livingOthers'>

/**
 * Makes a read of many strong keys atomic without a transaction. Before and after the read, it asks each leader for a
 * digest of the versions of its keys: docs/internals/cluster/transactions.md#confirmed-reads
 */
export class ConfirmedReads {
  readonly #member: Member

  constructor(member: Member) {
    this.#member = member
    member.peers.handlers.set(about, (request: VersionsRequest) => withPlainReads(true, () => this.#digest(request)))
  }

  /**
   * Calls `read`, which must read the stored `keys` at their leaders, and may be repeated. Returns its result if no key
   * has changed meanwhile. Returns `undefined` if one has, or if a leader cannot tell.
   */
  async run<T>(keys: readonly Uint8Array[], read: () => Promise<T>): Promise<T | undefined> {
    const requests = this.#requestsFor(keys)
    if (requests === undefined) return undefined
    let before = await this.#digests(requests)
    for (let tries = 0; tries < triesMax && before !== undefined; tries++) {
      const result = await read()
      const after = await this.#digests(requests)
      if (after === before) return result
      before = after
    }
    return undefined
  }

  /** Returns `undefined` if a key has no live leader. */
  #requestsFor(keys: readonly Uint8Array[]): RequestsByLeader | undefined {
    const member = this.#member
    const { topology, member: self } = member.node
    const leaderOf = (key: Uint8Array) => topology?.rows[member.partitionOf(key, 0, key.length)]?.at(-1)?.leader ?? 0
    const byLeader: RequestsByLeader = new Map()
    for (const [leader, all] of Map.groupBy(keys, leaderOf)) {
      if (leader !== self && !member.livingOthers.includes(leader)) return undefined
      const requests: VersionsRequest[] = []
      byLeader.set(leader, requests)
      for (let start = 0, end = 0; start < all.length; start = end) {
        for (let bytes = 0; end < all.length && bytes < requestBytes; end++) bytes += all[end]!.length
        const some = all.slice(start, end)
        const lengths = some.map(({ length }) => length)
        requests.push({ about, keys: Buffer.concat(some).toString('latin1'), lengths })
      }
    }
    return byLeader
  }

  async #digests(byLeader: RequestsByLeader): Promise<string | undefined> {
    const digests = await Promise.all(Array.from(byLeader, (each) => this.#digestsAt(...each)))
    return digests.includes(undefined) ? undefined : digests.join()
  }

  async #digestsAt(leader: number, requests: readonly VersionsRequest[]): Promise<string | undefined> {
    let digests = ''
    for (const request of requests) {
      if (digests !== '') await this.#member.runtime.nextTurn()
      const digest = await this.#member.peers.callMember<string>(leader, request)
      if (digest === undefined) return undefined
      digests += digest
    }
    return digests
  }

  #digest({ keys, lengths }: VersionsRequest): string | undefined {
    const member = this.#member
    const { strong, now } = member.node
    const bytes = Buffer.from(keys, 'latin1')
    const versions = new Float64Array(lengths.length)
    for (let i = 0, start = 0; i < lengths.length; i++) {
      const end = start + lengths[i]!
      const version = strong?.watchedVersion(member.partitionOf(bytes, start, end), bytes, start, end, now)
      if (version === undefined) return undefined
      versions[i] = version
      start = end
    }
    return hash('sha256', versions, 'base64')
  }
}
