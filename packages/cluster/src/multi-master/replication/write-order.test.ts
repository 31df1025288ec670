import { describe, expect, test } from 'vitest'
import type { Bucket } from '../../port/topology.js'
import { keyOf, ReplicaRig, type RigOptions, statusName, writeOf } from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { type ClientWrite, readClientWrite, writeClientWrite } from '../../wire/replication-messages.js'
import { foundWriteOf } from '../record/conditional-mint.js'
import { contextOf } from '../record/context-format.js'
import { recordVersion } from '../record/read-record.js'
import { Forwarder } from './forwarder.js'
import { GetCoordinator } from './get-coordinator.js'
import { Minter } from './minter.js'
import { Replica } from './replica.js'

/** Writes have the id 7 and the deadline 2000, and travel through the format of forwarded writes. */
class Rig extends ReplicaRig {
  readonly gets = new GetCoordinator(this.deps, this.messenger)
  readonly minter = new Minter(this.deps, this.messenger, this.hints, this.gets, { packed: 0, general: 0 })
  readonly forwarder = new Forwarder(this.deps, this.messenger, this.minter)

  constructor(options: RigOptions = {}) {
    super({ ...options, config: { packsRequests: false, ...options.config } })
    this.deps.local.revisionLagMs = 100
  }

  start(fields: Partial<ClientWrite> = {}, bucket: Bucket = defaultBucket, origin = 1): string[] {
    const [writer, reader] = [new ByteWriter(), new ByteReader()]
    writeClientWrite(writer, writeOf(fields))
    reader.reset(writer.copy())
    const route = this.deps.routes.writeRoute(0, bucket)
    const write = readClientWrite(reader)
    const status = statusName(this.minter.start(origin, 7, bucket, route, keyOf('k', bucket), write, 2000, this.now))
    return status === 'ok' ? this.turn() : [status]
  }

  turn(): string[] {
    this.gets.onDurable(this.now)
    const sent = this.sent()
    this.minter.onDurable(this.now)
    return sent
  }

  acked(member: number, record?: string): string[] {
    this.minter.onReply(member, this.reply('ok', record), this.now)
    return this.turn()
  }

  read(member: number, record?: string): string[] {
    this.gets.onReply(member, this.reply('ok', record), this.now)
    return this.turn()
  }

  /** Receives a write to another key from its minter. */
  receive(record: string): this {
    const message = { requester: 1, id: 1, replicaEpoch: 1, partition: 0, key: keyOf('other', defaultBucket) }
    new Replica(this.deps, this.messenger, this.hints).write(
      message,
      { hintFor: 0, record: recordOf(record) },
      this.now,
    )
    return this
  }
}

const copies = (record: string) => [2, 3].map((member) => `${member} replicate k ${record}`)
const second = { claim: [[2, 1, 3]] }

describe('a plain write at the usual minter', () => {
  const later = 'A2 B1 | B1=x@1500'

  function started(write: Partial<ClientWrite> = {}, options?: RigOptions, bucket?: Bucket): Rig {
    const rig = new Rig(options)
    expect(rig.start(write, bucket)).toHaveLength(2)
    return rig
  }

  test('succeeds if a quorum had no later write', () => {
    const rig = started()
    expect([rig.acked(2, later), [...rig.answers], rig.acked(3), rig.answers]).toEqual([[], [], [], ['7 ok']])
  })

  test.each<[string, (rig: Rig) => unknown]>([
    ['has it too', (rig) => rig.acked(3, later)],
    ['becomes suspect', (rig) => rig.verdicts.set(3, 'suspect') && rig.minter.onTimer(rig.at(1200))],
  ])('is uncertain if the other replica %s, and the next attempt reads first', (_, then) => {
    const rig = started()
    rig.acked(2, later)
    then(rig)
    rig.sent()
    expect([rig.answers, rig.stored(defaultBucket)]).toEqual([['7 CASKADE_UNCERTAIN'], { k: later }])
    expect(rig.start()).toEqual(['2 get k'])
  })

  test.each(['A3 | A3=w@1000.1', 'A3 | A2=w@1001^1101'])('spreads %s, which has replaced it, and succeeds', (own) => {
    const rig = started()
    expect([rig.acked(2, own), [...rig.answers]]).toEqual([copies(own), []])
    expect([rig.acked(3, 'A3 B1 | B1=x@1500'), rig.answers]).toEqual([[], ['7 ok']])
    expect(rig.stored(defaultBucket)).toEqual({ k: own })
  })

  test('takes a revision of its own earlier write for that of another minter', () => {
    const rig = started()
    for (const member of [2, 3]) rig.acked(member, 'A2 B1 | A1=x@1500^1600')
    expect(rig.answers).toEqual(['7 CASKADE_UNCERTAIN'])
  })

  test.each<[string, Partial<ClientWrite>, string, RigOptions, Partial<Bucket>, string]>([
    ['it meets an eventual write', {}, `${later}!`, {}, {}, ''],
    ['it is eventual', { sloppy: true }, later, {}, {}, '!'],
    ['the quorums do not overlap', {}, later, {}, { r: 1 }, ''],
    ['the upgrade is unfinished', { sloppy: true }, later, { protocol: 11 }, {}, ''],
  ])('is minted again if %s', (_, write, kept, options, quorums, mark) => {
    const rig = started(write, options, { ...defaultBucket, ...quorums })
    expect(rig.acked(2, kept)).toEqual(copies(`A3 B1 | A3=v@1500.1${mark}`))
    expect([rig.acked(3), rig.answers]).toEqual([[], ['7 ok']])
  })

  test('follows the time of a revision', () => {
    const rig = new Rig().put({ k: 'B2 | B1=x@900^1400.2~5000' }, defaultBucket)
    expect(rig.start()).toEqual(copies('A2 B2 | A2=v@1400.3'))
  })
})

describe('a minter that may lack writes', () => {
  test.each<[string, () => Rig, Partial<ClientWrite>, Bucket, boolean]>([
    ['it is the usual one', () => new Rig(), {}, defaultBucket, false],
    ['it is not', () => new Rig(second), {}, defaultBucket, true],
    ['the usual one is suspect', () => withVerdict('suspect'), {}, defaultBucket, true],
    ['the usual one is dead', () => withVerdict('dead'), {}, defaultBucket, false],
    ['another has just minted', () => after(999, 'B1 | B1=x@5'), {}, defaultBucket, true],
    ['another has minted a second ago', () => after(1000, 'B1 | B1=x@5'), {}, defaultBucket, false],
    ['another has minted an eventual write', () => after(0, 'B1 | B1=x@5!'), {}, defaultBucket, false],
    ['the write needs one replica', () => new Rig(second), { w: 1 }, defaultBucket, false],
    ['the write is eventual', () => new Rig(second), { sloppy: true }, defaultBucket, false],
    [
      'the write has a timestamp',
      () => new Rig(second),
      { stamp: { stampMs: 9, stampLogical: 0 } },
      defaultBucket,
      false,
    ],
    ['the bucket keeps siblings', () => new Rig(second), {}, siblingsBucket, false],
    ['the upgrade is unfinished', () => new Rig({ ...second, protocol: 11 }), {}, defaultBucket, false],
  ])('if %s', (_, rigOf, write, bucket, reads) => {
    expect(rigOf().start(write, bucket)[0]!.split(' ')[1]).toBe(reads ? 'get' : 'replicate')
  })

  function withVerdict(verdict: 'suspect' | 'dead'): Rig {
    const rig = new Rig(second)
    rig.verdicts.set(2, verdict)
    return rig
  }

  function after(ms: number, record: string): Rig {
    const rig = new Rig().receive(record)
    rig.at(1000 + ms)
    return rig
  }

  test('mints above its read, and ignores later writes', () => {
    const rig = new Rig(second)
    expect([rig.start(), rig.stored(defaultBucket)]).toEqual([['2 get k'], {}])
    // A value of one byte may have been shortened, so the replicas are asked for whole records.
    expect(rig.read(2, 'B1 | B1=x@1500')).toEqual(['2 get k'])
    expect([...rig.read(2, 'B1 | B1=xyz@1500'), ...rig.turn()]).toEqual(copies('A2 B1 | A2=v@1500.1'))
    expect([rig.acked(2, 'A2 B2 | B2=y@1600'), rig.answers]).toEqual([[], ['7 ok']])
  })

  test('reads again with values if its own record lacks what a read of heads has found', () => {
    const rig = new Rig(second).put({ k: 'B1 | B1=x@1500' }, defaultBucket)
    expect(rig.start()).toEqual(['2 get k'])
    rig.put({ k: 'C1 | C1=y@900' }, defaultBucket)
    expect(rig.read(2, 'B1 | B1=x@1500')).toEqual([expect.stringMatching(/ get k$/)])
    expect(rig.stored(defaultBucket)).toEqual({ k: 'C1 | C1=y@900' })
  })

  test.each([
    [1, [], ['7 CASKADE_UNAVAILABLE']],
    [4, ['4 reply 7 unavailable'], []],
  ])('writes nothing for node %i if the read fails', (origin, sent, answers) => {
    const rig = new Rig({ ...second, config: { requestsInFlightMax: 1 } })
    rig.start({}, defaultBucket, origin)
    expect(rig.start()).toEqual(['overloaded'])
    rig.gets.onTimer(rig.at(2000))
    expect([rig.turn(), rig.answers, rig.stored(defaultBucket)]).toEqual([sent, answers, {}])
    expect(rig.start({ sloppy: true })).toHaveLength(2)
  })

  test.each([
    [1, '2 forward k=v within 1000'],
    [4, '4 reply 7 stale'],
  ])('passes the write of node %i on if it is no replica after the read', (origin, sent) => {
    const rig = new Rig(second)
    rig.start({}, defaultBucket, origin)
    rig.adopt({ claim: [[2, 3, 5]], changedAt: [2] })
    rig.gets.onTopology(rig.now)
    rig.sent()
    expect([rig.read(2), rig.read(3)]).toEqual([[], [sent]])
  })

  test('reports a refusal after the read', () => {
    const rig = new Rig(second)
    rig.start({ ifVersion: 5, tombstone: true })
    expect([rig.read(2), rig.answers]).toEqual([[], ['7 CASKADE_CONDITION']])
  })
})

describe('a revision', () => {
  function revising(read: string | undefined, bucket = defaultBucket): Partial<ClientWrite> {
    const record = read === undefined ? undefined : recordOf(read)
    const seen = record && contextOf(keyOf('k', bucket), record)
    const { origin } = foundWriteOf(record, 1000)
    return { conditional: { stampMs: 1050, stampLogical: 3, repairedMs: 0, seen, origin } }
  }

  test.each([
    ['has the dot and timestamp of its origin', 'B1 | B1=x@960', 'A2 B1 | B1=v@960^1050.3'],
    ['follows another revision', 'B2 | B1=x@950.3^1040', 'A2 B2 | B1=v@950.3^1050.3'],
    ['lags its time by at most the limit', 'B1 | B1=x@950.2', 'A2 B1 | B1=v@950.3^1050.3'],
    ['continues a deletion', 'B1 | B1-@960', 'A2 B1 | B1=v@960^1050.3'],
    ['continues a write from the future', 'B1 | B1=x@9000', 'A2 B1 | B1=v@9000^1050.3'],
    ['has a new dot without a record', undefined, 'A2 | A2=v@950.3^1050.3'],
  ])('%s, and succeeds although a replica has a later write', (_, read, expected) => {
    const rig = new Rig().put(read === undefined ? {} : { k: read }, defaultBucket)
    expect(rig.start(revising(read))).toEqual(copies(expected))
    expect([rig.acked(2, 'A2 C1 | C1=y@9500'), rig.answers]).toEqual([[], ['7 ok']])
    expect(rig.stored(defaultBucket)).toEqual({ k: expected })
  })

  test.each([
    ['a later timestamp', 'B2 | B2=y@960.1', 'A2 B2 | B2=y@960.1'],
    ['a greater actor', 'B1 C1 | C1=y@960', 'A2 B1 C1 | C1=y@960'],
    ['a greater counter', 'B2 | B2=y@960', 'A2 B2 | B2=y@960'],
  ])('is overtaken by a write with %s, but reports itself', (_, stored, merged) => {
    const rig = new Rig().put({ k: stored }, defaultBucket)
    expect(rig.start(revising('B1 | B1=x@960'), defaultBucket, 4)).toEqual(copies(merged))
    expect(rig.acked(2)).toEqual([`4 reply 7 ok ${merged.split(' |')[0]} | B1=v@960^1050.3`])
  })

  test.each([
    ['B1 | B1=x@5', 'B2 | B2=y@950', defaultBucket],
    ['B1 | B1=v@960', 'B2 | B2=y@970', siblingsBucket],
  ])('of %s is refused if it would drop %s unseen', (read, stored, bucket) => {
    expect(new Rig().put({ k: stored }, bucket).start(revising(read, bucket), bucket)).toEqual(['condition'])
  })

  test('is refused if its timestamp, not its time, is fenced', () => {
    const startedAt = (fenceMs: number) => {
      const rig = new Rig()
      rig.watermarks.raiseFence(fenceMs)
      return rig.start(revising(undefined)).length
    }
    expect([startedAt(949), startedAt(950)]).toEqual([2, 1])
  })

  test('continues the only value among siblings, and travels as any other write', () => {
    const read = 'B1 C1 | B1=v@960 C1-@970'
    const rig = new Rig().put({ k: read }, siblingsBucket)
    expect(rig.start(revising(read, siblingsBucket), siblingsBucket)).toEqual(copies('A2 B1 C1 | B1=v@960^1050.3'))
  })

  test.each([
    ['B1 | B1=v@960', 'A2 B1 | B1=v@960^960.1~5000'],
    ['B2 | B1=v@960^1200.7', 'A2 B2 | B1=v@1100.8^1200.8~5000'],
  ])('is what a change of the expiry of %s becomes without a leader', (stored, expected) => {
    const rig = new Rig().put({ k: stored }, defaultBucket)
    expect(rig.start({ ifVersion: recordVersion(recordOf(stored), 1000), expiresAt: 5000 })).toEqual(copies(expected))
    expect([rig.acked(2, 'A2 B3 | B3=w@1300'), rig.answers]).toEqual([[], ['7 ok']])
  })
})

describe('a write with a shared timestamp', () => {
  const stamp = { stampMs: 990, stampLogical: 4 }

  test.each([
    ['B1 | B1=x@990.3', 'A2 B1 | A2=v@990.4'],
    ['B1 | B1=x@990.5', 'A2 B1 | B1=x@990.5'],
  ])('keeps it on top of %s, and succeeds', (stored, expected) => {
    const rig = new Rig().put({ k: stored }, defaultBucket)
    expect(rig.start({ stamp })).toEqual(copies(expected))
    expect([rig.acked(2, 'A2 C1 | C1=y@1500'), rig.answers]).toEqual([[], ['7 ok']])
  })

  test('is refused if it is fenced', () => {
    const rig = new Rig()
    rig.watermarks.raiseFence(990)
    expect(rig.start({ stamp })).toEqual(['condition'])
  })
})
