import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { openObject, sealObject } from './backup-object-format.js'
import { type BackupRecord, decodeRecords, encodeRecords } from './backup-record-format.js'
import { newKeys, parseKey } from './keys.js'

const { writeKey, restoreKey } = newKeys()
const content = Buffer.from('a secret value, a secret value')
const at = { databaseId: 'a'.repeat(32), name: 'changes/1-2' }

describe.each([
  ['encrypted', { key: parseKey(writeKey) }, { key: parseKey(restoreKey) }],
  ['for the writer', { key: parseKey(writeKey), isForWriter: true }, { key: parseKey(writeKey), isForWriter: true }],
  ['plain', { key: undefined }, { key: undefined }],
])('an object, %s', (_, writer, reader) => {
  test('is read back, and is refused with any changed byte or any cut', async () => {
    const object = await sealObject(content, { ...at, ...writer })
    expect(await openObject(object, { ...at, ...reader })).toEqual(content)
    for (let i = 0; i < object.length; i++) {
      const changed = Buffer.from(object)
      changed[i]! ^= 1 << (i % 8)
      for (const wrong of [changed, object.subarray(0, i)])
        await expect(openObject(wrong, { ...at, ...reader })).rejects.toThrow(/^the object changes\/1-2 /)
    }
  })

  test('is refused under another name, and for another database', async () => {
    const object = await sealObject(content, { ...at, ...writer })
    for (const other of [{ name: 'changes/1-3' }, { databaseId: 'b'.repeat(32) }])
      await expect(openObject(object, { ...at, ...reader, ...other })).rejects.toMatchObject({
        code: 'CASKADE_CORRUPTION',
      })
  })
})

test('the write key cannot read what it has written', async () => {
  const key = parseKey(writeKey)
  const object = await sealObject(content, { ...at, key })
  for (const isForWriter of [false, true])
    await expect(openObject(object, { ...at, key, isForWriter })).rejects.toThrow()
})

test('without the secret nobody makes an object that a restore takes, not with the public key nor unencrypted', async () => {
  const key = parseKey(restoreKey)
  for (const forger of [{ ...key, secret: Buffer.alloc(32) }, undefined])
    await expect(openObject(await sealObject(content, { ...at, key: forger }), { ...at, key })).rejects.toThrow()
})

test('what is no key file is refused', () => {
  const mixed = restoreKey.replace(/\S+\n$/, newKeys().restoreKey.split(' ')[3]!)
  for (const text of ['', writeKey.slice(0, -2), writeKey.replace('write', 'restore'), mixed])
    expect(() => parseKey(text)).toThrow(expect.objectContaining({ code: 'CASKADE_WRONG_KEY' }))
})

test('records are read back', async () => {
  const time = fc.oneof(fc.constant(0), fc.maxSafeNat())
  const kind = fc.constantFrom<BackupRecord['kind']>('put', 'delete', 'deleteRange', 'sibling')
  const fields = { kind, key: fc.uint8Array(), value: fc.uint8Array({ maxLength: 200 }), tag: fc.nat(15) }
  await fc.assert(
    fc.property(fc.array(fc.record({ ...fields, expiresAt: time, stamp: time, time })), (records) => {
      expect([...decodeRecords(encodeRecords(records))]).toEqual(records)
    }),
  )
})

test('an object of format 1 is read', async () => {
  const key = parseKey(
    'caskade-backup-restore-key-1 LQXcjOj1cthlt8FfkLF0Estmk9XC0X5_dsyz25ijETk uDwVHsRV0H9hA1phLATjLyMtlPjJVndT5w9JMmTb9XQ ALI0T4Bx8w_5cxT_8kEE1KNVYcVbGSIVNvHEvcsEcEI',
  )
  const object = Buffer.from(
    'Q1NLQgEBPpSeO6ZX2wdAM4rnq9TjYIkp1ssJ5ektMJwJGBvytXRlZh/nbJz3Y3SMtPuOgRwoW0MR+gdnLPZYkCLiVddb1JFnRfY=',
    'base64',
  )
  const [record, ...others] = decodeRecords(await openObject(object, { ...at, key }))
  expect(others).toEqual([])
  const [k, v] = [Uint8Array.of(107), Uint8Array.of(118)]
  expect(record).toEqual({ kind: 'put', key: k, value: v, tag: 2, expiresAt: 3, stamp: 4, time: 5 })
})
