import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { newEncryptionKey } from '@caskade/engine'
import { expect, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'
import { temporaryDirectory } from '../../testing/test-node.js'

// Only replicas of strong partitions are replaced. The scrub of multi-master buckets is tested in damage.slow.test.ts.
test('the scrub names differing keys, keeps what it replaces, and changes nothing where it cannot decide', async () => {
  const secret = newEncryptionKey()
  await using cluster = await createTestCluster({
    nodes: 3,
    partitions: 1,
    config: () => ({ requestTimeoutMs: 60_000, encryption: { keys: [secret] } }),
  })
  const client = await redisClient(cluster.node(1).server)
  const storeOf = (node: number) => cluster.node(node).server.store
  const replicaValues = (key: string) => [1, 2, 3].map((node) => String(storeOf(node).getSync(Buffer.from(key))))
  // These two keys fall into different key ranges of the scrub's replica comparison.
  const [first, last] = ['a', 'z\x1b[2J']
  const setBoth = async () => {
    await client.all(`SET ${first} right EX 9000`, `SET ${last} right`)
    await expect.poll(() => [first, last].flatMap(replicaValues), { timeout: 30_000 }).toEqual(Array(6).fill('right'))
    // A replica that had the right value already may not have applied the write yet, which would undo the next change.
    const versions = () => new Set([1, 2, 3].map((node) => storeOf(node).getEntry(Buffer.from(last))!.version))
    await expect.poll(() => versions().size, { timeout: 30_000 }).toBe(1)
  }
  const change = (node: number, name: string, value: string) => {
    const { key, version, expiresAt, tag } = storeOf(node).getEntry(Buffer.from(name))!
    storeOf(node).putSync(key, Buffer.from(value), { version, expiresAt, tag })
  }
  const check = async () => {
    const { code, out } = await caskade(['check', '--cluster', '--url', cluster.node(1).url])
    expect(code).toBe(4)
    return out
  }
  const expectUnchanged = async (reason: string) => {
    const before = [first, last].map(replicaValues)
    const out = await check()
    expect(out).toContain(`Nothing was changed, because ${reason}`)
    expect(out).toMatch(/still differ.*\n$/)
    expect([first, last].map(replicaValues)).toEqual(before)
    await setBoth()
  }
  await client.all(...Array.from({ length: 2500 }, (_, i) => `SET key${i} value`))
  await setBoth()

  change(2, first, 'two')
  change(3, first, 'three')
  await expectUnchanged('no majority')

  change(2, first, 'two')
  change(1, last, 'one')
  await expectUnchanged('no majority')

  writeFileSync(join(storeOf(3).directory, 'lost'), 'no directory')
  change(3, first, 'three')
  await expectUnchanged('node 3 could not save')

  change(2, first, 'replaced first')
  change(2, last, 'replaced last')
  const out = await check()
  expect(out).toContain('differ in 2 keys: "a", "z\\x1b[2J".')
  expect(out).toContain('The damage has been repaired.')
  expect([first, last].flatMap(replicaValues)).toEqual(Array(6).fill('right'))
  const directory = /caskade dump (.*)" there/.exec(out)![1]!
  expect(readdirSync(directory).filter((name) => readFileSync(join(directory, name)).includes('replaced'))).toEqual([])
  const keyFile = join(await temporaryDirectory(), 'key')
  writeFileSync(keyFile, secret, { mode: 0o600 })
  const dumped = await caskade(['dump', directory, '--encryption-key-file', keyFile])
  expect(
    dumped.out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toMatchObject([
    { key: first, value: 'replaced first' },
    { key: { base64: btoa(last) }, value: 'replaced last' },
  ])
})
