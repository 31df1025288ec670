import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { slotCount } from '../../bytes/key-slot.js'
import { SeededRandom } from '../../testing/seeded-random.js'
import {
  entryFile,
  entryFingerprint,
  entryOffset,
  fileIndexCount,
  fingerprintOf,
  Keydir,
  offsetLimit,
} from './keydir.js'

interface KeyLocation {
  slot: number
  hash: number
  file: number
  offset: number
}

/**
 * A keydir paired with a reference map of the same keys. `name` identifies a key, even among keys with the same
 * fingerprint.
 */
class Model {
  readonly locations = new Map<string, KeyLocation>()
  readonly keydir = new Keydir()

  /** Looks up a key as a store does, checking each candidate entry until one matches. */
  find(slot: number, hash: number, expected: KeyLocation | undefined, view = 0): boolean {
    if (!this.keydir.find(slot, hash, view)) return false
    do {
      if (expected !== undefined && this.keydir.file === expected.file && this.keydir.offset === expected.offset)
        return true
    } while (this.keydir.findNext())
    return false
  }

  put(name: string, location: KeyLocation): void {
    const old = this.locations.get(name)
    const found = this.find(location.slot, location.hash, old)
    expect(found).toBe(old !== undefined)
    if (found) this.keydir.replace(location.file, location.offset)
    else this.keydir.insert(location.slot, location.hash, location.file, location.offset)
    this.locations.set(name, location)
  }

  remove(name: string): void {
    const old = this.locations.get(name)
    if (old === undefined) return
    expect(this.find(old.slot, old.hash, old)).toBe(true)
    this.keydir.remove()
    this.locations.delete(name)
  }

  check(): void {
    expect(this.keydir.size).toBe(this.locations.size)
    for (const location of this.locations.values()) expect(this.find(location.slot, location.hash, location)).toBe(true)
    for (const slot of new Set([...this.locations.values()].map(({ slot }) => slot)))
      expect(entriesOf(this.keydir, slot)).toEqual(locationsOf(this.locations.values(), slot))
  }
}

function offsets(): () => number {
  let offset = 4096
  return () => {
    offset += 4
    return offset
  }
}

const asText = (hash: number, file: number, offset: number) => `${fingerprintOf(hash)} ${file} ${offset}`

function entriesOf(keydir: Keydir, slot: number, view = 0): string[] {
  const words = keydir.entries(slot, view)
  const found = []
  for (let at = 0; at < words.length; at += 2)
    found.push(`${entryFingerprint(words, at)} ${entryFile(words, at)} ${entryOffset(words, at)}`)
  return found.sort()
}

const locationsOf = (locations: Iterable<KeyLocation>, slot: number) =>
  [...locations]
    .filter((location) => location.slot === slot)
    .map(({ hash, file, offset }) => asText(hash, file, offset))
    .sort()

// Use few hash slots and few distinct hashes, including the smallest and largest, so that buckets overflow and probes
// wrap around.
const hash = fc.oneof(
  fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  fc.integer({ min: 0, max: 3 }).map((i) => i * 2 ** 20),
  fc.constant(2 ** 32 - 1),
)
const step = fc.record({
  name: fc.nat(60),
  hash,
  slot: fc.constantFrom(0, 1, slotCount - 1),
  remove: fc.boolean(),
})

test('behaves as a map after any changes', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300, size: 'max' }), (steps) => {
      const model = new Model()
      const next = offsets()
      for (const { name, hash, slot, remove } of steps) {
        const key = `${name}`
        const existing = model.locations.get(key)
        if (remove) model.remove(key)
        else model.put(key, { slot: existing?.slot ?? slot, hash: existing?.hash ?? hash, file: name, offset: next() })
      }
      model.check()
      for (const name of [...model.locations.keys()]) model.remove(name)
      expect(model.keydir.size).toBe(0)
      for (const slot of [0, 1, slotCount - 1]) expect(model.keydir.entries(slot)).toHaveLength(0)
    }),
    { numRuns: 100 },
  )
})

test('a read view shows the entries that were there when it was opened', async () => {
  await fc.assert(
    fc.property(
      fc.array(
        fc.oneof({ weight: 8, arbitrary: step }, { weight: 1, arbitrary: fc.constantFrom('open', 'close', 'clear') }),
        {
          maxLength: 200,
          size: 'max',
        },
      ),
      (steps) => {
        const model = new Model()
        const views = new Map<number, KeyLocation[]>()
        const next = offsets()
        for (const each of steps) {
          if (each === 'open') views.set(model.keydir.openView(), [...model.locations.values()])
          else if (each === 'clear') {
            model.keydir.clear()
            model.locations.clear()
          } else if (each === 'close') {
            const oldest = views.keys().next().value
            if (oldest !== undefined) model.keydir.closeView(oldest)
            views.delete(oldest!)
          } else if (each.remove) model.remove(`${each.name}`)
          else {
            const existing = model.locations.get(`${each.name}`)
            const location = { slot: existing?.slot ?? each.slot, hash: existing?.hash ?? each.hash, file: each.name }
            model.put(`${each.name}`, { ...location, offset: next() })
          }
          for (const [view, locations] of views) {
            for (const slot of [0, 1, slotCount - 1])
              expect(entriesOf(model.keydir, slot, view)).toEqual(locationsOf(locations, slot))
            for (const location of locations)
              expect(model.find(location.slot, location.hash, location, view)).toBe(true)
          }
        }
        model.check()
      },
    ),
    { numRuns: 40 },
  )
})

const rootBytes = 20 * slotCount

describe('a million keys', () => {
  const random = new SeededRandom(1)
  const keys = 1_000_000
  const hashes = Uint32Array.from({ length: keys }, () => random.below(2 ** 32))
  const fill = (keydir: Keydir) => {
    for (let i = 0; i < keys; i++) keydir.insert(i % slotCount, hashes[i]!, i % fileIndexCount, 4096 + 4 * i)
  }

  test('take at most 16 bytes each, besides two chunks, and removing them releases most of the memory', () => {
    const chunkBytes = 4 << 20
    const keydir = new Keydir()
    let worst = 0
    for (let i = 0; i < keys; i++) {
      keydir.insert(i % slotCount, hashes[i]!, i % fileIndexCount, 4096 + 4 * i)
      if (i % 10_000 === 0) worst = Math.max(worst, (keydir.byteLength - 2 * chunkBytes - rootBytes) / (i + 1))
    }
    expect(worst).toBeLessThan(16)
    let seen = 0
    for (let i = 0; i < keys; i++) {
      let found = keydir.find(i % slotCount, hashes[i]!)
      while (found && keydir.offset !== 4096 + 4 * i) found = keydir.findNext()
      if (found && keydir.file === i % fileIndexCount) seen++
      if (i % 16 !== 0) keydir.remove()
    }
    expect(seen).toBe(keys)
    expect(keydir.size).toBe(keys / 16)
    expect(keydir.byteLength).toBeLessThan(9 * 2 ** 20)
  })

  test('are copied with entries and load', () => {
    const keydir = new Keydir()
    fill(keydir)
    const copy = new Keydir()
    for (let slot = 0; slot < slotCount; slot++) copy.load(slot, keydir.entries(slot))
    expect(copy.size).toBe(keys)
    for (const slot of [0, 77, slotCount - 1]) expect(entriesOf(copy, slot)).toEqual(entriesOf(keydir, slot))
  })
})

test('an entry can have the largest file index and offset', () => {
  const keydir = new Keydir()
  keydir.insert(slotCount - 1, 2 ** 32 - 1, fileIndexCount - 1, offsetLimit - 4)
  expect(keydir.find(slotCount - 1, 2 ** 32 - 1)).toBe(true)
  expect([keydir.file, keydir.offset]).toEqual([fileIndexCount - 1, offsetLimit - 4])
})

test('one slot can have more keys than fit in a chunk', () => {
  const keydir = new Keydir()
  const random = new SeededRandom(3)
  const hashes = Array.from({ length: 300_000 }, () => random.below(2 ** 32))
  for (const [i, hash] of hashes.entries()) keydir.insert(5, hash, 1, 4096 + 4 * i)
  expect(keydir.entries(5)).toHaveLength(600_000)
  let seen = 0
  for (const [i, hash] of hashes.entries()) {
    let found = keydir.find(5, hash)
    while (found && keydir.offset !== 4096 + 4 * i) found = keydir.findNext()
    if (found) seen++
  }
  expect(seen).toBe(hashes.length)
})
