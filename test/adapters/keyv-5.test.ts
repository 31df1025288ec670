import { open } from 'caskade'
import { KeyvCaskade } from 'caskade/keyv'
import Keyv from 'keyv-5'
import { expect, test } from 'vitest'
import { keyvSuite } from './keyv-suite.js'

const compression = { compress: async (value: unknown) => [value], decompress: async ([value]: unknown[]) => value }

keyvSuite(5, Keyv, {
  'no namespace': { namespace: undefined },
  useKeyPrefix: { useKeyPrefix: false },
  serializer: { serialize: JSON.stringify, deserialize: JSON.parse },
  'no serializer': { serialize: undefined, deserialize: undefined },
  compression: { compression },
  throwOnErrors: { throwOnErrors: true },
})

test('keys without a prefix are stored as they are, and a later Keyv clears only them', async () => {
  await using db = await open(':memory:')
  const keyv = () => new Keyv({ store: new KeyvCaskade(db), useKeyPrefix: false })
  await db.put('of the program', 1)
  await keyv().set('key', 2, 60_000)
  expect(await db.has('key')).toBe(true)
  await keyv().clear()
  expect(await db.keys().toArray()).toEqual(['of the program'])
})
