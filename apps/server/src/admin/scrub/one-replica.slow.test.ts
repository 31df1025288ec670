import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'

const keys = Array.from({ length: 1000 }, (_, i) => `key:${i}`)
const textOf = (key: string): string => createHash('sha512').update(key).digest('base64')

/** Flips a bit in the value of a key from the middle of `keys`, in a file with the given extension. */
function flipValue(directory: string, ending: string): void {
  for (const name of readdirSync(directory).filter((each) => each.endsWith(ending))) {
    const bytes = readFileSync(join(directory, name))
    const offsets = keys.slice(500).map((key) => bytes.lastIndexOf(textOf(key)))
    const at = offsets.find((offset) => offset > 0)
    if (at === undefined) continue
    bytes[at]! ^= 1
    writeFileSync(join(directory, name), bytes)
    return
  }
  expect.unreachable(`no ${ending} file in ${directory} has such a value`)
}

// This test covers only strong partitions. Multi-master buckets have no replicated log, and `caskade repair` does not
// apply to their store. damage.slow.test.ts tests them with N=1.
test('with one replica, a kill loses nothing, and a corrupt journal and table cost only the keys of one block', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, replicas: 1 })
  const client = await redisClient(cluster.node(1).server)
  const run = (...args: string[]) => caskade([...args, '--url', cluster.node(1).url])
  const wrongReplies = async () =>
    (await client.all(...keys.map((key) => `GET ${key}`))).filter((reply, i) => reply !== textOf(keys[i]!))
  const { directory } = cluster.node(2).server.store
  expect(new Set(await client.all(...keys.map((key) => `SET ${key} ${textOf(key)}`)))).toEqual(new Set(['+OK']))
  await cluster.kill(2)
  await cluster.restart(2)
  await cluster.ready()
  expect(await wrongReplies()).toEqual([])

  // If a flush came before the kill, the replay has written its keys again, and an older table would survive the damage.
  expect(await run('compact', '--only-node', '2')).toMatchObject({ code: 0 })
  await cluster.stop(2)
  flipValue(directory, '.sst')
  flipValue(join(directory, 'cluster/journal'), '.log')
  await cluster.restart(2)
  await cluster.ready()
  expect(await run('check', '--cluster')).toMatchObject({
    code: 4,
    out: expect.stringContaining('Still damaged: node 2'),
  })
  const failed = await wrongReplies()
  expect(failed.length).toBeGreaterThan(0)
  expect(failed.length).toBeLessThan(100)
  for (const reply of failed) expect(reply).toContain('CASKADE_CORRUPTION')
  const { out } = await run('status')
  expect(out).toContain('Node 2 has damage that it cannot repair automatically')
  expect(out).not.toMatch(/refuses writes|from the others/)

  await cluster.stop(2)
  expect(await caskade(['repair', directory])).toMatchObject({ code: 0 })
  await cluster.restart(2)
  await cluster.ready()
  expect(await wrongReplies()).toHaveLength(failed.length)
  expect((await run('status')).out).toContain('writes may have been lost')
  expect(await run('node', 'remove', '2', '--wait')).toMatchObject({ code: 0 })
  expect(await wrongReplies()).toHaveLength(failed.length)
})
