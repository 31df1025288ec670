import type { Topology } from '@caskade/cluster/internal'
import type { EncryptionOptions, Store } from '@caskade/engine'
import { type Cancel, every, type TaskHandle, type Tasks } from '@caskade/engine/internal'
import type { LogEvent } from '../../log/event-log.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import { type CallNode, type ScrubCalls, ScrubHandlers, type ScrubTopic } from './scrub-handlers.js'
import { ScrubRun, type ScrubRunOptions } from './scrub-run.js'
import { ScrubSchedule, scrubNotesPath } from './scrub-schedule.js'
import type { ScrubReport } from './scrub-schema.js'
import { hasFoundDamage, isComplete, scrubSummary } from './scrub-summary.js'

export interface ScrubOptions {
  /**
   * Encryption settings. On an encrypted node, keys are omitted from the log and from the unencrypted progress file, so
   * a scrub starts over after a restart.
   */
  readonly encryption: EncryptionOptions | undefined
  readonly store: Store
  readonly tasks: Tasks
  readonly localMember: LocalMember | undefined
  /** Time from the end of one background scrub to the start of the next. 0 disables background scrubs. */
  readonly intervalMs: number
  readonly clock: () => number
  readonly log: LogEvent
}

type ScrubRequest = { readonly about: 'scrub'; readonly topic: ScrubTopic; readonly question: never }

const taskName = 'scrub'
const tickIntervalMsMax = 60_000
/** Timeout for scrub requests to peers, which may be reading from a slow disk. */
const peerTimeoutMs = 5000

/**
 * A node's entry point for scrubs. It owns the schedule and the `ScrubHandlers`, and creates a `ScrubRun` for each
 * scrub that this node coordinates.
 *
 * `scrubRoutes` starts manual scrubs, which run at full speed, one at a time. Background scrubs are paced, and only the
 * live member with the lowest number runs them. When a background scrub or a complete manual scrub ends, all members
 * are notified, so that they share one schedule.
 */
export class Scrub {
  readonly #options: ScrubOptions
  readonly #handlers: ScrubHandlers
  readonly #schedule: ScrubSchedule
  readonly #cancelTimer: Cancel
  readonly #background: TaskHandle
  #isClosed = false
  #requested: ScrubRun | undefined
  #persisting: Promise<void> = Promise.resolve()

  constructor(options: ScrubOptions) {
    const { store, localMember, tasks, intervalMs } = options
    this.#options = options
    this.#handlers = new ScrubHandlers(store, localMember, tasks, options.encryption)
    this.#schedule = new ScrubSchedule(scrubNotesPath(store.directory), intervalMs, options.encryption)
    localMember?.peers.handlers.set('scrub', ({ topic, question: params }: ScrubRequest) =>
      this.#handleRequest(topic, params),
    )
    const onCompared = (upTo: string) => this.#schedule.markCompared(upTo)
    this.#background = tasks.add({
      name: taskName,
      pace: 'slow',
      isWanted: () => this.#isDue,
      run: (round) => this.#run({ isPaced: true, round, after: this.#schedule.after, onCompared }),
    })
    this.#cancelTimer = every(tasks.runtime, Math.min(intervalMs || tickIntervalMsMax, tickIntervalMsMax), () =>
      this.#tick(),
    )
    this.#tick()
  }

  /** End time of the last scrub in milliseconds since the epoch, or 0 if none has ended. */
  get endedAt(): number {
    return this.#schedule.endedAt
  }

  /** The report of the latest manual scrub, or `undefined` if this node has not run one. */
  get report(): ScrubReport | undefined {
    return this.#requested?.report
  }

  /** Starts a manual scrub at full speed unless one is running, and returns its report. */
  request(): ScrubReport {
    if (this.#requested === undefined || this.#requested.report.step === 'ended')
      this.#options.tasks.runOnce(taskName, 'full', (round) => this.#run({ isPaced: false, round })).catch(() => {})
    return this.#requested!.report
  }

  get #cluster(): LocalMember | undefined {
    const { localMember } = this.#options
    return localMember?.isClustered === true ? localMember : undefined
  }

  get #isDue(): boolean {
    const cluster = this.#cluster
    const isFirst = cluster?.livingOthers.every((node) => node > cluster.node.member) === true
    return isFirst && this.#schedule.isDue(this.#options.clock())
  }

  #tick(): void {
    const { clock, log } = this.#options
    if (this.#cluster?.node.strong === undefined) return
    this.#persisting = this.#persisting
      .then(() => this.#schedule.persist(clock()))
      .catch((error: unknown) => log('scrub-not-noted', { reason: String(error) }))
    // Wake the scrub task only if it is not running. A running scrub sleeps to throttle itself, and waking it would cut
    // that sleep short.
    if (this.#options.tasks.status(taskName).state !== 'running') this.#background.wake()
  }

  async #run(options: Pick<ScrubRunOptions, 'isPaced' | 'round' | 'after' | 'onCompared'>): Promise<void> {
    const { clock, log, intervalMs, tasks } = this.#options
    const cluster = this.#cluster
    const showsKeys = this.#options.encryption === undefined
    const topology = () => cluster?.node.topology
    // Skip dead members in the `out` state (down for longer than the re-replication delay), because their records no
    // longer count.
    const isParticipant = ({ number, state }: Topology['members'][number]) =>
      state !== 'removed' && (state !== 'out' || cluster!.node.strong?.dead.includes(number) !== true)
    const nodes = () =>
      topology()
        ?.members.filter(isParticipant)
        .map(({ number }) => number) ?? [1]
    const run = new ScrubRun(
      {
        ...options,
        callNode: this.#callNode,
        clock,
        runtime: tasks.runtime,
        nodes,
        partitionConfigs: () => topology()?.rows.map((configs) => configs.at(-1)!) ?? [],
        onDifference: ({ partition, nodes, mayLoseWrites, keyCount, keys, kept, unresolved }) => {
          const fields = { partition, nodes, keyCount, ...(showsKeys && { keys }), kept }
          if (unresolved !== undefined) return log('copies-not-replaced', { ...fields, reason: unresolved })
          log('copies-differ', fields)
          if (mayLoseWrites) cluster?.node.strong?.noteLoss(partition, { reason: 'its replicas differ' }, true)
        },
      },
      options.isPaced ? Math.min(intervalMs, 5000) : 100,
    )
    if (!options.isPaced) this.#requested = run
    await run.run().finally(() => {
      const { report } = run
      if (this.#isClosed || (options.isPaced && !this.#isDue)) return
      log('scrub-ended', { foundDamage: hasFoundDamage(report) }, scrubSummary(report, showsKeys).join(' '))
      const endedAt = clock()
      // Tell all nodes that the scrub has ended, which restarts their scrub interval. Do so even for an incomplete
      // background scrub, which would otherwise be repeated immediately.
      if (cluster !== undefined && (isComplete(report) || options.isPaced))
        for (const node of nodes()) void this.#callNode(node, 'ended', { endedAt })
    })
  }

  readonly #callNode: CallNode = async (node, topic, params) => {
    const cluster = this.#cluster
    if (cluster !== undefined && node !== cluster.node.member) {
      const request = { about: 'scrub', topic, question: params }
      return cluster.livingOthers.includes(node) ? cluster.peers.callNode(node, request, peerTimeoutMs) : undefined
    }
    // Yield to the event loop before a request to this node itself, so that clients are served between the scrub's
    // requests.
    await this.#options.tasks.runtime.nextTurn()
    return this.#handleRequest(topic, params as never) as never
  }

  /** Handles a scrub request. An unknown topic, which a later release may send, yields `undefined`. */
  #handleRequest(topic: ScrubTopic, params: never): unknown {
    if (this.#isClosed) return undefined
    if (topic !== 'ended') return this.#handlers[topic]?.(params)
    this.#schedule.markEnded((params as ScrubCalls['ended'][0]).endedAt)
    this.#tick()
    return true
  }

  /** Stops scheduling scrubs and handling their requests. Call this before closing the tasks and the store. */
  async close(): Promise<void> {
    this.#cancelTimer?.()
    this.#isClosed = true
    await this.#handlers.close()
    await this.#persisting
  }
}
