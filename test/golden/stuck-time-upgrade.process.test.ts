import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { restore } from '@caskade/backup'
import { connect } from '@caskade/client'
import { openStore } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import { startNode } from '@caskade/server'
import { expect, onTestFinished, test } from 'vitest'
import { Runner, scratch } from '../backup/runner.js'
import { changesUpTo } from '../support/change-stream.js'
import { recordsOfServer, recordsOfStore } from '../support/stored-records.js'
import { expiresAt as fixtureExpiresAt } from './fixture-content.js'
import { type FixturePast, readCollectionsAndIndexes } from './fixture-features.js'
import { configsOf, fixtures, unpack, writtenAtMs } from './fixture-nodes.js'

const pollOptions = { timeout: 120_000, interval: 50 }
const dayMs = 86_400_000

/** Starts the nodes of a fixture, with clocks that are a day behind those that it was written by. */
async function started(name: string) {
  const fixture = fixtures.find((each) => each.name === name)!
  const directory = scratch()('')
  unpack(fixture, directory)
  const errorMs = writtenAtMs - dayMs - Date.now()
  const clock = () => Date.now() + errorMs
  const configs = await configsOf(fixture, directory)
  const nodes = await Promise.all(configs.map((config) => startNode({ ...config, clock, requestTimeoutMs: 60_000 })))
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.close()))))
  const { resp, http } = nodes.at(-1)!
  async function call(...args: (string | number)[]): Promise<string> {
    const client = await RespClient.connect(resp.port)
    return client.call(...args.map(String)).finally(() => client.close())
  }
  const untilOk = (...args: (string | number)[]) => expect.poll(() => call(...args), pollOptions).toMatch(/^[+:]/)
  const past: FixturePast = JSON.parse(readFileSync(join(directory, 'past.json'), 'utf8'))
  /** If a leader gives way meanwhile, some keys are postponed twice. */
  async function expectExpiry(key: string, expiresAt: number) {
    const lateMs = Number((await call('PEXPIRETIME', key)).slice(1)) - expiresAt
    expect(nodes.length === 1 ? [0] : [0, nodes[0]!.store.clock.offsetMs], key).toContain(lateMs)
  }
  async function expectResumed() {
    for (const key of ['hash:small', 'hash:large']) await expectExpiry(key, fixtureExpiresAt)
    await untilOk('SET', 'lock', 1, 'PX', 100)
    await expect.poll(() => call('EXISTS', 'lock'), pollOptions).toBe(':0\r\n')
    await untilOk('SET', 'streamed', 1)
    expect((await changesUpTo(http.port, past.lastCursor, 'streamed')).map(({ type }) => type)).not.toContain('reset')
  }
  return { fixture, directory, nodes, clock, past, call, untilOk, expectExpiry, expectResumed }
}

test('a cluster of 0.6.0 whose clocks were a day ahead goes on once its upgrade is finished', async () => {
  const { fixture, directory, nodes, clock, past, call, untilOk, expectExpiry, expectResumed } =
    await started('03ca02af-cluster-stopped')
  const api = `http://127.0.0.1:${nodes[0]!.http.port}/api/v1`
  const status = async () => (await fetch(`${api}/cluster`)).text()
  const port = nodes[0]!.resp.port
  const stuckMs = Math.max(...nodes.map(({ store }) => store.clock.now()))
  const expiresAt = stuckMs + 5000
  const keys = ['person:absolute', 'cart:absolute']
  for (const key of keys) await untilOk('SET', key, '{"address":{"town":"town-1"},"age":99}', 'PXAT', expiresAt)
  await untilOk('SET', 'cart:expired', 1, 'PXAT', clock() + dayMs / 2)
  await untilOk('SET', 'stuck', 1, 'PX', 1)
  expect([await call('EXISTS', 'stuck'), await call('EXISTS', 'cart:expired')]).toEqual([':1\r\n', ':0\r\n'])
  await expect.poll(status, pollOptions).toMatch('The time of nodes 1, 2 and 3 stands still')
  // The times of a stream's consumers are shown by the present offset.
  const answers = async () =>
    (await readCollectionsAndIndexes(fixture, port))
      .slice(0, -1)
      .filter((each) => !String(each).startsWith('PEXPIRETIME'))
      .map((each) => JSON.stringify(each).replace(/\*4\\r\\n:\d+/g, ''))
  const before = await answers()

  await expect
    .poll(async () => (await fetch(`${api}/cluster/upgrade/finish`, { method: 'POST' })).status, pollOptions)
    .toBe(200)
  const isResumed = () => nodes.every(({ store, refusal }) => store.clock.offsetMs > 0 && refusal === undefined)
  await expect.poll(isResumed, pollOptions).toBe(true)
  for (const key of keys) await expectExpiry(key, expiresAt)
  expect(await call('EXISTS', 'cart:expired')).toBe(':0\r\n')
  await expectResumed()
  await expect.poll(status, pollOptions).not.toMatch('stands still')
  await expect.poll(() => nodes.every(({ store }) => store.clock.now() > expiresAt), pollOptions).toBe(true)
  expect(await call('CASKADE.QUERY', 'by-town', 'EQ', '"town-1"', 'GT', 98)).toMatch('person:absolute')
  expect(await answers()).toEqual(before)

  await using client = await connect(`caskade://127.0.0.1:${port}`)
  const target = join(directory, 'target-encrypted')
  const runner = new Runner(client, target, { key: past.keys.writeKey, baseEveryMs: 2 ** 42 })
  const restored = async () => {
    const path = scratch()('restored')
    await restore(target, path, { key: past.keys.restoreKey, buckets: false })
    await using store = await openStore(path, { readOnly: true })
    return recordsOfStore(store)
  }
  // A restore goes by the machine's clock.
  const records = [...(await recordsOfServer(client))].filter(
    ([, each]) => !each.expiresAt || each.expiresAt > Date.now(),
  )
  await expect.poll(restored, { ...pollOptions, interval: 500 }).toEqual(new Map(records))
  await runner.stop()
  expect(runner.count('gap')).toBe(0)
}, 300_000)

test('an encrypted node of 0.6.0 whose clock was a day ahead goes on at once', async () => {
  const { expectResumed } = await started('03ca02af-lsm-encrypted-stopped')
  await expectResumed()
}, 300_000)
