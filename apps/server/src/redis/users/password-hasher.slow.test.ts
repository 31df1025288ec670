import { createHook } from 'node:async_hooks'
import { scryptSync } from 'node:crypto'
import { expect, test } from 'vitest'
import { PasswordHasher } from './password-hasher.js'
import { digestOf } from './rules.js'

const salt = 'A'.repeat(22)

test('a hash is the scrypt of the digest, and takes no thread of the pool that syncs files', async () => {
  const resources = new Set<string>()
  const hook = createHook({ init: (_id, type) => void resources.add(type) }).enable()
  const hash = await new PasswordHasher().hash('', salt, digestOf('secret')).finally(() => hook.disable())
  expect([...resources]).toContain('WORKER')
  expect([...resources]).not.toContain('SCRYPTREQUEST')
  const expected = scryptSync(Buffer.from(digestOf('secret'), 'hex'), Buffer.alloc(16), 32)
  expect(hash).toBe(`scrypt:${salt}:${expected.toString('base64url')}`)
})

test('lanes take turns, equal logins share one hash, and a lane that is full leaves room for others', async () => {
  const hasher = new PasswordHasher()
  const order: string[] = []
  const hash = (queueKey: string, password: string) =>
    hasher.hash(queueKey, salt, digestOf(password)).then(() => order.push(password))
  const hashes = ['1', '2', '3', '4', '5'].map((password) => hash('guesser', password))
  const isFull = (queueKey: string, password: string) => hasher.isFull(queueKey, salt, digestOf(password))
  expect([isFull('guesser', '6'), isFull('guesser', '5'), isFull('other', 'right')]).toEqual([true, false, false])
  await Promise.all([...hashes, hash('other', 'right'), hash('other', 'right')])
  expect(order).toEqual(['1', '2', 'right', 'right', '3', '4', '5'])
})
