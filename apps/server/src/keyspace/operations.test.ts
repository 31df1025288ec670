import { SinglePartition } from '@caskade/cluster/testing'
import { MemoryStore, valueTag, versionOf } from '@caskade/engine'
import { expect, test } from 'vitest'
import { decodeEntries, decodeOutcome, encodeOperations, encodeReads } from './forwarded-command-format.js'
import {
  type OperationsOutcome,
  type RecordOperation,
  runOperations,
  runRecordCommand,
  withoutValue,
} from './operations.js'

const bytes = (text: string) => Buffer.from(text)
const put = (key: string, value: string, more: Partial<RecordOperation> = {}): RecordOperation => ({
  type: 'put',
  key: bytes(key),
  value: bytes(value),
  tag: valueTag.text,
  expiresAt: 0,
  ttlMs: 0,
  conditions: [],
  ...more,
})
const remove = (key: string) => withoutValue('delete', bytes(key))
const get = (key: string) => withoutValue('get', bytes(key))

/** Strips the exact versions from an outcome, because they differ between a cluster and a standalone store. */
const withoutVersions = ({ failed, version, records }: OperationsOutcome) => ({
  failed: failed.map(({ operation, version }) => [operation, version === 0]),
  wrote: version !== 0,
  records: records.map((record) => record && { ...record, sequence: 0, version: 0 }),
})

test('operations do the same in a partition of a cluster as in the store of a node alone', () => {
  let nowMs = Date.UTC(2030, 0)
  const clock = () => nowMs
  const standalone = new MemoryStore({ clock })
  const records = new MemoryStore({ clock })
  const partition = new SinglePartition(records, clock)
  const inPartition = (command: Uint8Array) => {
    let reply = new Uint8Array()
    partition.run((view) => {
      reply = Uint8Array.from(runRecordCommand(view, command))
    })
    partition.endTurn()
    return reply
  }
  const read = (...keys: string[]) => decodeEntries(inPartition(encodeReads(keys.map(bytes), 1000)))
  const versionIn = (store: MemoryStore, key: string) => versionOf(store.borrow(bytes(key), 0, key.length))
  const content = (store: MemoryStore) =>
    Array.from(store.scan(), ({ key, value, expiresAt, tag, writtenAt }) =>
      [Buffer.from(key), Buffer.from(value), expiresAt, tag, writtenAt].join(' '),
    )
  const batches: ((version: (key: string) => number) => RecordOperation[])[] = [
    () => [put('a', '1'), put('b', '2', { ttlMs: 1000 }), put('c', '3', { expiresAt: nowMs + 5000 })],
    () => [put('a', '2', { conditions: [{ kind: 'equals', versions: [0] }] })],
    (version) => [put('a', '3', { conditions: [{ kind: 'equals', versions: [1, version('a')] }] }), remove('c')],
    () => [put('new', '1'), put('absent', '1', { conditions: [{ kind: 'exists' }] })],
    (version) => [put('a', '4', { conditions: [{ kind: 'differs', versions: [version('a')] }] })],
    () => [remove('absent')],
    () => [remove('absent'), remove('absent too')],
    () => [get('a'), put('a', '5'), get('absent'), get('b')],
    () => [get('a'), withoutValue('check', bytes('b'), [{ kind: 'equals', versions: [0] }]), put('a', '6')],
    () => [put('d', '1'), remove('d'), put('d', '2')],
  ]
  for (const batch of batches) {
    const expected = runOperations(
      standalone,
      batch((key) => versionIn(standalone, key)),
      nowMs,
    )
    const command = encodeOperations(batch((key) => versionIn(records, key)))
    const done = decodeOutcome(inPartition(command), command)
    expect(withoutVersions(done)).toEqual(withoutVersions(expected))
    expect(content(records)).toEqual(content(standalone))
    nowMs += 100
  }
  const [a, absent, d] = read('a', 'absent', 'd')
  expect(a).toMatchObject({ tag: valueTag.text, version: versionIn(records, 'a'), writtenAt: Date.UTC(2030, 0) + 700 })
  expect([absent, Buffer.from(d!.value).toString()]).toEqual([undefined, '2'])
  nowMs += 1000
  expect(read('b')).toEqual([undefined])
})

test('operations that read more than fits into an answer write nothing', () => {
  const store = new MemoryStore()
  const long = Buffer.alloc(6 * 1024 * 1024)
  for (const key of ['a', 'b']) store.putSync(bytes(key), long)
  const operations = [get('a'), put('c', ''), get('b')]
  expect(() => runOperations(store, operations, 0)).toThrow('a transaction must have at most 11534336 bytes')
  expect(() => runOperations(store, [get('a'), put('c', '', { value: long })], 0)).toThrow('split it')
  expect(store.getEntry(bytes('c'))).toBeUndefined()
  expect(runOperations(store, operations.slice(0, 2), 0).records[0]?.value).toHaveLength(long.length)
})

test('reads end before there are too many bytes', () => {
  const partition = new SinglePartition(new MemoryStore(), Date.now)
  const counts: number[] = []
  partition.run((view) => {
    for (const key of ['a', 'b']) view.putSync(bytes(key), Buffer.alloc(100))
    for (const bytesMax of [99, 100, 200])
      counts.push(decodeEntries(runRecordCommand(view, encodeReads(['a', 'b'].map(bytes), bytesMax))).length)
  })
  expect(counts).toEqual([0, 1, 2])
})
