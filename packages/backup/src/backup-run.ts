import { Buffer } from 'node:buffer'
import { type HistoryPage, hybridTimeOf } from '@caskade/engine'
import { hasTemporaryHistory, storeTimeOf, temporaryKeepMs } from '@caskade/engine/internal'
import type { BackupOptions, BackupTuning, MultiMasterAge } from './backup-options.js'
import { type ScannedBase, scanBase, settingsHashOf, unfinishedBase } from './base-run.js'
import { type Chain, chainsOf, isHeldByOtherCopy } from './chain-policy.js'
import {
  ageOf,
  basesInChain,
  dateOf,
  endOfMs,
  exactSpans,
  exactUpTo,
  lastCompleteMs,
  newestPoint,
  restorableSpans,
} from './coverage-policy.js'
import { BackupError, TransientRefusal } from './errors.js'
import { type AppliedChanges, baseAlone, isStrongOnly, multiMasterPointOf } from './multi-master-policy.js'
import { MultiMasterWriter } from './multi-master-writer.js'
import { type Base, type RepositoryContents, type TimelinePoint, takeoverName } from './object-name-format.js'
import { pause } from './pace.js'
import { gapReasons, PieceWriter } from './piece-writer.js'
import { pruneRepository } from './pruning.js'
import { PublicationMonitor } from './publication-monitor.js'
import { type DatabaseSettings, formats, hasMultiMasterAfter, type Repository } from './repository.js'
import type { RunnerReport } from './runner-report.js'
import type { Source } from './source.js'
import { RestartRun, SourceLineage } from './source-lineage.js'
import { TargetMonitor } from './target-monitor.js'
import { UnsureSpanWriter } from './unsure-span-writer.js'
import { UsersWriter } from './users-writer.js'

const proofsEveryMs = 60_000
/**
 * Initial polling interval while a fully scanned base backup waits for the changes up to its end time to be uploaded.
 * The interval then grows.
 */
const lastPiecePollMs = 20
/**
 * Maximum time that a fully scanned base backup waits for a recovery point that can be restored exactly. There is none
 * while the database's commit timestamps are ahead of the system clock, as they are by up to 10 s after a power loss.
 *
 * If the base backup is still waiting for the clock after this time, a one-off backup (`once`) fails, and a continuous
 * backup keeps waiting.
 */
const clockAheadWaitMs = 12_000
/**
 * Maximum time that a fully scanned base backup waits for the publication of multi-master changes to pass its end. It is
 * then committed anyway, for the sake of the strong keys.
 */
const publicationWaitMs = 2000
/** Delay before a failed prune is retried, as a multiple of `pieceEveryMs`. */
const pruneRetryPieces = 120

/** A base backup that is in progress. */
interface RunningBase {
  readonly stop: AbortController
  /** Resolves once the scan has succeeded or failed, and `result` is set. Never rejects. */
  ended: Promise<void>
  result?: ({ listed: ScannedBase } | { error: unknown }) & { readonly atMs: number }
}

const endOf = ({ to, timeline }: Chain): TimelinePoint => ({ time: to, timeline })

/**
 * The backup loop for one timeline of the database, that is, until the database restarts. It continuously uploads new
 * changes as incremental backups ("pieces"), takes a base (full) backup concurrently when one is due, prunes, and
 * reports status.
 *
 * `backup` calls `begin`, then `run`. After a database restart or a failure it creates a new `BackupRun`, which resumes
 * from the objects in the backup storage. A base backup is committed by its summary object, which is written only once
 * all its data objects and the changes up to its end time are uploaded.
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
  #multiMaster!: MultiMasterWriter
  /** The newest multi-master changes that apply to a base of the chain. */
  #applied: AppliedChanges | undefined
  /**
   * The newest complete base (full) backup whose start and end lie within the current gapless series of incremental
   * backups.
   */
  #base: Base | undefined
  /**
   * Start time (`from`) of the latest base backup that was finished by writing its summary. A finished base is never
   * resumed, even if one of its data objects is lost.
   */
  #finishedFrom = 0
  #runningBase: RunningBase | undefined
  #pruning: Promise<unknown> | undefined
  #prunesAtMs = Number.POSITIVE_INFINITY
  #proofsAtMs = 0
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
    // A database that is being restored refuses this at once, whereas its history would be asked again for a minute.
    await this.#source.settings()
    const hasMetadata = await repository.probe(async () => (await this.#source.settings()).catalog?.id)
    if (!hasMetadata) this.#report.restorableAt = 0
    const status = await history.status()
    const isTemporary = async () => hasTemporaryHistory((await this.#source.settings()).catalog)
    if (status.isOn && status.keepMs === temporaryKeepMs) await history.set({ keepMs: temporaryKeepMs - 1 })
    // Turn on the database's change history. A new backup makes this call even if the history is already on, so that it
    // fails for a read-only store, whose timestamps never advance.
    else if (!status.isOn || repository.databaseId === '' || (await isTemporary())) await history.set({})
    await repository.claim((await history.read({ signal: this.#signal })).id)
    const contents = await repository.contents()
    const newest = restorableSpans(contents).at(-1)
    this.#report.restorableAt = newest === undefined ? 0 : dateOf(contents.clockSteps, newest.to).getTime()
    const { catalog } = await this.#source.settings()
    if (catalog?.id !== repository.databaseId) throw new RestartRun()
    this.#lineage = new SourceLineage(this.#source, catalog)
    // Read the database's current time only after listing the backup objects. A listed object that ends later than that
    // time must then have come from another copy of the database.
    const now = await history.read({ signal: this.#signal })
    const settings = await this.#lineage.revalidate()
    await this.#takeOver(contents)
    const chain = this.#chainToContinue(contents, now)
    const bases = chain === undefined ? [] : basesInChain(contents, chain)
    const complete = bases.filter(({ base }) => base.isComplete)
    this.#base = complete.at(-1)?.base
    this.#finishedFrom = Math.max(0, ...bases.map(({ base }) => base.from))
    const point = newestPoint(contents, complete)
    const keys = point && multiMasterPointOf(contents, point)
    if (keys?.pieces.length) this.#applied = keys
    const end = chain
      ? endOf(chain)
      : this.#lineage.pointAt((await this.#firstBaseStart(contents, settings)) ?? now.end.time)
    const clocksAgreedUpTo = chain === undefined ? Math.min(end.time, hybridTimeOf(this.#source.clockMs())) : end.time
    this.#unsure = new UnsureSpanWriter(repository, this.#lineage.newestTimeline.id, contents, chain, clocksAgreedUpTo)
    const monitor = new PublicationMonitor(this.#source)
    const multiMaster = new MultiMasterWriter(repository, monitor, end.time)
    multiMaster.hasBuckets = hasMultiMasterAfter(settings, end.time)
    // Runners that skip multi-master changes cannot read the settings of a database with moves.
    const isEmpty =
      settings.moves === undefined
        ? !multiMaster.hasBuckets && this.#base?.settingsHash === settingsHashOf(settings)
        : this.#base !== undefined && isStrongOnly(contents, this.#base)
    if (chain !== undefined) multiMaster.resume(contents, chain, isEmpty ? this.#base : undefined)
    this.#multiMaster = multiMaster
    const users = new UsersWriter(this.#source, repository, () => this.#options.onEvent?.({ type: 'users-omitted' }))
    const deps = { users, source: this.#source, lineage: this.#lineage, repository, unsure: this.#unsure, multiMaster }
    this.#pieces = new PieceWriter(deps, chain?.from ?? end.time, end, (reason) => this.#reportGap(reason))
  }

  /**
   * Writes a takeover marker: an object that names this copy of the database as the backup's current source, in case
   * the database was cloned or rolled back.
   */
  async #takeOver(contents: RepositoryContents): Promise<void> {
    const { id, began } = this.#lineage.newestTimeline
    const last = contents.takeovers.at(-1)
    if (id !== '')
      await this.#report.runNonFatal('format', this.#signal, () => this.#repository.raiseFormat(formats.timelines))
    if ((last?.timeline ?? '') === id) return
    if (isHeldByOtherCopy(contents, id, began)) {
      this.#report.restorableAt = 0
      throw new TransientRefusal(
        `a clone of this database is already being backed up to ${this.#repository.location}: ` +
          'choose another path, or stop the other backup and restart this database',
      )
    }
    await this.#repository.write(takeoverName((last?.number ?? 0) + 1, id), new Uint8Array())
  }

  #chainToContinue(contents: RepositoryContents, { latest }: HistoryPage): Chain | undefined {
    const lineage = this.#lineage
    const chains = chainsOf(contents)
    // Prefer the series of incremental backups that this database has written since its last restart. The last series
    // in the list may instead belong to a clone of the database that was backed up to the same location.
    const chain =
      chains.findLast(({ timeline }) => timeline !== '' && timeline === lineage.newestTimeline.id) ?? chains.at(-1)
    if (chain === undefined) return undefined
    if (!lineage.isRetained(endOf(chain))) this.#reportGap(gapReasons.tooOld)
    else if (!lineage.mayContain(endOf(chain)) || chain.to > latest) this.#reportGap(gapReasons.otherLineage)
    else return chain
    return undefined
  }

  /**
   * Returns the start time of the first base (full) backup if it was interrupted, can be resumed, and no incremental
   * backup exists yet. Incremental backups must begin at the returned time, so that they hold all changes made during
   * that base backup.
   */
  async #firstBaseStart(
    { bases, pieces }: RepositoryContents,
    settings: DatabaseSettings,
  ): Promise<number | undefined> {
    if (bases.length + pieces.length > 0) return undefined
    return (await unfinishedBase(this.#repository, this.#lineage, 0, settingsHashOf(settings)))?.from
  }

  #reportGap(reason: string): void {
    this.#base = undefined
    this.#applied = undefined
    this.#runningBase?.stop.abort()
    this.#options.onEvent?.({ type: 'gap', reason })
  }

  async run(): Promise<void> {
    try {
      // If the current series of incremental backups is still empty, start the base (full) backup before uploading
      // changes. Changes from before the first base backup could not be restored.
      if (this.#pieces.written.time === this.#pieces.chainStart) await this.#beginBaseIfDue()
      for (;;) {
        await this.#pieces.catchUp(this.#signal)
        const listed = await this.#finishBase()
        await this.#checkTarget()
        if (listed !== undefined) this.#reportBase(listed)
        if (this.#runningBase === undefined && !(listed && this.#options.once)) await this.#beginBaseIfDue()
        // Clear a reported backup failure only when no base (full) backup is running. The failure of a base backup thus
        // stays reported until its retry has completed.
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

  /** Waits until the next incremental backup is due, or the running base backup finishes its scan. */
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
    const base = this.#base
    const isRecent =
      base !== undefined &&
      lastCompleteMs(this.#pieces.written.time) - lastCompleteMs(base.to) < this.#tuning.baseEveryMs
    if (isRecent && base.settingsHash === settingsHashOf(settings) && !this.#options.once) {
      if (!this.#multiMaster.hasGapAfter(base)) return
      this.#options.onEvent?.({ type: 'multi-master-gap' })
    }
    const running: RunningBase = { stop: new AbortController(), ended: Promise.resolve() }
    running.ended = this.#scanBase(settings, running.stop.signal)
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

  async #scanBase(settings: DatabaseSettings, signal: AbortSignal): Promise<ScannedBase> {
    const { chainStart, written } = this.#pieces
    const settingsHash = settingsHashOf(settings)
    const fromMin = Math.max(chainStart, this.#finishedFrom + 1)
    const unfinished = await unfinishedBase(this.#repository, this.#lineage, fromMin, settingsHash)
    const resumeFrom = unfinished ?? { from: written.time, settingsHash, parts: [], after: '' }
    const { onEvent } = this.#options
    return scanBase(this.#source, this.#lineage, this.#repository, settings, resumeFrom, {
      ...this.#tuning,
      signal,
      onEvent,
    })
  }

  /**
   * Commits the running base backup by writing its summary object, once its scan is done and the changes up to its end
   * time are uploaded. Resolves to that base, or to `undefined` if no base was completed.
   */
  async #finishBase(): Promise<ScannedBase | undefined> {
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
    // Delay committing the base backup while it has no recovery point that can be restored exactly. If the database's
    // timestamps are no longer ahead of the clock, there will soon be such a point.
    if (!hasWaited && !this.#unsure.isAheadOfClock && this.#restorableFrom(listed.base) === undefined) return undefined
    if (performance.now() - atMs < publicationWaitMs && this.#multiMaster.isCatchingUpWith(listed.base))
      return undefined
    await this.#repository.write(listed.base.name, Buffer.from(JSON.stringify(listed.summary)))
    this.#base = listed.base
    this.#finishedFrom = listed.base.from
    this.#runningBase = undefined
    return listed
  }

  #reportBase({ base, summary }: ScannedBase): void {
    const records = summary.parts.reduce((sum, part) => sum + part.records, 0)
    this.#options.onEvent?.({ type: 'base', records, at: dateOf(this.#unsure.clockSteps, base.to) })
    this.#prunesAtMs = 0
  }

  /** Returns the newest hybrid timestamp that can be restored exactly from this base, if any. */
  #restorableFrom(base: Base): number | undefined {
    return exactSpans({ from: base.to, to: this.#pieces.written.time }, this.#unsure.spans).at(-1)?.to
  }

  async #checkTarget(): Promise<void> {
    const series = { from: this.#multiMaster.seriesStart, to: this.#multiMaster.written }
    const check = () => this.#monitor.check(this.#lineage.newestTimeline.id, this.#base, this.#pieces.written, series)
    const status = await (this.#options.once ? check() : this.#report.runNonFatal('target', this.#signal, check))
    if (status === 'taken') throw new RestartRun()
    if (status !== 'lost') return
    this.#report.restorableAt = 0
    throw new BackupError(
      'CASKADE_CORRUPTION',
      `backup objects have disappeared from ${this.#repository.location}: ` +
        'check for lifecycle rules or other programs that delete them',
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
    // Count the retention period back from the earlier of the base backup's end and the system clock, so that one of
    // them being far ahead cannot cause everything to be pruned.
    const nowMs = Math.min(lastCompleteMs(this.#base.to), this.#source.clockMs())
    const objects = await pruneRepository(this.#repository, nowMs - keepMs)
    if (objects > 0) onEvent?.({ type: 'pruned', objects })
  }

  /** Returns what a restore of the newest recovery point would state. */
  #multiMasterAge(base: Base): MultiMasterAge | undefined {
    const applied = this.#multiMaster.appliedTo(base, this.#applied)
    this.#applied = applied
    if (!this.#multiMaster.hasBuckets) return undefined
    return ageOf(this.#unsure.clockSteps, applied && applied.changesTo > base.from ? applied : baseAlone(base))
  }

  async #reportStatus(): Promise<void> {
    const report = this.#report
    if (performance.now() >= this.#proofsAtMs) {
      this.#proofsAtMs = performance.now() + proofsEveryMs
      report.provenAt =
        (await report.runNonFatal('proofs', this.#signal, () => this.#repository.lastProof())) ?? report.provenAt
    }
    report.recordClockProblem(this.#unsure.problemAt(this.#pieces.written.time))
    // Report no new recovery point if listing the backup storage failed, because any object may be missing.
    const time = this.#base && !report.hasFailed('target') ? this.#restorableFrom(this.#base) : undefined
    const { spans, clockSteps: steps } = this.#unsure
    if (time !== undefined || report.restorableAt !== 0)
      report.restorableAt = dateOf(
        steps,
        time ?? exactUpTo(spans, endOfMs(storeTimeOf(steps, report.restorableAt))),
      ).getTime()
    if (time !== undefined) report.multiMasterAge = this.#multiMasterAge(this.#base!)
    await report.runNonFatal('report', this.#signal, () => report.send())
    if (time !== undefined)
      this.#options.onEvent?.({ type: 'restorable', at: new Date(report.restorableAt), ...report.multiMasterAge })
  }
}
