import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SeededRandom } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { type BackupRecord, decodeRecords, encodeRecords } from './backup-record-format.js'
import { ChangeRunReader } from './change-run-reader.js'
import { ChangeRuns } from './change-runs.js'
import { JobPool } from './job-pool.js'
import { mergeWindow } from './record-merge.js'

const key = new Uint8Array(32)
const noKey = new Uint8Array()
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
const record = (kind: BackupRecord['kind'], name: string, value: string, time = 0): BackupRecord => ({
  kind,
  key: Buffer.from(name),
  value: Buffer.from(value),
  tag: 0,
  expiresAt: 0,
  stamp: 0,
  time,
})

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-runs-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

/**
 * Merges the base backup's records with all changes, in the smallest possible key ranges. Returns the resulting
 * key-value pairs.
 */
async function merged(reader: ChangeRunReader, base: readonly BackupRecord[]): Promise<string[][]> {
  const found: string[][] = []
  for (let isDone = false; !isDone;) {
    const window = await reader.take(1)
    const list = mergeWindow({ ...window, layers: [{ lists: [encodeRecords(base)] }, ...window.layers] })
    for (const each of decodeRecords(list)) found.push([text(each.key), text(each.value).trimEnd()])
    isDone = window.last === undefined
  }
  return found
}

test.each([1, 2, 3, 4])(
  'seed %i: an interrupted sort with several merge passes gives the last change of each key',
  async (seed) => {
    const random = new SeededRandom(seed)
    const model = new Map(Array.from({ length: 300 }, (_, i) => [`${100 + 2 * i}`, 'base']))
    const base = Array.from(model, ([name, value]) => record('put', name, value))
    const change = (time: number, step: number): BackupRecord => {
      const number = random.between(100, 700)
      const name = `${number}`
      if (random.chance(0.03)) {
        const lt = number > 650 ? '' : `${number + random.between(1, 30)}`
        for (const each of model.keys()) if (each >= name && (lt === '' || each < lt)) model.delete(each)
        return record('deleteRange', name, lt, time)
      }
      if (random.chance(0.2)) {
        model.delete(name)
        return record('delete', name, '', time)
      }
      model.set(name, `${time}.${step}`)
      return record('put', name, `${time}.${step}`.padEnd(seed === 1 ? 2000 : 0), time)
    }
    const pieces = Array.from({ length: 14 }, (_, from) => {
      const outside = [from, from + 2].map((time) => record('put', 'outside', '', time))
      const changes = Array.from({ length: 60 }, (_, step) => change(from + 1, step))
      return { from, to: from + 1, records: encodeRecords([...changes, ...outside]) }
    })
    async function* between(from: number, to: number) {
      yield* pieces.slice(from, to)
      if (to < pieces.length) throw new Error('stopped')
    }
    await using pool = new JobPool(2)
    const options = { directory: newDirectory(), key, pool, jobBytes: seed * 1000, fanIn: 3, signal: undefined }
    await expect(new ChangeRuns(options).add(between(0, 6))).rejects.toThrow('stopped')
    for (const sorted of [6, 14]) {
      const runs = new ChangeRuns(options)
      expect(await runs.resume(0)).toBe(sorted)
      await runs.add(between(sorted, 14))
      await using reader = new ChangeRunReader()
      await runs.openReader(reader, noKey)
      expect(reader.ranges).toHaveLength(3)
      expect(await merged(reader, base)).toEqual([...model].sort())
    }
    expect(await new ChangeRuns({ ...options, key: key.with(0, 1) }).resume(0)).toBe(0)
  },
)

test('a run of version 1 is read, and one that is cut or changed is reported and removed', async () => {
  const run = readFileSync(new URL('../../../test/fixtures/change-run-v1.bin', import.meta.url))
  const path = join(newDirectory(), 'run')
  const read = async (bytes: Uint8Array) => {
    writeFileSync(path, bytes)
    await using reader = new ChangeRunReader()
    await reader.open([path], key, noKey)
    return await merged(reader, [record('put', 'a', '0'), record('put', 'c', '0')])
  }
  expect(await read(run)).toEqual([
    ['b', '1'],
    ['c', '0'],
  ])
  for (const bytes of [noKey, run.subarray(0, -36), run.with(3, 255), run.with(100, run[100]! ^ 1)]) {
    await expect(read(bytes)).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
    expect(existsSync(path)).toBe(false)
  }
})
