import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as presentBackup from '@caskade/backup'
import * as presentClient from '@caskade/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { pollOptions } from '../operations/machines.js'
import { present, threeNodes } from '../operations/three-nodes.js'
import { builtRelease, releases, whyNotBuildable } from '../support/released-program.js'
import { restoreKey, scratch, writeKey } from './runner.js'
import { clusterOf, urlOf } from './served.js'

const latest = releases.at(-1)!.commit
const whyNot = whyNotBuildable(latest)

test.skipIf(whyNot !== undefined)(
  whyNot ?? 'runners and restores of the last release and of this one share a target, with the nodes of both',
  { timeout: 900_000 },
  async () => {
    const server = await builtRelease(latest)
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
    await writeAll('in the base')

    /** Lets a runner continue the target with one write, which both releases must restore. */
    async function backUp(program: typeof current, value: string, bases = 0) {
      const runner = await startRunner(program)
      await writeAll(value)
      await runner.reach('multiMasterAt')
      await runner.stop()
      expect([runner.count('gap'), runner.count('base') >= bases], value).toEqual([0, true])
      expect([await restoredBy(current), await restoredBy(released)]).toEqual([value, value])
    }

    await backUp(current, 'new runner, old nodes', 1)
    for (const node of nodes) {
      await node.stop()
      node.installed = present
      await node.start()
      await complete()
    }
    await backUp(released, 'old runner, new nodes')
    await vi.waitFor(async () => expect(await caskade('upgrade finish')).toContain('uses protocol'), pollOptions)
    await backUp({ ...released, connect: current.connect }, 'old runner, new client')
    await backUp({ ...current, connect: released.connect }, 'new runner, old client')

    for (const { verifyBackup } of [current, released])
      expect((await verifyBackup(target, { key: restoreKey })).problems).toEqual([])
    await released.pruneBackup(target, { key: restoreKey, keepMs: 0 })
    expect((await current.verifyBackup(target, { key: restoreKey })).problems).toEqual([])
    expect(await restoredBy(current)).toBe('new runner, old client')
  },
)
