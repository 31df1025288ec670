import { hasRedoRecords } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import { startNode } from '@caskade/server'
import { expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { configsOf, fixtures, unpack } from './fixture-nodes.js'

const pollOptions = { timeout: 120_000, interval: 50 }

test('a cluster of 0.6.0 writes redo records only once its upgrade is finished', async () => {
  const fixture = fixtures.find((each) => each.name === '03ca02af-cluster-stopped')!
  const directory = new TemporaryDirectory()
  unpack(fixture, directory.path)
  const configs = await configsOf(fixture, directory.path)
  const nodes = await Promise.all(configs.map((config) => startNode({ ...config, requestTimeoutMs: 60_000 })))
  const client = await RespClient.connect(nodes[0]!.resp.port)
  onTestFinished(async () => {
    client.close()
    await Promise.all(nodes.map((node) => node.close()))
    directory[Symbol.dispose]()
  })
  const fields = Array.from({ length: 3000 }, (_, i) => [`field ${i}`, 'ten bytes.']).flat()
  await expect.poll(() => client.call('HSET', 'large', ...fields), pollOptions).toMatch(/^:/)
  async function writesRedo(): Promise<boolean> {
    for (let i = 0; i < 4; i++) expect(await client.call('HINCRBY', 'large', 'count', '1')).toMatch(/^:/)
    const heads = nodes.flatMap(({ store }) => store.getEntry(Buffer.from('large')) ?? [])
    return heads.some(({ tag, value }) => hasRedoRecords(tag, value))
  }
  expect(await writesRedo()).toBe(false)
  const finish = () =>
    fetch(`http://127.0.0.1:${nodes[0]!.http.port}/api/v1/cluster/upgrade/finish`, { method: 'POST' })
  await expect.poll(async () => (await finish()).status, pollOptions).toBe(200)
  await expect.poll(writesRedo, pollOptions).toBe(true)
}, 300_000)
