import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as presentBackup from '@caskade/backup'
import * as presentClient from '@caskade/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { pollOptions } from '../operations/machines.js'
import { present, threeNodes } from '../operations/three-nodes.js'
import { builtRelease, whyNotBuildable } from '../support/released-program.js'
import { restoreKey, scratch, writeKey } from './runner.js'
import { clusterOf, urlOf } from './served.js'

const whyNot = whyNotBuildable('78dd70a2')

test.skipIf(whyNot !== undefined)(
  whyNot ?? 'runners and restores of 0.4.0 share a target with new ones, before and after the upgrade is finished',
  { timeout: 900_000 },
  async () => {
    const server = await builtRelease('78dd70a2')
    const load = (name: string) => import(pathToFileURL(join(server, '../../packages', name, 'dist/index.js')).href)
    const current = { ...presentBackup, connect: presentClient.connect }
    const released: typeof current = { ...(await load('backup')), ...(await load('client')) }
    const { nodes, caskade, createBucket, complete, write } = await threeNodes(server)
    const target = scratch()('target')

    async function startRunner({ backup, connect }: typeof current) {
      const db = await connect(`caskade://127.0.0.1:${nodes[0].ports.resp}`)
      const events: presentBackup.BackupEvent[] = []
      const controller = new AbortController()
      const options = { key: writeKey, pieceEveryMs: 100, jobs: 1, signal: controller.signal }
      const running = backup(db, target, { ...options, onEvent: (event) => void events.push(event) })
      const stop = () => {
        controller.abort()
        return running.finally(() => db.close())
      }
      onTestFinished(stop)
      async function reach(field: 'at' | 'multiMasterAt') {
        const nowMs = Date.now()
        const reached = () => Number(events.findLast((event) => event.type === 'restorable')?.[field])
        await expect.poll(reached, pollOptions).toBeGreaterThan(nowMs)
      }
      await reach('at')
      return { stop, reach, count: (type: string) => events.filter((event) => event.type === type).length }
    }

    /** Returns the restored value of a key, and checks that the stated time does not promise the write of a later one. */
    async function restoredBy({ restore, connect }: typeof current): Promise<unknown> {
      const { cluster, db } = await clusterOf(1)
      await using client = await connect(urlOf(cluster))
      const { multiMasterAt } = await restore(target, client, { key: restoreKey, jobs: 1 })
      const value = await db.get('cart:1')
      const next = written[written.findIndex((each) => each.value === value) + 1]
      expect(+multiMasterAt!).toBeLessThan(next?.endedMs ?? Date.now())
      return value
    }

    const written: { value: string; endedMs: number }[] = []
    async function writeAll(value: string) {
      await write(value, 'all')
      written.push({ value, endedMs: Date.now() })
    }

    for (const node of nodes) await node.start()
    await complete()
    await createBucket('lww')
    await writeAll('first base')
    await (await startRunner(released)).stop()

    // A new runner continues the target, and writes nothing new until the upgrade is finished.
    let runner = await startRunner(current)
    for (const node of nodes) {
      await node.stop()
      node.installed = present
      await node.start()
      await complete()
    }
    await writeAll('before the finish')
    await runner.reach('at')
    expect(readdirSync(target)).not.toContain('multi-master')
    expect(await restoredBy(current)).toBe('first base')

    await vi.waitFor(async () => expect(await caskade('upgrade finish')).toContain('uses protocol'), pollOptions)
    // Each node publishes a reset, and a base follows the last one.
    await expect.poll(() => caskade('history status'), pollOptions).toMatch('all changes are published')
    await runner.reach('multiMasterAt')
    await writeAll('in a piece')
    await runner.reach('multiMasterAt')
    await runner.stop()
    expect([runner.count('multi-master-gap') > 0, runner.count('gap')]).toEqual([true, 0])
    expect([await restoredBy(current), await restoredBy(released)]).toEqual(['in a piece', 'before the finish'])

    // Neither the old runner nor a new one with the old client gets the changes.
    for (const program of [released, { ...current, connect: released.connect }]) {
      runner = await startRunner(program)
      await writeAll(`missed ${written.length}`)
      await runner.reach('at')
      await runner.stop()
      expect(['base', 'gap', 'failure'].map(runner.count)).toEqual([0, 0, 0])
      expect(await restoredBy(current)).toBe('in a piece')
    }

    runner = await startRunner(current)
    await runner.reach('multiMasterAt')
    await runner.stop()
    expect(['multi-master-gap', 'base'].map(runner.count)).toEqual([1, 1])
    for (const { verifyBackup } of [current, released])
      expect((await verifyBackup(target, { key: restoreKey })).problems).toEqual([])
    await released.pruneBackup(target, { key: restoreKey, keepMs: 0 })
    expect((await current.verifyBackup(target, { key: restoreKey })).problems).toEqual([])
    expect([await restoredBy(current), await restoredBy(released)]).toEqual(['missed 4', 'missed 4'])
  },
)
