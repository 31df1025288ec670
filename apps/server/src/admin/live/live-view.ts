import type { ServerResponse } from 'node:http'
import type { Store } from '@caskade/engine'
import { type Cancel, type DatabaseEnv, lazyImport, sleepUnless } from '@caskade/engine/internal'
import type { Backups } from '../../backup/backups.js'
import type { NodeConfig } from '../../config/node-config.js'
import { escapeLineSeparators } from '../../line-separators.js'
import type { LogEvent } from '../../log/event-log.js'
import type { ClusterParts } from '../../routing/cluster-parts.js'
import type { NodeEviction } from '../../routing/database/node-eviction.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import type { Traffic } from '../../routing/request/traffic.js'
import type { ClusterView } from '../cluster-view.js'
import type { RespStats } from '../port-stats.js'
import type { NodeSample, NodeSampler } from './node-sampler.js'
import type { RecentWarnings } from './recent-warnings.js'
import type { Ring } from './update.js'
import type { UpdateBuilder } from './update-builder.js'

const loadUpdateBuilder = lazyImport(() => import('./update-builder.js'))
const loadNodeSampler = lazyImport(() => import('./node-sampler.js'))

export interface LiveSources {
  config: NodeConfig
  store: Store
  env: DatabaseEnv
  localMember: LocalMember | undefined
  clusterParts: ClusterParts | undefined
  cluster: ClusterView
  resp: RespStats
  traffic: Traffic
  warnings: RecentWarnings
  backups: Pick<Backups, 'target'>
  eviction: Pick<NodeEviction, 'stats'>
  log: LogEvent
}

export const viewersMax = 64
/** Interval between updates. A busy node waits twice as long. */
const updateIntervalMs = 1000
/** A node stops sampling if no sample has been requested for this long. */
const samplingTimeoutMs = 4000

/**
 * Streams cluster updates to the admin page and `caskade status --watch` as server-sent events, about once per second.
 * The `/page/events` route adds the viewers.
 *
 * It also owns this node's `NodeSampler`, which peers query through `ClusterView`. Nothing runs unless this node or a
 * peer has a viewer, and the sampling modules are loaded only on first use.
 */
export class LiveView {
  readonly #sources: LiveSources
  /**
   * The viewers' open event streams. `ring` is the partition placement on the hash ring that the viewer last received.
   */
  readonly #viewers = new Map<ServerResponse, { ring?: Ring | undefined; readonly seesKeys: () => boolean }>()
  #isSending = false
  #sampler: NodeSampler | undefined
  #cancelUnwatch: Cancel | undefined
  readonly #closing = new AbortController()

  constructor(sources: LiveSources) {
    this.#sources = sources
    sources.cluster.sample = () => this.#sample()
  }

  get isFull(): boolean {
    return this.#viewers.size >= viewersMax
  }

  /**
   * Adds a viewer. `seesKeys` returns whether the viewer's user may list all keys. If not, updates omit key names and
   * warning details.
   */
  add(viewer: ServerResponse, seesKeys: () => boolean): void {
    if (viewer.closed) return
    this.#viewers.set(viewer, { seesKeys })
    viewer.once('close', () => this.#viewers.delete(viewer))
    viewer.write(`retry: ${updateIntervalMs}\n\n`)
    if (!this.#isSending) this.#sendWhileWatched().catch((error: unknown) => this.#fail(error))
  }

  close(): void {
    this.#closing.abort()
    this.#stopSampling()
    this.#dropViewers()
  }

  async #sendWhileWatched(): Promise<void> {
    this.#isSending = true
    const pause = () => sleepUnless(this.#sources.env.runtime, updateIntervalMs, this.#closing.signal)
    try {
      const { UpdateBuilder } = await loadUpdateBuilder()
      const builder = new UpdateBuilder(this.#sources)
      await this.#keepSampling()
      for (let isFirst = true; this.#viewers.size > 0; isFirst = false) {
        await Promise.all([this.#send(builder), pause()])
        if (!isFirst && this.#sampler?.isBusy === true) await pause()
      }
    } finally {
      this.#isSending = false
    }
  }

  async #send(builder: UpdateBuilder): Promise<void> {
    const { ring, ...built } = await builder.next()
    const rest = { ...built, backup: this.#sources.backups.target.reported, eviction: this.#sources.eviction.stats }
    const event = (data: object) => escapeLineSeparators(Buffer.from(`data: ${JSON.stringify(data)}\n\n`))
    const withoutRing = event(rest)
    let withRing: Buffer | undefined
    for (const [viewer, state] of this.#viewers) {
      // Skip a viewer that is not reading, so that updates do not pile up in memory.
      if (viewer.writableNeedDrain) continue
      const hasRing = state.ring === ring
      if (!hasRing) withRing ??= event({ ...rest, ring })
      if (state.seesKeys()) viewer.write(hasRing ? withoutRing : withRing)
      else {
        const warnings = rest.warnings.map((warning) => ({ ...warning, details: '' }))
        viewer.write(event({ ...rest, hotKeys: [], bigKeys: [], warnings, ...(!hasRing && { ring }) }))
      }
      state.ring = ring
    }
  }

  /**
   * Returns this node's latest sample and keeps the sampler running. Returns `undefined` while the sampler is still
   * starting.
   */
  #sample(): NodeSample | undefined {
    this.#keepSampling().catch((error: unknown) => this.#fail(error))
    return this.#sampler?.sample()
  }

  async #keepSampling(): Promise<void> {
    if (this.#sampler === undefined) {
      const { NodeSampler } = await loadNodeSampler()
      if (this.#closing.signal.aborted) return
      this.#sampler ??= new NodeSampler(this.#sources)
      this.#sources.traffic.isWatched = true
    }
    this.#cancelUnwatch?.()
    this.#cancelUnwatch = this.#sources.env.runtime.after(samplingTimeoutMs, () => this.#stopSampling())
    await this.#sampler.countBucketKeys()
  }

  #stopSampling(): void {
    this.#cancelUnwatch?.()
    this.#sampler?.stop()
    this.#sampler = undefined
    this.#sources.traffic.isWatched = false
    this.#sources.traffic.takeKeys()
  }

  #fail(error: unknown): void {
    this.#sources.log('live-view-failed', { err: error })
    this.#dropViewers()
  }

  #dropViewers(): void {
    for (const viewer of this.#viewers.keys()) viewer.end()
    this.#viewers.clear()
  }
}
