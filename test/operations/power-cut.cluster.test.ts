import { beyondCi } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { canRunMachines, Machine } from './machine.js'
import { Machines, pollOptions } from './machines.js'
import { Writer } from './writer.js'

/** The prefix of a multi-master bucket. */
const bucket = 'm:'

// The table of docs/reference/guarantees.md#power-loss. The tests share one cluster, and run in this order.
describe.skipIf(!canRunMachines)('power cuts (needs root and loop devices)', () => {
  let machines: Machines
  beforeAll(async () => {
    machines = await Machines.create(3)
    for (const machine of machines.all) machine.config.durability = 'os'
  })
  afterAll(() => machines.end())

  async function start(which: readonly Machine[]): Promise<void> {
    await Promise.all(which.map((machine) => machine.start()))
    await machines.complete()
  }

  async function restartWith(config: Machine['config']): Promise<void> {
    await Promise.all(machines.all.map((machine) => machine.stop('SIGKILL')))
    for (const machine of machines.all) Object.assign(machine.config, config)
    await start(machines.all)
  }

  const reportsLoss = () => machines.all.some(({ output }) => /"warn".*writes-may-be-lost/.test(output))

  /** Also those that only a follower has, or lacks. */
  async function expectEqualCopies({ acknowledged }: Writer, count = 32): Promise<void> {
    for (const { key } of acknowledged.slice(-count))
      await vi.waitFor(async () => {
        const path = `explain/${encodeURIComponent(key)}`
        const { copies } = await machines.at(1).get<{ copies: { record?: object }[] }>(path)
        expect(copies.map(({ record }) => record)).toEqual(Array(3).fill(copies[0]!.record))
      }, pollOptions)
  }

  async function cutOne(name: string): Promise<void> {
    const writer = new Writer(machines.at(2), name)
    const both = [writer, new Writer(machines.at(2), name, bucket)]
    await Promise.all(both.map((each) => each.more(100)))
    await Machine.cutPower([machines.at(1)])
    await Promise.all(both.map((each) => each.more(50).then(() => each.stop())))
    await start([machines.at(1)])
    for (const each of both) expect(await each.lost(machines.at(1))).toEqual([])
    expect(reportsLoss()).toBe(false)
  }

  /** Returns how old the lost writes were. */
  async function cutAll(name: string, writes: number): Promise<{ strong: number[]; multiMaster: number[] }> {
    const writer = new Writer(machines.at(2), name)
    const bucketWriter = new Writer(machines.at(2), name, bucket)
    await Promise.all([writer.more(writes), bucketWriter.more(writes)])
    const cutAtMs = performance.now()
    await Machine.cutPower(machines.all)
    await start(machines.all)
    const lost = await writer.lost(machines.at(1))
    const afterLost = writer.acknowledged.filter((write) =>
      lost.some(({ group, atMs }) => group === write.group && atMs <= write.atMs),
    )
    expect(lost, 'a partition loses only its last writes').toEqual(afterLost)
    await expectEqualCopies(writer)
    const ageOf = ({ atMs }: { atMs: number }): number => cutAtMs - atMs
    return { strong: lost.map(ageOf), multiMaster: (await bucketWriter.lost(machines.at(1))).map(ageOf) }
  }

  test('os: a node that is alone loses its last writes', async () => {
    const first = machines.at(1)
    await first.start()
    const writer = new Writer(first, 'first')
    await writer.more(100)
    await Machine.cutPower([first])
    await first.start()
    expect(await writer.lost(first)).not.toEqual([])
  })

  test('os: one machine of three loses nothing, not even what it wrote while it was alone', async () => {
    const alone = new Writer(machines.at(1), 'alone')
    await alone.more(100)
    await alone.stop()
    await start(machines.all.slice(1))
    const created = await fetch(`http://127.0.0.1:${machines.at(1).ports.http}/api/v1/buckets/${bucket}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ kind: 'multi-master' }),
    })
    expect(await created.json()).toMatchObject({ state: 'active' })
    await cutOne('os-one')
    expect(await alone.lost(machines.at(1))).toEqual([])
    await expectEqualCopies(alone)
  })

  if (beyondCi('catching-up.test.ts: after a power cut a node is behind'))
    test('os: a machine that has lost power counts as a copy only when it has caught up', async () => {
      const others = [machines.at(1), machines.at(2)]
      // Power cuts of two machines within seconds are reported as a possible loss, unless the first has restarted.
      await machines.at(1).stop()
      await start([machines.at(1)])
      const writer = new Writer(machines.at(2), 'behind')
      await writer.more(20)
      await Machine.cutPower([machines.at(3)])
      await writer.stop()
      for (const machine of others) machine.signal('SIGSTOP')
      await machines.at(3).start()
      type Report = { node: number; nodes: { node: number }[]; summary: string[] }
      // A node that reaches no peer waits some seconds before it starts its partitions.
      const started = async () => {
        const report = await machines.at(3).get<Report>('cluster')
        return report.node > 0 && report
      }
      const { node, nodes, summary } = await vi.waitUntil(started, pollOptions).finally(() => {
        for (const machine of others) machine.signal('SIGCONT')
      })
      expect(nodes.find((each) => each.node === node)).toMatchObject({ partitionsBehind: 16 })
      expect(summary).toContain(`Node ${node} is catching up in 16 partitions.`)
      await machines.complete()
    })

  if (beyondCi('open-strong-disk.slow.test.ts: does not count a journal as whole whose file system has failed'))
    test('os: a file system that fails and is mounted again, without a restart of its machine, loses nothing', async () => {
      const writer = new Writer(machines.at(2), 'same-boot')
      await writer.more(100)
      // The journal is then on the disk, and the records are not.
      const client = await RespClient.connect(machines.at(3).ports.resp)
      await client.call('WAITAOF', '1', '0', '60000')
      client.close()
      await writer.more(100)
      await Machine.cutPower([machines.at(3)], { keepsBootId: true })
      await writer.stop()
      await start([machines.at(3)])
      expect(await writer.lost(machines.at(3))).toEqual([])
      await expectEqualCopies(writer, writer.acknowledged.length)
      expect(reportsLoss()).toBe(false)
    })

  test('os: all machines lose the writes since their last sync, and say so', async () => {
    // The writes take more than 12 seconds.
    const agesMs = await cutAll('os-all', 2000)
    // Multi-master records have no journal, and are synced less often.
    expect(Math.max(...agesMs.strong)).toBeLessThan(10_000)
    expect(reportsLoss()).toBe(true)
    for (const machine of machines.all) expect(machine.output).toContain('multi-master replicas has lost power')
    for (const machine of machines.all)
      await vi.waitFor(async () => {
        type Report = { node: number; nodes: { node: number; partitionsWithLosses?: number }[] }
        const { node, nodes } = await machine.get<Report>('cluster')
        const losses = machine.output.match(/^.*"event":"writes-may-be-lost".*$/gm)!
        const named = new Set(losses.flatMap((line) => JSON.parse(line).partitions))
        expect(named.size).toBe(nodes.find((each) => each.node === node)!.partitionsWithLosses)
      }, pollOptions)
  })

  test('sync: neither one machine nor all lose anything', async () => {
    await restartWith({ durability: 'sync' })
    await cutOne('sync-one')
    expect(await cutAll('sync-all', 100)).toEqual({ strong: [], multiMaster: [] })
    expect(reportsLoss()).toBe(false)
  })

  test('interval: one machine loses nothing, and all lose the last interval and say so', async () => {
    await restartWith({ durability: 'interval', syncIntervalMs: 100 })
    await cutOne('interval-one')
    const agesMs = await cutAll('interval-all', 450)
    // A sync takes time too, on a busy machine much more than the interval.
    expect(Math.max(...agesMs.strong, ...agesMs.multiMaster)).toBeLessThan(1500)
    expect(reportsLoss()).toBe(true)
  })
})
