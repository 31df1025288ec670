import type { MemberNumber } from '../../port/identity.js'
import { isReachable, isUnverified, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { readReplicas } from '../replication/route.js'
import { PullFindings } from './deleted-value-remover.js'
import type { PullScheduler } from './pull-scheduler.js'

/** Maximum number of concurrent pulls from one replica. A slow one delays no pull from another. */
const pullsMax = 8

/** Asks a replica to fetch what the other replicas have. It is plain data, because it is sent as JSON. */
export interface CatchUpRequest {
  /** The ticket of the first response. Only pulls that began after it was issued count. */
  readonly ticket?: number | undefined
  /** Whether the fetched records must be fsynced. */
  readonly onDisk: boolean
  readonly partitions: readonly (readonly [partition: number, replicaEpoch: number, bucket: number])[]
}

export interface CatchUpResponse {
  readonly ticket: number
  /** For each requested partition, the replicas whose records this node has. It may be among them. */
  readonly sources: readonly (readonly MemberNumber[])[]
  /** If this node had forgotten acknowledged writes at its start: how long ago that was. */
  readonly forgotAgoMs?: number | undefined
}

/** The pulls of one partition from one replica. `pulled` and `synced` are the highest tickets that they satisfy. */
interface Source {
  readonly partition: number
  readonly replicaEpoch: number
  readonly n: number
  readonly member: MemberNumber
  pulled: number
  synced: number
  /** Whether a pull is queued or running. */
  isPulling: boolean
}

/**
 * A replica's part in `WAIT` and `WAITAOF` (docs/internals/cluster/repair.md#counting-copies). It pulls partitions from
 * their other replicas on request, and is polled for the result. Concurrent requests share their pulls, so the state is
 * bounded by the number of partitions.
 */
export class CatchUps {
  readonly #deps: MultiMasterDeps
  readonly #pulls: Pick<PullScheduler, 'pull'>
  readonly #sources = new Map<string, Source>()
  readonly #queues = new Map<MemberNumber, { waiting: Source[]; running: number }>()
  readonly #unsynced = new Set<Source>()
  /** Whether this process has begun without writes that its node had acknowledged. */
  readonly #hasForgotten: boolean
  #ticket = 0

  constructor(deps: MultiMasterDeps, pulls: Pick<PullScheduler, 'pull'>) {
    this.#deps = deps
    this.#pulls = pulls
    this.#hasForgotten = deps.unverified.size > 0 && !deps.unverified.isPrecaution
  }

  /** Starts the pulls that are missing, and returns those that are complete. Call `beginSync` afterwards. */
  poll({ ticket = this.#ticket + 1, onDisk, partitions }: CatchUpRequest, uptimeMs: number): CatchUpResponse {
    const { routes, self, local } = this.#deps
    // The ticket may be from an earlier process.
    this.#ticket = Math.max(this.#ticket, ticket)
    const sources = partitions.map(([partition, replicaEpoch, number]) => {
      const bucket = routes.bucketByNumber(number)
      if (bucket === undefined || replicaEpoch !== routes.replicaEpochOf(partition)) return []
      const replicas = readReplicas(routes.route(partition, bucket.n))
      if (!replicas.includes(self) || local.watermarks.incomplete.has(partition)) return []
      return replicas.filter((member) => {
        if (member === self && isUnverified(this.#deps, partition, bucket)) return false
        const source = this.#sourceOf(partition, replicaEpoch, bucket.n, member)
        if (member === self) source.pulled = this.#ticket
        else if (source.pulled < ticket) this.#enqueue(source)
        if (onDisk && source.pulled >= ticket && source.synced < ticket) this.#unsynced.add(source)
        return (onDisk ? source.synced : source.pulled) >= ticket
      })
    })
    return { ticket, sources, forgotAgoMs: this.#hasForgotten ? uptimeMs : undefined }
  }

  /** If a poll waits for an fsync of the store, returns the function to call after one that begins now. */
  beginSync(): (() => void) | undefined {
    if (this.#unsynced.size === 0) return undefined
    const covered = Array.from(this.#unsynced, (source) => ({ source, ticket: source.pulled }))
    this.#unsynced.clear()
    return () => {
      for (const { source, ticket } of covered) source.synced = Math.max(source.synced, ticket)
    }
  }

  #sourceOf(partition: number, replicaEpoch: number, n: number, member: MemberNumber): Source {
    const name = `${partition} ${n} ${member}`
    if (this.#sources.get(name)?.replicaEpoch !== replicaEpoch)
      this.#sources.set(name, { partition, replicaEpoch, n, member, pulled: 0, synced: 0, isPulling: false })
    return this.#sources.get(name)!
  }

  #enqueue(source: Source): void {
    if (source.isPulling || !isReachable(this.#deps, source.member)) return
    source.isPulling = true
    if (!this.#queues.has(source.member)) this.#queues.set(source.member, { waiting: [], running: 0 })
    this.#queues.get(source.member)!.waiting.push(source)
    this.#pullNext(source.member)
  }

  #pullNext(member: MemberNumber): void {
    const queue = this.#queues.get(member)!
    const source = queue.running < pullsMax ? queue.waiting.shift() : undefined
    if (source === undefined) return
    const ticket = this.#ticket
    const findings = new PullFindings()
    const onDone = (isComplete: boolean): void => {
      // An unverified replica may have forgotten the write, so its records prove nothing.
      if (isComplete && findings.unverified.size === 0) source.pulled = ticket
      source.isPulling = false
      queue.running--
      this.#pullNext(member)
    }
    queue.running++
    this.#pulls.pull(source.partition, [source], 'wait', onDone, findings)
  }
}
