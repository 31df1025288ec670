import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { ciCases, rounds } from '@caskade/engine/testing'
import { loadgenMain } from '@caskade/loadgen'
import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import { caskadePath, ServerProcess } from '@caskade/server/processes'
import { expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const run = promisify(execFile)
const paint = { bold: String, dim: String, red: String, yellow: String }
const done = { code: 0, notes: [] }
const interrupted = 130

/** Runs the load generator with verification. Returns its exit code and its messages. */
async function loadgen(port: number, args: readonly string[], signal = new AbortController().signal) {
  const notes: string[] = []
  const output = { out: () => {}, note: (text: string) => notes.push(text), paint }
  const all = ['--target', `127.0.0.1:${port}`, '--verify', '--quiet', '--json', '-P', '16', ...args]
  return { code: await loadgenMain(all, output, signal), notes }
}

async function start(directory: string, store: string): Promise<ServerProcess> {
  const server = await ServerProcess.start({ directory, args: ['--store', store, '--memtable-bytes', '1MiB'] })
  onTestFinished(() => void server.signal('SIGKILL'))
  return server
}

async function backUp({ httpPort }: ServerProcess, name: string): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${httpPort}/api/v1/checkpoint`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name }),
  })
  expect(response.status).toBe(200)
}

const title = 'a backup under load has every write acknowledged before it, and the node goes on, store %s'
test.each(ciCases(['lsm', 'bitcask'], 0))(title, async (store) => {
  using directory = new TemporaryDirectory()
  const inside = (name: string) => join(directory.path, name)
  const server = await start(inside('data'), store)
  const records = (prefix: string, count: string) => {
    return ['--key-prefix', prefix, '-r', count, '--value-bytes', '200', '--state', inside(`${prefix}.state`)]
  }
  const before = records('before', '5K')
  const during = records('during', `${rounds(100, 20)}K`)
  expect(await loadgen(server.respPort, ['--phase', 'load', ...before])).toEqual(done)

  // Two writers run during the backups: the load generator, and a client that writes numbered keys in order.
  const enough = new AbortController()
  const loaded = loadgen(server.respPort, ['--phase', 'load', '--rate', '20K', ...during], enough.signal)
  const client = await RespClient.connect(server.respPort)
  let acknowledged = 0
  const counted = (async () => {
    for (; !enough.signal.aborted; acknowledged++)
      expect(await client.call('SET', `count:${acknowledged + 1}`, 'x')).toBe('+OK\r\n')
  })()
  const backups: { name: string; acknowledged: number }[] = []
  for (const name of ['one', 'two']) {
    for (const enoughWrites = acknowledged + 50; acknowledged < enoughWrites;) await sleep(10)
    backups.push({ name, acknowledged })
    await backUp(server, name)
  }
  enough.abort()
  expect([done.code, interrupted]).toContain((await loaded).code)
  await counted
  client.close()
  for (const state of [before, during])
    expect(await loadgen(server.respPort, ['--verify-only', ...state])).toEqual(done)
  expect(await server.signal('SIGTERM')).toBe(0)

  for (const { name, acknowledged } of backups) {
    await run(process.execPath, [
      caskadePath,
      'restore',
      join(inside('data-backups'), name),
      '--data-dir',
      inside(name),
    ])
    const restored = await start(inside(name), store)
    expect(await loadgen(restored.respPort, ['--verify-only', ...before])).toEqual(done)
    const reader = await RespClient.connect(restored.respPort)
    const counts = stringsIn(await reader.call('KEYS', 'count:*')).map((key) => Number(key!.slice('count:'.length)))
    reader.close()
    expect(counts.length).toBeGreaterThanOrEqual(acknowledged)
    // The numbered keys have no gap.
    expect(Math.max(...counts)).toBe(counts.length)
    expect(await restored.signal('SIGTERM')).toBe(0)
  }
})
