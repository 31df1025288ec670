import { decodeRecords, encodeRecords } from '@caskade/backup/internal'
import { loadCommands, mergeWindow, scanWindows } from '@caskade/backup/testing'
import { partitionOfSlot } from '@caskade/cluster'
import { CaskadeError } from '@caskade/engine'
import { describe, expect, test, vi } from 'vitest'
import { bulkStrings } from '../../backup/bulk-strings.js'
import { partitions } from '../clusters/caskade-cluster.js'
import { cluster } from '../clusters/deployments.js'
import { write } from '../clusters/range-job-deployments.js'

const fields = { kind: 'put', value: Buffer.alloc(1000), tag: 0, expiresAt: 0, stamp: 0, time: 0 } as const
const keys = Array.from({ length: 1500 }, (_, i) => `{${1000 + i}}`)
const list = encodeRecords(keys.map((key) => ({ ...fields, key: Buffer.from(key) })))

/** The work of a node is the bytes that it exchanges with clients and peers. */
async function measuredCluster(nodes: number) {
  const deployment = await cluster(1, nodes)
  const { world, routers, use } = deployment
  const members = routers.map((router) => router.localMember!.node)
  const leaders = () => members[0]!.topology!.rows.map((configs) => configs.at(-1)!.leader)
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
  const dump = async (slot: number, args: readonly (string | Uint8Array)[]) => {
    const [last, records] = bulkStrings(
      await atLeader(
        slot,
        ['CASKADE.DUMP', ...args].map((arg) => Buffer.from(arg)),
      ),
    )
    return { records: records!, last: last!.length > 0 ? last : undefined }
  }
  return { ...deployment, leaders, atLeader, busiest, dump }
}

/** Restores the records and lists a base. */
async function costsAt(nodes: number): Promise<{ restore: number; backup: number; entries: number }> {
  const { routers, leaders, atLeader, busiest, dump } = await measuredCluster(nodes)
  const restore = await busiest(async () => {
    const { bytes, commands } = loadCommands(list, leaders())
    const replies = commands
      .flat()
      .map(({ slot, start, end }) => atLeader(slot, bulkStrings(bytes.subarray(start, end))))
    expect(new Set((await Promise.all(replies)).map(String))).toEqual(new Set(['+OK\r\n']))
  })
  const listed: string[] = []
  const entries = new Set<string>()
  const listBase = async (atSlot: typeof dump) => {
    const source = { dump: (after: Uint8Array) => dump(0, [after]), cluster: { leaders, dump: atSlot } }
    for await (const { window } of scanWindows(source, new Uint8Array(), {
      buckets: [],
      windowBytes: 200_000,
      async pace() {},
    }))
      for (const { key, stamp } of decodeRecords(mergeWindow(window))) {
        listed.push(Buffer.from(key).toString())
        entries.add(`${routers[0]!.clusterParts!.partitions.of(key, 0, key.length)} ${stamp}`)
      }
  }
  const backup = await busiest(() => listBase(dump))
  expect(listed).toEqual(keys)
  return { restore, backup, entries: entries.size }
}

test('the work of the busiest node for a backup and a restore falls with the number of nodes', async () => {
  const [three, ten] = [await costsAt(3), await costsAt(10)]
  expect(ten.backup).toBeLessThan(0.5 * three.backup)
  expect(ten.restore).toBeLessThan(0.5 * three.restore)
  expect(three.backup, 'no record passes through a second node').toBeLessThan(0.45 * list.length)
  expect(three.entries, 'a journal entry has many records').toBeLessThan(1.5 * partitions)
})

describe('a base with multi-master buckets', () => {
  const buckets = ['m:', 'n:'].map((prefix) => ({ prefix, kind: 'multi-master' as const }))
  const inBuckets = keys.slice(0, 600).map((key, i) => `${i < 500 ? 'm:' : 'n:'}${key}`)
  const all = [...inBuckets, ...keys.slice(0, 20)].sort()

  async function filled(nodes: number) {
    const deployment = await measuredCluster(nodes)
    for (const { prefix, kind } of buckets)
      await deployment.use(({ clusterParts }) => clusterParts!.bucketSettings.put(prefix, { kind }))
    await write(deployment, all, fields.value)
    await deployment.advance(500)
    /** The keys of each segment, and the position after it. */
    const segments = async (from: { after?: Uint8Array; bucket?: never } = {}, dump = deployment.dump) => {
      const source = { dump: (after: Uint8Array) => dump(0, [after]), cluster: { leaders: deployment.leaders, dump } }
      const options = { buckets, bucket: from.bucket, windowBytes: 5000, async pace() {} }
      const found = []
      for await (const { window, ...position } of scanWindows(source, from.after ?? new Uint8Array(), options))
        found.push({
          position,
          keys: Array.from(decodeRecords(mergeWindow(window)), ({ key }) => Buffer.from(key).toString()),
        })
      return found
    }
    return { ...deployment, segments }
  }
  const keysIn = (segments: { keys: string[] }[]) => segments.flatMap(({ keys }) => keys).sort()

  test('takes less work at the busiest node with more nodes', async () => {
    const backupAt = async (nodes: number) => {
      const { busiest, segments } = await filled(nodes)
      return busiest(async () => expect(keysIn(await segments())).toEqual(all))
    }
    const [three, ten] = [await backupAt(3), await backupAt(10)]
    expect(ten).toBeLessThan(0.5 * three)
    expect(three, 'no value passes through a second node').toBeLessThan(0.5 * all.length * fields.value.length)
  })

  test.each(['this release', 'version 0.3'])('goes on after a segment of %s, with one node dead', async (release) => {
    const { use, segments, dump, world, advance } = await filled(3)
    const older: typeof dump = (slot, args) => dump(slot, args.includes('BUCKET') ? [...args, 'unknown'] : args)
    // Short pages, so that there are positions inside of partitions.
    for (const { process } of world.nodes) {
      const { bucketPages } = process!.server!.router.clusterParts!
      const next = bucketPages.next.bind(bucketPages)
      bucketPages.next = (bucket, range) => next(bucket, { ...range, limit: 12 })
    }
    const complete = await use(() => segments({}, release === 'this release' ? dump : older))
    expect(keysIn(complete)).toEqual(all)
    world.nodes[2]!.kill()
    await advance(8000)
    for (let at = 1; at < complete.length - 1; at += 13) {
      const rest = await use(() => segments(complete[at]!.position as never))
      expect(keysIn([...complete.slice(0, at + 1), ...rest])).toEqual(all)
    }
  })
})
