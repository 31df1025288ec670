import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Worker } from 'node:worker_threads'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { open } from './open.js'

// Tests the database under fake timers and in worker threads.

const directory = mkdtempSync(join(tmpdir(), 'caskade-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))
let count = 0
const newPath = () => join(directory, `${count++}-data`)

test.each([
  [':memory:', 'lsm', 'after open'],
  [undefined, 'lsm', 'after open'],
  [undefined, 'lsm', 'before import'],
  [undefined, 'bitcask', 'before import'],
])('with fake timers all calls end, and records expire by the fake time: %s, %s, %s', async (memory, store, order) => {
  const program = fileURLToPath(new URL('./testing/fake-timers-process.js', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [program, memory ?? newPath(), store, order])
  expect(stdout).toBe('done\n')
})

test('the fake timers of vitest', async () => {
  await using db = await open(newPath())
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  for (let i = 0; i < 2500; i++) await db.put(`key:${i}`, i, { ttl: 60_000 })
  vi.advanceTimersByTime(60_000)
  expect([await db.get('key:0'), vi.getTimerCount()]).toEqual([undefined, 0])
})

const writer = `
  const { parentPort, workerData: { module, at, options } } = require('node:worker_threads')
  import(module).then(async ({ open }) => {
    const db = await open(at, { memtableBytes: 256 << 10, dataFileBytes: 256 << 10, ...options })
    for (let i = 0; ; i++) {
      await db.put('key:' + i, 'x'.repeat(200))
      if (i === 5000) parentPort.postMessage('written')
      if (i === 5000 && options.mmap === 'on') return parentPort.once('message', () => db.close())
    }
  })`

async function startWriter(at: string, options: object): Promise<Worker> {
  const module = new URL('./index.js', import.meta.url).href
  const worker = new Worker(writer, { eval: true, workerData: { module, at, options } })
  onTestFinished(async () => void (await worker.terminate()))
  await once(worker, 'message')
  return worker
}

const onLinux = test.runIf(process.platform === 'linux')
const isMapped = (at: string) => readFileSync('/proc/self/maps', 'utf8').includes(`${at}/`)

onLinux.each(['lsm', 'bitcask'] as const)(
  'a terminated worker leaves its data, no lock and no mapping: %s',
  async (store) => {
    const at = newPath()
    await (await startWriter(at, { store })).terminate()
    expect(isMapped(at)).toBe(false)
    await using db = await open(at, { store })
    expect(await db.has('key:5000')).toBe(true)
  },
)

onLinux("with mmap 'on' a worker maps its files until it closes the database", async () => {
  const at = newPath()
  const worker = await startWriter(at, { mmap: 'on' })
  expect(isMapped(at)).toBe(true)
  worker.postMessage('close')
  await once(worker, 'exit')
  expect(isMapped(at)).toBe(false)
})
