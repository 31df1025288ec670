import { expect, test } from 'vitest'
import { fromStored, toStored } from './adapter-value-format.js'
import { ExactNumber, open } from './index.js'

test('long numbers survive an update of another field, and small integers return as numbers', async () => {
  await using db = await open(':memory:')
  const price = new ExactNumber('0.12345678901234567890123')
  await db.put('k', { id: 1541815603606036481n, price, small: 5n, big: 2 ** 70 })
  await db.update<object>('k', (old) => ({ ...old, n: 1 }))
  expect(await db.get('k')).toEqual({ id: 1541815603606036481n, price, small: 5, big: 2 ** 70, n: 1 })
  expect(`${await db.get('k', { encoding: 'bytes' })}`).toContain(
    '"id":1541815603606036481,"price":0.12345678901234567890123,',
  )
  await db.put('k', toStored({ small: 5n }))
  expect(fromStored(await db.get('k'))).toEqual({ small: 5n })
})

test.each<[unknown, (old: never) => unknown, boolean]>([
  ['{"n":1}', (old: object) => ({ ...old, isSent: true }), true],
  [Buffer.from('{"n":1}'), (old: object) => ({ n: 2, ...old }), true],
  ['["😀"]', (old: unknown[]) => [0, ...old, 1], true],
  ['{"n":1}', (old: string) => ({ ...JSON.parse(old), isSent: true }), false],
  ['["a"]', (old: string) => [...JSON.parse(old), old], false],
  ['[]', (old: string) => [old], false],
  ['ab', (old: string) => old.split(''), false],
  ['ab', () => ({ 0: 'a' }), false],
  ['ab', () => null, false],
  ['', () => ({}), false],
  [Buffer.from('ab'), (old: Buffer) => Buffer.from(old), false],
])('replacing %j by %s is refused: %s', async (value, change, isRefused) => {
  await using db = await open(':memory:')
  const calls = [
    () => db.update('k', change as never),
    () => db.transaction(async (tx) => tx.put('k', change((await tx.get('k')) as never))),
  ]
  for (const call of calls) {
    await db.put('k', value)
    if (isRefused) await expect(call()).rejects.toThrow(/spread characters.*JSON\.parse/)
    else await call()
    expect(await db.get('k')).toEqual(isRefused ? value : change(value as never))
  }
})
