import assert from 'node:assert/strict'
import { describe, expect, test } from 'vitest'
import { viewOf } from '../bytes/bytes.js'
import { CaskadeError, CorruptionError } from '../errors/errors.js'
import type { Store, StoreEvent } from '../interface/store.js'
import { filterAlignment, footerBytes } from '../lsm/table/table-format.js'
import { type Backend, backends, lsm } from './backends.js'
import { bytes, copyOf, type IntactStore, makeIntact, options, usedBytes } from './intact-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'

const seed = Number(process.env.CASKADE_SEED ?? 1)

type Outcome = 'refused' | 'read error' | 'clean' | 'older'

/**
 * Opens the store and reads everything. Each value must be correct, or an error must name the file and the offset. The
 * outcome `older` means that the newest writes are missing, and that an event has reported the loss.
 */
async function readAll({ open }: Backend, disk: PowerCutStorage, intact: IntactStore): Promise<Outcome> {
  const events: StoreEvent[] = []
  const named = (error: unknown) => {
    if (!(error instanceof CaskadeError)) throw error
    if (error instanceof CorruptionError) {
      assert.match(error.file, /^\/store\//)
      assert(error.offset >= 0, 'the error has no offset')
    } else assert.match(error.code, /CASKADE_(IO|NEWER_FORMAT|READ_ONLY)/)
  }
  let store: Store
  try {
    store = await open(disk, { ...options, onEvent: (event) => events.push(event) })
  } catch (error) {
    named(error)
    expect(disk.openFiles, 'files left open').toBe(0)
    return 'refused'
  }
  let outcome: Outcome = 'clean'
  for (const [key, value] of intact.model) {
    let found: string | undefined
    try {
      const read = store.getSync(bytes(key))
      found = read && Buffer.from(read).toString()
    } catch (error) {
      named(error)
      outcome = 'read error'
      continue
    }
    if (found === value) continue
    assert(found === undefined || intact.history.get(key)!.has(found), `${key} is ${found}`)
    outcome = 'older'
  }
  if (outcome === 'older') expect(events.map(({ name }) => name)).toContain('tail-cut')
  try {
    for (const { key, value } of store.scan())
      assert.equal(intact.history.get(Buffer.from(key).toString())?.has(Buffer.from(value).toString()), true)
  } catch (error) {
    named(error)
  }
  await store.close().catch(named)
  return outcome
}

const cases = backends.flatMap((backend) => [true, false].map((mapped) => ({ name: backend.name, backend, mapped })))

describe.each(cases)('$name, mapped $mapped', ({ backend, mapped }) => {
  const isLsm = backend === lsm
  /** Whether the file is a Bitcask hint file, which only speeds up opening and can be lost without harm. */
  const isHint = (name: string) => name.endsWith('.hint')

  test('the store of these tests has every kind of file', async () => {
    const intact = await makeIntact(backend, mapped)
    const kinds = [...intact.files.keys()].map((name) => name.replace(/[0-9]+/, ''))
    expect(new Set(kinds)).toEqual(
      new Set(['CURRENT', 'MANIFEST-', '.log', ...(isLsm ? ['.sst'] : ['.data', '.hint'])]),
    )
    expect(kinds.filter((kind) => kind === '.log').length).toBeGreaterThanOrEqual(2)
    expect(await readAll(backend, copyOf(intact), intact)).toBe('clean')
  })

  test('after a flipped bit anywhere, reads return the right value or throw an error with a code', async () => {
    const intact = await makeIntact(backend, mapped)
    const random = new SeededRandom(seed)
    const outcomes: Record<Outcome, number> = { refused: 0, 'read error': 0, clean: 0, older: 0 }
    for (const [name, content] of intact.files) {
      const used = usedBytes(content)
      const every = rounds(1, 12) * (/^\d/.test(name) ? 23 : 1)
      for (let at = random.below(every); at < used; at += 1 + random.below(2 * every - 1)) {
        const disk = copyOf(intact)
        const bit = random.below(8)
        disk.contentOf(`/store/${name}`)[at]! ^= 1 << bit
        try {
          const outcome = await readAll(backend, disk, intact)
          expect(outcome).not.toBe('older')
          outcomes[outcome]++
        } catch (error) {
          throw new Error(`${name}, byte ${at}, bit ${bit}, seed ${seed}: ${(error as Error).message}`, {
            cause: error,
          })
        }
      }
    }
    expect(outcomes.refused).toBeGreaterThan(rounds(50, 4))
    expect(outcomes['read error']).toBeGreaterThan(rounds(10, 1))
  })

  test('a file that is cut off is refused, except a log that a crash may have left so', async () => {
    const intact = await makeIntact(backend, mapped)
    const random = new SeededRandom(seed)
    for (const [name, content] of intact.files) {
      const used = usedBytes(content)
      const lengths = new Set([0, 1, 31, 32, 4095, 4096, 4097, used - 1, used - 100])
      for (let i = 0; i < 25; i++) lengths.add(random.below(used))
      for (const length of lengths) {
        if (length < 0 || length >= used) continue
        const disk = copyOf(intact)
        disk.putFile(`/store/${name}`, content.subarray(0, length))
        try {
          const outcome = await readAll(backend, disk, intact)
          if (name.endsWith('.log') && length < 4096 && outcome === 'clean') throw new Error('no record is missing')
          if (isHint(name)) expect(outcome).toBe('clean')
          if (name === 'CURRENT' || /\.(sst|data)$/.test(name)) expect(outcome).toBe('refused')
        } catch (error) {
          throw new Error(`${name} cut to ${length}, seed ${seed}: ${(error as Error).message}`, { cause: error })
        }
      }
    }
  })

  test('the error names a missing file; an additional file is ignored or removed', async () => {
    const intact = await makeIntact(backend, mapped)
    for (const name of intact.files.keys()) {
      const disk = copyOf(intact)
      disk.remove(`/store/${name}`)
      if (isHint(name)) {
        expect(await readAll(backend, disk, intact), name).toBe('clean')
        continue
      }
      const opening = backend.open(disk, options)
      // Even a missing newest segment is detected, because the manifest lists it.
      await expect(opening, name).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
      await expect(opening).rejects.toThrow(name)
      expect(disk.openFiles).toBe(0)
    }
    for (const name of [
      '000900.sst',
      '000900.data',
      '000900.hint',
      '000001.log',
      '000900.log',
      'MANIFEST-000900',
      'notes.txt',
      'CURRENT.tmp',
      '000002.sst.bak',
    ]) {
      if (intact.files.has(name)) continue
      const disk = copyOf(intact)
      disk.putFile(`/store/${name}`, new Uint8Array(10_000))
      expect(await readAll(backend, disk, intact), name).toBe('clean')
      const foreign = name === 'notes.txt' || name === '000002.sst.bak'
      expect(disk.list('/store').includes(name), name).toBe(foreign)
    }
  })

  test('two files with exchanged names are refused', async () => {
    const intact = await makeIntact(backend, mapped)
    const names = [...intact.files.keys()]
    for (const a of names) {
      for (const b of names) {
        if (a === b) continue
        const disk = copyOf(intact)
        disk.putFile(`/store/${a}`, intact.files.get(b)!)
        disk.putFile(`/store/${b}`, intact.files.get(a)!)
        if (isHint(a) && isHint(b)) {
          expect(await readAll(backend, disk, intact), `${a} and ${b}`).toBe('clean')
          continue
        }
        await expect(backend.open(disk, options), `${a} and ${b}`).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
        expect(disk.openFiles).toBe(0)
      }
    }
  })

  test('a file of another store with the same number is refused', async () => {
    const intact = await makeIntact(backend, mapped)
    // Give two other stores salts that differ from the first store's, because real stores choose their salts at random.
    const others = [
      await makeIntact(backend, mapped, { firstSalt: 100 }),
      await makeIntact(backend, mapped, { firstSalt: 100, word: 'in' }),
    ]
    let compared = 0
    for (const other of others) {
      for (const [name, content] of intact.files) {
        const foreign = other.files.get(name)
        if (!/^\d/.test(name) || foreign === undefined || Buffer.compare(foreign, content) === 0) continue
        compared++
        const disk = copyOf(intact)
        disk.putFile(`/store/${name}`, foreign)
        if (isHint(name)) {
          expect(await readAll(backend, disk, intact), name).toBe('clean')
          continue
        }
        await expect(backend.open(disk, options), name).rejects.toMatchObject({
          code: 'CASKADE_CORRUPTION',
          file: `/store/${name}`,
        })
        expect(disk.openFiles).toBe(0)
      }
    }
    expect(compared).toBeGreaterThan(3)
  })

  test('damage that a background job finds makes the store read-only, and the reason names the file', async () => {
    const intact = await makeIntact(backend, mapped)
    const disk = copyOf(intact)
    const table = [...intact.files.keys()].find((name) => /\.(sst|data)$/.test(name))!
    const content = disk.contentOf(`/store/${table}`)
    // Corrupt the file's last data block. Opening the store already reads the metadata at the start and end of the
    // file, so corruption there would be found before a background job runs.
    const lastBlockEnd = isLsm
      ? Number(viewOf(content).getBigUint64(content.length - footerBytes, true))
      : content.length
    content[lastBlockEnd - filterAlignment - 8]! ^= 1
    const store = await backend.open(disk, { ...options, ...{ damagedTables: 'stop' } })
    // Background work may have found the corruption first, and made the store read-only.
    const code = expect.stringMatching(/CASKADE_(CORRUPTION|READ_ONLY)/)
    await expect(store.compactRange()).rejects.toMatchObject({ code, message: expect.stringContaining(table) })
    expect(store.stats().readOnlyReason).toContain(table)
    expect(() => store.putSync(bytes('a'), bytes('1'))).toThrow(expect.objectContaining({ code: 'CASKADE_READ_ONLY' }))
    const { errors } = await store.verify()
    expect(errors).toEqual([expect.objectContaining({ file: `/store/${table}`, offset: expect.any(Number) })])
    await store.close()
    expect(disk.openFiles).toBe(0)
  })
})

test('verify reads the flushed segments that are kept for changes()', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await lsm.open(disk, { changesBytes: 1 << 20 })
  for (let i = 0; i < 50; i++) store.putSync(bytes(`key ${i}`), bytes(`value ${i}`))
  await store.flush()
  const { files, errors } = await store.verify()
  expect({ files, errors }).toEqual({ files: 2, errors: [] })
  const segment = `/store/${disk.list('/store').find((name) => name.endsWith('.log'))}`
  const content = Buffer.from(disk.contentOf(segment))
  content[content.indexOf('value 20')]! ^= 1
  disk.putFile(segment, content)
  expect((await store.verify()).errors).toEqual([
    expect.objectContaining({ file: segment, offset: expect.any(Number) }),
  ])
  await store.close()
})
