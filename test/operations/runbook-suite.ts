import { spawnSync } from 'node:child_process'
import { closeSync, openSync, readdirSync, rmSync, statfsSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { RespClient } from '@caskade/loadgen/testing'
import { type BucketKind, strongKind } from '@caskade/server/bucket-kinds'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { canRunMachines, Machine } from './machine.js'
import { Machines, pollOptions } from './machines.js'
import { followRunbook, type Reading, type RunbookCluster, type } from './runbook-steps.js'
import { groups, Writer } from './writer.js'

let machines: Machines
const largeFile = 'old-export.ndjson'

/** What the commands after `ssh` do. */
const remoteCommands: Record<string, (machine: Machine) => unknown> = {
  // Another release is the subject of rolling-upgrade.cluster.test.ts.
  'npm install --global git+file:///path/to/caskade#NEW': () => {},
  'systemctl stop caskade': (machine) => machine.stop(),
  'systemctl start caskade': (machine) => machine.start().catch(String),
  'systemctl restart caskade': (machine) => machine.stop().then(() => machine.start()),
  'chronyc makestep': (machine) => void Object.assign(machine, { clockOffsetMs: 0 }),
  [`rm /var/lib/caskade/${largeFile}`]: (machine) => rmSync(join(machine.disk, largeFile)),
}

const cluster: RunbookCluster = {
  httpPortOf: (machine) => machines.at(machine).ports.http,
  remote: (machine, command) => remoteCommands[command]!(machines.at(machine)),
}
const follow = (name: string, reading?: Reading) => followRunbook(cluster, name, reading)

/** Adds to a runbook what `caskade status` says about multi-master buckets that have lost their quorums. */
const withFailing =
  (buckets: string, nodes: string, quorums: string) =>
  (text: string): string =>
    text.replace(
      'requests for their keys wait.',
      'conditional writes and requests for strong keys wait.\n' +
        `In ${buckets}, reads and writes fail in … partitions: ${nodes} dead, and the quorums are ${quorums}.`,
    )

/** A client writes through this node during the work and after it. */
async function losesNothing(name: string, through: number, work: (writer: Writer) => Promise<void>): Promise<void> {
  const writer = new Writer(machines.at(through), name)
  await writer.more(1)
  await work(writer)
  await machines.complete()
  await writer.more(1)
  expect(await writer.lost(machines.at(through))).toEqual([])
}

/** Follows the runbooks in clusters with this default bucket. */
export function testRunbooks(kind: BucketKind): void {
  const isStrong = kind === strongKind

  // The tests share one cluster, and run in this order.
  describe.skipIf(!canRunMachines)('runbooks (need root and loop devices)', () => {
    beforeAll(async () => {
      machines = await Machines.create(6)
      machines.at(1).config.defaultBucket = kind.name
      for (const spare of machines.all.slice(3)) spare.config.join = []
      for (const number of [1, 2, 3]) await machines.at(number).start()
      await machines.complete()
    })
    afterAll(() => machines.end())

    test('restart one node at a time: no write fails', () =>
      losesNothing('upgrade', 1, async (writer) => {
        await follow('rolling-upgrade', { section: 'Restart each node' })
        await machines.complete()
        expect(writer.errors).toEqual([])
      }))

    test('a node has damaged files', () =>
      losesNothing('damage', 1, async () => {
        const directory = join(machines.at(2).disk, isStrong ? 'data' : 'data/cluster/node')
        const [table] = readdirSync(directory).filter((name) => name.endsWith('.sst'))
        const file = openSync(join(directory, table!), 'r+')
        writeSync(file, 'damage', 100)
        closeSync(file)
        await follow('damaged-member')
      }))

    test('a disk is full', () =>
      losesNothing('full', 2, async (writer) => {
        const { disk, ports } = machines.at(2)
        const { blocks, bsize } = statfsSync(disk)
        // It fails when it has taken all space.
        spawnSync('fallocate', ['--length', `${blocks * bsize}`, join(disk, largeFile)])
        const client = await RespClient.connect(ports.resp)
        await vi.waitFor(async () => {
          await client.call('SET', 'large', Buffer.alloc(1 << 20))
          const { nodes, summary } = await machines
            .at(1)
            .get<{ nodes: { leads: number }[]; summary: string }>('cluster')
          // Only a refused strong write makes a leader step down.
          if (isStrong) expect(nodes[1]!.leads).toBe(0)
          else expect(String(summary)).toContain('refuses writes')
        }, pollOptions)
        client.close()
        await writer.more(50)
        await follow('full-disk')
      }))

    test('go on after a majority is lost', async () => {
      const writer = new Writer(machines.at(1), 'majority')
      await writer.more(50)
      const [before] = writer.acknowledged.slice(-1)
      await writer.more(200)
      machines.at(3).signal('SIGSTOP')
      await Machine.cutPower([machines.at(2)])
      const adapt = (text: string): string =>
        withFailing(
          'the default bucket',
          'nodes 2 and 3 are',
          'n=3 r=2 w=2',
        )(text).replace(
          'Nothing was changed.',
          'The default bucket may lose acknowledged writes in 1,024 of 1,024 partitions.\n' +
            'Multi-master buckets lose the writes that only these nodes had.\n$&',
        )
      await follow('lost-majority', isStrong ? {} : { adapt })
      expect(machines.at(1).output).toContain('nodes-given-up')
      // This one has only been paused.
      machines.at(3).signal('SIGCONT')
      await machines.at(3).ended
      expect(machines.at(3).output).toContain('the cluster has given up this node')
      expect((await writer.lost(machines.at(4))).filter(({ atMs }) => atMs <= before!.atMs)).toEqual([])
    })

    test('replace a dead machine', () =>
      losesNothing('dead', 1, async () => {
        await Machine.cutPower([machines.at(5)])
        await follow('dead-machine')
      }))

    test('a clock is wrong by an hour', () =>
      losesNothing('clock', 1, async () => {
        const machine = machines.at(4)
        await machine.stop()
        machine.clockOffsetMs = 3_600_000
        await machine.start()
        await vi.waitFor(() => expect(machine.output).toContain('clock-differs'), pollOptions)
        const metrics = await (await fetch(`http://127.0.0.1:${machine.ports.http}/metrics`)).text()
        expect(metrics).toMatch(/^caskade_cluster_clock_offset_seconds 3[56]\d\d/m)
        await follow('wrong-clock', { adapt: (text) => text.replace(/(?<=node |10\.0\.0\.)2/g, '4') })
        expect(machines.at(1).output).not.toContain('clock-differs')
      }))
  })

  describe.skipIf(!canRunMachines)('with one replica (needs root and loop devices)', () => {
    const statusHas = (text: string) =>
      vi.waitFor(async () => expect(await type(cluster, 'caskade status')).toContain(text), pollOptions)

    beforeAll(async () => {
      machines = await Machines.create(4)
      Object.assign(machines.at(1).config, { replicas: 1, defaultBucket: kind.name })
      machines.at(4).config.join = []
      for (const number of [1, 2, 3]) await machines.at(number).start()
      await type(cluster, 'caskade node add --wait')
      await type(cluster, 'caskade bucket put {15} --kind multi-master')
      expect(await type(cluster, 'caskade bucket list')).toContain('multi-master')
    })
    afterAll(() => machines.end())

    test('a crash, a restart and a drain lose nothing, and a lost disk only its own partitions', async () => {
      const writer = new Writer(machines.at(1), 'alone')
      await writer.more(50)
      await machines.at(2).stop('SIGKILL')
      await machines.at(2).start()
      expect(await type(cluster, 'caskade node drain 3 --wait')).toContain('Every partition has a leader and 1 copy.')
      await remoteCommands['systemctl restart caskade']!(machines.at(3))
      await type(cluster, 'caskade node add 3 --wait')
      await writer.more(50)
      expect(await writer.lost(machines.at(1))).toEqual([])

      const replicaOf = async (key: string) =>
        (await machines.at(1).get<{ leader: number }>(`explain/${encodeURIComponent(key)}`)).leader
      const replicas = await Promise.all(Array.from({ length: groups }, (_, group) => replicaOf(`{${group}}`)))
      await Machine.cutPower([machines.at(3)])
      await statusHas('because node 3 is dead')
      expect(await type(cluster, 'caskade node remove 3')).toContain('has the only copy of its partitions')
      const buckets = `${isStrong ? '' : 'the default bucket and '}the bucket "{15}"`
      await follow('lost-disk', { adapt: withFailing(buckets, 'node 3 is', 'n=1 r=1 w=1') })
      expect(await writer.lost(machines.at(4))).toEqual(
        writer.acknowledged.filter(({ group }) => replicas[group] === 3),
      )
      const again = new Writer(machines.at(4), 'again')
      await again.more(50)
      expect([await again.lost(machines.at(1)), again.errors]).toEqual([[], []])
    })
  })
}
