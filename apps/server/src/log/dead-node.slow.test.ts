import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createTestCluster } from '../test-cluster/index.js'
import { temporaryDirectory } from '../testing/test-node.js'
import type { LogLine } from './log-file.js'

test.each(['strong', 'multi-master'] as const)(
  'the other nodes of a %s cluster log the loss and re-replication of one of five in at most 30 lines',
  async (defaultBucket) => {
    const logs = await temporaryDirectory()
    await using cluster = await createTestCluster({
      nodes: 5,
      partitions: 64,
      defaultBucket,
      config: (node) => ({ logLevel: 'info', logFile: join(logs, `${node}`), recopyAfterSeconds: 5 }),
    })
    // A busy machine makes nodes suspect each other, so only the verdicts about the dead node count.
    const linesOf = (node: number): LogLine[] =>
      readFileSync(join(logs, `${node}`), 'utf8')
        .split('\n')
        .flatMap((line) => (line === '' ? [] : [JSON.parse(line)]))
        .filter(({ event, member }) => event !== 'verdict' || member === 5)
    const others = [1, 2, 3, 4].map((node) => ({ node, before: linesOf(node).length }))
    await cluster.kill(5)
    for (const { node, before } of others) {
      const lines = () => linesOf(node).slice(before)
      await expect
        .poll(() => lines().map(({ msg }) => msg), { timeout: 90_000 })
        .toEqual(
          expect.arrayContaining([
            expect.stringMatching(/^peer-not-reached: could not reach node 5: ./),
            'verdict: node 5 is dead',
            'recopy-copied: other nodes have taken over the partitions of node 5',
          ]),
        )
      expect(lines().length).toBeLessThanOrEqual(30)
      expect(lines().filter(({ event, msg }) => !msg?.startsWith(`${event}: `))).toEqual([])
      expect(lines()).toContainEqual(expect.objectContaining({ level: 'warn', event: 'verdict', member: 5 }))
    }
  },
)
