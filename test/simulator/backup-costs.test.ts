import { decodeRecords, encodeRecords } from '@caskade/backup/node-side'
import { listSegments, loadCommands, mergeWindow } from '@caskade/backup/testing'
import { partitionOfSlot } from '@caskade/cluster'
import { CaskadeError } from '@caskade/engine'
import { expect, test, vi } from 'vitest'
import { bulkStrings } from '../backup/bulk-strings.js'
import { partitions } from './caskade-cluster.js'
import { cluster } from './places.js'

const keys = Array.from({ length: 1500 }, (_, i) => `{${1000 + i}}`)
const fields = { kind: 'put', value: Buffer.alloc(1000), tag: 0, expiresAt: 0, stamp: 0, time: 0 } as const
const list = encodeRecords(keys.map((key) => ({ ...fields, key: Buffer.from(key) })))

/** Restores the records and lists a base. The work of a node is the bytes that it exchanges with clients and peers. */
async function costsAt(nodes: number): Promise<{ restore: number; backup: number; entries: number }> {
  const { world, routers, use } = await cluster(1, nodes)
  const members = routers.map((router) => router.partitions!.node)
  const leaders = () => members[0]!.topology!.rows.map((rows) => rows.at(-1)!.leader)
  const work = members.map(() => 0)
  for (const [index, node] of world.nodes.entries()) {
    const receive = node.receive.bind(node)
    vi.spyOn(node, 'receive').mockImplementation((from, frame) => {
      for (const side of [index, world.nodes.findIndex(({ identity }) => identity.id === from)])
        work[side]! += frame.length
      receive(from, frame)
    })
  }
  async function atLeader(slot: number, words: Uint8Array[]): Promise<Buffer> {
    const index = members.findIndex(({ strong }) => strong!.self === leaders()[partitionOfSlot(slot, partitions)])
    const server = world.nodes[index]!.process!.server!
    const reply = await new Promise<Uint8Array | undefined>((resolve) =>
      server.use(() => server.backupCommand(words), resolve),
    )
    work[index]! += Buffer.concat([...words, reply!]).length
    if (reply![0] === 0x2d) throw new CaskadeError('CASKADE_BAD_REQUEST', String(reply))
    return Buffer.from(reply!)
  }
  const busiest = async (task: () => Promise<void>) => {
    work.fill(0)
    await use(task)
    return Math.max(...work)
  }
  const restore = await busiest(async () => {
    const { bytes, commands } = loadCommands(list, leaders())
    const replies = commands
      .flat()
      .map(({ slot, start, end }) => atLeader(slot, bulkStrings(bytes.subarray(start, end))))
    expect(new Set((await Promise.all(replies)).map(String))).toEqual(new Set(['+OK\r\n']))
  })
  const dump = async (slot: number, args: readonly (string | Uint8Array)[]) => {
    const [last, records] = bulkStrings(
      await atLeader(
        slot,
        ['CASKADE.DUMP', ...args].map((arg) => Buffer.from(arg)),
      ),
    )
    return { records: records!, last: last!.length > 0 ? last : undefined }
  }
  const listed: string[] = []
  const entries = new Set<string>()
  const listBase = async (atSlot: typeof dump) => {
    const source = { dump: (after: Uint8Array) => dump(0, [after]), cluster: { leaders, dump: atSlot } }
    for await (const { window } of listSegments(source, new Uint8Array(), {
      buckets: [],
      windowBytes: 200_000,
      async pace() {},
    }))
      for (const { key, stamp } of decodeRecords(mergeWindow(window))) {
        listed.push(Buffer.from(key).toString())
        entries.add(`${routers[0]!.partitions!.of(key, 0, key.length)} ${stamp}`)
      }
  }
  const backup = await busiest(() => listBase(dump))
  expect(listed.splice(0)).toEqual(keys)
  // A node of the release before refuses further arguments: first one node, and from the middle on all.
  const refusing: typeof dump = (slot, args) =>
    dump(slot, slot === 0 || listed.length > 500 ? [...args, 'unknown'] : args)
  if (nodes === 3) {
    await use(() => listBase(refusing))
    expect(listed).toEqual(keys)
  }
  return { restore, backup, entries: entries.size }
}

test('the work of the busiest node for a backup and a restore falls with the number of nodes', async () => {
  const [three, ten] = [await costsAt(3), await costsAt(10)]
  expect(ten.backup).toBeLessThan(0.5 * three.backup)
  expect(ten.restore).toBeLessThan(0.5 * three.restore)
  expect(three.backup, 'no record passes through a second node').toBeLessThan(0.45 * list.length)
  expect(three.entries, 'a journal entry has many records').toBeLessThan(1.5 * partitions)
})
