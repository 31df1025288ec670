import { createCache } from 'cache-manager'
import { open } from 'caskade'
import { KeyvCaskade } from 'caskade/keyv'
import Keyv from 'keyv'
import { expect, test, vi } from 'vitest'
import { keyvSuite } from './keyv-suite.js'

const encode = (text: string) => Buffer.from(text).toString('base64')
const decode = (text: string) => Buffer.from(text, 'base64').toString()

// The suite has the types of Keyv 5.
keyvSuite(6, Keyv as never, {
  serializer: { serialization: JSON },
  'no serializer': { serialization: false, namespace: 'cache' },
  compression: { compression: { compress: encode, decompress: decode } },
  encryption: { encryption: { encrypt: encode, decrypt: decode } },
  sanitize: { sanitize: { keys: true, namespace: true }, namespace: 'a;b' },
  checkExpired: { checkExpired: false },
})

test('cache-manager keeps its entries in a database', async () => {
  const db = await open(':memory:')
  const cache = createCache({ stores: [new Keyv({ store: new KeyvCaskade(db), namespace: 'keyv' })], ttl: 60_000 })
  await cache.mset<unknown>([
    { key: 'a', value: { name: 'Ada' } },
    { key: 'b', value: 2 },
  ])
  expect(await cache.mget(['a', 'b', 'c'])).toEqual([{ name: 'Ada' }, 2, undefined])
  const load = vi.fn(async () => 'loaded')
  expect([await cache.wrap('c', load), await cache.wrap('c', load)]).toEqual(['loaded', 'loaded'])
  expect(load).toHaveBeenCalledOnce()
  await cache.del('a')
  expect(await db.keys().toArray()).toEqual(['keyv::b', 'keyv::c'])
  await cache.clear()
  expect(await db.keys().toArray()).toEqual([])
  await cache.disconnect()
  await expect(db.get('a')).rejects.toMatchObject({ code: 'CASKADE_CLOSED' })
})
