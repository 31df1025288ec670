import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ServerProcess } from '@caskade/server/processes'
import { open } from 'caskade'
import { Redis } from 'ioredis'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// The table "Restricted hosts" of docs/reference/platforms.md.

test('under the permission model, a directory is refused unchanged, and memory and a server work', async () => {
  using directory = new TemporaryDirectory()
  using served = new TemporaryDirectory()
  await using node = await ServerProcess.start({ directory: served.path })
  await (await open(join(directory.path, 'old'))).close()
  const flags = [
    '--permission',
    '--allow-fs-read=*',
    '--allow-fs-write=*',
    '--allow-addons',
    '--allow-worker',
    '--allow-net',
  ]
  const program = `import { open } from 'caskade'
    const use = (db) => db.put('a', 1).then(() => db.close()).then(() => 'works')
    for (const place of process.argv.slice(1)) console.log(await open(place).then(use, (error) => error.message))`
  const targets = [
    ':memory:',
    `caskade://127.0.0.1:${node.respPort}`,
    join(directory.path, 'old'),
    join(directory.path, 'new'),
  ]
  const before = readdirSync(directory.path, { recursive: true })
  const args = [...flags, '--input-type=module', '-e', program, ...targets]
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
  const ofDirectory = expect.stringContaining('run without --permission')
  expect(stdout.trim().split('\n')).toEqual(['works', 'works', ofDirectory, ofDirectory])
  expect(readdirSync(directory.path, { recursive: true })).toEqual(before)
})

test.runIf(process.platform === 'linux').each([
  ['', /^42$/],
  ['--jitless', /without --jitless/],
])('under ulimit -v with NODE_OPTIONS=%s, a script runs or names the way out', async (NODE_OPTIONS, reply) => {
  using directory = new TemporaryDirectory()
  const wrapper = ['sh', '-c', 'ulimit -v 8000000; exec "$@"', 'sh']
  await using node = await ServerProcess.start({ directory: directory.path, wrapper, env: { NODE_OPTIONS } })
  const redis = new Redis(node.respPort, '127.0.0.1')
  using _connection = { [Symbol.dispose]: () => redis.disconnect() }
  expect(await redis.eval('return 42', 0).then(String, String)).toMatch(reply)
  expect(await redis.set('a', 1)).toBe('OK')
})

test.each([
  ['without limits', [], '', '1'],
  ['without WebAssembly', [], '--jitless', '0'],
  ...(process.platform === 'linux'
    ? [['under ulimit -v', ['sh', '-c', 'ulimit -v 16000000; exec "$@"', 'sh'], '', '0']]
    : []),
] as [string, string[], string, string][])('HTTP works %s', async (_, wrapper, NODE_OPTIONS, fromSocket) => {
  using directory = new TemporaryDirectory()
  await using node = await ServerProcess.start({ directory: directory.path, wrapper, env: { NODE_OPTIONS } })
  const url = `http://127.0.0.1:${node.httpPort}`
  const headers = { 'content-type': 'application/json' }
  expect((await fetch(`${url}/api/v1/kv/a`, { method: 'PUT', headers, body: '{"value":1}' })).status).toBe(200)
  expect(await (await fetch(`${url}/metrics`)).text()).toContain(`\ncaskade_http_direct_requests_total ${fromSocket}\n`)
})
