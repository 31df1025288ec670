import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { decryptBlocks, encryptBlocks } from '../encryption/encrypted-blocks.js'
import { encryptionKeyIds } from '../interface/key-ring.js'
import type { OpenOptions } from '../interface/store.js'
import { nodeStorage } from '../io/node-storage.js'
import { openStore } from '../open.js'
import { encryptedLsm } from '../testing/backends.js'
import { otherTestKey, testKey } from '../testing/encrypted-disk.js'
import { bytes } from '../testing/intact-store.js'
import { memoryDirectory } from '../testing/memory-directory.js'
import { encryptStore, fileKeys } from './encrypt-store.js'

const encryption = { keys: [testKey] }

function newDirectory(): string {
  const parent = mkdtempSync(join(memoryDirectory(), 'caskade-encrypted-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  return join(parent, 'store')
}

test.each([
  { encryption: { key: testKey } },
  { encryption: { keys: [] } },
  { encryption: { keys: testKey } },
  { encryption: { keys: [testKey], cipher: 'none' } },
  { encryption: { keys: [`${testKey}0`] } },
  { encryption: { keys: [undefined] } },
  { encryption: { keys: [new Uint8Array(16)] } },
  { encryption: testKey },
  { encryption: null },
  { encrypton: encryption },
  { encryption, store: 'bitcask' },
])('wrong options are an error that has no key: %#', async (options) => {
  const error = await openStore(newDirectory(), options as OpenOptions).catch((thrown: Error) => thrown)
  expect(error).toBeInstanceOf(TypeError)
  expect(String(error)).not.toContain(testKey.slice(0, 8))
})

test('an older key opens old files, until all have the new one', async () => {
  const directory = newDirectory()
  const both = { keys: [Buffer.from(otherTestKey, 'hex'), testKey] }
  const keyIds = () => new Set(fileKeys(directory).map(({ keyId }) => keyId))
  for (const [i, each] of [encryption, both].entries()) {
    await using store = await openStore(directory, { encryption: each })
    await store.put(bytes(`key ${i}`), bytes('value'))
    await store.flush()
    await expect(encryptStore(directory, both)).rejects.toMatchObject({ code: 'CASKADE_LOCKED' })
  }
  expect(keyIds()).toEqual(new Set(encryptionKeyIds(both)))
  const onlyNew = { encryption: { keys: [otherTestKey] } }
  await expect(openStore(directory, onlyNew)).rejects.toThrow(`with the key ${encryptionKeyIds(encryption)}`)
  await encryptStore(directory, both)
  await using store = await openStore(directory, onlyNew)
  expect([...store.scan()]).toHaveLength(2)
})

test('without koffi, space is allocated by writing zeros, and never over the frames of a killed process', async () => {
  const [directory, killed, killedAgain] = [newDirectory(), newDirectory(), newDirectory()]
  const open = (path: string, later?: (run: () => void) => void) =>
    encryptedLsm('node:crypto').open(nodeStorage(undefined, undefined), { segmentBytes: 1 << 20 }, later, path)
  await using first = await open(directory)
  for (let i = 0; i < 3000; i++) first.putSync(bytes(`key ${i}`), bytes('value'))
  cpSync(directory, killed, { recursive: true })
  // Opening the crashed copy ends its log segment. Hold back the background jobs, so that the segment is still
  // unflushed when the directory is copied again.
  const jobs: (() => void)[] = []
  const second = await open(killed, (run) => jobs.push(run))
  second.putSync(bytes('later'), bytes('value'))
  cpSync(killed, killedAgain, { recursive: true })
  const closed = second.close()
  const running = setInterval(() => jobs.shift()?.(), 0)
  await closed.finally(() => clearInterval(running))
  await using third = await openStore(killedAgain, { encryption })
  expect([...third.scan()]).toHaveLength(3001)
})

test('blocks that are changed, swapped, cut off or plain are refused', async () => {
  async function* from(blocks: Uint8Array[]) {
    yield* blocks
  }
  const all = async (blocks: AsyncIterable<Uint8Array>) => {
    const found: Uint8Array[] = []
    for await (const block of blocks) found.push(block)
    return found
  }
  const plain = [bytes('one'), bytes('two')]
  const sealed = await all(encryptBlocks(from(plain), 'NAME', encryption))
  const read = (blocks: Uint8Array[], name = 'NAME') => all(decryptBlocks(from(blocks), name, encryption, 'path'))
  expect(await read(sealed)).toEqual(plain)
  const [header, one, two, end] = sealed as [Uint8Array, Uint8Array, Uint8Array, Uint8Array]
  for (const blocks of [
    [header, one.with(13, one[13]! ^ 1), two, end],
    [header, two, one, end],
    [header, one, two],
    [],
  ])
    await expect(read(blocks)).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
  await expect(read(sealed, 'OTHER')).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
  await expect(read(plain)).rejects.toMatchObject({ code: 'CASKADE_WRONG_KEY' })
  await expect(all(decryptBlocks(from(sealed), 'NAME', undefined, 'path'))).rejects.toThrow('no key was given')
})
