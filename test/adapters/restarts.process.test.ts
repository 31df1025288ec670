import { execFile } from 'node:child_process'
import { rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { destroyStore, openRecordLog, openStore, repairStore } from '@caskade/engine'
import { ServerProcess } from '@caskade/server/processes'
import { open } from 'caskade'
import { KeyvCaskade } from 'caskade/keyv'
import caskadeDriver from 'caskade/unstorage'
import Keyv from 'keyv'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// The library while its directory is still open elsewhere, or its server is not up yet.

const locked = { code: 'CASKADE_LOCKED' }
let path: string
let warnings: string[]

beforeEach(() => {
  const directory = new TemporaryDirectory()
  path = join(directory.path, 'data')
  warnings = []
  const listener = ({ message }: Error) => warnings.push(message)
  process.on('warning', listener)
  return () => {
    process.off('warning', listener)
    directory[Symbol.dispose]()
  }
})

type Open = (options?: { lockWaitMs: number; signal?: AbortSignal }) => Promise<{ close(): Promise<void> }>

describe.each<[string, Open]>([
  ['open', (options) => open(path, options)],
  ['openStore for Bitcask', (options) => openStore(path, { ...options, store: 'bitcask' })],
  ['openRecordLog', (options) => openRecordLog(path, options)],
])('%s', (_, openIt) => {
  test('waits for the lock until it is free, the time is over, or the signal aborts', async () => {
    const first = await openIt()
    const waiting = openIt({ lockWaitMs: Infinity })
    await expect(openIt()).rejects.toMatchObject(locked)
    await expect(openIt({ lockWaitMs: 60 })).rejects.toMatchObject(locked)
    await expect(openIt({ lockWaitMs: Infinity, signal: AbortSignal.abort('enough') })).rejects.toBe('enough')
    for (const lockWaitMs of [-1, Number.NaN, '5' as never])
      await expect(openIt({ lockWaitMs })).rejects.toThrow('lockWaitMs')
    await first.close()
    await (await waiting).close()
  })

  test('keeps others out after LOCK was removed', async () => {
    const first = await openIt()
    rmSync(join(path, 'LOCK'))
    await expect(openIt()).rejects.toMatchObject({ ...locked, pid: process.pid })
    await expect(destroyStore(path)).rejects.toMatchObject(locked)
    await first.close()
    await (await openIt()).close()
  })
})

test("a server's directory is neither opened nor repaired after LOCK was removed", async () => {
  await using _node = await ServerProcess.start({ directory: path })
  rmSync(join(path, 'LOCK'))
  symlinkSync(path, `${path}-link`)
  await expect(open(`${path}-link`)).rejects.toMatchObject(locked)
  await expect(repairStore(path)).rejects.toMatchObject(locked)
})

test.each([false, true])('a second open in one process names the way out (readOnly: %s)', async (readOnly) => {
  await (await open(path)).close()
  await using _first = await open(path, { readOnly })
  symlinkSync(path, `${path}-link`)
  for (const spelling of [path, `${path}/../data/`, `${path}-link`])
    await expect(open(spelling)).rejects.toThrow('globalThis.db ??= open(')
})

test.each([
  ['the promise of open', () => open(path)],
  ['the promise of an async function', async () => await open(path)],
])('Keyv stores that share %s warn once, and recover together', async (_, openIt) => {
  const old = await open(path)
  await new Keyv({ store: new KeyvCaskade(old), namespace: 'app:inner' }).set('a', 'kept')
  const database = openIt()
  const keyvOf = (namespace: string) => new Keyv({ store: new KeyvCaskade(database), namespace, throwOnErrors: true })
  const [outer, inner] = [keyvOf('app'), keyvOf('app:inner')]
  for (let i = 0; i < 3; i++) await expect(outer.set('a', 1)).rejects.toMatchObject(locked)
  await old.close()
  await Promise.all([outer.set('a', 1), outer.set('a', 2)])
  expect(await outer.get('a')).toBe(2)
  await outer.clear()
  await outer.disconnect()
  expect(await inner.get('a')).toBe('kept')
  await inner.disconnect()
  await (await open(path)).close()
  expect(warnings).toEqual([expect.stringMatching(/already open.*each one tries to open it again/)])
})

test('a store that is created after the failure works from its first call', async () => {
  const old = await open(path)
  const database = open(path)
  await expect(database).rejects.toMatchObject(locked)
  await old.close()
  const store = new KeyvCaskade(database)
  expect(await store.set('a', 1)).toBe(true)
  await store.disconnect()
})

test('both adapters recover when their server comes up', async () => {
  const first = await ServerProcess.start({ directory: path })
  const { respPort } = first
  await first[Symbol.asyncDispose]()
  const url = `caskade://127.0.0.1:${respPort}`
  const [store, driver] = [new KeyvCaskade(open(url)), caskadeDriver({ database: open(url) })]
  for (const call of [() => store.get('a'), () => driver.getItem('a')])
    await expect(call()).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  await using _node = await ServerProcess.start({ directory: path, respPort })
  await store.set('a', 'stored')
  expect(await driver.getItem('a')).toBe('stored')
  await Promise.all([store.disconnect(), driver.dispose()])
  expect(warnings).toHaveLength(2)
})

test('a failure that cannot pass gets a warning of its own', async () => {
  const old = await open(path)
  const store = new KeyvCaskade(open(path, { store: 'bitcask' }))
  await expect(store.get('a')).rejects.toMatchObject(locked)
  await old.close()
  for (const _ of [1, 2]) await expect(store.get('a')).rejects.toMatchObject({ code: 'CASKADE_WRONG_STORE' })
  await sleep(0)
  expect(warnings).toEqual([expect.stringContaining('already open'), expect.stringContaining('All calls will fail')])
})

test('Keyv recovers when its directory can be created', async () => {
  writeFileSync(path, '')
  const store = new KeyvCaskade(open(path))
  await expect(store.get('a')).rejects.toMatchObject({ code: 'CASKADE_IO' })
  rmSync(path)
  await vi.waitFor(() => store.set('a', 1), 30_000)
  await store.disconnect()
})

test('closing an adapter ends its wait and its retries, and leaves the directory free', async () => {
  const old = await open(path)
  const waiting = new KeyvCaskade(open(path, { lockWaitMs: Infinity }))
  const driver = caskadeDriver({ base: path, lockWaitMs: Infinity })
  const [idle, retrying] = [new KeyvCaskade(open(path)), new KeyvCaskade(open(path))]
  const calls = Promise.allSettled([waiting.get('a'), driver.getItem('a')])
  await Promise.all([waiting.disconnect(), driver.dispose(), idle.disconnect()])
  for (const outcome of await calls) expect(outcome).toMatchObject({ reason: { code: 'CASKADE_CLOSED' } })
  await old.close()
  await expect(idle.get('a')).rejects.toMatchObject(locked)
  await Promise.all([retrying.set('a', 'last'), retrying.disconnect()])
  await Promise.all([driver.setItem('b', 'last'), driver.dispose()])
  await using db = await open(path)
  expect(await db.getMany(['a', 'b'])).toEqual(['last', 'last'])
})

test('a program whose cache stays locked warns once, and ends by itself', async () => {
  await using _old = await open(path)
  const program = `import { open } from 'caskade'
    import { KeyvCaskade } from 'caskade/keyv'
    const store = new KeyvCaskade(open(process.argv[1]))
    await new Promise((resolve) => setTimeout(resolve, 1))
    for (const key of 'ab') await store.get(key).catch(({ code }) => console.log(code))`
  const args = ['--input-type=module', '-e', program, path]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
  expect(stdout).toBe('CASKADE_LOCKED\n'.repeat(2))
  expect(stderr.match(/CASKADE_OPEN_FAILED/g)).toHaveLength(1)
})
