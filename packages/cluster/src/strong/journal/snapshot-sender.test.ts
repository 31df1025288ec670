import { expect, test } from 'vitest'
import { ModelJournalStorage, ModelStrongStore } from '../../testing/model-journal.js'
import { modelReplica } from '../../testing/model-replica.js'
import { resumePoint, startTime, writesOf } from '../../testing/scripted-messages.js'
import { messageText } from '../../testing/transcript.js'
import type { Replica } from './replica.js'
import type { ResumePoint } from './resume-point.js'
import { SnapshotSender } from './snapshot-sender.js'
import { StorePasses } from './store-passes.js'
import { WriteCursor } from './write-list.js'

interface Options {
  readonly resume?: ResumePoint
  /** With 60, the first chunk has the full size. */
  readonly id?: number
  readonly prepare?: (replica: Replica, passes: StorePasses) => void
}

/** A snapshot of the records a to g, two of which fill a chunk. The journal is 1/1 2/1 3/2 4/2 5/2, committed up to 2. */
function setUp({ resume, id = 60, prepare }: Options = {}) {
  const store = new ModelStrongStore(new ModelJournalStorage())
  store.restore(writesOf('a=1 b=1 c=1 d=1 e=1 f=1 g=1', 1, 7))
  const passes = new StorePasses(store, Number.POSITIVE_INFINITY)
  const replica = modelReplica([1, 1, 2, 2, 2], 2)
  prepare?.(replica, passes)
  const wakes = { count: 0 }
  const sender = new SnapshotSender(replica, id, 36, passes, resume, () => wakes.count++)
  const scan = (records: number): void => {
    for (let i = 0; i < records; i++) passes.work(1, 999, 0)
  }
  /** Sends and acknowledges all chunks that are ready. */
  const drain = (): string[] => {
    const texts: string[] = []
    for (
      let chunk = sender.addNewEntries() && sender.chunkToSend(0, 1);
      chunk;
      chunk = sender.addNewEntries() && sender.chunkToSend(0, 1)
    ) {
      const text = messageText({ kind: 'snapshotChunk', partition: 1, term: 2, last: 0, time: 0, ...chunk })
      texts.push(text.replace(/^.*id=\d+\.(\d+) from=2\/1/, '$1'))
      sender.onChunkAck(chunk.index + 1)
    }
    return texts
  }
  return { sender, replica, passes, wakes, scan, drain }
}

test('a snapshot begins with an empty chunk, and each later one tells how much came before it', () => {
  const { sender, scan, drain, wakes } = setUp()
  scan(3)
  expect([sender.hasBegun, sender.visited, drain(), sender.hasBegun]).toEqual([false, 0, ['0'], true])
  scan(5)
  expect([drain(), sender.visited, wakes.count]).toEqual([
    ['1 resume=(,,2,2/1) writes=[a=1 b=1]', '2 resume=(,b,2,2/1) writes=[c=1 d=1]'],
    5,
    2,
  ])
  scan(3)
  expect([drain(), wakes.count]).toEqual([
    ['3 resume=(,d,2,2/1) writes=[e=1 f=1]', '4 resume=(,f,2,2/1) writes=[g=1] end=2/1'],
    4,
  ])
})

test('entries that commit meanwhile are added with their times, and move the end of the snapshot', () => {
  const { sender, replica, scan, drain } = setUp()
  drain()
  scan(1)
  replica.commit = 5
  sender.addNewEntries()
  const stamps: number[] = []
  for (const cursor = new WriteCursor().begin(sender.chunkToSend(-1, 1)!.writes); cursor.next();)
    stamps.push(cursor.stamp)
  expect(stamps).toEqual([7, startTime + 3])
  expect(drain()).toEqual(['1 resume=(,,2,5/2) writes=[a=1 k3=2]', '2 resume=(,,3,5/2) writes=[k4=2 k5=2]'])
  scan(7)
  expect(drain()).toEqual([
    '3 resume=(,,5,5/2) writes=[b=1 c=1]',
    '4 resume=(,c,5,5/2) writes=[d=1 e=1]',
    '5 resume=(,e,5,5/2) writes=[f=1 g=1]',
    '6 resume=(,g,5,5/2) end=5/2',
  ])
})

test('at most four chunks are queued, and the scan and the entries wait for them', () => {
  const { sender, replica, passes, scan, drain } = setUp({ id: 0 })
  drain()
  scan(6)
  expect(sender.isReady).toBe(true)
  scan(9)
  replica.commit = 3
  expect([sender.addNewEntries(), sender.isReady, passes.wakeAtMs]).toEqual([true, false, Number.POSITIVE_INFINITY])
  expect(drain().map((text) => /\[(.*)\]/.exec(text)![1])).toEqual(['a=1', 'b=1 c=1', 'd=1 e=1', 'f=1 g=1'])
  scan(1)
  expect(drain()).toEqual(['5 resume=(,g,2,3/2) writes=[k3=2] end=3/2'])
})

test('chunks keep their size while the queue has room', () => {
  const { sender, scan, drain } = setUp()
  sender.onChunkAck(1, 8)
  scan(4)
  expect(drain().map((text) => /\[(.*)\]/.exec(text)![1])).toEqual(['a=1 b=1', 'c=1 d=1'])
})

test('a chunk is repeated after the retry period, and only its own acknowledgement advances the snapshot', () => {
  const { sender } = setUp()
  expect([sender.hasUnsentChunk, sender.waitsSinceMs]).toEqual([true, Number.POSITIVE_INFINITY])
  expect([10, 59, 60].map((nowMs) => sender.chunkToSend(nowMs, 50)?.index)).toEqual([0, undefined, 0])
  for (const nextChunk of [0, 2]) sender.onChunkAck(nextChunk)
  expect([sender.hasUnsentChunk, sender.waitsSinceMs, sender.hasBegun]).toEqual([false, 10, false])
  sender.onChunkAck(1)
  expect([sender.hasUnsentChunk, sender.waitsSinceMs, sender.chunkToSend(999, 50)]).toEqual([
    false,
    Number.POSITIVE_INFINITY,
    undefined,
  ])
})

test('a snapshot fails once the journal has trimmed an entry that it needs', () => {
  const { sender, replica } = setUp()
  replica.commit = 3
  replica.journal.trimUpTo(2)
  expect(sender.addNewEntries()).toBe(true)
  replica.commit = 4
  replica.journal.trimUpTo(4)
  expect(sender.addNewEntries()).toBe(false)
})

test('a snapshot of records that may be ahead of the commit index has no resume points, and ends with the later entries', () => {
  const prepare = (replica: Replica): void => void Object.assign(replica, { maybeAppliedIndex: 3 })
  const { scan, drain } = setUp({ prepare, resume: resumePoint('', 'd', 2, '2/1') })
  expect(drain()).toEqual(['0'])
  scan(8)
  expect(drain().slice(2)).toEqual(['3 writes=[e=1 f=1]', '4 writes=[g=1] end=2/1 entries=[3/2 4/2 5/2]'])
})

test.each([
  [1, '1/1', true],
  [2, '2/1', true],
  [0, '2/1', false],
  [1, '3/2', false],
  [1, '2/2', false],
])('a journal with the base 1 resumes after the entries up to %i and the newest %s: %s', (added, newest, resumes) => {
  const resume = resumePoint('', 'd', added, newest)
  const { sender, drain } = setUp({ resume, prepare: ({ journal }) => journal.trimUpTo(1) })
  expect([sender.retainedKeys, drain()]).toEqual(
    resumes ? [resume, [`0 resume=(,d,${added},${newest})`]] : [undefined, ['0']],
  )
})

test('a resumed snapshot skips the received keys, and extends their range only without a gap', () => {
  const { scan, drain } = setUp({ resume: resumePoint('b', 'd', 2, '2/1') })
  drain()
  scan(8)
  expect(drain()).toEqual([
    '1 resume=(b,d,2,2/1) writes=[a=1 b=1]',
    '2 resume=(b,d,2,2/1) writes=[e=1 f=1]',
    '3 resume=(b,f,2,2/1) writes=[g=1] end=2/1',
  ])
})

test('a resumed snapshot skips the received keys also in a scan that reads them for another reader', () => {
  const { passes, scan, drain } = setUp({ resume: resumePoint('', 'e', 2, '2/1') })
  passes.join({ partition: 2, isReady: true, visit: () => {}, end: () => {} })
  drain()
  scan(8)
  expect(drain()).toEqual(['1 resume=(,e,2,2/1) writes=[f=1 g=1]', '2 resume=(,g,2,2/1) end=2/1'])
})

test('a snapshot that joins a running scan has a range that wraps around', () => {
  const prepare = (_: Replica, passes: StorePasses): void => {
    passes.join({ partition: 2, isReady: true, visit: () => {}, end: () => {} })
    passes.work(4, 999, 0)
  }
  const { sender, scan, drain } = setUp({ prepare })
  drain()
  scan(8)
  expect([drain(), sender.visited]).toEqual([
    [
      '1 resume=(d,d,2,2/1) writes=[e=1 f=1]',
      '2 resume=(d,f,2,2/1) writes=[g=1 a=1]',
      '3 resume=(d,a,2,2/1) writes=[b=1 c=1]',
      '4 resume=(d,c,2,2/1) writes=[d=1] end=2/1',
    ],
    7,
  ])
})
