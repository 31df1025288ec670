import { rounds, SeededRandom, takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import * as make from '../../testing/scripted-messages.js'
import { type ScriptedNode, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'
import { throughWire } from '../../testing/strong-cluster.js'
import { allKeys } from './key-ranges.js'
import type { StrongMessage } from './strong-message.js'

/** Returns a well-formed message whose numbers are close to the node's own, but need not make sense. */
function randomMessage(random: SeededRandom, { node, sent, nowMs }: ScriptedNode): StrongMessage {
  const near = (value: number): number => Math.max(0, value + random.pick([0, 0, 0, 0, 1, 1, -1, -1, 2, -2, 5, -99]))
  const { last, term: promised } = node.ownCopies[0]!
  const { applied } = node.status(1)!
  const term = random.chance(0.7) ? promised : near(promised)
  const index = (): number => near(random.pick([last.number, last.number, applied]))
  const anyTerm = (): number => near(random.pick([last.term, term]))
  const id = (): string => `${index()}/${anyTerm()}`
  const terms = (): number[] => Array.from({ length: random.below(3) }, anyTerm)
  const flag = (): boolean => random.chance(0.3)
  const resume = () => (flag() ? make.resumePoint('', random.pick(['', 'k2']), index(), id()) : undefined)
  const lastNumber = (kind: StrongMessage['kind'], field: string): number =>
    (sent.findLast(({ message }) => message.kind === kind)?.message as unknown as Record<string, number> | undefined)?.[
      field
    ] ?? 1
  const copy = () => ({
    partition: 1,
    promisedTerm: term,
    isIntact: flag(),
    applied: index(),
    newest: make.idOf(id()),
    writes: make.writesOf('k1=x', 1, 5),
  })
  return random.pick<() => StrongMessage>([
    () => {
      const message = make.append(term, `${index()}/${Math.min(anyTerm(), term)}`, terms(), {
        commit: index(),
        followerBoot: random.below(3),
      })
      return { ...message, last: message.last + random.below(2) }
    },
    () => make.append(term, `${last.number}/${Math.min(last.term, term)}`, [term], { commit: index() }),
    () => make.appendAck(term, index(), index()),
    () => make.appendAck(term, last.number, applied),
    () => make.appendReject(term, index(), index(), resume()),
    () => make.prepare(term),
    () => make.prepareAck(term, id(), { hasIntactLog: !flag(), damaged: flag(), hasSavedRecords: flag() }),
    () => make.fetchEntries(term, id()),
    () => make.fetched(term, flag() ? index() : applied, terms(), index()),
    () => {
      const end = random.chance(0.5) ? make.idOf(id()) : undefined
      const more = {
        snapshot: random.below(2),
        resume: resume(),
        end,
        entries: make.entriesOf(end?.number ?? 0, terms()),
        last: index(),
      }
      return make.chunk(term, id(), random.pick([0, 0, 1, 2]), more)
    },
    () => ({ ...make.chunkAck(term, random.below(4)), snapshot: lastNumber('snapshotChunk', 'snapshot') }),
    () => ({ kind: random.pick(['leaseRelease', 'saveRecords'] as const), partition: 1, term }),
    () =>
      make.block(random.below(5), `${index() + 1}/${anyTerm()} ${id()}`, {
        committedAfter: random.below(2),
        committedUpTo: random.below(5),
      }),
    () => make.blockAck(near(lastNumber('block', 'number')), { refused: flag() ? [1] : [], applied: random.below(3) }),
    () =>
      make.heartbeatAck(near(nowMs), {
        version: random.below(4) * make.idsPerBoot,
        followedTerms: new Map([[1, term]]),
      }),
    () => ({ kind: 'resyncRequest', boot: random.below(4) }),
    () => ({ kind: 'positionsResponse', applied: [0, index()] }),
    () => ({
      kind: 'rangeResponse',
      id: lastNumber('rangeRequest', 'id'),
      range: allKeys[0]!,
      readBytes: 0,
      copies: [copy()],
    }),
  ])()
}

function play(seed: number): void {
  const random = new SeededRandom(seed)
  const checkpointBytes = random.pick([8, 1000])
  const options = { hasBlocks: random.pick([false, true, true]), checkpointBytes, keptBytes: 0 }
  const script = random.chance(0.5) ? scriptedLeader(options) : scriptedFollower([1, 2, 2], 2, options)
  const earlier: (readonly [number, StrongMessage])[] = []
  for (let step = 0; step < 100; step++) {
    const kind = random.below(100)
    const { term } = script.node.ownCopies[0]!
    if (kind < 5) script.adopt([make.settled(term, 3), make.config(term + 1, script.self)])
    else if (kind < 15) script.put('a')
    else if (kind < 22) script.run(random.pick([5, 20, 100]))
    else if (kind < 23) script.start()
    else if (kind < 24) script.node.distrust([1])
    else {
      const repeats = earlier.length > 0 && kind < 35
      const [from, message] = repeats
        ? random.pick(earlier)
        : [random.pick([1, 2, 3, 3, 3, 4]), randomMessage(random, script)]
      earlier.push([from, message])
      script.node.receive(from, [throughWire(message)], script.now)
      if (random.chance(0.8)) script.turn()
    }
  }
}

test('impossible, stale and reordered messages break no invariant, and throw nothing', () => {
  for (let seed = 1; seed <= rounds(1000, 60); seed++) {
    expect(() => play(seed), `seed ${seed}`).not.toThrow()
    expect(takeBrokenInvariants()).toEqual([])
  }
})
