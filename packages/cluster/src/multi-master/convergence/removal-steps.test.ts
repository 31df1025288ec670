import { takeBrokenInvariants } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { keyOf, nameOf, ReplicaRig, type RigOptions, type StatusName, sortedNames } from '../../testing/replica-rig.js'
import { siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf, recordText } from '../../testing/test-records.js'
import { DeletedValueRemover, PullFindings } from './deleted-value-remover.js'
import { HiddenValues } from './hidden-values.js'
import { type PollResult, ReplicaPoll } from './replica-poll.js'

/** The other replicas are repaired through 10, so x is old and y is not. */
const [x, y, both] = ['A1 | A1=x@10', 'B1 | B1=y@20', 'A1 B1 | A1=x@10 B1=y@20']
/** A replica's record, or that it has none, or its refusal. */
type Answer = string | undefined

class Rig extends ReplicaRig {
  readonly poll = new ReplicaPoll(this.deps, this.messenger, 0)
  readonly hidden = new HiddenValues(this.deps, this.poll)
  readonly findings = new PullFindings()
  readonly outcomes: boolean[] = []

  check(names = ['k'], hides = false, source = 2): this {
    const job = { partition: 0, bucket: siblingsBucket, source, hides, findings: this.findings }
    const keys = names.map((name) => keyOf(name))
    new DeletedValueRemover(this.deps, this.poll, this.hidden).check(job, keys, this.now, (each) =>
      this.outcomes.push(each),
    )
    return this
  }

  /** Answers all open polls, from member 2 on. */
  answer(...answers: Answer[]): this {
    this.sent()
    for (const id of [...this.poll.table.pending.values()].map(({ id }) => id))
      for (const [i, answer] of answers.entries()) {
        const isRecord = answer === undefined || answer.includes('|')
        const more = { id, repairedMs: 10 }
        this.poll.onReply(
          i + 2,
          isRecord ? this.reply('ok', answer, more) : this.reply(answer as StatusName, undefined, more),
        )
      }
    return this
  }

  wake(nowMs: number): string[] {
    this.hidden.onTimer(this.at(nowMs))
    this.poll.onTimer(this.now)
    return this.sent()
  }

  get hiddenRecords(): unknown[] {
    return this.store.scanMeta('hidden/0/', undefined, 100).map(({ bytes }) => recordText(bytes))
  }
}

describe('a poll', () => {
  function start(options: RigOptions = {}, dead: number[] = []) {
    const rig = new Rig(options)
    const results: (PollResult | undefined)[] = []
    for (const member of dead) rig.verdicts.set(member, 'dead')
    rig.poll.start(rig.deps.routes.route(0, 3), keyOf('k'), rig.now, (result) => results.push(result))
    return { rig, results }
  }

  test('asks the live replicas that serve reads, and ends at once without any', () => {
    const options = { moves: [{ partition: 0, to: [2, 3, 4], phase: 'readOld' }] } as const
    expect([[], [2]].map((dead) => start(options, dead).rig.sent())).toEqual([['2 get k', '3 get k'], ['3 get k']])
    expect(start(options, [2, 3]).results).toMatchObject([{ responses: [], incomplete: [] }])
  })

  test('counts each replica once, and asks the silent one again every 500 ms for 3 s', () => {
    const { rig, results } = start()
    rig.answer(both).answer(both)
    expect([1499, 1500, 3999].map((ms) => rig.wake(ms))).toEqual([[], ['3 get k'], ['3 get k']])
    expect([results.length, rig.wake(4000), results, rig.poll.table.pending.size]).toEqual([0, [], [undefined], 0])
  })

  test('returns records and damaged replicas, but nothing after a refusal or a change of replicas', () => {
    const [answered, refused, changed] = [start(), start(), start()]
    answered.rig.answer(both, 'damaged')
    refused.rig.answer('stale')
    changed.rig.adopt({ changedAt: [2] })
    changed.rig.answer(both, both)
    expect(answered.results).toMatchObject([
      { responses: [{ member: 2, record: recordOf(both), repairedMs: 10 }], incomplete: [3] },
    ])
    expect([refused.results, changed.results]).toEqual([[undefined], [undefined]])
  })
})

describe('the remover', () => {
  const overwritten = 'A1 C1 | C1=z@30'

  test.each<[string, Answer[], boolean, string | undefined, string[], string]>([
    [x, [undefined, undefined], false, undefined, [], 'removed'],
    [both, [undefined, y], false, 'A1 B1 | B1=y@20', [], 'removed'],
    [both, [y, y], true, 'A1 B1 | B1=y@20', [], 'removed'],
    ['A2 | A1=x@5 A2=w@6', [undefined, undefined], false, undefined, [], 'removed'],
    [y, [undefined, undefined], true, y, [], ''],
    [both, [both, x], true, both, [], ''],
    ['A1 | A1-@5', [undefined, undefined], true, 'A1 | A1-@5', [], ''],
    ['A1 | A1=x@5~10', [undefined, undefined], true, 'A1 | A1=x@5~10', [], ''],
    [both, [y, both], true, both, [], 'undecided'],
    [both, [both, y], true, both, [], ''],
    [both, [y, 'damaged'], false, both, [], 'undecided'],
    [x, [undefined, 'damaged'], true, undefined, [x], 'removed'],
    [both, ['B1 C4 | B1=y@20', 'damaged'], true, 'B1 C4 | B1=y@20', ['A1 B1 | A1=x@10'], 'removed'],
    [both, ['B1 C4 | B1=y@20 C4=z@30', 'damaged'], true, y, ['A1 B1 | A1=x@10'], 'removed'],
    [both, ['C1 | C1=z@30', 'damaged'], true, y, ['A1 B1 | A1=x@10'], 'removed'],
    [both, [overwritten, both], true, 'A1 B1 C1 | B1=y@20 C1=z@30', [], ''],
    [x, ['A2 | A2=n@30', x], true, 'A2 | A2=n@30', [], ''],
  ])(
    'with %s, the answers %j and hiding %s keeps %s and hides %j',
    (before, answers, hides, after, hidden, finding) => {
      const rig = new Rig()
        .put({ k: before })
        .check(['k'], hides)
        .answer(...answers)
      const { removed, undecided, keys, incomplete } = rig.findings
      expect([rig.stored().k, rig.hiddenRecords, rig.outcomes]).toEqual([after, hidden, [true]])
      expect([removed, undecided, keys.map(nameOf)]).toEqual([
        Number(finding === 'removed'),
        Number(finding === 'undecided'),
        finding ? ['k'] : [],
      ])
      expect([...incomplete]).toEqual(answers.includes('damaged') ? [3] : [])
    },
  )

  test('at the target of a move drops a value that only one old replica has', () => {
    const rig = new Rig({ claim: [[2, 3, 4]], moves: [{ partition: 0, to: [1, 2, 3], phase: 'readOld' }] })
    expect(rig.put({ k: both }).check().answer(y, both, y).stored()).toEqual({ k: 'A1 B1 | B1=y@20' })
  })

  test('reports once for all keys, names ten of them, and skips a key that is gone', () => {
    const names = sortedNames(11)
    const rig = new Rig().put(Object.fromEntries(names.map((name) => [name, x])))
    rig.check(['gone', ...names]).answer(undefined, undefined)
    expect([rig.outcomes, rig.stored(), rig.findings.removed, rig.findings.keys.map(nameOf)]).toEqual([
      [true],
      {},
      11,
      names.slice(0, 10),
    ])
  })

  test.each<[string, string, Answer[]]>([
    ['a replica refuses', x, [undefined, 'stale']],
    ['it cannot purge', x, [undefined, undefined]],
    ['it cannot write the rest', both, [y, y]],
    ['it cannot merge', x, [overwritten, x]],
  ])('is incomplete if %s', (_, record, answers) => {
    const rig = new Rig().put({ k: record })
    rig.store.full = true
    rig.check(['k', 'gone']).answer(...answers)
    expect([rig.outcomes, rig.stored(), rig.findings.removed]).toEqual([[false], { k: record }, 0])
  })
})

describe('hidden values', () => {
  const two = 'A2 | A1=x@5 A2=w@6'
  function hiding(options?: RigOptions, names = ['k']): Rig {
    const rig = new Rig(options)
    expect([rig.wake(1000), rig.hidden.wakeAtMs]).toEqual([[], Number.POSITIVE_INFINITY])
    for (const name of names) rig.hidden.add(0, keyOf(name), recordOf(two))
    return rig
  }

  test.each<[Answer[], string | undefined, boolean]>([
    [[undefined, y], undefined, true],
    [[undefined, two], two, true],
    [['A1 | A1=x@5', undefined], 'A1 | A1=x@5', true],
    [['A1 | A1=x@5', 'damaged'], 'A1 | A1=x@5', false],
    [[undefined, 'damaged'], undefined, false],
    [[undefined, 'stale'], undefined, false],
  ])('after the answers %j leave the record %s, and are resolved: %s', (answers, stored, isResolved) => {
    const rig = hiding()
    expect(rig.wake(1000)).toEqual(['2 get k', '3 get k'])
    rig.answer(...answers)
    expect([rig.stored().k, rig.hiddenRecords, rig.hidden.wakeAtMs]).toEqual([
      stored,
      isResolved ? [] : [two],
      isResolved ? 0 : 2000,
    ])
  })

  test('stay if they cannot be restored', () => {
    const rig = hiding()
    rig.wake(1000)
    rig.store.shortage = 'reserve'
    expect(rig.answer(two, two).hiddenRecords).toEqual([two])
  })

  test('wait for all replicas, and are dropped with their partition or bucket', () => {
    const rig = hiding()
    rig.verdicts.set(3, 'dead')
    expect([rig.wake(1000), rig.verdicts.delete(3), rig.wake(1999), rig.wake(2000).length]).toEqual([[], true, [], 2])
    for (const other of [hiding({ self: 4 }), hiding({ buckets: [] })])
      expect([other.wake(1000), other.hiddenRecords]).toEqual([[], []])
  })

  test('are polled page by page and then from the start, but not while polls are open', () => {
    const [a, b, c] = sortedNames(3)
    const rig = hiding({ claim: [[1, 2]], config: { pageRecordsMax: 2 } }, [a!, b!, c!])
    const first = [`2 get ${a}`, `2 get ${b}`]
    expect(rig.wake(1000)).toEqual(first)
    rig.hidden.onTimer(rig.at(2000))
    expect([rig.sent(), rig.answer('stale').wake(3000), rig.answer('stale').wake(4000)]).toEqual([
      [],
      [`2 get ${c}`],
      first,
    ])
  })
})

test.each([
  ['deleted', (rig: Rig) => rig.check()],
  ['hidden', (rig: Rig) => rig.hidden.onTimer(rig.now)],
])('a poll for a %s value that ends twice breaks an invariant', (kind, start) => {
  const rig = new Rig()
  rig.hidden.add(0, keyOf('k'), recordOf(x))
  start(rig)
  const [poll] = rig.poll.table.pending.values()
  poll!.done(undefined)
  expect(() => poll!.done(undefined)).toThrow()
  expect(takeBrokenInvariants().map(({ rule }) => rule)).toEqual([`a poll for a ${kind} value must end only once`])
})
