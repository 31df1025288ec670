// A program that fakes all timers, as test runners do, and then uses a database. It prints "done" if no call hangs.
import assert from 'node:assert/strict'
import { createRequire, syncBuiltinESMExports } from 'node:module'

const [location, store, order] = process.argv.slice(2) as [string, 'lsm' | 'bitcask', 'before import' | 'after open']
let nowMs = 0

function fakeTimers(): void {
  nowMs = Date.now()
  const timer = { unref: () => timer }
  const fakes = { setTimeout: () => timer, setImmediate: () => timer, setInterval: () => timer }
  const never = () => new Promise(() => {})
  const require = createRequire(import.meta.url)
  Object.assign(globalThis, fakes, { queueMicrotask() {}, performance: { now: () => 0 } })
  Object.assign(globalThis, {
    Date: class extends Date {
      static override now = () => nowMs
    },
  })
  Object.assign(require('node:timers'), fakes)
  Object.assign(require('node:timers/promises'), { setTimeout: never, setImmediate: never })
  require('node:timers/promises').scheduler.wait = never
  syncBuiltinESMExports()
}

if (order === 'before import') fakeTimers()
const { open } = await import('../open.js')
const db = await open(location, { store, memtableBytes: 128 << 10, dataFileBytes: 128 << 10 })
if (order === 'after open') fakeTimers()

await db.put('session', 'ada', { ttl: 60_000 })
nowMs += 59_000
assert.equal(await db.get('session'), 'ada')
nowMs += 2000
assert.equal(await db.get('session'), undefined)

const changes = db.watch({ prefix: 'seen:' })
await db.batch(Array.from({ length: 600 }, (_, i) => ({ type: 'put', key: `seen:${i}`, value: i })))
for await (const change of changes) if (change.type === 'put' && change.value === 599) break
// Write enough to cause flushes, compactions and write throttling.
for (let i = 0; i < 5000; i++) await db.put(`key:${i}`, 'x'.repeat(500))
assert.equal((await db.keys({ prefix: 'key:' }).toArray()).length, 5000)
if (location !== ':memory:') await db.backup(`${location}-backup`)
await db.clear()
await db.close()
console.log('done')
