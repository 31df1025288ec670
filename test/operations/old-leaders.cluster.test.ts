import { dirname, join } from 'node:path'
import { freePorts } from '@caskade/loadgen/testing'
import { caskadePath } from '@caskade/server/processes'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { builtRelease, whyNotBuildable } from '../support/released-program.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { expectProtocol7Refusals, repliesTo } from './leader-replies.js'
import { config, pollOptions } from './machines.js'
import { ReleaseNode } from './release-node.js'
import { UsedFeatures } from './used-features.js'

// The gates of protocol 7 are already open in the rolling upgrade that CI runs. Here they are closed.

const whyNot = whyNotBuildable('62fa0fa2')

describe.skipIf(whyNot !== undefined)(whyNot ?? 'a node of this program beside two nodes with protocol 6', () => {
  const nodes: ReleaseNode[] = []
  let directory: TemporaryDirectory

  beforeAll(async () => {
    const old = await builtRelease('62fa0fa2')
    directory = new TemporaryDirectory()
    const ports = await freePorts(9)
    // A cluster with users needs a secret.
    const clusterSecret = { secrets: ['a1'.repeat(32)], tls: 'required' as const }
    for (const [i, installed] of [old, old, join(dirname(caskadePath), '../..')].entries()) {
      const machine = `machine-${i + 1}`
      const own = { peer: ports[3 * i]!, resp: ports[3 * i + 1]!, http: ports[3 * i + 2]! }
      const seeds = i === 0 ? [] : [`127.0.0.1:${ports[0]}`]
      const settings = { ...config, machine, clusterSecret, join: seeds, requestTimeoutMs: 30_000 }
      nodes.push(new ReleaseNode(installed, join(directory.path, machine), own, settings))
      await nodes[i]!.start()
    }
    await vi.waitFor(async () => {
      for (const node of nodes) {
        const response = await fetch(`http://127.0.0.1:${node.ports.http}/api/v1/cluster`)
        const report = (await response.json()) as { nodes: { leads: number }[] }
        expect(report, node.output).toMatchObject({ withoutLeader: 0, withFewerCopies: 0, spareNodes: 1 })
        for (const { leads } of report.nodes) expect(leads).toBeGreaterThan(config.partitions / 3 - 1)
      }
    }, pollOptions)
  }, 900_000)

  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop('SIGKILL')))
    directory?.[Symbol.dispose]()
  })

  test('commands that old leaders do not know get a clear error', () => expectProtocol7Refusals(nodes[2]!))

  test('a blocking read times out at old and new leaders', async () => {
    const waiting = 'XREADGROUP GROUP g c BLOCK 20 STREAMS s:KEY >'
    expect(await repliesTo(nodes[2]!, 'XGROUP CREATE s:KEY g $ MKSTREAM', waiting)).toEqual(['*-1\r\n'])
  })

  test('a blocking pop finds the first element among the keys of old and new leaders', async () => {
    const replies = await repliesTo(nodes[2]!, 'RPUSH c:KEY job', 'RPUSH d:KEY late', 'BLPOP a:KEY b:KEY c:KEY d:KEY 5')
    expect(replies.length).toBeGreaterThan(0)
    for (const reply of replies) expect(reply).toMatch(/\r\njob\r\n$/)
  })

  test("old and new nodes read each other's collections and cursors", async () => {
    const features = new UsedFeatures(6)
    await features.switchOn(nodes[0]!.ports)
    // The second round resumes from the cursors of the first.
    for (let round = 0; round < 2; round++) await features.use(nodes.map(({ ports }) => ports))
  })
})
