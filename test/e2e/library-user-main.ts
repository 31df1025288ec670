// A program that uses the package `caskade`: with directories, or with the URL and the file of authorities in its arguments.
import assert from 'node:assert'
import { readFileSync } from 'node:fs'
import { type Database, open } from 'caskade'

const count = 2000
const text = 'x'.repeat(500)

async function use(start: () => Promise<Database>, isOrdered: boolean): Promise<void> {
  const first = await start()
  await Promise.all(Array.from({ length: count }, (_, n) => first.put(`k${n}`, { n, text })))
  await first.close()
  const db = await start()
  const keys = Array.from({ length: count }, (_, n) => `k${n}`)
  assert.deepEqual(
    await db.getMany(keys),
    keys.map((_, n) => ({ n, text })),
  )
  if (isOrdered) {
    await db.createIndex('by-n', { prefix: 'k', paths: ['n'] })
    assert.equal((await db.query('by-n', { eq: [7] }).toArray())[0]?.key, 'k7')
    await db.history(true)
    for await (const change of db.watch({ prefix: 'k1999', since: 'snapshot' })) {
      if (change.type === 'put') await db.del(change.key)
      if (change.type === 'del') break
    }
  }
  await db.close()
}

const [url, caFile] = process.argv.slice(2)
if (url !== undefined)
  await use(() => open(url, caFile === undefined ? {} : { tls: { ca: readFileSync(caFile) } }), true)
else {
  // Small memtables, so that threads write tables.
  const memtableBytes = 1 << 18
  await use(() => open('./data', { memtableBytes }), true)
  await use(() => open('./secrets', { memtableBytes, encryption: { keys: [Buffer.alloc(32, 7)] } }), true)
  await use(() => open('./unordered', { store: 'bitcask' }), false)
}
console.log('done')
