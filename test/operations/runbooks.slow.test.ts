import { execFile, spawnSync } from 'node:child_process'
import { rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { RespClient } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { blocksOf, patternOf, stepsOf } from '../page-blocks.js'
import { caskadePath } from '../server-process.js'
import { canRunMachines, Machine } from './machine.js'
import { config, Machines, patience } from './machines.js'
import { groups, Writer } from './writer.js'

let machines: Machines
const largeFile = 'old-export.ndjson'

/** What the commands after `ssh` do. */
const remoteCommands: Record<string, (machine: Machine) => unknown> = {
  'systemctl stop caskade': (machine) => machine.stop(),
  'systemctl start caskade': (machine) => machine.start().catch(String),
  'systemctl restart caskade': (machine) => machine.stop().then(() => machine.start()),
  'chronyc makestep': (machine) => void Object.assign(machine, { clockOffsetMs: 0 }),
  [`rm /var/lib/caskade/${largeFile}`]: (machine) => rmSync(join(machine.disk, largeFile)),
}

/** Returns what the command prints. */
async function type(command: string): Promise<string> {
  const [, number, remote] = /^ssh 10\.0\.0\.(\d) (.*)/.exec(command) ?? []
  if (remote !== undefined) return String((await remoteCommands[remote]!(machines.at(Number(number)))) ?? '')
  const here = command.replace(/10\.0\.0\.(\d):7380/g, (_, each) => `127.0.0.1:${machines.at(Number(each)).ports.http}`)
  const env = { CASKADE_HTTP_PORT: `${machines.at(1).ports.http}` }
  return new Promise((resolve) => {
    const args = [caskadePath, ...here.split(' ').slice(1)]
    execFile(process.execPath, args, { env }, (_, out, errors) => resolve((errors + out).trimEnd()))
  })
}

/** Types the commands of a runbook. Those that change nothing are repeated until they print what the page shows. */
async function follow(name: string, adapt = (text: string) => text): Promise<void> {
  const steps = blocksOf(`docs/runbooks/${name}.md`).flatMap(({ text }) => stepsOf(adapt(text)))
  expect(steps).not.toEqual([])
  for (const { command, output } of steps) {
    const step = async () => {
      const printed = await type(command)
      expect(printed, `${command}\n${printed}`).toMatch(patternOf(output.replaceAll('1,024', `${config.partitions}`)))
    }
    await (/^caskade (status|node give-up[ \d]+$)/.test(command)
      ? vi.waitFor(step, { ...patience, interval: 1000 })
      : step())
  }
}

/** A client writes through this node during the work and after it. */
async function losesNothing(name: string, through: number, work: (writer: Writer) => Promise<void>): Promise<void> {
  const writer = new Writer(machines.at(through), name)
  await writer.more(1)
  await work(writer)
  await machines.complete()
  await writer.more(1)
  expect(await writer.lost(machines.at(through))).toEqual([])
}

// The tests share one cluster, and run in this order.
describe.skipIf(!canRunMachines)('runbooks (need root and loop devices)', () => {
  beforeAll(async () => {
    machines = await Machines.create(6)
    for (const spare of machines.all.slice(3)) spare.config.join = []
    for (const number of [1, 2, 3]) await machines.at(number).start()
    await machines.complete()
  })
  afterAll(() => machines.end())

  test('upgrade one node at a time: no write is refused, and only those under way may be uncertain', () =>
    losesNothing('upgrade', 1, async (writer) => {
      await follow('rolling-upgrade')
      await machines.complete()
      expect(writer.errors.filter((error) => !error.startsWith('-UNCERTAIN'))).toEqual([])
      expect(writer.errors.length).toBeLessThanOrEqual(groups)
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
        expect((await machines.at(1).get<{ nodes: { leads: number }[] }>('cluster')).nodes[1]!.leads).toBe(0)
      }, patience)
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
    await follow('lost-majority')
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
      await vi.waitFor(() => expect(machine.output).toContain('clock-differs'), patience)
      const metrics = await (await fetch(`http://127.0.0.1:${machine.ports.http}/metrics`)).text()
      expect(metrics).toMatch(/^caskade_cluster_clock_offset_seconds 3[56]\d\d/m)
      await follow('wrong-clock', (text) => text.replace(/(?<=node |10\.0\.0\.)2/g, '4'))
      expect(machines.at(1).output).not.toContain('clock-differs')
    }))
})
