import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import Keyv from 'keyv'
import * as vitest from 'vitest'
import { KeyvCaskade } from './keyv.js'
import { open } from './open.js'

const { afterAll, describe, expect, test } = vitest

// The suite's types name an older vitest.
const runner = vitest as unknown as Parameters<typeof keyvTestSuite>[0]
const database = open(':memory:')
afterAll(async () => (await database).close())

describe('the test suite of Keyv', () => keyvTestSuite(runner, Keyv, () => new KeyvCaskade(database)))
describe('its tests of iterators', () => keyvIteratorTests(runner, Keyv, () => new KeyvCaskade(database)))

test('`clear` deletes only what belongs to the namespace', async () => {
  await using db = await open(':memory:')
  await db.put('keyvx', 1)
  const keyv = new Keyv({ store: new KeyvCaskade(db) })
  await keyv.set('a', 1, 60_000)
  expect((await db.getEntry('keyv:a'))?.expiresAt).toBeGreaterThan(Date.now())
  await keyv.clear()
  expect(await db.keys().toArray()).toEqual(['keyvx'])
})

test('a database that cannot be opened is an error of each call', async () => {
  const keyv = new Keyv({ store: new KeyvCaskade(open('redis://localhost')), throwOnErrors: true })
  await expect(keyv.get('a')).rejects.toThrow('unsupported URL scheme')
  await expect(keyv.set('a', 1)).rejects.toThrow('unsupported URL scheme')
})
