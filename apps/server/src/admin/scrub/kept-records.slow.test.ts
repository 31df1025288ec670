import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Node } from '../../node.js'
import { caskade } from '../../testing/caskade-process.js'
import { fixedNodes, pollOptions, untilHealthy } from '../../testing/fixed-nodes.js'
import { redisClient } from '../../testing/redis-client.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'

const keys = Array.from({ length: 200 }, (_, i) => `key:${i}`)
const valuesAt = async (node: Node) => (await redisClient(node)).all(...keys.map((key) => `GET ${key}`))

/**
 * Flips bits in the middle of a node's replicated log (journal). It covers more bytes than the padding between two
 * checksummed writes, so that it always hits one of them.
 */
function damageJournal(dataDir: string): void {
  const directory = join(dataDir, 'cluster/journal')
  const [path] = readdirSync(directory)
    .filter((name) => name.endsWith('.log'))
    .map((name) => join(directory, name))
  const bytes = readFileSync(path!)
  const middle = (4096 + bytes.findLastIndex((byte) => byte !== 0)) >> 1
  for (let at = middle; at < middle + 8; at++) bytes[at]! ^= 1
  writeFileSync(path!, bytes)
}

// This test covers only strong partitions, because only they have a replicated log (journal). A multi-master repair
// never erases readable records.
test('two encrypted nodes with corrupt journals save the writes that the third lacks, and an operator loads them', async () => {
  const work = await temporaryDirectory()
  const key = randomBytes(32).toString('hex')
  writeFileSync(join(work, 'key'), key, { mode: 0o600 })
  const encryption = { keys: [key] }
  const nodes = await fixedNodes({ partitions: 4, encryption })
  const start = (i: number) => nodes.start(i, { join: i === 0 ? [] : [nodes.peer(0)] })
  const status = async () => (await caskade(['status', '--url', nodes.url(1)])).out.replaceAll(/\s+/g, ' ')
  const first = await start(0)
  const [second, third] = await Promise.all([start(1), start(2)])
  await untilHealthy(first, [1, 2, 3])
  await third.close()
  const client = await redisClient(first)
  for (const each of keys) expect(await client.last(`SET ${each} value-of-${each}`)).toBe('+OK')
  expect(await client.last('HSET hash field value')).toBe(':1')
  const written = await valuesAt(first)
  await Promise.all([first.halt(), second.halt()])
  for (const i of [0, 1]) damageJournal(nodes.dataDir(i))
  const [blocked, lost] = [0, 1].map((i) => join(nodes.dataDir(i), 'lost')) as [string, string]
  writeFileSync(blocked, 'not a directory')
  mkdirSync(join(lost, 'records-interrupted'), { recursive: true })
  writeFileSync(join(lost, 'records-interrupted/UNFINISHED'), '')

  const starting = Promise.all([0, 1, 2].map(start))
  await expect
    .poll(status, pollOptions)
    .toContain('it cannot save its records, which it must do before they are replaced')
  rmSync(blocked)
  const [node] = await starting
  await untilHealthy(node!, [1, 2, 3])
  expect(await valuesAt(node!)).not.toEqual(written)
  const names = readdirSync(lost)
  expect(names).toEqual([expect.stringMatching(/^records-\d{8}T\d{9}Z$/)])
  const kept = join(lost, names[0]!)
  expect(await status()).toContain(`has saved records that the cluster may lack in ${kept}`)
  for (const name of readdirSync(kept)) expect(readFileSync(join(kept, name)).includes('value-of-')).toBe(false)

  const dataDir = join(work, 'restored')
  const restored = await caskade(['restore', kept, '--data-dir', dataDir, '--encryption-key-file', join(work, 'key')])
  expect(restored).toMatchObject({ code: 0 })
  const standalone = await testNode({ dataDir, encryption })
  const exported = await caskade(['export', '--url', standalone.url])
  expect(await caskade(['import', '-', '--url', nodes.url(0)], { input: exported.out })).toMatchObject({ code: 0 })
  expect(await valuesAt(node!)).toEqual(written)
  expect(await nodes.run(node!, 'HGET hash field')).toBe('value')
  rmSync(lost, { recursive: true })
  expect(await status()).not.toContain(kept)
})
