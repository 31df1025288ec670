import { expect, test } from 'vitest'
import { openObject, sealObject } from './backup-object-format.js'
import { newKeys, parseKey } from './keys.js'

test('each object is sealed with a key of its own', async () => {
  const binding = { databaseId: 'a', name: 'b', key: parseKey(newKeys().restoreKey) }
  const [first, second] = [await sealObject(Buffer.of(1), binding), await sealObject(Buffer.of(1), binding)]
  expect(first).not.toEqual(second)
  expect(await openObject(first, binding)).toEqual(Buffer.of(1))
})
