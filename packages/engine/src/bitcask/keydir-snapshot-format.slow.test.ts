import { expect, test } from 'vitest'
import { slotCount } from '../bytes/key-slot.js'
import { CorruptionError } from '../errors/errors.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { SeededRandom } from '../testing/seeded-random.js'
import { emptySummary } from './data-summary.js'
import { Keydir } from './keydir/keydir.js'
import { KeydirSnapshotReader, writeKeydirSnapshot } from './keydir-snapshot.js'
import type { SnapshotFile } from './keydir-snapshot-format.js'

const path = '/store/000007.keydir'
const listed = { number: 7, salt: 0xfedcba98 }
const files: SnapshotFile[] = [
  {
    number: 2 ** 33 + 4,
    index: 8191,
    salt: 0x89abcdef,
    end: 0x7ffffff0,
    merged: true,
    liveBytes: 2 ** 40,
    pinnedBytes: 64,
    pinnedBy: [3, 2 ** 33 + 4],
    summary: { ...emptySummary(), records: 9, largestSequence: 2 ** 47 },
  },
  {
    number: 3,
    index: 0,
    salt: 1,
    end: 4096,
    merged: false,
    liveBytes: 0,
    pinnedBytes: 0,
    pinnedBy: [],
    summary: { ...emptySummary(), expiringBytes: 5, expiresFrom: 1_900_000_000_000, expiresBy: 1_900_000_000_001 },
  },
]

function disk(): PowerCutStorage {
  const storage = new PowerCutStorage({ mapped: true })
  storage.makeDirectory('/store')
  return storage
}

async function written(keydir: Keydir): Promise<PowerCutStorage> {
  const storage = disk()
  await writeKeydirSnapshot(storage, path, keydir, { ...listed, sequence: 2 ** 47, files })
  expect(storage.openFiles).toBe(0)
  return storage
}

function filled(keys: number, slots: number): Keydir {
  const random = new SeededRandom(5)
  const keydir = new Keydir()
  for (let i = 0; i < keys; i++)
    keydir.insert(random.below(slots), random.below(2 ** 32), i % 8192, 4096 + 4 * random.below(2 ** 28))
  return keydir
}

const entriesOf = (keydir: Keydir) => Array.from({ length: slotCount }, (_, slot) => keydir.entries(slot))

function restored(storage: PowerCutStorage): Keydir {
  const reader = new KeydirSnapshotReader(storage, path, listed)
  try {
    const keydir = new Keydir()
    reader.restore(keydir)
    expect(reader.head).toMatchObject({ ...listed, sequence: 2 ** 47, files })
    return keydir
  } finally {
    reader.close()
  }
}

test.each([
  { keys: 0, slots: 1 },
  { keys: 30, slots: 5 },
  { keys: 400_000, slots: slotCount },
  // All keys are in one hash slot, whose hash table is then so large that it gets its own memory chunk.
  { keys: 120_000, slots: 1 },
])('$keys keys in $slots slots are restored, and the keydir can be changed', async ({ keys, slots }) => {
  const keydir = filled(keys, slots)
  const copy = restored(await written(keydir))
  expect(copy.size).toBe(keys)
  expect(entriesOf(copy)).toEqual(entriesOf(keydir))
  for (let i = 0; i < 100_000; i++) copy.insert(i % slotCount, Math.imul(i, 0x9e3779b1) >>> 0, 1, 4096)
  for (let i = 0; i < 100_000; i += 3) {
    expect(copy.find(i % slotCount, Math.imul(i, 0x9e3779b1) >>> 0)).toBe(true)
    copy.remove()
  }
  expect(copy.size).toBe(keys + 66_666)
  expect(copy.byteLength).toBeLessThan(16 * copy.size + (12 << 20))
})

test('a snapshot with a flipped bit, one that is cut off and one that is too long are refused', async () => {
  const intact = (await written(filled(30, 5))).contentOf(path).slice()
  const refused = (content: Uint8Array, what: string) => {
    const storage = disk()
    storage.putFile(path, content)
    expect(() => restored(storage), what).toThrow(CorruptionError)
    expect(storage.openFiles, what).toBe(0)
  }
  for (let at = 0; at < intact.length; at++) {
    const content = intact.slice()
    content[at]! ^= 1 << (at % 8)
    refused(content, `byte ${at}`)
  }
  for (let length = 0; length < intact.length; length++) refused(intact.subarray(0, length), `cut to ${length}`)
  refused(Buffer.concat([intact, Buffer.alloc(1)]), 'junk')
})

test('a snapshot other than the one listed is refused', async () => {
  const storage = await written(filled(30, 5))
  expect(() => new KeydirSnapshotReader(storage, path, { ...listed, salt: 1 })).toThrow(/from a different store/)
  expect(() => new KeydirSnapshotReader(storage, path, { ...listed, number: 8 })).toThrow(/from a different store/)
  expect(storage.openFiles).toBe(0)
})
