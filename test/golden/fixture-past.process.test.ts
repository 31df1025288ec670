import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { listBackup, restore, verifyBackup } from '@caskade/backup'
import { connect } from '@caskade/client'
import { openStore, wallMsOf } from '@caskade/engine'
import { startNode } from '@caskade/server'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Runner, scratch } from '../backup/runner.js'
import { changesUpTo, type StreamedChange } from '../support/change-stream.js'
import { recordsOfServer, recordsOfStore, type StoredRecords } from '../support/stored-records.js'
import { type FixturePast, readCollectionsAndIndexes } from './fixture-features.js'
import { configsOf, type Fixture, fixtures, hasHistory, releasedProtocolOf, unpack } from './fixture-nodes.js'

// The cursors and backup targets of released programs go on working.

const call = { timeoutMs: 60_000 }
const pollOptions = { timeout: 60_000, interval: 100 }

function unpacked(fixture: Fixture) {
  const directory = scratch()('')
  unpack(fixture, directory)
  const past: FixturePast = JSON.parse(readFileSync(join(directory, 'past.json'), 'utf8'))
  const targets = [
    { path: join(directory, 'target-plain'), key: undefined, writing: { key: undefined, encryption: false } },
    { path: join(directory, 'target-encrypted'), key: past.keys.restoreKey, writing: { key: past.keys.writeKey } },
  ]
  return { directory, past, targets }
}

async function started(fixture: Fixture, directory: string) {
  const nodes = await Promise.all((await configsOf(fixture, directory)).map((config) => startNode(config)))
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.close()))))
  const { http, resp } = nodes[0]!
  const client = await connect(`caskade://127.0.0.1:${resp.port}`)
  onTestFinished(() => client.close())
  const finish = () => fetch(`http://127.0.0.1:${http.port}/api/v1/cluster/upgrade/finish`, { method: 'POST' })
  return {
    httpPort: http.port,
    client,
    put: async (key: string) => (await client.write([{ type: 'put', key, value: 'new' }], call))!,
    finishUpgrade: () => expect.poll(async () => (await finish()).status, pollOptions).toBe(200),
  }
}

async function restored(target: string, key: string | undefined, at?: Date): Promise<StoredRecords> {
  const directory = scratch()('restored')
  await restore(target, directory, { key, at, buckets: false })
  await using store = await openStore(directory, { readOnly: true })
  return recordsOfStore(store)
}

/** A server gives restored records new ones. */
const withoutVersions = (replies: string) => replies.replace(/\*4\\r\\n:\d+/g, '')
const withoutCursors = (changes: StreamedChange[]) => changes.map(({ cursor: _, ...change }) => change)

describe.each(fixtures.filter(hasHistory))('$name', (fixture) => {
  // On another machine, a store that was killed cannot tell that from a power cut.
  const isUnbroken = fixture.end === 'stopped'

  test('its cursors go on, before and after the upgrade is finished', async () => {
    const { directory, past } = unpacked(fixture)
    const { httpPort, put, finishUpgrade } = await started(fixture, directory)
    const { changes, firstCursor, lastCursor } = past
    const indexes = [0, changes.findIndex(({ last }) => !last), changes.length >> 1, changes.length - 1]
    const cursors = [
      [firstCursor, 0] as const,
      ...indexes.map((index) => [changes[index]!.cursor, index + 1] as const),
      [lastCursor, changes.length] as const,
    ]
    for (const key of ['before', 'after']) {
      await put(key)
      for (const [cursor, next] of cursors) {
        const read = await changesUpTo(httpPort, cursor, key, { multiMaster: false })
        expect(read.splice(0, changes.length - next)).toMatchObject(withoutCursors(changes.slice(next)))
        const later = read.map((change) => change.key ?? change.type).filter((each) => isUnbroken || each !== 'reset')
        expect(later[0]).toMatch(/^account:/)
        expect(later.filter((each) => !each.startsWith('account:'))).toEqual([...new Set(['before', key])])
      }
      await finishUpgrade()
    }
  })

  test('a runner continues its targets, whose old moments stay', async () => {
    const { directory, past, targets } = unpacked(fixture)
    const { client, put, finishUpgrade } = await started(fixture, directory)
    // The first target goes on before the upgrade is finished, and the second one after that.
    for (const { path, key, writing } of targets) {
      const before = await listBackup(path)
      const runner = new Runner(client, path, { ...writing, baseEveryMs: 2 ** 42 })
      await runner.reach(wallMsOf(await put('before')))
      await finishUpgrade()
      await runner.reach(wallMsOf(await put('after')))
      await runner.stop()
      // The migration resets buckets whose changes the history lacks, and the runner may already have their new base.
      const hasReset = fixture.nodes > 1 && releasedProtocolOf(fixture) < 10
      const bases = (await listBackup(path)).bases.slice(0, hasReset ? before.bases.length : undefined)
      if (isUnbroken) expect([runner.count('gap'), bases]).toEqual([0, before.bases])
      expect(await restored(path, key)).toEqual(await recordsOfServer(client))
      expect(await restored(path, key, before.spans[0]!.to)).toEqual(new Map(past.records))
    }
  })

  if (!isUnbroken) return

  test('its targets are restored whole, to a directory and to a server, and pass a proof', async () => {
    const { directory, past, targets } = unpacked(fixture)
    const answers = withoutVersions(readFileSync(join(directory, 'answers.ndjson'), 'utf8')).split('\n')
    for (const { path, key } of targets) {
      expect(await restored(path, key)).toEqual(new Map(past.records))
      await using cluster = await createTestCluster({ config: { requestTimeoutMs: 60_000 } })
      await using db = await open(`caskade://127.0.0.1:${cluster.port}`, call)
      await restore(path, db, { key })
      for (const answer of await readCollectionsAndIndexes(fixture, cluster.port))
        expect(answers).toContain(withoutVersions(JSON.stringify(answer)))
      if (fixture.nodes > 1) expect(await db.get('cart:expiring')).toEqual({ items: 2 })
      const startNode = async () => {
        const node = await createTestCluster({ nodes: 1, partitions: 8 })
        const database = await open(`caskade://127.0.0.1:${node.port}`, call)
        return { database, close: () => database.close().finally(() => node.close()) }
      }
      expect(await verifyBackup(path, { key, restore: true, startNode })).toMatchObject({ problems: [] })
      expect((await listBackup(path)).provenAt).toBeDefined()
    }
  })
})
