import { existsSync } from 'node:fs'
import { mkdir, open, readdir, rename, rm, rmdir } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { compareBytes, firstContentOf, keyBytesMax, openStore, type Store, valueBytesMax } from '@caskade/engine'
import { isLevelDb } from '../leveldb-directory.js'
import { storedKey } from '../stored-key.js'
import {
  type ClassicLevelLike,
  ConvertError,
  classicRecords,
  type LevelRecord,
  resolveClassicLevel,
} from './classic-level.js'

export interface ConvertProgress {
  phase: 'copying' | 'verifying'
  records: number
  bytes: number
}

export interface ConvertOptions {
  source: string
  /** A new or an empty directory. */
  target: string
  /** Directory of the user's project, where classic-level is installed. */
  project: string
  /** Compare every record with the source afterwards; default `true`. */
  verify?: boolean
  /** Called up to four times per second, and at the end of each phase. */
  onProgress?: (progress: ConvertProgress) => void
}

/**
 * Copies a LevelDB directory into a new store, atomically. It writes to `.NAME.converting` beside the target, and
 * renames that directory once the copy is complete, verified and fsynced. If a run is killed, the next run deletes the
 * leftover directory.
 */
export async function convert(options: ConvertOptions): Promise<ConvertProgress> {
  const { project, verify = true } = options
  const source = resolve(options.source)
  const target = resolve(options.target)
  await checkPaths(source, target)
  const ClassicLevel = await resolveClassicLevel(project)
  const db = new ClassicLevel(source, { keyEncoding: 'buffer', valueEncoding: 'buffer' })
  await db.open({ createIfMissing: false }).catch((error: Error & { cause?: Error }) => {
    throw new ConvertError(`cannot open ${source}: ${error.cause?.message ?? error.message}`)
  })
  const unfinished = join(dirname(target), `.${basename(target)}.converting`)
  try {
    await rm(unfinished, { recursive: true, force: true })
    await mkdir(dirname(target), { recursive: true })
    const store = await openStore(unfinished)
    let done: ConvertProgress
    try {
      done = await copy(db, store, options.onProgress)
      if (verify) done = await compare(db, store, options.onProgress)
      await store.sync()
    } finally {
      await store.close()
    }
    await moveStore(unfinished, target)
    return done
  } catch (error) {
    await rm(unfinished, { recursive: true, force: true })
    throw error
  } finally {
    await db.close()
  }
}

async function moveStore(from: string, to: string): Promise<void> {
  // Remove an empty target directory, so that the store can be renamed to that path. A volume's root cannot be removed,
  // so the store is then copied into it with `checkpoint`.
  await rmdir(to).catch(() => {})
  if (!existsSync(to)) {
    await rename(from, to)
    return syncDirectory(dirname(to))
  }
  const store = await openStore(from)
  await store.checkpoint(to).finally(() => store.close())
  await rm(from, { recursive: true })
}

async function checkPaths(source: string, target: string): Promise<void> {
  if (!existsSync(source)) throw new ConvertError(`${source} does not exist`)
  if (!isLevelDb(source))
    throw new ConvertError(`${source} is not a LevelDB directory: its file CURRENT is missing or names no manifest`)
  if (!existsSync(target)) return
  const names = await readdir(target).catch(() => undefined)
  if (names === undefined || firstContentOf(names) !== undefined)
    throw new ConvertError(`${target} exists and is not an empty directory: choose a new one`)
}

async function copy(
  db: ClassicLevelLike,
  store: Store,
  onProgress?: ConvertOptions['onProgress'],
): Promise<ConvertProgress> {
  const progress = new ProgressMeter('copying', onProgress)
  // `ingest` takes records in key order and writes them to tables, without the log.
  await store.ingest(storedRecords(db, progress))
  return progress.end()
}

async function* storedRecords(db: ClassicLevelLike, progress: ProgressMeter): AsyncGenerator<LevelRecord, undefined> {
  for await (const records of classicRecords(db)) {
    for (const record of records) {
      checkLimits(record)
      yield { key: storedKey(record.key), value: record.value }
    }
    progress.add(records)
  }
}

function checkLimits({ key, value }: LevelRecord): void {
  const shown = JSON.stringify(Buffer.from(key).toString('utf8', 0, 60))
  if (storedKey(key).length > keyBytesMax)
    throw new ConvertError(`the key ${shown}… has ${key.length} bytes; at most ${keyBytesMax} are allowed`)
  if (value.length > valueBytesMax)
    throw new ConvertError(`the value under ${shown} has ${value.length} bytes; at most ${valueBytesMax} are allowed`)
}

/** Reads the source and the copy again, and compares every record. */
async function compare(
  db: ClassicLevelLike,
  store: Store,
  onProgress?: ConvertOptions['onProgress'],
): Promise<ConvertProgress> {
  const progress = new ProgressMeter('verifying', onProgress)
  const copies = store.scan()[Symbol.iterator]()
  for await (const records of classicRecords(db)) {
    for (const { key, value } of records) {
      const { value: copied } = copies.next()
      if (
        copied === undefined ||
        compareBytes(storedKey(key), copied.key) !== 0 ||
        compareBytes(value, copied.value) !== 0
      )
        throw new Error(`the copy differs from the source at key ${key.toHex()}`)
    }
    progress.add(records)
  }
  if (copies.next().done !== true) throw new Error('the copy has more records than the source')
  return progress.end()
}

/** Fsyncs a directory, so that a rename in it survives a power loss. */
async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const directory = await open(path)
  try {
    await directory.sync()
  } finally {
    await directory.close()
  }
}

const reportEveryMs = 250

class ProgressMeter {
  readonly #progress: ConvertProgress
  readonly #report: (progress: ConvertProgress) => void
  #reportedAt = performance.now()

  constructor(phase: ConvertProgress['phase'], report: (progress: ConvertProgress) => void = () => {}) {
    this.#progress = { phase, records: 0, bytes: 0 }
    this.#report = report
  }

  add(records: readonly LevelRecord[]): void {
    this.#progress.records += records.length
    for (const { key, value } of records) this.#progress.bytes += key.length + value.length
    if (performance.now() - this.#reportedAt < reportEveryMs) return
    this.#reportedAt = performance.now()
    this.#report({ ...this.#progress })
  }

  end(): ConvertProgress {
    this.#report({ ...this.#progress })
    return this.#progress
  }
}
