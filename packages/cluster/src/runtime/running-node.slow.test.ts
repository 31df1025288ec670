import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStore, slotOfKey } from '@caskade/engine'
import { afterEach, expect, test, vi } from 'vitest'
import { BootNumber } from '../node/boot-number.js'
import { CoordinatedNode } from '../node/coordinated-node.js'
import { storedIdentity, storeIdentity } from '../node/identity-store.js'
import { partitionOfSlot } from '../placement/partition.js'
import { EngineReplicaStore, replicaEngineOptions } from '../store/engine-replica-store.js'
import { StoreError } from '../store/store-error.js'
import type { CommandStore } from '../strong/journal/command-view.js'
import { useCoreClock } from '../testing/core-clock.js'
import { NodeStores } from './node-stores.js'
import { PeerTransport } from './peer-transport.js'
import { RunningNode } from './running-node.js'

const partitions = 16
/** A timeout that is long enough for a busy machine. */
const timeoutMs = 30_000
/** The server's default request timeout. */
const requestTimeoutMs = 5000
const directories: string[] = []
const open: Client[] = []

/** Increments the number at each of these space-separated keys. */
function increment(store: CommandStore, keys: Uint8Array): Uint8Array {
  const numbers = Buffer.from(keys)
    .toString()
    .split(' ')
    .map((key) => {
      const after = Number(Buffer.from(store.getEntry(Buffer.from(key))?.value ?? '0').toString()) + 1
      store.putSync(Buffer.from(key), Buffer.from(`${after}`))
      return after
    })
  return Buffer.from(numbers.join(' '))
}

class Client {
  readonly events: string[] = []
  node!: RunningNode

  static async start(directory: string, members: readonly Client[], port = 0): Promise<Client> {
    const client = new Client()
    client.node = await RunningNode.open({
      directory: join(directory, 'cluster'),
      openRecords: (limits) => openStore(directory, { ...limits, onEvent: ({ name }) => client.events.push(name) }),
      secret: 'secret',
      listen: { host: '127.0.0.1', port },
      join: members.map(({ node }) => ({ host: '127.0.0.1', port: node.port })),
      partitions,
      host: directory,
      zone: '',
      isDurable: false,
      run: increment,
      tell: (request) => bytes(`${Buffer.from(request)} ${directory}`),
      sink: {
        event: (name, details) => client.events.push(`${name} ${JSON.stringify(details)}`),
        failed: (error) => client.events.push(`failed: ${error}`),
      },
    })
    open.push(client)
    return client
  }

  increment(key: string): Promise<string> {
    const bytes = Buffer.from(key)
    const partition = partitionOfSlot(slotOfKey(bytes, 0, bytes.length), partitions)
    return new Promise((resolve) => {
      const answered = (_: number, outcome: string, reply: Uint8Array) =>
        resolve(outcome === 'ok' ? Buffer.from(reply).toString() : outcome)
      this.node.submit({ answered }, 0, partition, bytes, true, timeoutMs)
    })
  }

  incrementAll(names: readonly string[]): Promise<string> {
    const keys = names.map((name) => ({ key: bytes(name), isRead: true }))
    return new Promise((resolve) => {
      const answered = (_: number, outcome: string, reply: Uint8Array) =>
        resolve(outcome === 'ok' ? Buffer.from(reply).toString() : outcome)
      this.node.transact(
        { asker: { answered }, place: 0, keys, command: bytes(names.join(' ')), writes: true },
        requestTimeoutMs,
      )
    })
  }
}

function directory(): string {
  const made = mkdtempSync(join(tmpdir(), 'caskade-node-'))
  directories.push(made)
  return made
}

afterEach(async () => {
  for (const { node } of open.splice(0)) await node.close()
  for (const each of directories.splice(0)) rmSync(each, { recursive: true, force: true })
})

const bytes = (text: string) => Buffer.from(text)

test('a node alone writes no journals, and its records become those of a cluster when others join', async () => {
  const data = directory()
  const first = await Client.start(data, [])
  expect(first.node.isAlone).toBe(true)
  for (let i = 0; i < 100; i++) first.node.records.putSync(bytes(`key${i}`), bytes(`${i}`))
  expect(existsSync(join(data, 'cluster'))).toBe(false)
  const bulk = vi.spyOn(PeerTransport.prototype, 'sendBulk')
  const second = await Client.start(directory(), [first])
  const replies = await Promise.all(Array.from({ length: 100 }, (_, i) => second.increment(`key${i}`)))
  expect(replies.map(Number)).toEqual(Array.from({ length: 100 }, (_, i) => i + 1))
  await vi.waitFor(() => expect(second.node.records.getEntry(bytes('key7'))?.value.toString()).toBe('8'), 10_000)
  expect(bulk.mock.calls.some(([, frame]) => Buffer.from(frame).includes('key7'))).toBe(true)
  bulk.mockRestore()
  await first.node.close()
  expect(first.events).not.toContain('before-flush-failed')
  const again = await Client.start(data, [])
  expect(again.node.isAlone).toBe(false)
  expect(await again.increment('key7')).toBe('9')
})

test('commands that wait until a node takes part in the cluster take only so much memory', async () => {
  const { node } = await Client.start(directory(), [])
  const replies: number[] = []
  const asker = { answered: (replySlot: number) => replies.push(replySlot) }
  const command = new Uint8Array(300 << 20)
  const submit = (replySlot: number, timeoutMs: number) => node.submit(asker, replySlot, 0, command, true, timeoutMs)
  submit(1, 1)
  submit(2, 60_000)
  expect(replies).toEqual([2])
  await vi.waitFor(() => expect(replies).toEqual([2, 1]))
  submit(3, 60_000)
  expect(replies).toEqual([2, 1])
})

test('closing a node answers its queued commands, and those that are submitted later', async () => {
  const { node } = await Client.start(directory(), [])
  const outcomes: string[] = []
  const asker = { answered: (_: number, outcome: string) => outcomes.push(outcome) }
  node.submit(asker, 0, 0, bytes('key'), true, timeoutMs)
  await node.close()
  node.submit(asker, 1, 0, bytes('key'), true, timeoutMs)
  expect(outcomes).toEqual(['unavailable', 'unavailable'])
})

test('closing a node ends its pending topology changes as uncertain', async () => {
  const { node } = await Client.start(directory(), [])
  await node.beginCluster()
  const neverDecided = vi.spyOn(CoordinatedNode.prototype, 'change').mockImplementation(() => {})
  const result = node.change({ type: 'raiseProtocol', protocol: 1, ready: [] }, timeoutMs)
  neverDecided.mockRestore()
  await node.close()
  expect(await Promise.race([result, 'pending'])).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
})

test('a node with records of its own cannot join', async () => {
  const data = directory()
  const store = await openStore(data)
  store.putSync(bytes('a'), bytes('1'))
  await store.close()
  const first = await Client.start(directory(), [])
  await expect(Client.start(data, [first])).rejects.toThrow('give it an empty data directory')
  expect(first.node.isAlone).toBe(true)
})

test('two nodes join a third, and any of them runs commands on all keys', async () => {
  const first = await Client.start(directory(), [])
  const second = await Client.start(directory(), [first])
  const third = await Client.start(directory(), [first])
  const nodes = [first, second, third]
  const replies = await Promise.all(Array.from({ length: 300 }, (_, i) => nodes[i % 3]!.increment(`key${i % 10}`)))
  expect(replies.map(Number).sort((a, b) => a - b)).toEqual(
    Array.from({ length: 300 }, (_, i) => 1 + Math.floor(i / 10)),
  )
  // Wait until leadership is balanced. Until then the nodes are busy moving partitions, and each new leader has to wait
  // for a lease before it serves.
  const isSettled = ({ node }: Client) =>
    node.overview!.members.every(({ leads }) => leads >= 5) &&
    node.topology!.rows.every((configs) => configs.at(-1)!.settled)
  await vi.waitFor(() => expect(nodes.every(isSettled)).toBe(true), timeoutMs)
  using _clock = useCoreClock()
  // Transactions increment keys of several partitions atomically.
  const all = await Promise.all(Array.from({ length: 60 }, (_, i) => nodes[i % 3]!.incrementAll(['x', 'y', 'z'])))
  expect(new Set(all)).toEqual(new Set(Array.from({ length: 60 }, (_, i) => `${i + 1} ${i + 1} ${i + 1}`)))
})

test('a node that starts again has caught up when it has the writes that it missed, or if it reaches nobody', async () => {
  const first = await Client.start(directory(), [])
  const second = await Client.start(directory(), [first])
  const data = directory()
  const third = await Client.start(data, [first])
  const { port } = third.node
  for (const { node } of [first, second, third])
    await vi.waitFor(() => expect(node.overview?.spareNodes).toBe(1), timeoutMs)
  const leads = () => third.node.overview!.members.find(({ host }) => host === data)!.leads
  await vi.waitFor(() => expect(leads()).toBeGreaterThan(0), timeoutMs)
  await third.node.handOver(timeoutMs, AbortSignal.abort())
  expect(leads()).toBeGreaterThan(0)
  await third.node.handOver(timeoutMs)
  await third.node.close()
  const keys = Array.from({ length: 100 }, (_, i) => `key${i}`)
  expect(new Set(await Promise.all(keys.map((key) => first.increment(key))))).toEqual(new Set(['1']))
  const missingAt = (node: RunningNode) => keys.filter((key) => node.records.getEntry(bytes(key)) === undefined)
  await vi.waitFor(() => expect([first.node, second.node].flatMap(missingAt)).toEqual([]), timeoutMs)
  const { node } = await Client.start(data, [], port)
  await node.catchUp(Number.POSITIVE_INFINITY)
  expect(missingAt(node)).toEqual([])

  for (const each of [node, first.node, second.node]) await each.close()
  await (await Client.start(data, [], port)).node.catchUp(Number.POSITIVE_INFINITY)
})

/** Edits the state store of a stopped node. */
async function changeState(data: string, change: (state: EngineReplicaStore) => void): Promise<void> {
  const engine = await openStore(join(data, 'cluster/node'), { ...replicaEngineOptions, isMember: true })
  change(new EngineReplicaStore(engine, { onDurable: () => {}, onSyncFailed: () => {} }))
  await engine.close()
}

test('a node that was killed while it joined goes on joining', async () => {
  const first = await Client.start(directory(), [])
  const data = directory()
  const second = await Client.start(data, [first])
  await second.node.close()
  // Simulate a kill during the join by clearing the member number, which is stored last.
  await changeState(data, (state) => storeIdentity(state, { ...storedIdentity(state)!, member: 0, incarnation: 0 }))
  const again = await Client.start(data, [first])
  expect(await again.increment('key')).toBe('1')
})

test('a node that was started again before it had any partition gets its share', async () => {
  const first = await Client.start(directory(), [])
  const data = directory()
  const second = await Client.start(data, [first])
  const { port } = second.node
  await second.node.close()
  const other = () => first.node.overview!.members.find(({ host }) => host === data)
  await vi.waitFor(() => expect(other()!.deadForMs).toBeDefined(), 10_000)
  await Client.start(data, [first], port)
  await vi.waitFor(() => expect(other()).toMatchObject({ deadForMs: undefined, holds: partitions }), 20_000)
})

test('a node ends although its disk is full, and starts again', async () => {
  const first = await Client.start(directory(), [])
  const data = directory()
  const second = await Client.start(data, [first])
  const mark = vi.spyOn(EngineReplicaStore.prototype, 'markClosed').mockImplementation(() => {
    throw new StoreError('CASKADE_DISK_FULL', 'the disk is full')
  })
  await second.node.close()
  mark.mockRestore()
  const again = await Client.start(data, [first])
  expect(await again.increment('key')).toBe('1')
})

test('a copy of a data directory does not start while the node runs from which it was copied', async () => {
  const first = await Client.start(directory(), [])
  const [data, copy] = [directory(), directory()]
  const second = await Client.start(data, [first])
  expect(await second.increment('key')).toBe('1')
  const { port } = second.node
  await second.node.close()
  cpSync(data, copy, { recursive: true })
  const again = await Client.start(data, [first], port)
  await expect(Client.start(copy, [first])).rejects.toThrow('another process')
  expect(await again.increment('key')).toBe('2')
})

test('a node whose place another process has taken ends, and does not start again as a cluster of its own', async () => {
  const [data, copy] = [directory(), directory()]
  const first = await Client.start(data, [])
  const second = await Client.start(directory(), [first])
  expect(await second.increment('key')).toBe('1')
  await first.node.close()
  cpSync(data, copy, { recursive: true })
  // Increment the count of process starts (the boot number) in the copied data directory, as if a node had run on the
  // copy while the original was unreachable.
  await changeState(copy, (store) => new BootNumber(store, () => {}).onTimer({ monotonicMs: 0, wallMs: 0 }))
  const newer = await Client.start(copy, [])
  expect(await newer.increment('key')).toBe('2')
  const address = vi.spyOn(PeerTransport.prototype, 'identify').mockRejectedValue(new Error('it does not answer'))
  const older = await Client.start(data, [])
  address.mockRestore()
  await vi.waitFor(() => expect(older.events.join()).toContain('failed: Error: another process'), 10_000)
  await older.node.close()
  await expect(Client.start(data, [])).rejects.toThrow('empty data directory')
  expect(await newer.increment('key')).toBe('3')
})

test('a node knows its cluster, and asks other nodes for what only they know', async () => {
  const first = await Client.start(directory(), [])
  const data = directory()
  const second = await Client.start(data, [first])
  await vi.waitFor(
    () => expect(first.node.overview).toMatchObject({ withoutLeader: 0, copiesWanted: 2, withFewerCopies: 0 }),
    10_000,
  )
  const other = first.node.overview!.members.find(({ host }) => host === data)!
  expect(other).toMatchObject({ holds: partitions, deadForMs: undefined })
  const request = () => first.node.ask(other.number, bytes('where?'), 1000)
  expect(Buffer.from((await request())!).toString()).toBe(`where? ${data}`)
  await second.node.close()
  expect(await request()).toBeUndefined()
  await vi.waitFor(
    () => expect(first.node.overview).toMatchObject({ withFewerCopies: partitions, fewestCopies: 1 }),
    10_000,
  )
})

test('a node whose join fails on its own disk keeps its own cluster id', async () => {
  const first = await Client.start(directory(), [])
  const opened = vi.spyOn(PeerTransport, 'open')
  const { node, events } = await Client.start(directory(), [])
  const transport: PeerTransport = await opened.mock.results[0]!.value
  opened.mockRestore()
  const { clusterId } = transport
  const openDisk = vi.spyOn(NodeStores.prototype, 'openDisk').mockRejectedValueOnce(new Error('the disk is full'))
  await node.join([{ host: '127.0.0.1', port: first.node.port }])
  await expect.poll(() => node.isAlone).toBe(true)
  openDisk.mockRestore()
  expect(events.join()).toContain('cluster-not-begun')
  expect(transport.clusterId).toBe(clusterId)
})
