import { Buffer } from 'node:buffer'
import { createHash, randomBytes } from 'node:crypto'
import { wallMsOf } from '@caskade/engine'
import { definitionsIn, recordIs } from '@caskade/engine/internal'
import { decodeRecords } from './backup-record-format.js'
import { endOfMs } from './coverage-policy.js'
import { codeOf } from './errors.js'
import { type Base, baseName, type Point, partName } from './object-name-format.js'
import { Pace } from './pace.js'
import type { Part, Repository, Settings, Summary } from './repository.js'
import type { Source } from './source.js'
import type { SourcePast } from './source-past.js'

export interface BaseOptions {
  readonly partBytes: number
  readonly bytesPerSecond: number
  /** So often it notes how far it is. */
  readonly progressEveryMs: number
  readonly signal: AbortSignal
  readonly onRecords: (records: number) => void
}

/** How far a base is. The write key can read it, so that another run can go on. */
export interface BaseProgress {
  readonly from: number
  readonly settingsHash: string
  readonly parts: readonly Part[]
  /** In base64: the listing goes on after it. */
  readonly after: string
  /** No part has a later version. Absent: the release before has written it. */
  readonly latest?: Point
}

/** All parts are in the target. The summary may follow when the pieces up to `to` are. */
export interface ListedBase {
  readonly base: Base
  readonly summary: Summary
}

/** Parts that are compressed and sent at a time. */
const uploadsMax = 3

export function settingsHashOf({ catalog, buckets }: Settings): string {
  return createHash('sha256')
    .update(JSON.stringify([buckets, ...definitionsIn(catalog)]))
    .digest('hex')
    .slice(0, 8)
}

/** The furthest progress of the newest base that began at `fromMin` or later, if it is of this past and these settings. */
export async function unfinishedBase(
  repository: Repository,
  past: SourcePast,
  fromMin: number,
  settingsHash: string,
): Promise<BaseProgress | undefined> {
  const names = new Set(await repository.target.list('parts'))
  const name = [...names]
    .filter((each) => each.endsWith('.progress'))
    .sort()
    .at(-1)
  if (name === undefined || Number(name.split('/')[1]) < fromMin) return undefined
  try {
    const progress: BaseProgress = JSON.parse((await repository.read(name)).toString())
    const isOfUse =
      progress.settingsHash === settingsHash &&
      (progress.latest === undefined || past.mayHave(progress.latest)) &&
      progress.parts.every((part) => names.has(part.name))
    return isOfUse ? progress : undefined
  } catch (error) {
    if (codeOf(error) === 'CASKADE_CORRUPTION') return undefined
    throw error
  }
}

/** Lists the records into parts. The history must have been closed up to `begun.from` before the first one was listed. */
export async function listBase(
  source: Source,
  past: SourcePast,
  repository: Repository,
  settings: Settings,
  begun: BaseProgress,
  { partBytes, bytesPerSecond, progressEveryMs, signal, onRecords }: BaseOptions,
): Promise<ListedBase> {
  const { from, settingsHash } = begun
  const parts = [...begun.parts]
  // Another run may be at the same base.
  const run = randomBytes(6).toString('hex')
  const nameOf = (number: number) => partName(from, number, run)
  const latestTime = async () => {
    const { latest } = await source.history.read({ signal })
    await past.confirm()
    return latest
  }
  const pace = new Pace(bytesPerSecond)
  const uploads: Promise<Part>[] = []
  const awaitUploads = async (left: number) => {
    while (uploads.length > left) parts.push(await uploads.shift()!)
  }
  let lastKey = parts.at(-1)?.lastKey ?? ''
  let total = parts.reduce((sum, { records }) => sum + records, 0)
  let notedAtMs = performance.now()
  try {
    for (let after: Uint8Array | undefined = Buffer.from(begun.after, 'base64'); after !== undefined; ) {
      const pages: Uint8Array[] = []
      let records = 0
      for (let bytes = 0; bytes < partBytes && after !== undefined; ) {
        const page = await source.dump(after)
        let key: Uint8Array | undefined
        for (const record of decodeRecords(page.records)) {
          if (recordIs('counted', record)) records++
          if (record.kind === 'put') key = record.key
        }
        if (key !== undefined) lastKey = Buffer.from(key).toString('base64')
        pages.push(page.records)
        bytes += page.records.length
        after = page.last
        onRecords(total + records)
        await pace.after(page.records.length, signal)
      }
      total += records
      const part = { name: nameOf(parts.length + uploads.length), records, lastKey }
      uploads.push(repository.write(part.name, Buffer.concat(pages)).then((sha256) => ({ ...part, sha256 })))
      uploads.at(-1)!.catch(() => {})
      await awaitUploads(uploadsMax - 1)
      if (after === undefined || performance.now() - notedAtMs < progressEveryMs) continue
      await awaitUploads(0)
      const progress: BaseProgress = {
        from,
        settingsHash,
        parts,
        after: Buffer.from(after).toString('base64'),
        latest: past.pointAt(await latestTime()),
      }
      await repository.write(`${nameOf(parts.length)}.progress`, Buffer.from(JSON.stringify(progress)))
      notedAtMs = performance.now()
    }
    await awaitUploads(0)
  } finally {
    await Promise.allSettled(uploads)
  }
  // Partitions can be ahead of the clock. Moments are whole milliseconds.
  const to = endOfMs(wallMsOf(Math.max(from + 1, await latestTime())))
  const { timeline } = past.pointAt(to)
  const name = baseName(from, to, settingsHash, timeline, parts.length)
  return { base: { name, from, to, timeline, settingsHash, isWhole: true }, summary: { ...settings, parts } }
}
