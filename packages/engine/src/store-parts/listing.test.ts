import { expect, test } from 'vitest'
import type { Store } from '../interface/store.js'
import { valueTag } from '../interface/value-tag.js'
import { databasePrefixes } from '../keys/database-key-format.js'
import { hiddenPrefix, hiddenSpace } from '../keys/hidden-key-format.js'
import { openInline } from '../testing/inline-store.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { inTurns, type ListPage, type ListRange, listPage, Pause, renewedListing, runToCompletion } from './listing.js'

const bytes = (text: string) => Buffer.from(text, 'latin1')
const names = ({ entries }: ListPage) => entries.map(({ value }) => Buffer.from(value).toString())

async function filled(expired = 0): Promise<Store> {
  const store = await openInline(new PowerCutStorage({ mapped: false }), { memtableBytes: 4 << 20, clock: () => 2 })
  const put = (prefix: Uint8Array, name: string, tag = 0) =>
    store.putSync(Buffer.concat([prefix, bytes(name)]), bytes(name), { tag })
  put(bytes('\0a'), 'first')
  put(databasePrefixes[3]!, 'other')
  put(hiddenPrefix(hiddenSpace.page), 'page', valueTag.page)
  put(hiddenPrefix(hiddenSpace.index), 'entry', valueTag.derived)
  put(bytes('\0caskade\0{'), 'lock', valueTag.hidden)
  put(bytes('z'), 'head', valueTag.hash)
  for (let i = 0; i < expired; i++) store.putSync(bytes(`e${i}`), bytes('gone'), { expiresAt: 1 })
  return store
}

test.each<[ListRange, string[]]>([
  [{}, ['first', 'other', 'page', 'entry', 'lock', 'head']],
  [{ purpose: 'copied' }, ['first', 'other', 'page', 'head']],
  [{ purpose: 'derived' }, ['entry']],
  [{ purpose: 'counted' }, ['first', 'other', 'head']],
  [{ purpose: 'listed', database: 0, limit: 2 }, ['first', 'head']],
  [{ purpose: 'listed', database: 3 }, ['other']],
  [{ purpose: 'listed', database: 3, prefix: bytes('z') }, []],
])('%j lists %j, in both directions', async (range, expected) => {
  await using store = await filled()
  expect(names(runToCompletion(listPage(store, range)))).toEqual(expected)
  expect(names(runToCompletion(listPage(store, { ...range, reverse: true })))).toEqual(expected.toReversed())
})

test('a listing takes turns while the clock stands still, and shows one moment', async () => {
  await using store = await filled()
  for (let i = 0; i < 20_000; i++) store.putSync(bytes(`h${i}`), bytes(''), { tag: valueTag.hidden })
  let turns = 0
  const nextTurn = async () => void store.putSync(bytes(`y${turns++}`), bytes('later'))
  const page = await inTurns({ nowMs: () => 0, nextTurn }, listPage(store, { purpose: 'listed', database: 0 }))
  expect(names(page)).toEqual(['first', 'head'])
  expect(turns).toBeGreaterThan(1)
})

test('pages that end among expired records lose nothing', async () => {
  await using store = await filled(10_000)
  const pages: ListPage[] = []
  do pages.push(runToCompletion(listPage(store, { purpose: 'listed', workMax: 1, after: pages.at(-1)?.last })))
  while (pages.at(-1)!.last !== undefined)
  expect(pages.flatMap(names)).toEqual(['first', 'other', 'head'])
  expect(pages.length).toBeGreaterThan(3)
})

test('a renewed listing lists each key once, releases replaced files, and ends behind a writer of ascending keys', async () => {
  const storage = new PowerCutStorage({ mapped: true })
  await using store = await openInline(storage, { memtableBytes: 8 << 20, tableBytes: 8 << 20 })
  let written = 0
  const put = () => store.putSync(bytes(String(1e6 + written++)), bytes('value'))
  while (written < 120_000) put()
  await store.flush()
  const { openFiles } = storage
  let listed = 0
  for (const step of renewedListing(store, { purpose: 'copied' })) {
    if (step instanceof Pause) continue
    if (Number(Buffer.from(step.key)) !== 1e6 + listed++ || listed > 500_000) expect.unreachable(`at key ${listed}`)
    if (listed === 1) {
      await store.compactRange()
      expect(storage.openFiles).toBeGreaterThan(openFiles)
    }
    if (listed === 18_000) expect(storage.openFiles).toBe(openFiles)
    if (listed > 18_000) put()
  }
  expect(listed).toBeGreaterThanOrEqual(120_000)
})
