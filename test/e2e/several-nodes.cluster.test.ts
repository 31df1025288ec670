import { existsSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { openStore } from '@caskade/engine'
import { caskadePath, Program } from '@caskade/server/processes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// Linux has all of 127.0.0.0/8. On an address of their own, the nodes can have a run of fixed ports.
const host = `127.19.${(process.pid >> 8) & 255}.${process.pid & 255}`
const onLinux = test.runIf(process.platform === 'linux')
const until = <T>(check: () => T | Promise<T>) => vi.waitFor(check, { timeout: 60_000, interval: 100 })
const ask = async (index: number, path: string, init?: RequestInit) =>
  JSON.parse(await (await fetch(`http://${host}:${6401 + 3 * index}/api/v1/${path}`, init)).text())

function start(directory: string, ...args: string[]) {
  const listeners = ['resp', 'http', 'peer'].flatMap((name, i) => [
    `--${name}-host`,
    host,
    `--${name}-port`,
    `${6400 + i}`,
  ])
  const command = [process.execPath, caskadePath, 'server', '--data-dir', directory, ...listeners, ...args]
  const program = new Program(command, { env: { CASKADE_TEST_PARTITIONS: '16' } })
  onTestFinished(() => program[Symbol.asyncDispose]())
  // The nodes share its standard error, so this waits for them too.
  const ended = program.ended.then((code) => ({ code, output: program.output }))
  const printed = (pattern: RegExp) => until(() => pattern.exec(program.output) ?? expect.unreachable(program.output))
  return { child: program.child, ended, printed }
}

onLinux('a directory of one node gets three, which survive kills and restarts', { timeout: 180_000 }, async () => {
  using directory = new TemporaryDirectory()
  const [data, log] = [join(directory.path, 'data'), join(directory.path, 'log')]
  const store = await openStore(data)
  store.putSync(Buffer.from('key'), Buffer.from('value'))
  expect((await start(data, '--nodes', '3').ended).code).toBe(5)
  expect(existsSync(join(data, 'nodes'))).toBe(false)
  await store.close()

  const first = start(data, '--nodes', '3', '--machine', 'm', '--log-file', log)
  const [, pid] = await first.printed(/^1 +\S+ +\S+ +(\d+) /m)
  const members = [1, 2, 3].map((node) => ({ node, machine: 'm', state: 'alive' }))
  await until(async () => expect(await ask(2, 'cluster')).toMatchObject({ nodes: members, spareNodes: 1 }))
  process.kill(Number(pid), 'SIGKILL')
  await first.printed(/Node 1 was killed.*\nNode 1 is ready again/)
  renameSync(log, `${log}.1`)
  first.child.kill('SIGHUP')
  await until(() => expect(existsSync(log)).toBe(true))
  first.child.kill('SIGTERM')
  expect((await first.ended).code).toBe(0)
  expect(readFileSync(log, 'utf8').match(/"event":"stopped"/g)).toHaveLength(3)

  const second = start(data)
  await second.printed(/Ctrl-C/)
  await until(async () => expect(await ask(2, 'kv/key')).toMatchObject({ key: 'key' }))
  await until(async () => expect((await ask(1, 'cluster')).nodes).toMatchObject(members))
  const { node: last } = await ask(2, 'cluster')
  const removal = { method: 'POST', headers: { 'content-type': 'application/json' }, body: `{"remove":[${last}]}` }
  await until(async () => expect(await ask(0, 'cluster/changes', removal)).not.toHaveProperty('error'))
  await second.printed(/was removed from the cluster/)
  expect(existsSync(join(data, 'nodes/3/REMOVED'))).toBe(true)
  second.child.kill('SIGKILL')
  expect((await second.ended).output.match(/"event":"stopped"/g)).toHaveLength(3)
})

onLinux('a signal ends nodes that wait for a cluster to join', async () => {
  using directory = new TemporaryDirectory()
  const { child, ended, printed } = start(directory.path, '--nodes', '2', '--join', `${host}:1`)
  await printed(/member-not-reached/)
  child.kill('SIGINT')
  expect((await ended).code).toBe(0)
})
