import { startNode } from '@caskade/server'
import { open } from 'caskade'
import { expect, onTestFinished, test, vi } from 'vitest'
import { urlOf } from '../client/test-servers.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { configsOf, fixtures, unpack } from './fixture-nodes.js'

const pollOptions = { timeout: 120_000, interval: 50 }

test.each([
  ['strong', '03ca02af-cluster-stopped', 'by-tag', 'person:', 'tags'],
  ['multi-master', '03ca02af-cluster-buckets-stopped', 'by-size', 'doc:', 'size'],
])(
  'a %s index of 0.6.0 gains its missing entries after the upgrade, and answers meanwhile',
  async (_kind, name, index, prefix, path) => {
    const fixture = fixtures.find((each) => each.name === name)!
    const directory = new TemporaryDirectory()
    unpack(fixture, directory.path)
    const nodes = await Promise.all((await configsOf(fixture, directory.path)).map((config) => startNode(config)))
    onTestFinished(() => Promise.all(nodes.map((node) => node.close())).then(() => directory[Symbol.dispose]()))
    await using db = await open(urlOf(nodes[1]!.resp), { timeoutMs: 60_000 })
    const found = async (name = index) => (await db.query(name, { eq: ['new'] }).toArray()).map(({ key }) => key).sort()
    const isOutdated = async () => (await db.indexes()).some((each) => each.isOutdated)
    const all = [`${prefix}object`, `${prefix}text`]
    await vi.waitFor(() => db.put(all[0]!, { [path]: 'new' }), pollOptions)
    await db.put(all[1]!, JSON.stringify({ [path]: 'new' }))
    // Until the upgrade is finished, a node of 0.6.0 may return, so a new index follows its rules too.
    await db.createIndex('late', { prefix, paths: [path] })
    expect([await found(), await found('late'), await isOutdated()]).toEqual([[all[0]], [all[0]], true])
    const names = (await db.indexes()).map((each) => each.name)

    const finish = () =>
      fetch(`http://127.0.0.1:${nodes[0]!.http.port}/api/v1/cluster/upgrade/finish`, { method: 'POST' })
    await expect.poll(async () => (await finish()).status, pollOptions).toBe(200)
    do {
      expect(await found()).toContain(all[0])
      expect(await db.indexes()).toMatchObject(names.map((name) => ({ name, isReady: true })))
    } while (await isOutdated())
    expect([await found(), await found('late')]).toEqual([all, all])
  },
  300_000,
)
