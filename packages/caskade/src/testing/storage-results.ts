import { prefixStorage, type Storage } from 'unstorage'

const rawValues = [
  new Date(0),
  new Map([[1, { at: new Date(1) }]]),
  Uint8Array.of(1, 2).buffer,
  Float64Array.of(1.5),
  { file: Buffer.from('hello') },
  Number.NaN,
  1n,
  Buffer.from('\xffcaskade-v8\x01 as if it were serialized', 'latin1'),
]

/** Runs a fixed sequence of unstorage calls, and returns their results. */
export async function storageResults(storage: Storage): Promise<unknown[]> {
  const users = prefixStorage(storage, 'users')
  const steps = [
    () => storage.getItem('none'),
    () => storage.hasItem('none'),
    () => storage.setItem('a', 'text'),
    () => storage.setItem('a:b/c.json', { nested: [1, null] }),
    () => storage.setItem('zero', 0),
    () => storage.setItem('no', false),
    () => users.setItem('1', { name: 'Ada' }),
    () => users.setItem('2', { name: 'Grace' }),
    () => storage.setMeta('a', { note: 'kept' }),
    () => storage.getItems(['a', 'a:b:c.json', 'zero', 'no', 'none']),
    () => storage.setItems([{ key: 'b', value: 'text' }]),
    () => storage.setItemRaw('raw', Buffer.from('hello')),
    () => storage.getItemRaw('raw'),
    ...rawValues.flatMap((value) => [() => storage.setItemRaw('any', value), () => storage.getItemRaw('any')]),
    ...[0, Number.POSITIVE_INFINITY, undefined].map((ttl) => () => storage.setItem('b', 'text', { ttl })),
    () => storage.clear('users'),
    () => storage.removeItem('b', { removeMeta: true }),
    () => storage.getMeta('a'),
    async () => (await storage.getKeys()).sort(),
    async () => (await storage.getKeys(undefined, { maxDepth: 0 })).sort(),
    async () => (await users.getKeys()).sort(),
    () => storage.removeItem('a'),
    () => storage.hasItem('a'),
    () => users.clear(),
    async () => (await storage.getKeys()).sort(),
    () => storage.clear(),
    () => storage.getKeys(),
  ]
  const results: unknown[] = []
  for (const step of steps) results.push(await step())
  return results
}
