import assert from 'node:assert/strict'
import { describe, expect, test } from 'vitest'
import { CaskadeError } from '../errors/errors.js'
import { keyRingOf } from '../interface/key-ring.js'
import type { Store, StoreEvent } from '../interface/store.js'
import type { NewAesGcm } from '../io/aes-gcm.js'
import type { Storage } from '../io/storage.js'
import { framesStart } from '../log/segment-format.js'
import { lsmDefaults } from '../lsm/lsm-store.js'
import { repairDirectory } from '../lsm/repair/repair-run.js'
import { reserveName } from '../manifest/file-names.js'
import { encryptedLsm, lsm } from '../testing/backends.js'
import { checkedCipher, encryptedOn, otherTestKey, testKey } from '../testing/encrypted-disk.js'
import { FaultStorage } from '../testing/fault-storage.js'
import { openInlineRecordLog, openUnwrappedRecordLog } from '../testing/inline-record-log.js'
import { bytes, copyOf, makeIntact, options, usedBytes } from '../testing/intact-store.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { rounds } from '../testing/rounds.js'
import { SeededRandom } from '../testing/seeded-random.js'
import { headerBytes } from './encrypted-file-format.js'
import { withEncryption } from './encrypted-storage.js'
import { checkKeys } from './key-check.js'
import { fileKeysIn, rewriteFiles } from './rewrite-run.js'

const encrypted = encryptedLsm('koffi')
const text = (value: Uint8Array) => Buffer.from(value).toString()
const contentOf = (store: Store) => new Map(Array.from(store.scan(), ({ key, value }) => [text(key), text(value)]))
const repair = (storage: Storage) => repairDirectory(storage, '/store', { ...lsmDefaults, salt: () => 99 })
const ringOf = (...keys: string[]) => keyRingOf({ keys })

function filesWith(disk: PowerCutStorage, directories: readonly string[], pattern: RegExp): string[] {
  const paths = directories.flatMap((directory) => {
    disk.makeDirectory(directory)
    return disk.list(directory).flatMap((name) => (name === reserveName ? [] : `${directory}/${name}`))
  })
  return paths.filter((path) => pattern.test(Buffer.from(disk.contentOf(path)).toString('latin1')))
}

/** Opens, reads and verifies the store. Returns its contents, or the code of the first error. */
async function readAll(disk: PowerCutStorage, events: StoreEvent[] = []): Promise<string | Map<string, string>> {
  try {
    await using store = await encrypted.open(disk, { ...options, readOnly: true, onEvent: (each) => events.push(each) })
    const content = contentOf(store)
    return (await store.verify()).errors.length > 0 ? 'CASKADE_CORRUPTION' : content
  } catch (error) {
    if (!(error instanceof CaskadeError)) throw error
    return error.code
  } finally {
    assert.equal(disk.openFiles, 0, 'files left open')
  }
}

test.each([true, false])('a key and a value are in no file after any storage call; mapped %s', async (mapped) => {
  const directories = ['/store', '/store/lost', '/copy', '/records']
  // The manifest stores keys as base64.
  const known = new RegExp(`known-key|known-value|${btoa('known-key')}`)
  const run = async (wrap: (disk: Storage) => Storage) => {
    const found = new Set<string>()
    const disk = new PowerCutStorage({ mapped })
    for (const directory of directories) disk.makeDirectory(directory)
    disk.onChange = () => {
      for (const path of filesWith(disk, directories, known)) found.add(path.replace(/\d+/, ''))
    }
    const storage = wrap(disk)
    const store = await lsm.open(storage, { changesBytes: 1 << 20 })
    const value = bytes('known-value'.repeat(60))
    for (let i = 0; i < 30; i++) store.putSync(bytes(`known-key ${i}`), value)
    const aborted = () => {
      store.putSync(bytes('known-key, aborted'), value)
      throw new Error('aborted')
    }
    expect(() => store.atomic(aborted)).toThrow('aborted')
    await store.ingest([{ key: bytes('known-key, ingested'), value }])
    await store.compactRange()
    await store.checkpoint('/copy')
    await store.close()
    const table = disk.list('/store').find((name) => name.endsWith('.sst'))!
    disk.contentOf(`/store/${table}`)[300]! ^= 1
    expect((await repair(storage)).lost).toHaveLength(1)
    const log = await openInlineRecordLog(storage)
    for (let i = 0; i < 30; i++) log.append(value, 0, value.length)
    await log.close()
    return found
  }
  expect(await run((disk) => encryptedOn(disk, mapped ? 'koffi' : 'node:crypto'))).toEqual(new Set())
  const inPlainFiles = [
    '/store/.log',
    '/store/.sst',
    '/store/MANIFEST-',
    '/store/lost/.sst',
    '/copy/.sst',
    '/records/.log',
  ]
  expect([...(await run((disk) => disk))]).toEqual(expect.arrayContaining(inPlainFiles))
})

describe('a changed byte', async () => {
  const intact = await makeIntact(encrypted, true)
  const encryptableFiles = [...intact.files].filter(([name]) => name !== 'CURRENT')
  const isHeader = (name: string, at: number) => at < headerBytes + (name.startsWith('MANIFEST') ? 16 : 0)

  test('is an error in a table; elsewhere it never changes what is read', async () => {
    expect(await readAll(copyOf(intact))).toEqual(intact.model)
    const random = new SeededRandom(1)
    const refused = new Set<string>()
    for (const [name, content] of encryptableFiles)
      for (let at = 0; at < usedBytes(content); at += 1 + random.below(rounds(4, 40) * (at < 400 ? 1 : 8))) {
        const disk = copyOf(intact)
        disk.contentOf(`/store/${name}`)[at]! ^= 1 << random.below(8)
        const found = await readAll(disk)
        const label = `${name} at ${at}`
        if (name.endsWith('.sst') || isHeader(name, at)) expect(found, label).toBe('CASKADE_CORRUPTION')
        else if (found !== 'CASKADE_CORRUPTION') expect(found, label).toEqual(intact.model)
        else refused.add(name.replace(/\d+/, ''))
      }
    expect(refused).toEqual(new Set(['.log', 'MANIFEST-']))
  })

  // XORing the CRC-32 polynomial into data preserves its checksum, and flipping ciphertext bits flips the same
  // plaintext bits.
  const polynomial = [0x41, 0x06, 0x71, 0xdb, 0x01]
  const tamper = (disk: PowerCutStorage, name: string, at: number) => {
    for (const [i, bits] of polynomial.entries()) disk.contentOf(`/store/${name}`)[at + i]! ^= bits
  }

  test('is an error also if the checksum still matches', async () => {
    const plain = await makeIntact(lsm, true)
    const segment = [...plain.files.keys()].findLast((name) => name.endsWith('.log'))!
    const fooled = copyOf(plain)
    tamper(fooled, segment, framesStart + 60)
    await using store = await lsm.open(fooled, options)
    expect((await store.verify()).errors).toEqual([])
    expect(contentOf(store)).not.toEqual(plain.model)

    for (const [name] of encryptableFiles) {
      const disk = copyOf(intact)
      tamper(disk, name, name.endsWith('.log') ? framesStart + 72 : 260)
      expect(await readAll(disk), name).toBe('CASKADE_CORRUPTION')
    }
  })

  test('a file under the name of another one, and a plain file, are refused', async () => {
    const plain = await makeIntact(lsm, true)
    const [first, second] = encryptableFiles.filter(([name]) => name.endsWith('.log'))
    const swapped = copyOf(intact)
    swapped.putFile(`/store/${first![0]}`, second![1])
    expect(await readAll(swapped)).toBe('CASKADE_CORRUPTION')
    for (const [name] of encryptableFiles) {
      const disk = copyOf(intact)
      disk.putFile(`/store/${name}`, plain.files.get(name)!)
      expect(await readAll(disk), name).toMatch(name.endsWith('.sst') ? /WRONG_KEY|CORRUPTION/ : /WRONG_KEY/)
      expect(() => checkKeys(disk, '/store', ringOf(testKey))).toThrow(`${name} is not encrypted`)
    }
  })

  test('a repair keeps all records if a copy of a header is damaged, and the other frames if one is', async () => {
    for (const [name] of encryptableFiles.filter(([each]) => !each.startsWith('MANIFEST'))) {
      const disk = copyOf(intact)
      disk.contentOf(`/store/${name}`)[30]! ^= 1
      expect((await repair(encryptedOn(disk))).lost).toEqual([`/store/lost/${name}`])
      expect(await readAll(disk), name).toEqual(intact.model)
    }
    const disk = copyOf(intact)
    const [segment] = encryptableFiles.findLast(([name]) => name.endsWith('.log'))!
    // Corrupt the length of the first AES-GCM message, so that the reader must search for the second.
    disk.contentOf(`/store/${segment}`)[framesStart + 4]! ^= 8
    await repair(encryptedOn(disk))
    const found = (await readAll(disk)) as Map<string, string>
    expect([...intact.model].filter(([key, value]) => found.get(key) !== value).map(([key]) => key)).toEqual(['key 2'])
  })

  test('a repair without the key refuses, also if the manifest is gone', async () => {
    const disk = copyOf(intact)
    for (const name of disk.list('/store').filter((each) => !/^\d/.test(each))) disk.remove(`/store/${name}`)
    disk.onChange = (operation) => assert.fail(operation)
    await expect(async () => repair(disk)).rejects.toMatchObject({ code: 'CASKADE_WRONG_KEY' })
    await expect(repair(encryptedOn(disk, 'koffi', ringOf(otherTestKey)))).rejects.toMatchObject({
      code: 'CASKADE_WRONG_KEY',
    })
  })
})

test('where files cannot be linked, a checkpoint has copies of them', async () => {
  const intact = await makeIntact(encrypted, true)
  const disk = copyOf(intact)
  disk.link = () => false
  const store = await encrypted.open(disk, { ...options, readOnly: true })
  await store.checkpoint('/copy')
  await using copy = await encrypted.open(disk.crashClone(0, 1), options, undefined, '/copy')
  expect(contentOf(copy)).toEqual(intact.model)
  expect((await copy.verify()).errors).toEqual([])
})

test('a record log decrypts a frame once while its file is being read, and then forgets it', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const first = await openInlineRecordLog(encryptedOn(disk))
  const positions = Array.from({ length: 20 }, (_, i) => first.append(bytes(`record ${i}`.padEnd(100)), 0, 100))
  await first.close()
  let decrypted = 0
  const counting: NewAesGcm = (key) => {
    const cipher = checkedCipher('koffi')(key)
    return { ...cipher, open: (...given) => ++decrypted > 0 && cipher.open(...given) }
  }
  const log = await openUnwrappedRecordLog(withEncryption(disk, ringOf(testKey), counting))
  const read = (i: number) => {
    const { bytes: found, start, end } = log.read(positions[i]!)
    expect(text(found.subarray(start, end))).toBe(`record ${i}`.padEnd(100))
    return found
  }
  const memory = read(7)
  decrypted = 0
  for (const i of positions.keys()) expect(read(i) === memory).toBe(true)
  expect(decrypted).toBe(0)
  for (const _ of [1, 2]) disk.passSecond()
  expect(read(7) === memory).toBe(false)
  await log.close()
})

test('a torn frame is reported, and sealed with a nonce of its own', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await encrypted.open(disk)
  for (const key of ['kept', 'torn']) store.putSync(bytes(key), bytes('value'))
  const after = disk.processCrashClone()
  const segment = after.contentOf(`/store/${after.list('/store').find((name) => name.endsWith('.log'))}`)
  segment.fill(0, usedBytes(segment) - 20)
  const events: StoreEvent[] = []
  const reopened = await encrypted.open(after, { onEvent: (event) => events.push(event) }, () => {})
  expect(events.filter(({ name }) => name === 'tail-cut')).toHaveLength(1)
  reopened.putSync(bytes('later'), bytes('value'))
  expect([...((await readAll(after.processCrashClone())) as Map<string, string>).keys()]).toEqual(['kept', 'later'])
})

test('a write that is repeated after a failure has another nonce, and the store loses nothing else', async () => {
  const disk = new PowerCutStorage({ mapped: false })
  const storage = new FaultStorage(disk)
  const store = await encrypted.open(storage)
  store.putSync(bytes('a'), bytes('kept'))
  storage.rule = ({ operation }) => (operation === 'commit' ? 'short' : undefined)
  expect(() => store.putSync(bytes('b'), bytes('lost'))).toThrow(CaskadeError)
  storage.rule = () => undefined
  store.putSync(bytes('c'), bytes('kept'))
  expect([...((await readAll(disk.processCrashClone())) as Map<string, string>).keys()]).toEqual(['a', 'c'])

  const cipher = checkedCipher('koffi')(Buffer.from(testKey, 'hex'))
  const seal = (content: string) => cipher.seal(new Uint8Array(12), bytes(content), 0, 1, new Uint8Array(17), 0)
  seal('a')
  expect(() => seal('b')).toThrow('two contents')
  cipher.close()
})

describe.each([
  { name: 'encrypting a store', backend: lsm, keys: [otherTestKey] },
  { name: 'a change of keys', backend: encrypted, keys: [otherTestKey, testKey] },
])('$name', ({ backend, keys }) => {
  const rewrite = (disk: PowerCutStorage, directory = '/store') => {
    disk.makeDirectory(`${directory}/lost`)
    return rewriteFiles(disk, directory, ringOf(...keys), checkedCipher('koffi'))
  }
  const withNewKey = (disk: PowerCutStorage) => encryptedOn(disk, 'koffi', ringOf(otherTestKey))

  test('goes on after a crash at any storage call, and leaves only files with the new key', async () => {
    const intact = await makeIntact(backend, true)
    const disk = copyOf(intact)
    const crashes: PowerCutStorage[] = []
    let calls = 0
    disk.onChange = () => {
      if (++calls % rounds(1, 3) === 0) crashes.push(disk.processCrashClone(), disk.crashClone(0.5, calls))
    }
    expect(await rewrite(disk)).toHaveLength(intact.files.size - 1)
    disk.onChange = () => {}
    expect(await rewrite(disk)).toEqual([])
    expect(crashes.length).toBeGreaterThan(20)
    for (const crashed of [...crashes, disk.crashClone(0, 1)]) {
      await rewrite(crashed)
      expect(new Set(fileKeysIn(crashed, '/store').map(({ keyId }) => keyId))).toEqual(
        new Set([ringOf(otherTestKey)[0]!.id]),
      )
      expect(filesWith(crashed, ['/store'], /of round/)).toEqual([])
      // This open seals the segment that the crashed process left.
      const store = await lsm.open(withNewKey(crashed), { ...options, durability: 'os' }, () => {})
      expect(contentOf(store)).toEqual(intact.model)
      store.putSync(bytes('new'), bytes('value'))
      await using again = await lsm.open(withNewKey(crashed.processCrashClone()), options)
      expect(contentOf(again)).toEqual(new Map([...intact.model, ['new', 'value']]))
    }
  })

  test('includes the files in lost/, also under a name with a number', async () => {
    const disk = copyOf(await makeIntact(backend, true))
    disk.makeDirectory('/store/lost')
    for (const name of disk.list('/store').filter((each) => /^\d/.test(each)))
      disk.putFile(`/store/lost/${name}.1`, disk.contentOf(`/store/${name}`))
    await rewrite(disk)
    expect(await rewrite(disk)).toEqual([])
    expect(filesWith(disk, ['/store/lost'], /of round/)).toEqual([])
    expect(filesWith(disk, ['/store/lost'], /^CSKDENC/)).toHaveLength(disk.list('/store/lost').length)
  })

  test('keeps the places of a record log, and its damage', async () => {
    const disk = new PowerCutStorage({ mapped: true })
    const log = await openInlineRecordLog(backend === lsm ? disk : encryptedOn(disk))
    const positions = Array.from({ length: 300 }, (_, i) => {
      const position = log.append(bytes(`record ${i} `.repeat(10)), 0, 90)
      if (i % 3 === 2) log.commit()
      return position
    })
    await log.close()
    disk.contentOf(`/records/${disk.list('/records')[0]}`)[framesStart + 1000]! ^= 1
    await rewrite(disk, '/records')
    let damages = 0
    const reopened = await openInlineRecordLog(withNewKey(disk), { onDamage: () => damages++ })
    expect(Array.from(reopened.records(), ({ place: position }) => position)).toEqual(positions.toSpliced(6, 3))
    expect(damages).toBe(1)
    const { bytes: found, start, end } = reopened.read(positions[200]!)
    expect(text(found.subarray(start, end))).toBe('record 200 '.repeat(10).slice(0, 90))
  })
})
