import { Buffer } from 'node:buffer'
import { type HistoryPage, hybridTimeOf } from '@caskade/engine'
import { hasTemporaryHistory } from '@caskade/engine/internal'
import type { BackupOptions, BackupTuning } from './backup-options.js'
import { type ListedBase, listBase, settingsHashOf, unfinishedBase } from './base-run.js'
import { type Chain, chainsOf, isHeldByOtherCopy } from './chain-policy.js'
import { basesInChain, endOfMs, exactSpans, exactUpTo, lastCompleteMs, restorableSpans } from './coverage-policy.js'
import { BackupError, TransientRefusal } from './errors.js'
import { temporaryKeepMs } from './node-side.js'
import { type Base, type RepositoryContents, type TimelinePoint, takeoverName } from './object-name-format.js'
import { pause } from './pace.js'
import { gapReasons, PieceWriter } from './piece-writer.js'
import { pruneRepository } from './pruning.js'
import { type DatabaseSettings, multiMasterPrefixes, type Repository } from './repository.js'
import type { RunnerReport } from './runner-report.js'
import type { Source } from './source.js'
import { RestartRun, SourceLineage } from './source-lineage.js'
import { TargetMonitor } from './target-monitor.js'
import { UnsureSpanWriter } from './unsure-span-writer.js'

const proofsEveryMs = 60_000
/** A base that is listed waits for its last piece. The first look for it comes after this time, and later ones more slowly. */
const lastPiecePollMs = 20
/** With `once`, it waits so long for times that are ahead of the clock. After a power cut they are by 10 s. */
const clockAheadWaitMs = 12_000
/** A prune that has failed is tried again after so many times `pieceEveryMs`. */
const pruneRetryPieces = 120

/** A base that is being listed. */
interface RunningBase {
  readonly stop: AbortController
  /** Never rejects. */
  ended: Promise<void>
  result?: ({ listed: ListedBase } | { error: unknown }) & { readonly atMs: number }
}

const endOf = ({ to, timeline }: Chain): TimelinePoint => ({ time: to, timeline })

/**
 * Writes pieces all the time, and a base beside them when one is due. It lasts for one timeline of the database. After that,
 * or after a failure, a new one goes on from what the target holds.
 */
export class BackupRun {
  readonly #source: Source
  readonly #repository: Repository
  readonly #report: RunnerReport
  readonly #tuning: BackupTuning
  readonly #options: BackupOptions
  readonly #signal: AbortSignal
  readonly #monitor: TargetMonitor
  #lineage!: SourceLineage
  #unsure!: UnsureSpanWriter
  #pieces!: PieceWriter
  /** The newest one that the pieces go on from. */
  #base: Base | undefined
  /** The latest `from` of a base with a summary. Such a base is never continued, even if it has lost a part. */
  #finishedFrom = 0
  #runningBase: RunningBase | undefined
  #pruning: Promise<unknown> | undefined
  #prunesAtMs = Number.POSITIVE_INFINITY
  #proofsAtMs = 0
  #hasMultiMaster = false
  #wake = (): void => {}

  constructor(
    source: Source,
    repository: Repository,
    report: RunnerReport,
    tuning: BackupTuning,
    options: BackupOptions,
  ) {
    this.#source = source
    this.#repository = repository
    this.#report = report
    this.#tuning = tuning
    this.#options = options
    this.#signal = options.signal ?? new AbortController().signal
    this.#monitor = new TargetMonitor(repository, tuning.pieceEveryMs)
    if (report.hasFailed('prune')) this.#prunesAtMs = 0
  }

  async begin(): Promise<void> {
    const { history } = this.#source
    const repository = this.#repository
    const hasMetadata = await repository.probe(async () => (await this.#source.settings()).catalog?.id)
    if (!hasMetadata) this.#report.restorableAt = 0
    const status = await history.status()
    const isTemporary = async () => hasTemporaryHistory((await this.#source.settings()).catalog)
    if (status.isOn && status.keepMs === temporaryKeepMs) await history.set({ keepMs: temporaryKeepMs - 1 })
    // The first time in any case, which refuses a read-only store: its time stands still.
    else if (!status.isOn || repository.databaseId === '' || (await isTemporary())) await history.set({})
    await repository.claim((await history.read({ signal: this.#signal })).id)
    const contents = await repository.contents()
    const newest = restorableSpans(contents).at(-1)
    this.#report.restorableAt = newest === undefined ? 0 : lastCompleteMs(newest.to)
    const { catalog } = await this.#source.settings()
    if (catalog?.id !== repository.databaseId) throw new RestartRun()
    this.#lineage = new SourceLineage(this.#source, catalog)
    // After the listing, so that no piece of this past is later.
    const now = await history.read({ signal: this.#signal })
    const settings = await this.#lineage.revalidate()
    this.#hasMultiMaster = multiMasterPrefixes(settings).length > 0
    await this.#takeOver(contents)
    const chain = this.#chainToContinue(contents, now)
    const bases = chain === undefined ? [] : basesInChain(contents, chain).map(({ base }) => base)
    this.#base = bases.findLast(({ isComplete }) => isComplete)
    this.#finishedFrom = Math.max(0, ...bases.map(({ from }) => from))
    const end = chain
      ? endOf(chain)
      : this.#lineage.pointAt((await this.#firstBaseStart(contents, settings)) ?? now.end.time)
    const clocksAgreedUpTo = chain === undefined ? Math.min(end.time, hybridTimeOf(this.#source.clockMs())) : end.time
    this.#unsure = new UnsureSpanWriter(repository, this.#lineage.newestTimeline.id, contents, chain, clocksAgreedUpTo)
    const deps = { source: this.#source, lineage: this.#lineage, repository, unsure: this.#unsure }
    this.#pieces = new PieceWriter(deps, chain?.from ?? end.time, end, (reason) => this.#reportGap(reason))
  }

  /** Makes this past the present one of the target. */
  async #takeOver(contents: RepositoryContents): Promise<void> {
    const { id, began } = this.#lineage.newestTimeline
    const last = contents.takeovers.at(-1)
    if (id !== '') await this.#report.runNonFatal('format', this.#signal, () => this.#repository.raiseFormat())
    if ((last?.timeline ?? '') === id) return
    if (isHeldByOtherCopy(contents, id, began)) {
      this.#report.restorableAt = 0
      throw new TransientRefusal(
        `another copy of this database is being backed up to ${this.#repository.location}: name another path for this one, or stop the other and restart this database`,
      )
    }
    await this.#repository.write(takeoverName((last?.number ?? 0) + 1, id), new Uint8Array())
  }

  #chainToContinue(contents: RepositoryContents, { latest }: HistoryPage): Chain | undefined {
    const lineage = this.#lineage
    const chains = chainsOf(contents)
    // The runner of a clone may have written a later one.
    const chain =
      chains.findLast(({ timeline }) => timeline !== '' && timeline === lineage.newestTimeline.id) ?? chains.at(-1)
    if (chain === undefined) return undefined
    if (!lineage.isRetained(endOf(chain))) this.#reportGap(gapReasons.tooOld)
    else if (!lineage.mayContain(endOf(chain)) || chain.to > latest) this.#reportGap(gapReasons.otherLineage)
    else return chain
    return undefined
  }

  /** The first base may have been stopped before the first piece was written. Then the pieces begin where it began. */
  async #firstBaseStart(
    { bases, pieces }: RepositoryContents,
    settings: DatabaseSettings,
  ): Promise<number | undefined> {
    if (bases.length + pieces.length > 0) return undefined
    return (await unfinishedBase(this.#repository, this.#lineage, 0, settingsHashOf(settings)))?.from
  }

  #reportGap(reason: string): void {
    this.#base = undefined
    this.#runningBase?.stop.abort()
    this.#options.onEvent?.({ type: 'gap', reason })
  }

  async run(): Promise<void> {
    try {
      // No piece is of use before the first base.
      if (this.#pieces.written.time === this.#pieces.chainStart) await this.#beginBaseIfDue()
      for (;;) {
        await this.#pieces.catchUp(this.#signal)
        const listed = await this.#finishBase()
        await this.#checkTarget()
        if (listed !== undefined) this.#reportBase(listed)
        if (this.#runningBase === undefined && !(listed && this.#options.once)) await this.#beginBaseIfDue()
        // A base that has failed is a problem until the next one is complete.
        if (this.#runningBase === undefined) this.#report.succeed('backup')
        await this.#reportStatus()
        if (listed !== undefined && this.#options.once) return await this.#prune()
        this.#pruneIfDue()
        await this.#wait()
      }
    } finally {
      this.#runningBase?.stop.abort()
      await Promise.all([this.#runningBase?.ended, this.#pruning])
    }
  }

  /** Until the next piece is due, or a base has been listed. */
  async #wait(): Promise<void> {
    const result = this.#runningBase?.result
    const pollMs = result && lastPiecePollMs + (performance.now() - result.atMs) / 4
    if (pollMs !== undefined) return pause(Math.min(pollMs, this.#tuning.pieceEveryMs), this.#signal)
    this.#signal.throwIfAborted()
    const woken = new AbortController()
    const wake = () => woken.abort()
    this.#signal.addEventListener('abort', wake)
    this.#wake = wake
    await pause(this.#tuning.pieceEveryMs, woken.signal).catch(() => {})
    this.#signal.removeEventListener('abort', wake)
    this.#signal.throwIfAborted()
  }

  async #beginBaseIfDue(): Promise<void> {
    const settings = await this.#lineage.revalidate()
    this.#hasMultiMaster = multiMasterPrefixes(settings).length > 0
    const base = this.#base
    const isRecent =
      base !== undefined &&
      lastCompleteMs(this.#pieces.written.time) - lastCompleteMs(base.to) < this.#tuning.baseEveryMs
    if (isRecent && base.settingsHash === settingsHashOf(settings) && !this.#options.once) return
    const running: RunningBase = { stop: new AbortController(), ended: Promise.resolve() }
    running.ended = this.#list(settings, running.stop.signal)
      .then(
        (listed) => ({ listed }),
        (error: unknown) => ({ error }),
      )
      .then((result) => {
        running.result = { ...result, atMs: performance.now() }
        this.#wake()
      })
    this.#runningBase = running
  }

  async #list(settings: DatabaseSettings, signal: AbortSignal): Promise<ListedBase> {
    const { chainStart, written } = this.#pieces
    const settingsHash = settingsHashOf(settings)
    const fromMin = Math.max(chainStart, this.#finishedFrom + 1)
    const unfinished = await unfinishedBase(this.#repository, this.#lineage, fromMin, settingsHash)
    const resumeFrom = unfinished ?? { from: written.time, settingsHash, parts: [], after: '' }
    const { onEvent } = this.#options
    return listBase(this.#source, this.#lineage, this.#repository, settings, resumeFrom, {
      ...this.#tuning,
      signal,
      onEvent,
    })
  }

  /** Writes the summary of a base that is listed and has its pieces, and resolves to that base. */
  async #finishBase(): Promise<ListedBase | undefined> {
    const running = this.#runningBase
    if (running?.stop.signal.aborted) {
      await running.ended
      this.#runningBase = undefined
      return undefined
    }
    if (running?.result === undefined) return undefined
    if ('error' in running.result) throw running.result.error
    const { listed, atMs } = running.result
    const { time } = this.#pieces.written
    const problem = this.#unsure.problemAt(listed.base.to)
    const hasWaited = performance.now() - atMs > clockAheadWaitMs
    if (time < listed.base.to) {
      if (this.#options.once && hasWaited && problem) throw new BackupError('CASKADE_UNAVAILABLE', problem)
      return undefined
    }
    // If the clocks have caught up, a moment that is sure follows soon.
    if (!hasWaited && !this.#unsure.isAheadOfClock && this.#restorableFrom(listed.base) === undefined) return undefined
    await this.#repository.write(listed.base.name, Buffer.from(JSON.stringify(listed.summary)))
    this.#base = listed.base
    this.#finishedFrom = listed.base.from
    this.#runningBase = undefined
    return listed
  }

  #reportBase({ base, summary }: ListedBase): void {
    const records = summary.parts.reduce((sum, part) => sum + part.records, 0)
    this.#options.onEvent?.({ type: 'base', records, at: new Date(lastCompleteMs(base.to)) })
    this.#prunesAtMs = 0
  }

  /** The newest hybrid time that this base gives exactly. */
  #restorableFrom(base: Base): number | undefined {
    return exactSpans({ from: base.to, to: this.#pieces.written.time }, this.#unsure.spans).at(-1)?.to
  }

  async #checkTarget(): Promise<void> {
    const check = () => this.#monitor.check(this.#lineage.newestTimeline.id, this.#base, this.#pieces.written)
    const status = await (this.#options.once ? check() : this.#report.runNonFatal('target', this.#signal, check))
    if (status === 'taken') throw new RestartRun()
    if (status !== 'lost') return
    this.#report.restorableAt = 0
    throw new BackupError(
      'CASKADE_CORRUPTION',
      `objects of the backup have disappeared from ${this.#repository.location}`,
    )
  }

  #pruneIfDue(): void {
    if (this.#pruning !== undefined || performance.now() < this.#prunesAtMs) return
    this.#prunesAtMs = Number.POSITIVE_INFINITY
    this.#pruning = this.#report
      .runNonFatal('prune', this.#signal, () => this.#prune())
      .finally(() => {
        this.#pruning = undefined
        const retryAtMs = performance.now() + pruneRetryPieces * this.#tuning.pieceEveryMs
        if (this.#report.hasFailed('prune')) this.#prunesAtMs = Math.min(this.#prunesAtMs, retryAtMs)
      })
  }

  async #prune(): Promise<void> {
    const { keepMs, onEvent } = this.#options
    if (keepMs === undefined || this.#base === undefined) return
    // By the earlier of two clocks, so that one that is far ahead does not remove all.
    const nowMs = Math.min(lastCompleteMs(this.#base.to), this.#source.clockMs())
    const objects = await pruneRepository(this.#repository, nowMs - keepMs)
    if (objects > 0) onEvent?.({ type: 'pruned', objects })
  }

  async #reportStatus(): Promise<void> {
    const report = this.#report
    if (performance.now() >= this.#proofsAtMs) {
      this.#proofsAtMs = performance.now() + proofsEveryMs
      report.provenAt =
        (await report.runNonFatal('proofs', this.#signal, () => this.#repository.lastProof())) ?? report.provenAt
    }
    report.recordClockProblem(this.#unsure.problemAt(this.#pieces.written.time))
    // A target that cannot be listed may have lost anything.
    const time = this.#base && !report.hasFailed('target') ? this.#restorableFrom(this.#base) : undefined
    if (time !== undefined) report.restorableAt = lastCompleteMs(time)
    else if (report.restorableAt !== 0)
      report.restorableAt = lastCompleteMs(exactUpTo(this.#unsure.spans, endOfMs(report.restorableAt)))
    if (time !== undefined) report.multiMasterAt = this.#hasMultiMaster ? lastCompleteMs(this.#base!.from) : undefined
    await report.runNonFatal('report', this.#signal, () => report.send())
    if (time !== undefined) this.#options.onEvent?.({ type: 'restorable', at: new Date(report.restorableAt) })
  }
}
