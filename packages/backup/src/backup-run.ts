import { Buffer } from 'node:buffer'
import { hybridTimeOf } from '@caskade/engine'
import { type ListedBase, listBase, settingsHashOf, unfinishedBase } from './base-run.js'
import { type Base, type Contents, chainsOf, pruneBefore, usableBases, wholeMsOf } from './coverage-policy.js'
import { codeOf } from './errors.js'
import { temporaryKeepMs } from './node-side.js'
import { pause } from './pace.js'
import { PieceWriter } from './piece-writer.js'
import { Repository, type Settings, type TargetOptions } from './repository.js'
import { type Database, type Source, sourceOf } from './source.js'

export type BackupEvent =
  /** So many records of a base are listed. */
  | { readonly type: 'progress'; readonly records: number }
  | { readonly type: 'base'; readonly records: number; readonly at: Date }
  /** The newest moment that can be restored. */
  | { readonly type: 'restorable'; readonly at: Date }
  /** The moments until the next base cannot be restored. */
  | { readonly type: 'gap'; readonly reason: string }
  | { readonly type: 'pruned'; readonly objects: number }
  /** It tries again. */
  | { readonly type: 'failure'; readonly error: Error }

export interface BackupOptions extends TargetOptions {
  /** Without `key` it must be false. */
  encryption?: boolean | undefined
  /** Makes one base and resolves, or rejects at the first failure. Otherwise it runs until `signal` aborts. */
  once?: boolean | undefined
  /** After each base, removes what older moments need. Default: nothing is removed. */
  keepMs?: number | undefined
  /** Default a day. */
  baseEveryMs?: number | undefined
  /** Default 5 s. */
  pieceEveryMs?: number | undefined
  /** So fast a base is read. Default 32 MiB. 0: no limit. */
  bytesPerSecond?: number | undefined
  /** Of the records in one object of a base. Default 8 MiB. */
  partBytes?: number | undefined
  /** So often a base notes how far it is, for the next run. Default a minute. */
  progressEveryMs?: number | undefined
  onEvent?: ((event: BackupEvent) => void) | undefined
}

const defaults = {
  baseEveryMs: 86_400_000,
  pieceEveryMs: 5000,
  bytesPerSecond: 32 << 20,
  partBytes: 8 << 20,
  progressEveryMs: 60_000,
}
type Timing = typeof defaults

const proofsEveryMs = 60_000
const closingMs = 20
/** Trying again cannot help. */
const finalCodes: ReadonlySet<unknown> = new Set([
  'CASKADE_BAD_TARGET',
  'CASKADE_WRONG_KEY',
  'CASKADE_WRONG_STORE',
  'CASKADE_BAD_CURSOR',
  'CASKADE_CLOSED',
  'CASKADE_UNAUTHORIZED',
  'CASKADE_UPGRADE_NEEDED',
])

export function checkAmount(name: string, value: unknown): void {
  if (value !== undefined && !(typeof value === 'number' && value >= 0))
    throw new RangeError(`${name} is a number from 0, not ${value}`)
}

/** Backs up a database to `s3://BUCKET/PATH` or a directory. It switches the history on, and leaves it on. */
export async function backup(database: Database, target: string, options: BackupOptions = {}): Promise<void> {
  const { key, encryption = true, once = false, signal, onEvent } = options
  if ((key !== undefined) !== encryption)
    throw new TypeError('give a key, or encryption: false for a backup that anyone with the objects can read; not both')
  const timing = { ...defaults }
  for (const name of [...(Object.keys(defaults) as (keyof Timing)[]), 'keepMs'] as const) {
    checkAmount(name, options[name])
    if (name !== 'keepMs') timing[name] = options[name] ?? defaults[name]
  }
  timing.partBytes ||= 1
  const source = sourceOf(database, signal)
  using repository = await Repository.open(target, options)
  for (let hasBegun = false; ; ) {
    try {
      const run = new BackupRun(source, repository, timing, options)
      await run.begin()
      hasBegun = true
      return await run.run()
    } catch (error) {
      if (signal?.aborted && !once) return
      if (once || !hasBegun || codeOf(error) === undefined || finalCodes.has(codeOf(error))) throw error
      onEvent?.({ type: 'failure', error: error as Error })
    }
    await pause(timing.pieceEveryMs, signal).catch(() => {})
  }
}

/** A base that is being listed. */
interface RunningBase {
  readonly stop: AbortController
  /** Never rejects. */
  ended: Promise<void>
  result?: { listed: ListedBase } | { error: unknown }
}

/** Writes pieces all the time, and a base beside them when one is due. After a failure, a new one goes on from the target. */
class BackupRun {
  readonly #source: Source
  readonly #repository: Repository
  readonly #timing: Timing
  readonly #options: BackupOptions
  readonly #signal: AbortSignal
  #pieces!: PieceWriter
  /** The newest one that the pieces go on from. */
  #base: Base | undefined
  #running: RunningBase | undefined
  #wake = (): void => {}
  #proofs = { provenAt: 0, listedAtMs: Number.NEGATIVE_INFINITY }

  constructor(source: Source, repository: Repository, timing: Timing, options: BackupOptions) {
    this.#source = source
    this.#repository = repository
    this.#timing = timing
    this.#options = options
    this.#signal = options.signal ?? new AbortController().signal
  }

  async begin(): Promise<void> {
    const { history } = this.#source
    const repository = this.#repository
    await repository.probe(async () => (await this.#source.settings()).catalog?.id)
    const status = await history.status()
    await history.set(status.isOn && status.keepMs === temporaryKeepMs ? { keepMs: temporaryKeepMs - 1 } : {})
    const { id, end } = await history.read({ signal: this.#signal })
    await repository.claim(id)
    const contents = await repository.contents()
    const chain = chainsOf(contents).at(-1) ?? (await this.#firstChain(contents, end.time))
    this.#base = usableBases(contents).findLast(({ base }) => base.from >= chain.from)?.base
    this.#pieces = new PieceWriter(history, repository, chain, (reason) => {
      this.#base = undefined
      this.#running?.stop.abort()
      this.#options.onEvent?.({ type: 'gap', reason })
    })
  }

  /** The first base may have been stopped before the first piece was written. Then the pieces begin where it began. */
  async #firstChain({ bases }: Contents, now: number): Promise<{ from: number; to: number }> {
    const settingsHash = settingsHashOf(await this.#source.settings())
    const unfinished = bases.length === 0 ? await unfinishedBase(this.#repository, 0, settingsHash) : undefined
    const from = unfinished?.from ?? now
    return { from, to: from }
  }

  async run(): Promise<void> {
    try {
      // No piece is of use before the first base.
      if (this.#pieces.written === this.#pieces.chainStart) await this.#beginBaseIfDue()
      for (;;) {
        await this.#pieces.catchUp(await this.#source.settings(), this.#signal)
        const isComplete = await this.#endBase()
        await this.#report()
        if (isComplete && this.#options.once) return
        if (this.#running === undefined) await this.#beginBaseIfDue()
        await this.#wait()
      }
    } finally {
      this.#running?.stop.abort()
      await this.#running?.ended
    }
  }

  /** Until the next piece is due, or a base has been listed. */
  async #wait(): Promise<void> {
    const running = this.#running
    if (running?.result !== undefined) return pause(closingMs, this.#signal)
    this.#signal.throwIfAborted()
    const woken = new AbortController()
    const wake = () => woken.abort()
    this.#signal.addEventListener('abort', wake)
    this.#wake = wake
    await pause(this.#timing.pieceEveryMs, woken.signal).catch(() => {})
    this.#signal.removeEventListener('abort', wake)
    this.#signal.throwIfAborted()
  }

  async #beginBaseIfDue(): Promise<void> {
    const settings = await this.#source.settings()
    const base = this.#base
    const isRecent =
      base !== undefined && wholeMsOf(this.#pieces.written) - wholeMsOf(base.to) < this.#timing.baseEveryMs
    if (isRecent && base.settingsHash === settingsHashOf(settings) && !this.#options.once) return
    const running: RunningBase = { stop: new AbortController(), ended: Promise.resolve() }
    running.ended = this.#list(settings, running.stop.signal)
      .then(
        (listed) => ({ listed }),
        (error: unknown) => ({ error }),
      )
      .then((result) => {
        running.result = result
        this.#wake()
      })
    this.#running = running
  }

  async #list(settings: Settings, signal: AbortSignal): Promise<ListedBase> {
    const { chainStart, written } = this.#pieces
    const settingsHash = settingsHashOf(settings)
    const fromMin = Math.max(chainStart, (this.#base?.from ?? 0) + 1)
    const unfinished = await unfinishedBase(this.#repository, fromMin, settingsHash)
    const begun = unfinished ?? { from: written, settingsHash, parts: [], after: '' }
    const onRecords = (records: number) => this.#options.onEvent?.({ type: 'progress', records })
    return listBase(this.#source, this.#repository, settings, begun, { ...this.#timing, signal, onRecords })
  }

  /** Writes the summary of a base that is listed and has its pieces. Returns whether it has. */
  async #endBase(): Promise<boolean> {
    const running = this.#running
    if (running?.stop.signal.aborted) {
      await running.ended
      this.#running = undefined
      return false
    }
    if (running?.result === undefined) return false
    if ('error' in running.result) throw running.result.error
    const { name, from, to, summary } = running.result.listed
    if (this.#pieces.written < to) return false
    await this.#repository.write(name, Buffer.from(JSON.stringify(summary)))
    this.#base = { name, from, to, settingsHash: settingsHashOf(summary) }
    this.#running = undefined
    const { keepMs, onEvent } = this.#options
    const records = summary.parts.reduce((sum, part) => sum + part.records, 0)
    onEvent?.({ type: 'base', records, at: new Date(wholeMsOf(to)) })
    const objects = keepMs === undefined ? 0 : await pruneRepository(this.#repository, wholeMsOf(to) - keepMs)
    if (objects > 0) onEvent?.({ type: 'pruned', objects })
    return true
  }

  async #report(): Promise<void> {
    if (this.#base === undefined) return
    if (performance.now() - this.#proofs.listedAtMs >= proofsEveryMs)
      this.#proofs = { provenAt: await lastProof(this.#repository), listedAtMs: performance.now() }
    const restorableAt = wholeMsOf(this.#pieces.written)
    await this.#source.report({ restorableAt, provenAt: this.#proofs.provenAt })
    this.#options.onEvent?.({ type: 'restorable', at: new Date(restorableAt) })
  }
}

/** When a restore has last proven the target, in milliseconds since 1970. 0: never. */
export async function lastProof({ target }: Repository): Promise<number> {
  const times = (await target.list('proofs')).map((name) => Number(/^proofs\/(\d+)$/.exec(name)?.[1] ?? 0))
  return times.reduce((a, b) => Math.max(a, b), 0)
}

/** Removes what only moments before `oldestMs` need. Resolves to the number of objects. */
export async function pruneRepository(repository: Repository, oldestMs: number): Promise<number> {
  const contents = await repository.contents()
  const before = pruneBefore(contents, hybridTimeOf(oldestMs))
  const parts = await repository.target.list('parts')
  // In this order, so that an interruption leaves no base without its parts.
  const groups = [
    contents.bases.filter(({ from }) => from < before).map(({ name }) => name),
    parts.filter((name) => Number(/^parts\/(\d{16})\//.exec(name)?.[1]) < before),
    contents.pieces.filter(({ to }) => to <= before).map(({ name }) => name),
  ]
  for (const names of groups) await repository.remove(names)
  return groups.flat().length
}
