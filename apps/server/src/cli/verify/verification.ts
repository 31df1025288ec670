import { Random } from '@caskade/loadgen'
import { CliError, exitCode } from '../exit-code.js'
import { ChangeStreamLoad } from './change-stream-load.js'
import { ConditionalLoad } from './conditional-load.js'
import { HotKeyLoad } from './hot-key-load.js'
import { HttpConnections } from './http-connections.js'
import { sendOverResp } from './key-commands.js'
import {
  type Check,
  type LateRequest,
  type Load,
  type LoadContext,
  recoveryMsMax,
  succeedsWithin,
  type Target,
} from './load.js'
import { MultiMasterLoad } from './multi-master-load.js'
import { Pace } from './pace.js'
import { type Availability, PartitionLoad } from './partition-load.js'
import { RespConnections } from './resp-connections.js'
import { TransactionLoad } from './transaction-load.js'

export interface VerificationOptions {
  /**
   * Seeds the clients' random choices. It is also part of their keys, so verifications of the same cluster need
   * different seeds.
   */
  readonly seed: number
  /**
   * Factor for the request rate. At the default of 1, the clients send one request per second to each partition, plus
   * about 200 other requests per second in total.
   */
  readonly speed?: number
}

export interface Verdict {
  /** One result per guarantee, each with its shortest violation first. */
  readonly checks: readonly Check[]
  /** Number of keys that could not be checked, because their commands have too many possible orders. */
  readonly undecided: number
  readonly late: readonly LateRequest[]
  /** Failure counts and latencies, by test phase (`PartitionLoad.phase`). */
  readonly availability: Readonly<Record<string, Availability>>
  /**
   * The longest gap between two acknowledged writes, measured per partition: the median over all partitions, and the
   * worst partition.
   */
  readonly longestWithoutWrite: { readonly medianMs: number; readonly maxMs: number; readonly partition: number }
}

export const verificationPrefix = (seed: number): string => `caskade-verify:${seed.toString(36)}:`

const paceMs = 250
const passMs = 1000
const deletesPerPipeline = 500

/**
 * One verification run, used by `caskade verify` and the chaos tests. It owns the workloads and their connections,
 * which send requests through all nodes from construction until `stop`. `check` then tests the recorded histories
 * against the guarantees. All keys and buckets begin with `prefix`, so the cluster may be in use.
 */
export class Verification {
  /** Prefix of all keys and buckets of this run. */
  readonly prefix: string
  readonly context: LoadContext
  readonly partitions: PartitionLoad
  readonly transactions: TransactionLoad
  multiMaster: MultiMasterLoad | undefined
  /** Absent if the cluster does not support conditional writes in multi-master buckets yet. */
  conditional: ConditionalLoad | undefined
  readonly #hotKeys: HotKeyLoad
  readonly #loads: Load[]
  readonly #resp: RespConnections
  readonly #http: HttpConnections
  /** Prefixes of the buckets created so far. */
  readonly #buckets: string[] = []
  #changeStream: ChangeStreamLoad | undefined
  #stopped: Promise<unknown> | undefined

  constructor(target: Target, { seed, speed = 1 }: VerificationOptions) {
    this.prefix = verificationPrefix(seed)
    const prefix = `${this.prefix}strong/`
    const context = { target, prefix, random: new Random(seed), pace: new Pace(paceMs / speed), late: [] }
    this.context = context
    this.#resp = new RespConnections(context)
    this.#http = new HttpConnections(context)
    const send = sendOverResp(this.#resp)
    this.partitions = new PartitionLoad(context, send, passMs / speed)
    this.#hotKeys = new HotKeyLoad(context, send)
    this.transactions = new TransactionLoad(context, this.#resp)
    this.#loads = [this.partitions, this.#hotKeys, this.transactions]
  }

  /**
   * Creates a bucket for the strongly consistent test keys, which are otherwise in the default bucket. Do not call it
   * for a standalone node, because creating a bucket turns that node into a cluster.
   */
  async addStrongBucket(): Promise<void> {
    await this.#addBucket(this.context.prefix, { kind: 'strong' })
  }

  /**
   * Creates a multi-master bucket for each conflict resolution rule (siblings and last write wins), and starts their
   * clients. The cluster needs `n` replicas, and as many nodes.
   */
  async addMultiMaster(n = 3): Promise<void> {
    const majority = (n >> 1) + 1
    const rules = ['siblings', 'lww'] as const
    const buckets = rules.map((rule) => ({ name: `${this.prefix}${rule}`, rule, n, r: majority, w: majority }))
    for (const { name, ...settings } of buckets)
      await this.#addBucket(`${name}/`, { kind: 'multi-master', ...settings })
    this.multiMaster = new MultiMasterLoad(this.context, this.#http, buckets)
    this.#loads.push(this.multiMaster)
    const { faults } = this.multiMaster
    this.conditional = new ConditionalLoad(this.context, this.#http, this.#resp, buckets, () => faults.damagedNodes > 0)
    this.#loads.push(this.conditional)
  }

  /**
   * Starts the change stream readers if the cluster's write history is enabled. `switchesOn` enables it first, which is
   * meant only for test clusters.
   */
  async addChangeStream({ switchesOn = false } = {}): Promise<void> {
    const { random, target } = this.context
    const put = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{}' } as const
    await succeedsWithin(recoveryMsMax, async () => {
      const response = await this.#http.request(random.pick(target.nodes()), {
        path: '/api/v1/history',
        ...(switchesOn && put),
      })
      if (response === 'uncertain' || response.status >= 500) return false
      if (response.status === 200 && JSON.parse(response.body.toString()).isOn) {
        this.#changeStream = new ChangeStreamLoad(this.context, this.#http)
        this.#loads.push(this.#changeStream)
      }
      return true
    })
    if (switchesOn && this.#changeStream === undefined)
      throw new Error('the history could not be switched on, which the check of change streams needs')
  }

  /** Stops all workloads, and resolves when no request is in flight. */
  async stop(): Promise<void> {
    this.#stopped ??= Promise.all(this.#loads.map((load) => load.stop()))
    this.context.pace.stop()
    await this.#stopped
  }

  /** Stops the workloads, and checks their histories. Call it once the faults have ended. */
  async check(): Promise<Verdict> {
    await this.stop()
    // Copy the list of timed-out requests first. The checkers block the event loop, which can make further requests
    // appear to time out.
    const late = [...this.context.late]
    const checks = await Promise.all(this.#loads.map((load) => load.check()))
    const { availability, observed, longestWithoutWriteMs } = this.partitions
    const sorted = longestWithoutWriteMs.toSorted((a, b) => a - b)
    const maxMs = sorted.at(-1)!
    return {
      checks: checks.map((each) => ({ ...each, violations: each.violations.toSorted((a, b) => a.length - b.length) })),
      undecided: observed.undecided.size + this.#hotKeys.observed.undecided.size,
      late,
      availability,
      longestWithoutWrite: {
        medianMs: sorted[sorted.length >> 1]!,
        maxMs,
        partition: longestWithoutWriteMs.indexOf(maxMs),
      },
    }
  }

  /** Deletes all keys and buckets of this run. Returns false if some remain. */
  async deleteAll(): Promise<boolean> {
    await this.stop()
    // A client that disconnected during a transaction may still write, so wait until its locks are released.
    await this.transactions.canReadAll()
    const all = this.#loads.flatMap(({ keys }) => keys).map((key) => ({ key, command: { kind: 'delete' } }) as const)
    while (all.length > 0) {
      const deletions = all.splice(0, deletesPerPipeline)
      const areDeleted = await succeedsWithin(recoveryMsMax, async () => {
        const { responses } = await sendOverResp(this.#resp)(deletions, this.context.target.nodes())
        return responses.every((response) => typeof response === 'object' && 'result' in response)
      })
      if (!areDeleted) return false
    }
    for (const bucket of this.#buckets) if (!(await this.#changeBucket('DELETE', bucket))) return false
    return true
  }

  async close(): Promise<void> {
    await this.stop()
    await this.#changeStream?.close()
    this.#resp.close()
    this.#http.close()
  }

  async #addBucket(prefix: string, settings: object): Promise<void> {
    this.#buckets.push(prefix)
    if (!(await this.#changeBucket('PUT', prefix, settings)))
      throw new CliError(exitCode.failed, `the bucket ${prefix} cannot be created: see "caskade status"`)
  }

  #changeBucket(method: 'PUT' | 'DELETE', prefix: string, settings?: object): Promise<boolean> {
    const { random, target } = this.context
    return succeedsWithin(recoveryMsMax, async () => {
      const path = `/api/v1/buckets/${encodeURIComponent(prefix)}`
      const body = settings && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(settings) }
      const response = await this.#http.request(random.pick(target.nodes()), { method, path, ...body })
      return response !== 'uncertain' && (response.status === 200 || (method === 'DELETE' && response.status === 404))
    })
  }
}
