import { createHook } from 'node:async_hooks'
import { generateKeyPairSync } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { openObject, sealObject } from './backup-object-format.js'
import { newKeys, parseKey } from './keys.js'

test('keys are made without the job that can freeze Node 20 when it is collected', async () => {
  let jobs = 0
  const hook = createHook({ init: (_id, type) => (jobs += Number(type === 'KEYPAIRGENREQUEST')) }).enable()
  onTestFinished(() => void hook.disable())
  const binding = { databaseId: 'a', name: 'b', key: parseKey(newKeys().restoreKey) }
  const [first, second] = [await sealObject(Buffer.of(1), binding), await sealObject(Buffer.of(1), binding)]
  expect(first).not.toEqual(second)
  expect(await openObject(first, binding)).toEqual(Buffer.of(1))
  expect(jobs).toBe(0)
  generateKeyPairSync('x25519')
  expect(jobs).toBe(1)
})
