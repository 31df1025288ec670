import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { builtRelease, whyNotBuildable } from '../support/released-program.js'
import { pollOptions } from './machines.js'
import { present, threeNodes } from './three-nodes.js'

const whyNot = whyNotBuildable('78dd70a2')

test.skipIf(whyNot !== undefined)(
  whyNot ?? 'a cluster of 0.4.0 with a fence in the future heals after the upgrade, and doctor names the fence',
  { timeout: 900_000 },
  async () => {
    const { nodes, caskade, createBucket, complete, write, values } = await threeNodes(await builtRelease('78dd70a2'))
    const [first, second, third] = nodes
    first.clockOffsetMs = 3_600_000
    await first.start()
    await createBucket('lww')
    // Repair rounds must move the repaired times into the future, which no API shows.
    await delay(4000)
    await first.stop()
    first.clockOffsetMs = 0
    rmSync(join(first.directory, 'CLOCK'), { force: true })
    for (const node of nodes) await node.start()
    await complete()
    await write('tea', 'eventual', second)
    await vi.waitFor(async () => expect(await values('one', third)).toEqual(new Set(['tea'])), pollOptions)
    expect(await values('one'), 'the first node of 0.4.0 ignores the writes').toContain(undefined)
    for (const node of [third, first, second]) {
      await node.stop()
      node.installed = present
      await node.start()
      await complete()
    }
    await vi.waitFor(async () => expect(await values('one')).toEqual(new Set(['tea'])), pollOptions)
    expect(await caskade('doctor')).toMatch(
      /The minimum timestamp for multi-master writes \(the write fence\) is 5\d min in the future/,
    )
    await caskade('upgrade finish')
    await third.stop('SIGKILL')
    await write('milk', 'quorum', second)
    expect(await values('quorum')).toEqual(new Set(['milk']))
    expect(nodes.map(({ output }) => output).join()).not.toContain('deleted-values-removed')
  },
)
