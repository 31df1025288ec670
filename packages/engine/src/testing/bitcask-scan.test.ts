import { expect, test } from 'vitest'
import { slotOfPrefix } from '../bytes/key-slot.js'
import type { ScanOptions } from '../interface/store.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { PowerCutStorage } from './power-cut-storage.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const text = (value: Uint8Array) => Buffer.from(value).toString()

/** Redis Cluster hash tags. The last two map to the same hash slot. */
const tags = ['{user1}', '{user2}', '{a}', '{exj}']

async function filled() {
  const store = await openInlineBitcask(new PowerCutStorage({ mapped: true }))
  for (let i = 0; i < 50; i++)
    for (const tag of [...tags, '', 'x{user1}']) store.putSync(bytes(`${tag}${i}`), bytes('1'))
  const scanned = (options: ScanOptions) => [...store.scan({ keysOnly: true, ...options })].map(({ key }) => text(key))
  return { store, scanned }
}

test('a scan of a prefix yields its keys in the order of a full scan, also after any key and in reverse', async () => {
  const { store, scanned } = await filled()
  const all = scanned({})
  for (const prefix of [...tags, '{user1}4', 'x{user1}', '{none}', '{user', '{}', '']) {
    const expected = all.filter((key) => key.startsWith(prefix))
    expect(scanned({ prefix: bytes(prefix) }), prefix).toEqual(expected)
    expect(scanned({ prefix: bytes(prefix), reverse: true }), prefix).toEqual(expected.toReversed())
    for (const after of all) {
      const rest = expected.filter((key) => all.indexOf(key) > all.indexOf(after))
      expect(scanned({ prefix: bytes(prefix), after: bytes(after) }), `${prefix} after ${after}`).toEqual(rest)
      const before = expected.filter((key) => all.indexOf(key) < all.indexOf(after)).toReversed()
      expect(scanned({ prefix: bytes(prefix), after: bytes(after), reverse: true })).toEqual(before)
    }
  }
  await store.close()
})

test('deleteRange of a hash tag deletes its keys and no others', async () => {
  const { store, scanned } = await filled()
  const before = scanned({})
  store.deleteRangeSync({ prefix: bytes('{a}') })
  store.deleteRangeSync({ prefix: bytes('{user1}'), gte: bytes('{user1}3') })
  expect(scanned({})).toEqual(before.filter((key) => !key.startsWith('{a}') && !/^\{user1\}[3-9]/.test(key)))
  await store.close()
})

test('compareKeys has the order of scans', async () => {
  const { store, scanned } = await filled()
  const all = scanned({}).map(bytes)
  for (let i = 1; i < all.length; i++) {
    expect(store.compareKeys(all[i - 1]!, all[i]!)).toBeLessThan(0)
    expect(store.compareKeys(all[i]!, all[i - 1]!)).toBeGreaterThan(0)
  }
  expect(store.compareKeys(all[0]!, all[0]!.slice())).toBe(0)
  await store.close()
})

test('slotOfPrefix needs a whole hash tag', () => {
  expect(slotOfPrefix(bytes('{a}'))).toBe(slotOfPrefix(bytes('{exj}')))
  for (const open of ['', 'a', '{', '{a', '}a{', '{}', '{}{a}']) expect(slotOfPrefix(bytes(open)), open).toBeUndefined()
})
