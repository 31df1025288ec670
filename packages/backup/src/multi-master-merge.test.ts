import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { markedHash } from '@caskade/engine'
import { SeededRandom } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { type BackupRecord, decodeRecords, encodeRecords, stateRecord } from './backup-record-format.js'
import { JobPool } from './job-pool.js'
import { MultiMasterMerge } from './multi-master-merge.js'
import { mergeWindow } from './record-merge.js'

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
const record = (key: string, value: string, kind: BackupRecord['kind'] = 'sibling'): BackupRecord => ({
  kind,
  key: Buffer.from(key),
  value: Buffer.from(value),
  tag: value.length % 3,
  expiresAt: value.length,
  stamp: 0,
  time: 0,
})
const lineOf = ({ kind, value, tag, expiresAt }: BackupRecord) => `${kind} ${text(value)} ${tag} ${expiresAt}`

/** Returns two keys with the same hash. */
function collidingKeys(): [string, string] {
  for (let [i, seen] = [0, new Map<number, string>()]; ; i++) {
    const key = `twin:${i}`
    const hash = markedHash(Buffer.from(key), 0, key.length)
    if (seen.has(hash)) return [seen.get(hash)!, key]
    seen.set(hash, key)
  }
}

test.each([1, 2])('seed %i: each key comes once with its last state, also after an interruption', async (seed) => {
  const random = new SeededRandom(seed)
  const siblingsOf = (key: string, count: number) =>
    Array.from({ length: count }, () => record(key, `${random.below(10 ** random.between(1, 5))}`))
  const [changedTwin, otherTwin] = collidingKeys()
  const model = new Map<string, BackupRecord[]>()
  const parts = Array.from({ length: 8 }, (_, part) => {
    const keys = Array.from({ length: 40 }, (_, i) => `key:${(7 * (40 * part + i)) % 320}`)
    for (const key of part === 2 ? keys.concat(changedTwin, otherTwin) : keys)
      model.set(key, siblingsOf(key, random.between(1, 3)))
    const siblings = [...model.values()].slice(part === 2 ? -42 : -40).flat()
    return encodeRecords([record(`strong:${part}`, 'strong', 'put'), ...siblings, record(`gone:${part}`, 'old')])
  })
  for (const part of parts.keys()) model.set(`strong:${part}`, [record('', 'strong', 'put')])
  const changed = new Set([otherTwin])
  const pieces = Array.from({ length: 9 }, (_, from) => {
    const keys = [changedTwin, ...Array.from({ length: 30 }, () => `key:${random.below(400)}`)]
    for (const key of keys) changed.add(key)
    const states = keys.map((key) => [key, model.set(key, siblingsOf(key, random.below(4))).get(key)!] as const)
    const records = [...states, [`gone:${from}`, [record(`gone:${from}`, 'new')]] as const].map(([key, siblings]) =>
      stateRecord(Buffer.from(key), encodeRecords(siblings), from + 1),
    )
    return { from, to: from + 1, records: encodeRecords(records) }
  })
  async function* changesAfter(time: number) {
    yield* pieces.slice(time)
  }
  const directory = mkdtempSync(join(tmpdir(), 'caskade-merge-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await using pool = new JobPool(1)
  const options = { directory, key: new Uint8Array(32), pool, jobBytes: 2000 * seed, fanIn: 3, signal: undefined }
  const siblingFilter = [{ prefix: Buffer.from('gone:'), isOmitted: true }]

  const interrupted = new MultiMasterMerge(options)
  await interrupted.sort(0, changesAfter)
  for (const part of [0, 1, 2, 3, 4]) await interrupted.withoutChanged(part, parts[part]!, siblingFilter)

  const merge = new MultiMasterMerge(options)
  await merge.sort(0, changesAfter)
  expect(merge.partsDone).toBeGreaterThanOrEqual(3)
  const found = new Map<string, string[]>()
  function collect(list: Uint8Array): string[] {
    const records = [...decodeRecords(list)]
    const keys = [...new Set(records.map(({ key }) => text(key)))]
    expect(keys.filter((key) => found.has(key))).toEqual([])
    for (const key of keys) found.set(key, records.filter((each) => text(each.key) === key).map(lineOf))
    return keys
  }
  for (const [index, part] of parts.entries())
    collect(
      mergeWindow({ layers: [{ lists: [await merge.withoutChanged(index, part, siblingFilter)] }], siblingFilter }),
    )
  const sorted: string[] = []
  for await (const { window } of merge.windows(new Uint8Array(), { siblingFilter: siblingFilter }))
    sorted.push(...collect(mergeWindow(window)))

  const live = [...model].filter(([, siblings]) => siblings.length > 0)
  expect(found).toEqual(new Map(live.map(([key, siblings]) => [key, siblings.map(lineOf)])))
  expect(sorted).toEqual([...changed].filter((key) => found.has(key)).sort())
})
