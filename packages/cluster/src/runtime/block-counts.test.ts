import { openInline, openInlineRecordLog, PowerCutStorage } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { defaultStrongConfig } from '../strong/journal/strong-deps.js'
import { readStrong, writeStrong } from '../strong/journal/strong-format.js'
import { StrongNode } from '../strong/journal/strong-node.js'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { openStrongDisk } from './open-strong-disk.js'

const partitions = 64
const fail = (error: unknown) => {
  throw error
}

/** Starts three nodes with the real log and store. Member 1 leads all partitions. */
async function start() {
  const now = { monotonicMs: 0, wallMs: 1_800_000_000_000 }
  const counts = { answers: 0, messages: [0, 0, 0] }
  const members = await Promise.all(
    [1, 2, 3].map(async (self) => {
      const files = new PowerCutStorage({ mapped: true })
      const log = await openInlineRecordLog(files, { segmentBytes: 1 << 20 })
      const { storage, store } = await openStrongDisk(
        {
          openLog: async () => log,
          openRecords: (options) => openInline(files, { memtableBytes: 1 << 20, ...options }),
        },
        { partitions, onSynced() {}, onDamage: fail, onSyncFailed: fail },
      )
      const inbox: [from: number, bytes: Uint8Array][] = []
      const node: StrongNode = new StrongNode({
        ...{ self, boot: 1, config: defaultStrongConfig, storage, store, terms: new Map(), isGone: () => false, now },
        sink: {
          send(to, messages) {
            counts.messages[to - 1]! += messages.length
            for (const message of messages)
              members[to - 1]!.inbox.push([self, written((out) => writeStrong(out, message))])
          },
          answer: () => counts.answers++,
          ...{
            settled() {},
            unfit: fail,
            storageFailed: fail,
            mayHaveLost: fail,
            hasLost: fail,
            damaged: fail,
            healed() {},
          },
        },
      })
      for (let partition = 0; partition < partitions; partition++)
        node.adopt(partition, [{ term: 1, leader: 1, owners: [1, 2, 3], settled: true }], [], now)
      return { node, log, store, inbox }
    }),
  )
  const turn = async (ms: number) => {
    now.monotonicMs += ms
    for (const { node, inbox } of members) {
      for (const [from, bytes] of inbox.splice(0)) {
        const reader = new ByteReader()
        reader.reset(bytes)
        node.receive(from, [readStrong(reader)], now)
      }
      node.tick(now)
    }
    await new Promise((resolve) => setImmediate(resolve))
  }
  for (let i = 0; i < 100; i++) await turn(10)
  return { members, counts, now, turn }
}

test('200 writes in a turn take one message, one record of the log and one answer at each follower', async () => {
  const { members, counts, now, turn } = await start()
  const leader = members[0]!.node
  const recordsOf = () => members.map(({ log }) => Array.from(log.records()).length)
  const before = recordsOf()
  counts.messages.fill(0)
  const turns = 10
  for (let round = 0; round < turns; round++) {
    for (let i = 0; i < 200; i++) {
      leader.begin(i % partitions, now)!.putSync(Buffer.from(`key ${i}`), Buffer.alloc(100, round))
      leader.end(i, now.monotonicMs + 1000)
    }
    await turn(0)
  }
  expect(counts.messages).toEqual([2 * turns, turns, turns])
  expect(recordsOf().map((records, i) => records - before[i]!)).toEqual([turns, turns, turns])
  for (let i = 0; i < 2; i++) await turn(50)
  expect(counts.answers).toBe(200 * turns)
  for (const { store } of members)
    expect(store.records.getSync(Buffer.from('key 199'))).toEqual(Buffer.alloc(100, turns - 1))
})
