import type { Topology } from '@caskade/cluster'
import type { EncryptionOptions, Store } from '@caskade/engine'
import { type Cancel, every, type TaskHandle, type Tasks } from '@caskade/engine/internal'
import type { Logger } from '../../log.js'
import type { Partitions } from '../../routing/partitions.js'
import { type CallNode, type ScrubCalls, ScrubHandlers, type ScrubTopic } from './scrub-handlers.js'
import { ScrubRun, type ScrubRunOptions } from './scrub-run.js'
import { ScrubSchedule, scrubNotesPath } from './scrub-schedule.js'
import type { ScrubReport } from './scrub-schema.js'
import { hasFoundDamage, isComplete, scrubSummary } from './scrub-summary.js'

export interface ScrubOptions {
  /** With it, neither the log nor the plain file with the progress has a key, so a scrub begins again after a restart. */
  readonly encryption: EncryptionOptions | undefined
  readonly store: Store
  readonly tasks: Tasks
  readonly partitions: Partitions | undefined
  /** From the end of one scrub in the background to the beginning of the next. 0: there are none. */
  readonly intervalMs: number
  readonly clock: () => number
  readonly log: Logger
}

type ScrubRequest = { readonly about: 'scrub'; readonly topic: ScrubTopic; readonly question: never }

const taskName = 'scrub'
const tickIntervalMsMax = 60_000
/** A node that reads from a slow disk may need a while. */
const peerTimeoutMs = 5000

/** The scrubs that this node runs: on request, and in the background if it is the first living member. */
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
    const { store, partitions, tasks, intervalMs } = options
    this.#options = options
    this.#handlers = new ScrubHandlers(store, partitions, tasks, options.encryption)
    this.#schedule = new ScrubSchedule(scrubNotesPath(store.directory), intervalMs, options.encryption === undefined)
    partitions?.requestHandlers.set('scrub', ({ topic, question: params }: ScrubRequest) =>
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

  /** See `ScrubSchedule.endedAt`. */
  get endedAt(): number {
    return this.#schedule.endedAt
  }

  /** Of the last one that was requested. */
  get report(): ScrubReport | undefined {
    return this.#requested?.report
  }

  /** Begins one at full speed, unless such a one runs. */
  request(): ScrubReport {
    if (this.#requested === undefined || this.#requested.report.step === 'ended')
      this.#options.tasks.runOnce(taskName, 'full', (round) => this.#run({ isPaced: false, round })).catch(() => {})
    return this.#requested!.report
  }

  get #cluster(): Partitions | undefined {
    const { partitions } = this.#options
    return partitions?.isClustered === true ? partitions : undefined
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
      .catch((error: unknown) => log.warn({ event: 'scrub-not-noted', reason: String(error) }))
    // Waking a scrub that runs would cut its rest short.
    if (this.#options.tasks.status(taskName).state !== 'running') this.#background.wake()
  }

  async #run(options: Pick<ScrubRunOptions, 'isPaced' | 'round' | 'after' | 'onCompared'>): Promise<void> {
    const { clock, log, intervalMs, tasks } = this.#options
    const cluster = this.#cluster
    const showsKeys = this.#options.encryption === undefined
    const topology = () => cluster?.node.topology
    // A dead node that is out has no records that count.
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
          if (unresolved !== undefined)
            return log.error({ event: 'copies-not-replaced', ...fields, reason: unresolved })
          log.warn({ event: 'copies-differ', ...fields })
          if (mayLoseWrites) cluster?.node.strong?.noteLoss(partition, { reason: 'the copies of its owners differ' })
        },
      },
      options.isPaced ? Math.min(intervalMs, 5000) : 100,
    )
    if (!options.isPaced) this.#requested = run
    await run.run().finally(() => {
      const { report } = run
      if (this.#isClosed || (options.isPaced && !this.#isDue)) return
      log[hasFoundDamage(report) ? 'warn' : 'info']({ event: 'scrub-ended' }, scrubSummary(report, showsKeys).join(' '))
      const endedAt = clock()
      // One that has failed in the background is not repeated at once.
      if (cluster !== undefined && (isComplete(report) || options.isPaced))
        for (const node of nodes()) void this.#callNode(node, 'ended', { endedAt })
    })
  }

  readonly #callNode: CallNode = async (node, topic, params) => {
    const cluster = this.#cluster
    if (cluster !== undefined && node !== cluster.node.member) {
      const request = { about: 'scrub', topic, question: params }
      return cluster.livingOthers.includes(node) ? cluster.callNode(node, request, peerTimeoutMs) : undefined
    }
    // Clients have a turn between two steps.
    await this.#options.tasks.runtime.nextTurn()
    return this.#handleRequest(topic, params as never) as never
  }

  /** A later release may ask for more, and gets no answer. */
  #handleRequest(topic: ScrubTopic, params: never): unknown {
    if (this.#isClosed) return undefined
    if (topic !== 'ended') return this.#handlers[topic]?.(params)
    this.#schedule.markEnded((params as ScrubCalls['ended'][0]).endedAt)
    this.#tick()
    return true
  }

  /** Before the tasks and the store are closed. */
  async close(): Promise<void> {
    this.#cancelTimer?.()
    this.#isClosed = true
    await this.#handlers.close()
    await this.#persisting
  }
}
