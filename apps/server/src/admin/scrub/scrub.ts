import type { Topology } from '@caskade/cluster'
import type { EncryptionOptions, Store } from '@caskade/engine'
import { type Cancel, every, type TaskHandle, type Tasks } from '@caskade/engine/internal'
import type { Logger } from '../../log.js'
import type { Partitions } from '../../routing/partitions.js'
import { type AskNode, ScrubAnswers, type ScrubQuestions, type ScrubTopic } from './scrub-answers.js'
import { ScrubRun, type ScrubRunOptions } from './scrub-run.js'
import { ScrubSchedule, scrubNotesOf } from './scrub-schedule.js'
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

type Question = { readonly about: 'scrub'; readonly topic: ScrubTopic; readonly question: never }

const name = 'scrub'
const lookMsMax = 60_000
/** A node that reads from a slow disk may need a while. */
const answerMs = 5000

/** The scrubs that this node runs: on request, and in the background if it is the first living member. */
export class Scrub {
  readonly #options: ScrubOptions
  readonly #answers: ScrubAnswers
  readonly #schedule: ScrubSchedule
  readonly #cancelTimer: Cancel
  readonly #background: TaskHandle
  #isClosed = false
  #requested: ScrubRun | undefined
  #keeping: Promise<void> = Promise.resolve()

  constructor(options: ScrubOptions) {
    const { store, partitions, tasks, intervalMs } = options
    this.#options = options
    this.#answers = new ScrubAnswers(store, partitions, tasks, options.encryption)
    this.#schedule = new ScrubSchedule(scrubNotesOf(store.directory), intervalMs, options.encryption === undefined)
    partitions?.requestHandlers.set('scrub', ({ topic, question }: Question) => this.#answer(topic, question))
    const onCompared = (upTo: string) => this.#schedule.compared(upTo)
    this.#background = tasks.add({
      name,
      pace: 'slow',
      isWanted: () => this.#isDue,
      run: (round) => this.#run({ isPaced: true, round, after: this.#schedule.after, onCompared }),
    })
    this.#cancelTimer = every(tasks.runtime, Math.min(intervalMs || lookMsMax, lookMsMax), () => this.#look())
    this.#look()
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
      this.#options.tasks.runOnce(name, 'full', (round) => this.#run({ isPaced: false, round })).catch(() => {})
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

  #look(): void {
    const { clock, log } = this.#options
    if (this.#cluster?.node.strong === undefined) return
    this.#keeping = this.#keeping
      .then(() => this.#schedule.keep(clock()))
      .catch((error: unknown) => log.warn({ event: 'scrub-not-noted', reason: String(error) }))
    // Waking a scrub that runs would cut its rest short.
    if (this.#options.tasks.status(name).state !== 'running') this.#background.wake()
  }

  async #run(options: Pick<ScrubRunOptions, 'isPaced' | 'round' | 'after' | 'onCompared'>): Promise<void> {
    const { clock, log, intervalMs, tasks } = this.#options
    const cluster = this.#cluster
    const showsKeys = this.#options.encryption === undefined
    const topology = () => cluster?.node.topology
    // A dead node that is out has no records that count.
    const isAsked = ({ number, state }: Topology['members'][number]) =>
      state !== 'removed' && (state !== 'out' || cluster!.node.strong?.dead.includes(number) !== true)
    const nodes = () =>
      topology()
        ?.members.filter(isAsked)
        .map(({ number }) => number) ?? [1]
    const run = new ScrubRun(
      {
        ...options,
        ask: this.#ask,
        clock,
        runtime: tasks.runtime,
        nodes,
        rows: () => topology()?.rows.map((configs) => configs.at(-1)!) ?? [],
        onDifference: ({ partition, nodes, mayLoseWrites, keyCount, keys, kept, unresolved }) => {
          const facts = { partition, nodes, keyCount, ...(showsKeys && { keys }), kept }
          if (unresolved !== undefined) return log.error({ event: 'copies-not-replaced', ...facts, reason: unresolved })
          log.warn({ event: 'copies-differ', ...facts })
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
        for (const node of nodes()) void this.#ask(node, 'ended', { endedAt })
    })
  }

  readonly #ask: AskNode = async (node, topic, question) => {
    const cluster = this.#cluster
    if (cluster !== undefined && node !== cluster.node.member) {
      const asked = { about: 'scrub', topic, question }
      return cluster.livingOthers.includes(node) ? cluster.callNode(node, asked, answerMs) : undefined
    }
    // Clients have a turn between two steps.
    await this.#options.tasks.runtime.nextTurn()
    return this.#answer(topic, question as never) as never
  }

  /** A later release may ask for more, and gets no answer. */
  #answer(topic: ScrubTopic, question: never): unknown {
    if (this.#isClosed) return undefined
    if (topic !== 'ended') return this.#answers[topic]?.(question)
    this.#schedule.ended((question as ScrubQuestions['ended'][0]).endedAt)
    this.#look()
    return true
  }

  /** Before the tasks and the store are closed. */
  async close(): Promise<void> {
    this.#cancelTimer?.()
    this.#isClosed = true
    await this.#answers.close()
    await this.#keeping
  }
}
