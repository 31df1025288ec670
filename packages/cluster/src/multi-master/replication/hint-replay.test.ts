import { describe, expect, test, vi } from 'vitest'
import type { Topology } from '../../port/topology.js'
import { keyOf, ReplicaRig, sortedNames, statusName } from '../../testing/replica-rig.js'
import { siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { HintReplay } from './hint-replay.js'
import { HintStore } from './hint-store.js'

const [x, y, both] = ['A1 | A1=x@1', 'B1 | B1=y@2', 'A1 B1 | A1=x@1 B1=y@2']
const [a, b, c] = sortedNames(3) as [string, string, string]

class Rig extends ReplicaRig {
  readonly replay = new HintReplay(this.deps, this.messenger, this.hints)

  add(target: number, name: string, record = x, partition = 0, freesSpace = false): string {
    return statusName(this.hints.add(target, partition, keyOf(name), recordOf(record), siblingsBucket, freesSpace))
  }

  /** Returns the receivers and keys of the hints that are sent. */
  wake(nowMs: number): string[] {
    this.replay.onTimer(this.at(nowMs))
    return this.sent().map((message) => message.replace(/ replicate (\w+).*/, ' $1'))
  }

  /** Starts the timer, and returns what its first round sends. */
  first(): string[] {
    expect([this.wake(1000), this.wake(1099), this.replay.wakeAtMs]).toEqual([[], [], 1100])
    return this.wake(1100)
  }
}

describe('the hint store', () => {
  const countsOf = ({ bytes, targets, partitions }: HintStore) => [
    bytes,
    [...targets].join(' '),
    [...partitions].join(' '),
  ]
  /** A name has 29 bytes, and the records have 45 and 85. */
  const [oneBytes, twoBytes] = [74, 114]

  test('merges the writes for one target and key, and counts as a restart does', () => {
    const rig = new Rig({ config: { pageRecordsMax: 2 } })
    for (const record of [x, y, x]) rig.add(2, a, record)
    rig.add(2, b, x, 17)
    rig.add(3, a)
    expect(rig.storedHints()).toEqual([`2 ${a} ${both}`, `2 ${b} ${x}`, `3 ${a} ${x}`])
    const expected = [twoBytes + 2 * oneBytes, '2,2 3,1', '0,2 17,1']
    expect([rig.hints, new HintStore(rig.deps)].map(countsOf)).toEqual([expected, expected])
    for (const hint of rig.hints.page(2, undefined, 9)) for (let i = 0; i < 2; i++) rig.hints.remove(hint)
    expect(countsOf(rig.hints)).toEqual([oneBytes, '3,1', '0,1'])
  })

  test('keeps a hint that got a sibling after it was sent', () => {
    const rig = new Rig()
    rig.add(2, a)
    const [sent] = rig.hints.page(2, undefined, 1)
    rig.add(2, a, y)
    rig.hints.remove(sent!)
    expect(rig.storedHints()).toEqual([`2 ${a} ${both}`])
  })

  test.each([
    [twoBytes, 'ok'],
    [twoBytes - 1, 'overloaded'],
  ])('of %i bytes answers a second sibling with %s', (hintBytesMax, status) => {
    const rig = new Rig({ config: { hintBytesMax } })
    expect([rig.add(2, a), rig.add(2, a, y), rig.add(2, b)]).toEqual(['ok', status, 'overloaded'])
  })

  test('on a nearly full disk takes deletions and records that free space, and on a full one only what it has', () => {
    const rig = new Rig()
    rig.store.shortage = 'margin'
    expect([rig.add(2, a), rig.add(2, b, 'A1 | A1-@1'), rig.add(2, c, x, 0, true)]).toEqual(['diskFull', 'ok', 'ok'])
    rig.store.full = true
    expect([rig.add(2, c), rig.add(3, b, 'A1 | A1-@1')]).toEqual(['ok', 'diskFull'])
  })
})

describe('hint replay', () => {
  test('sends all pages, removes what is acknowledged, and repeats a refused hint at once and a lost one after 2 s', () => {
    const rig = new Rig({ config: { pageRecordsMax: 2 } })
    for (const name of [a, b, c]) rig.add(2, name)
    expect(rig.first()).toEqual([`2 ${a}`, `2 ${b}`, `2 ${c}`])
    for (const [id, status] of [
      [1, 'ok'],
      [2, 'diskFull'],
      [2, 'ok'],
    ] as const)
      rig.replay.onReply(rig.reply(status, undefined, { id }))
    expect([rig.wake(1199), rig.wake(1200), rig.wake(3000), rig.wake(3100)]).toEqual([[], [`2 ${b}`], [], [`2 ${c}`]])
    for (const id of [4, 5]) rig.replay.onReply(rig.reply('ok', undefined, { id }))
    expect([rig.wake(3200), rig.storedHints(), rig.replay.wakeAtMs]).toEqual([[], [], Number.POSITIVE_INFINITY])
  })

  test.each([
    [1470, [[a], [b], [c], []]],
    [1480, [[a, b], [c], [], []]],
    [735, [[a], [], [b], []]],
  ])('at %i bytes per second sends hints of 147 bytes as %j', (hintReplayBytesPerSecond, rounds) => {
    const rig = new Rig({ config: { hintReplayBytesPerSecond } })
    for (const name of [a, b, c]) rig.add(2, name)
    const sent = [rig.first(), ...[1200, 1300, 1400].map((ms) => rig.wake(ms))]
    expect(sent).toEqual(rounds.map((names) => names.map((name) => `2 ${name}`)))
  })

  test('reads no hints while a large one has used up the rate limit', () => {
    const rig = new Rig({ config: { hintReplayBytesPerSecond: 100 } })
    for (const name of [a, b]) rig.add(2, name)
    expect(rig.first()).toEqual([`2 ${a}`])
    const page = vi.spyOn(rig.hints, 'page')
    for (let ms = 1200; ms < 2500; ms += 100) expect(rig.wake(ms)).toEqual([])
    expect(page).not.toHaveBeenCalled()
    expect(rig.wake(2500)).toEqual([`2 ${b}`])
  })

  test('has at most 512 hints in flight, for all targets together', () => {
    const rig = new Rig()
    for (const name of sortedNames(260)) for (const target of [2, 3]) rig.add(target, name)
    expect([rig.first().length, rig.wake(1200).length]).toEqual([512, 0])
  })

  const moved = { claim: [[4, 3, 5]] }

  test.each<[string, Partial<Topology>, Record<number, 'suspect' | 'dead'>, string[]]>([
    ['waits for a suspected target', {}, { 2: 'suspect' }, []],
    [
      'goes to a target that stays in a move',
      { moves: [{ partition: 0, to: [2, 3, 4], phase: 'readOld' }] },
      {},
      [`2 ${a}`],
    ],
    ['waits for a move that its target leaves', { moves: [{ partition: 0, to: [1, 3, 4], phase: 'readNew' }] }, {}, []],
    ['goes to the first replica after a move', moved, { 4: 'suspect' }, [`4 ${a}`]],
    ['waits for a dead first replica', moved, { 4: 'dead' }, []],
    ['waits for a former replica that is dead', moved, { 2: 'dead' }, []],
  ])('of a hint %s', (_, topology, verdicts, sent) => {
    const rig = new Rig(topology)
    for (const [member, verdict] of Object.entries(verdicts)) rig.verdicts.set(Number(member), verdict)
    rig.add(2, a)
    expect([rig.first(), rig.storedHints().length, rig.stored()]).toEqual([sent, 1, {}])
  })

  test.each(['out', 'removed'] as const)('redirects the hints for a dead member that is %s', (state) => {
    const rig = new Rig(moved)
    rig.changeMember(2, { state })
    rig.verdicts.set(2, 'dead')
    rig.add(2, a)
    expect(rig.first()).toEqual([`4 ${a}`])
  })

  test('applies a hint that is redirected to this node, and keeps it until that succeeds', () => {
    const rig = new Rig({ claim: [[1, 3, 4]] }).put({ [a]: y })
    rig.add(2, a)
    rig.watermarks.incomplete.add(0)
    expect([rig.first(), rig.storedHints().length]).toEqual([[], 1])
    rig.watermarks.incomplete.clear()
    expect([rig.wake(1200), rig.storedHints(), rig.stored()]).toEqual([[], [], { [a]: both }])
  })

  test('drops the hints of an unknown bucket, and waits for the store to sort', () => {
    const rig = new Rig({ buckets: [] })
    rig.add(2, a)
    rig.store.sortStepsLeft = 2
    expect([rig.first(), rig.hints.targets.size, rig.wake(1100), rig.hints.targets.size]).toEqual([[], 1, [], 0])
  })

  test('sends a hint only when it is durable', () => {
    const rig = new Rig()
    rig.store.slow = true
    rig.add(2, a, both)
    expect(rig.first()).toEqual([])
    rig.store.becomeDurable()
    expect(rig.sent()).toEqual([`2 replicate ${a} ${both}`])
  })
})
