import { blockBugs, indexBugs } from '@caskade/cluster/testing'
import { describe, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { testSeed } from '../support/test-seed.js'
import { chaos } from './chaos-process.js'
import type { ChaosReport } from './chaos-report.js'

/** CI repeats its faults, and `test:all` gets fresh ones. */
const seeded = (args: string) => chaos(`${args} --seed ${testSeed >>> 0}`)

// The first test mostly waits, so the others run meanwhile.
describe.concurrent('npm run chaos', { timeout: 900_000 }, () => {
  test('60 seconds of random faults show no violation', async ({ expect }) => {
    const [[code], out, err] = await seeded('--nodes 3 --seconds 60').ended
    expect(code, out + err).toBe(0)
    const report: ChaosReport = JSON.parse(out.trimEnd().split('\n').at(-1)!)
    expect(report).toMatchObject({ violations: 0, messages: [], repeat: expect.stringMatching(/--seed \d+$/) })
    expect(report.missedWithCores, out).toEqual([])
    expect(report.operations).toBeGreaterThan(1000)
    expect(report.writableAfterKillMs).not.toEqual([])
  })

  test('a cluster grows to 5 and to 10 nodes and shrinks to 3 under load, and loses nothing', async ({ expect }) => {
    const [[code], out, err] = await seeded('--plan resize --partitions 32 --records 2000 --seconds 1').ended
    expect(code, out + err).toBe(0)
    const report: ChaosReport = JSON.parse(out.trimEnd().split('\n').at(-1)!)
    expect(report).toMatchObject({ violations: 0, messages: [] })
    expect(report.missedWithCores, out).toEqual([])
    expect(report.phases.map(({ name }) => name).slice(-3)).toEqual(['3 to 5', '5 to 10', '10 to 3'])
  })

  test('a node loses bits, tails, its page cache, its directory and its address, and no write is lost', async ({
    expect,
  }) => {
    const [[code], out, err] = await seeded('--plan damage --partitions 32 --seconds 1').ended
    expect(code, out + err).toBe(0)
    const report: ChaosReport = JSON.parse(out.trimEnd().split('\n').at(-1)!)
    expect(report).toMatchObject({ violations: 0, messages: [] })
    expect([...Object.keys(report.faults), ...report.leftOut].sort().join()).toBe('address,empty,flip,page-cache,tail')
  })
})

// One after another: more clusters at a time would starve two cores.
describe('npm run chaos, with history, indexes and deliberate bugs', { timeout: 900_000 }, () => {
  test('readers and indexes of five nodes outlast faults', async ({ expect }) => {
    const args = '--nodes 5 --partitions 32 --seconds 20 --faults kill,restart,cut,empty --history --indexes'
    const [[code], out, err] = await seeded(args).ended
    expect(code, out + err).toBe(0)
    expect(out).toMatch(/sound under indexed-strong:.*sound under indexed-multi-master: after \d+ writes, [1-9]/s)
  })

  test('a mirror and a restore equal the multi-master buckets after faults', async ({ expect }) => {
    const args = '--nodes 5 --partitions 32 --seconds 30 --rate 0 --faults kill,restart,pause,cut,empty --backup'
    const [[code], out, err] = await seeded(args).ended
    expect(code, out + err).toBe(0)
    expect(out).toMatch(/a mirror equals the [1-9].*a restore of the backup equals/s)
  })

  test('five machines make new copies by themselves, and lose two without losing a write', async ({ expect }) => {
    const [[code], out, err] = await seeded('--plan unattended --nodes 5 --partitions 32 --records 2000').ended
    expect(code, out + err).toBe(0)
    expect(out.match(/is lost for good/g)).toHaveLength(2)
  })

  test('sick nodes give up their partitions, and neither bit rot nor a wrong clock loses a record', async ({
    expect,
  }) => {
    const [[code], out, err] = await seeded(
      '--plan gray --faults hang-sync,starve,crash-loop,clock-ahead,rot-many --partitions 32 --seconds 1',
    ).ended
    expect(code, out + err).toBe(0)
    const report: ChaosReport = JSON.parse(out.trimEnd().split('\n').at(-1)!)
    expect(Object.keys(report.faults)).toHaveLength(5)
    expect(report.demotedAfterMs).toHaveLength(3)
  })

  test('re-replication ends although bits flip at three nodes', async ({ expect }) => {
    const args = '--plan recopy --nodes 5 --faults rot-many --partitions 32 --seconds 1'
    const [[code], out, err] = await seeded(args).ended
    expect(code, out + err).toBe(0)
  })

  test('five nodes in three zones go to five replicas and back, lose a zone, and keep every record', async ({
    expect,
  }) => {
    const args = '--plan replicas --nodes 5 --partitions 32 --records 2000 --rate 0 --indexes --backup'
    const [[code], out, err] = await seeded(args).ended
    expect(code, out + err).toBe(0)
    const report: ChaosReport = JSON.parse(out.trimEnd().split('\n').at(-1)!)
    expect(report.faults).toEqual({ replicas: 2, 'zone-wipe': 1 })
    expect(report.writableAfterKillMs).toHaveLength(1)
    expect(out).toMatch(/the indexes are sound.*a restore of the backup equals/s)
  })

  test('zones and links fail while the replication factor changes, and no write is lost', async ({ expect }) => {
    const [[code], out, err] = await seeded(
      '--plan zones --nodes 5 --partitions 32 --records 2000 --rate 0 --seconds 1',
    ).ended
    expect(code, out + err).toBe(0)
    const report: ChaosReport = JSON.parse(out.trimEnd().split('\n').at(-1)!)
    expect(report.missedWithCores, out).toEqual([])
    expect(report.faults.replicas).toBe(5 - report.leftOut.length)
    expect(report.writableWithBrokenLinkMs).toHaveLength(report.leftOut.includes('link') ? 0 : 2)
  })

  test('conditional writes outlast failovers, pauses, moves and wrong clocks', async ({ expect }) => {
    const [[code], out, err] = await seeded('--plan conditions --nodes 5 --partitions 32 --rate 0 --seconds 30').ended
    expect(code, out + err).toBe(0)
    const report: ChaosReport = JSON.parse(out.trimEnd().split('\n').at(-1)!)
    expect(Object.keys(report.faults)).toEqual(expect.arrayContaining(['kill', 'pause', 'clock', 'add', 'remove']))
    expect(report.conditionalWrites).toBeGreaterThan(100)
  })

  test('all calls on a multi-master key have one order during failovers, pauses and moves', async ({ expect }) => {
    const [[code], out, err] = await seeded('--plan key-order --nodes 5 --partitions 32 --rate 0 --seconds 30').ended
    expect(code, out + err).toBe(0)
    expect(out).toMatch(/the order of each key: \{"answered":\d{4}/)
  })

  test('a rolling restart outlasts the faults of other nodes', async ({ expect }) => {
    const args = '--plan rolling-restart --faults absence,hang-sync,rot --partitions 32 --seconds 1'
    const [[code], out, err] = await seeded(args).ended
    expect(code, out + err).toBe(0)
  })

  test.for([
    ['blocks', blockBugs['a follower does not store what a block has committed']!, '', /stale|lost|missing|differ/i],
    ['indexes', indexBugs['a deletion leaves its entries'], ' --indexes', /the index [\w-]+ (differs|has missing)/],
  ] as const)('a deliberate bug in %s is found', async ([, bug, flags, said], { expect }) => {
    using directory = new TemporaryDirectory()
    const NODE_OPTIONS = `--import ${new URL('bug-main.js', import.meta.url).href}`
    const env = { NODE_OPTIONS, CHAOS_BUG: JSON.stringify(bug), TMPDIR: directory.path }
    const args = `--faults kill --partitions 32 --seconds 5 --seed 1 --strong-only${flags}`
    const [[code], out, err] = await chaos(args, env).ended
    expect(code, out + err).toBe(1)
    const report: ChaosReport = JSON.parse(out.trimEnd().split('\n').at(-1)!)
    expect(report.messages.join('\n')).toMatch(said)
  })
})
