import { compareBytes } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors.js'
import { type JobRunner, resultOf } from '../../jobs/job-runner.js'
import { tablePath } from '../../manifest/file-names.js'
import type { LiveFiles } from '../../manifest/live-files.js'
import type { VerifyReport } from '../../store.js'
import type { CheckedFile, LostKeys, StoreHealing } from '../../store-healing.js'
import type { LsmBackground } from '../lsm-background.js'
import type { VerifyJob } from '../lsm-jobs.js'
import type { MemtableLog } from '../memtable-log.js'
import type { Tree } from '../tree.js'

export interface LsmHealingParts {
  readonly directory: string
  readonly live: LiveFiles
  readonly tree: Tree
  readonly log: MemtableLog
  readonly background: LsmBackground
  readonly runner: JobRunner
  /** Throws if the store is closed. */
  readonly checkOpen: () => void
  /** Called before and after damage is discarded. */
  readonly mayLoseRecords: () => void
}

/** A file that was live when a check began. */
interface LiveFile {
  readonly number: number
  readonly bytes: number
  readonly isLive: () => boolean
  readonly job: VerifyJob
}

/** Finds and removes damage while an LSM store is open. */
export class LsmHealing implements StoreHealing {
  onDamage: StoreHealing['onDamage']
  readonly #parts: LsmHealingParts
  /** Messages of the damage that `onDamage` has heard of, until it is discarded. Each names its file. */
  readonly #heard = new Set<string>()
  readonly #report = (error: Error, isInLog = false): boolean => {
    if (this.onDamage === undefined) return false
    this.#heard.add(error.message)
    return this.onDamage(error, isInLog) === true
  }

  constructor(parts: LsmHealingParts) {
    this.#parts = parts
    parts.tree.cache.onDamage = this.#report
    parts.background.willHeal = this.#report
  }

  verifyLogReads(): void {
    this.#parts.log.verifyReads((error) => this.#report(error, true))
  }

  get wasRepaired(): boolean {
    return this.#parts.live.manifest.state.repaired === true
  }

  async forgetRepair(): Promise<void> {
    const { live } = this.#parts
    if (!this.wasRepaired) return
    live.apply({ repaired: false })
    await live.sync()
  }

  checkManifest(): VerifyReport['errors'] {
    this.#parts.checkOpen()
    return this.#parts.live.checkManifest()
  }

  async *checkFiles(): AsyncGenerator<CheckedFile> {
    const files = this.#liveFiles()
    const bytesTotal = files.reduce((sum, { bytes }) => sum + bytes, 0)
    for (const file of files) {
      const damage = await this.#damageOf(file)
      // A read may have met the same damage, and had the table replaced meanwhile.
      if (damage !== undefined && (file.isLive() || file.job.tables.length === 0)) {
        // The open table has checked its mapped blocks only once.
        for (const { meta, reader } of this.#parts.tree.version.tables())
          if (meta.number === file.number) reader.distrust()
        this.#report(new CaskadeError('CASKADE_CORRUPTION', damage), file.job.tables.length === 0)
      }
      yield { bytes: file.bytes, bytesTotal, damage }
    }
  }

  async discardDamaged(): Promise<void> {
    const { background } = this.#parts
    this.#parts.mayLoseRecords()
    // Tables that are written meanwhile have only records whose checksums were checked.
    for (const file of this.#liveFiles())
      if (file.job.tables.length > 0 && (await this.#damageOf(file)) !== undefined)
        await background.salvage(file.number)
    await this.discardDamagedLog()
    this.#heard.clear()
  }

  async discardDamagedBlocks(): Promise<LostKeys | undefined> {
    const { directory, tree, background, live, checkOpen, mayLoseRecords } = this.#parts
    checkOpen()
    const salvaged: number[] = []
    const bounds: Uint8Array[] = []
    // The loop also gets what is heard meanwhile.
    for (const message of this.#heard) {
      const isNamed = (number: number): boolean => message.includes(tablePath(directory, number))
      if (salvaged.some(isNamed)) continue
      const number = Array.from(tree.version.tables(), ({ meta }) => meta.number).find(isNamed)
      // It is in the log. Or an earlier call has replaced the table, and has failed before it could tell the keys.
      if (number === undefined) return undefined
      mayLoseRecords()
      const lost = await background.salvage(number)
      mayLoseRecords()
      if (lost === undefined) return undefined
      salvaged.push(number)
      bounds.push(lost.gte, lost.lte)
      await live.drain()
    }
    this.#heard.clear()
    bounds.sort(compareBytes)
    return bounds.length === 0 ? undefined : { gte: bounds[0]!, lte: bounds.at(-1)! }
  }

  async discardDamagedLog(): Promise<void> {
    const { log, background, live } = this.#parts
    this.#parts.mayLoseRecords()
    // The header of an empty segment may be damaged too.
    if (log.active.isEmpty && log.active.number !== 0) log.makeRoom(0)
    else log.rotate()
    await background.flushReadable()
    this.#parts.mayLoseRecords()
    await live.drain()
  }

  #liveFiles(): LiveFile[] {
    const { directory, tree, log } = this.#parts
    const inLog = () => [...log.sealed, log.active]
    const segments = inLog()
      .filter(({ number }) => number !== 0)
      .map(
        ({ number, file: { path }, salt, end }): LiveFile => ({
          number,
          bytes: end,
          isLive: () => inLog().some((each) => each.number === number),
          job: { type: 'verify', tables: [], kept: [{ path, salt, end }] },
        }),
      )
    const tables = [...tree.version.tables()].map(
      ({ meta: { number, fileBytes } }): LiveFile => ({
        number,
        bytes: fileBytes,
        isLive: () => tree.has(number),
        job: { type: 'verify', tables: [{ number, path: tablePath(directory, number) }], kept: [] },
      }),
    )
    return [...segments, ...tables]
  }

  /** A file that is gone was read by a flush or a compaction. Other files may be removed meanwhile, unlike in `verify`. */
  async #damageOf({ isLive, job }: LiveFile): Promise<string | undefined> {
    const { live, runner, checkOpen } = this.#parts
    checkOpen()
    if (!isLive()) return undefined
    const unpin = live.pin()
    try {
      return (await resultOf(runner, job)).errors[0]?.message
    } finally {
      unpin()
    }
  }
}
