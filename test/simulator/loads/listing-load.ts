import { partitionOfSlot } from '@caskade/cluster'
import type { Bucket, Listing } from '@caskade/cluster/internal/checking'
import type { KeyResult, QuorumScanRange, Result, ScanCall, ScannedPage, ScanRounds } from '@caskade/cluster/testing'
import { slotOfKey } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import type { Plan } from '../plans/plan.js'
import { linkOf } from '../world/network.js'
import type { NodeProcess } from '../world/node-process.js'
import { randomStream } from '../world/random-stream.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import type { OperationLog } from './operation-log.js'
import { decodeValue } from './value.js'

const timeoutMs = 400
/** A listing is abandoned after so many pages have failed. */
const failuresMax = 5

interface RunningListing extends Pick<Listing, 'id' | 'bucket' | 'beganAtMs'> {
  readonly entries: Listing['entries'][number][]
  readonly options: Pick<QuorumScanRange, 'limit' | 'bytesMax' | 'queriesAll'>
  after: Uint8Array | undefined
  failures: number
  hadAllReplicas: boolean
}

/**
 * A client that lists buckets again and again, each page through a random node. Like the server, it transports the
 * requests of the quorum scan, and reads the keys on which the replicas differ.
 */
export class ListingLoad {
  /** The listings that have reached their end. */
  readonly listings: Listing[] = []
  readonly #world: World
  readonly #log: OperationLog
  readonly #buckets: readonly Bucket[]
  readonly #random: SeededRandom
  #isStopped = false

  constructor(world: World, { operations }: Plan, log: OperationLog) {
    this.#world = world
    this.#log = log
    // If a plan alters its buckets, only its operations say what the checkers may assume.
    this.#buckets = [...new Map(operations.map(({ bucket }) => [bucket.name, bucket])).values()]
    this.#random = randomStream(world.options.seed, 'listings')
    // A shrunk plan may have no operations left.
    if (this.#buckets.length > 0) this.#beginLater()
  }

  stop(): void {
    this.#isStopped = true
  }

  #beginLater(): void {
    const random = this.#random
    this.#world.after(random.between(100, 1000), () => {
      const options = {
        limit: random.pick([1, 2, 3, 1000]),
        bytesMax: random.pick([200, 1 << 20]),
        queriesAll: random.chance(0.2),
      }
      const listing = { id: this.#log.nextId(), bucket: random.pick(this.#buckets), beganAtMs: this.#world.nowMs }
      this.#nextPage({ ...listing, entries: [], options, after: undefined, failures: 0, hadAllReplicas: true })
    })
  }

  #nextPage(listing: RunningListing): void {
    if (this.#isStopped) return
    const world = this.#world
    const up = world.nodes.filter(({ process, isPaused }) => process?.node !== undefined && !isPaused)
    if (up.length === 0) return void this.#onFailed(listing)
    const node = this.#random.pick(up)
    const process = node.process!
    const { partitions, buckets } = process.topology!
    const range: QuorumScanRange = {
      ...listing.options,
      bucket: buckets.find(({ name }) => name === listing.bucket.name)!.number,
      partitions: Array.from({ length: partitions }, (_, i) => i).slice(firstPartitionOf(listing.after, partitions)),
      after: listing.after,
      gte: new Uint8Array(0),
      lt: undefined,
      detail: 'values',
    }
    const host = { wallMs: () => node.wallMs, hasFailed: () => false }
    this.#runRounds(node, process, process.node!.scans.page(host, range), (page) => {
      listing.hadAllReplicas &&= this.#hasAllReplicas(node)
      if (page === undefined) this.#onFailed(listing)
      else this.#readPage(node, listing, page)
    })
  }

  #hasAllReplicas({ process }: SimulatedNode): boolean {
    return (
      process?.node?.dead.length === 0 && !process.overview?.members.some(({ deadForMs }) => deadForMs !== undefined)
    )
  }

  #onFailed(listing: RunningListing): void {
    if (++listing.failures === failuresMax) this.#beginLater()
    else this.#world.after(100, () => this.#nextPage(listing))
  }

  #runRounds(
    node: SimulatedNode,
    process: NodeProcess,
    rounds: ScanRounds<ScannedPage | undefined>,
    done: (page: ScannedPage | undefined) => void,
  ): void {
    if (node.process !== process) return void done(undefined)
    const round = rounds.next()
    if (round.done) return void done(round.value)
    let open = round.value.length
    for (const call of round.value)
      this.#send(node, process, call, () => {
        if (--open === 0) this.#runRounds(node, process, rounds, done)
      })
  }

  /** Calls `ended` once, after the response or the timeout. */
  #send(from: SimulatedNode, process: NodeProcess, { member, request, onResponse }: ScanCall, ended: () => void): void {
    const world = this.#world
    const to = world.nodeOf(process.topology!.members.find(({ number }) => number === member)!.id)
    let isOpen = true
    const end = (response?: Parameters<typeof onResponse>[0]) => {
      if (!isOpen) return
      isOpen = false
      if (response !== undefined) onResponse(response)
      ended()
    }
    world.after(timeoutMs, end)
    this.#travel(from, to, () =>
      to.use(({ node }, { wallMs }) => {
        const response = node?.scans.handleRequest(request, wallMs)
        if (response !== undefined && request.about === 'bucket-compare') {
          world.situations.step('listing', from, to)
          if (response.last !== undefined) world.situations.add('short-page.comparison')
        }
        this.#travel(to, from, () => end(response))
      }),
    )
  }

  #travel(from: SimulatedNode, to: SimulatedNode, arrive: () => void): void {
    const { network, nowMs } = this.#world
    const atMs = from === to ? nowMs : network.arrival(linkOf(from.index, to.index), nowMs)
    if (atMs !== undefined) this.#world.at(atMs, arrive)
  }

  /** Reads the page's differing keys one after the other, and then goes on with the next page. */
  #readPage(node: SimulatedNode, listing: RunningListing, { keys, last }: ScannedPage): void {
    const world = this.#world
    const results: KeyResult[] = []
    const next = (): void => {
      if (results.length === keys.length) return void this.#addPage(listing, { keys, last }, results)
      const { key, differs, r, result } = keys[results.length]!
      const onResult = (read: Result | undefined) => {
        if (read === undefined || read.status === 'error' || read.status === 'many') return void this.#onFailed(listing)
        listing.hadAllReplicas &&= this.#hasAllReplicas(node)
        results.push(read)
        next()
      }
      if (!differs) return void onResult(result)
      const get = { type: 'get', bucket: listing.bucket.name, key, ...(r && { r }), widensTo: 'reachable' } as const
      const deadlineMs = node.monotonicMs(timeoutMs)
      if (!node.request((id) => ({ ...get, id, deadlineMs }), onResult)) this.#onFailed(listing)
    }
    if (last !== undefined) world.situations.add('short-page.listing')
    next()
  }

  #addPage(listing: RunningListing, { keys, last }: ScannedPage, results: readonly KeyResult[]): void {
    const { id, bucket, beganAtMs, entries, hadAllReplicas } = listing
    for (const [i, result] of results.entries()) {
      if (result.status !== 'ok') continue
      const values = [...new Set(result.values.flatMap(({ value }) => decodeValue(bucket.rule, value)))]
      if (bucket.rule === 'siblings' && values.length > 1) this.#world.situations.add('two-siblings-listed')
      entries.push({ key: Buffer.from(keys[i]!.key).toString('latin1'), values, timestampMs: result.timestampMs })
    }
    listing.after = last
    if (last !== undefined) return void this.#world.after(0, () => this.#nextPage(listing))
    this.listings.push({ id, bucket, beganAtMs, endedAtMs: this.#world.nowMs, entries, hadAllReplicas })
    this.#beginLater()
  }
}

const firstPartitionOf = (after: Uint8Array | undefined, partitions: number): number =>
  after === undefined ? 0 : partitionOfSlot(slotOfKey(after, 0, after.length), partitions)
