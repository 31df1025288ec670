import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { restore } from '@caskade/backup'
import { connect } from '@caskade/client'
import { type Node, startNode } from '@caskade/server'
import { createTestCluster } from '@caskade/server/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Runner, scratch } from '../backup/runner.js'
import {
  type BucketsPast,
  changesSince,
  counters,
  type ReadRecord,
  readRecords,
  unpublishedKeys,
  untilPublished,
} from './fixture-buckets.js'
import { ask, type Ports } from './fixture-content.js'
import { repliesTo } from './fixture-features.js'
import { configsOf, type Fixture, fixtures, hasProtocol11Features, unpack } from './fixture-nodes.js'

// What released programs have stored for nested buckets, conditional writes and published changes goes on working.

const pollOptions = { timeout: 60_000, interval: 100 }
const unpublished = Object.values(unpublishedKeys).flat()

async function unpacked(fixture: Fixture) {
  const directory = scratch()('')
  unpack(fixture, directory)
  const past: BucketsPast = JSON.parse(readFileSync(join(directory, 'past.json'), 'utf8'))
  const configs = await configsOf(fixture, directory)
  const nodes: Node[] = []
  const stop = async () => void (await Promise.all(nodes.splice(0).map((node) => node.close())))
  onTestFinished(stop)
  /** Starts nodes until `count` run, and returns the ports of the last one. */
  const start = async (count = 3): Promise<Ports> => {
    nodes.push(...(await Promise.all(configs.slice(nodes.length, count).map((config) => startNode(config)))))
    return { resp: nodes.at(-1)!.resp.port, http: nodes.at(-1)!.http.port }
  }
  return { directory, past, start, stop }
}

const bucketsOf = async (ports: Ports) => ((await ask(ports, 'GET', 'buckets'))[1] as { buckets: object[] }).buckets

/** Waits until the unfinished bucket changes have ended, and `pair:` has these quorums. */
const untilSettled = (ports: Ports, pair: object) =>
  vi.waitFor(async () => {
    const buckets = [
      { prefix: '', kind: 'multi-master', n: 3, r: 2, w: 2, rule: 'lww' },
      { prefix: 'draft:', kind: 'strong' },
      { prefix: 'likes:', n: 3, r: 1, w: 1 },
      { prefix: 'pair:', ...pair },
      { prefix: 'queue:', kind: 'strong' },
      { prefix: 'queue:cart:', rule: 'siblings' },
    ]
    expect(await bucketsOf(ports)).toMatchObject(buckets.map((bucket) => ({ ...bucket, state: 'active' })))
  }, pollOptions)

/** A restore gives the records new versions, timestamps and contexts. */
const restorablePartOf = (records: ReadRecord[]): unknown =>
  JSON.parse(JSON.stringify(records, ['key', 'value', 'items', 'expiresAt', 'siblings']))

async function restored(target: string, key: string | undefined): Promise<Ports> {
  const cluster = await createTestCluster({ config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  const client = await connect(`caskade://127.0.0.1:${cluster.port}`)
  await restore(target, client, { key }).finally(() => client.close())
  return { resp: cluster.port, http: cluster.node(1).server.http.port }
}

describe.each(fixtures.filter(({ hasNestedBuckets }) => hasNestedBuckets))('$name', (fixture) => {
  test('its records, conditional writes and change stream go on, before and after the upgrade is finished', async () => {
    const { past, start, stop } = await unpacked(fixture)
    let ports = await start()
    await untilSettled(ports, { n: 3, r: 2, w: 2 })
    expect(await readRecords(ports)).toMatchObject(past.records)

    if (hasProtocol11Features(fixture)) {
      const query = async () => (await repliesTo(ports.resp, ['CASKADE.QUERY by-size GT 4']))[0]!.match(/doc:\d/g)
      await expect.poll(query, pollOptions).toEqual(['doc:5', 'doc:6', 'doc:7'])
    }

    const changes = await changesSince(ports, past.firstCursor)
    const stored = past.changes.map(({ cursor: _, ...change }) => change)
    expect(stored.map(({ type }) => type)).toContain('reset')
    expect(changes.splice(0, stored.length)).toMatchObject(stored)
    // The first node publishes its marks, one of which stands for a reset.
    expect(changes.map(({ type }) => type)).toContain('reset')
    for (const key of unpublished) expect(changes).toContainEqual(expect.objectContaining({ key, value: key }))

    for (const count of [3, 4]) {
      const commands = [...counters.map((key) => `INCR ${key}`), 'SET owner Bob NX']
      expect(await repliesTo(ports.resp, commands)).toEqual([...counters.map(() => `:${count}\r\n`), '$-1\r\n'])
      const later = await changesSince(ports, past.changes.at(-1)!.cursor)
      for (const key of counters) expect(later.findLast((change) => change.key === key)?.value).toBe(`${count}`)
      if (count === 4) break
      expect(await ask(ports, 'POST', 'cluster/upgrade/finish')).toMatchObject([200, { done: true }])
      await stop()
      ports = await start()
    }
    const isUnchanged = ([key]: ReadRecord) => !counters.includes(key)
    expect((await readRecords(ports)).filter(isUnchanged)).toMatchObject(past.records.filter(isUnchanged))
  })

  test('its unfinished change of N is taken back while a node is down', async () => {
    const { past, start } = await unpacked(fixture)
    const ports = await start(2)
    const before = { n: 2, r: 2, w: 2 }
    expect(await bucketsOf(ports)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ prefix: 'draft:', state: 'creating' }),
        expect.objectContaining({ prefix: 'pair:', state: 'changing', n: 3, before }),
      ]),
    )
    expect(await ask(ports, 'PUT', 'buckets/pair:', before)).toMatchObject([200, { ...before, state: 'active' }])
    await untilSettled(await start(), before)
    expect(await readRecords(ports)).toMatchObject(past.records)
  })

  if (fixture.end === 'killed') return

  test('its targets of format 3 are restored, and a runner continues one', async () => {
    const { directory, past, start } = await unpacked(fixture)
    const [plain, encrypted] = [join(directory, 'target-plain'), join(directory, 'target-encrypted')]
    expect(JSON.parse(readFileSync(join(plain, 'repository.json'), 'utf8'))).toMatchObject({ format: 3 })
    const records = restorablePartOf(past.records)
    expect(restorablePartOf(await readRecords(await restored(plain, undefined)))).toEqual(records)
    expect(restorablePartOf(await readRecords(await restored(encrypted, past.keys.restoreKey)))).toEqual(records)

    const ports = await start()
    await untilSettled(ports, { n: 3 })
    await untilPublished(ports)
    const client = await connect(`caskade://127.0.0.1:${ports.resp}`)
    onTestFinished(() => client.close())
    const runner = new Runner(client, encrypted, { key: past.keys.writeKey, partBytes: 1 << 20, baseEveryMs: 2 ** 42 })
    const nowMs = Date.now()
    const multiMasterMs = () => runner.events.findLast((event) => event.type === 'restorable')?.multiMasterAt?.getTime()
    await expect.poll(multiMasterMs, pollOptions).toBeGreaterThan(nowMs)
    await runner.stop()
    const copy = await restored(encrypted, past.keys.restoreKey)
    expect(restorablePartOf(await readRecords(copy))).toEqual(records)
    for (const key of unpublished) expect(await ask(copy, 'GET', `kv/${key}?r=3`)).toMatchObject([200, { value: key }])
  })
})
