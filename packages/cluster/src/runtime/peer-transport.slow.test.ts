import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { Worker } from 'node:worker_threads'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { highestProtocol } from '../port/protocol.js'
import type { Address } from './address.js'
import { encodeHello, helloBytes, proofBytes, proofOf, verdicts } from './handshake-format.js'
import { PeerTransport, type PeerTransportOptions } from './peer-transport.js'

const clusterId = '00000000000000c1'
const open: TestNode[] = []
/** The latest address of each node. */
const addresses = new Map<string, Address>()

class TestNode {
  readonly id: string
  readonly received: string[] = []
  readonly lost: string[] = []
  /** For each disconnect in the list `lost`, whether frames may have arrived at the peer (the `wasSent` flag). */
  readonly left: boolean[] = []
  readonly absent = new Set<string>()
  readonly events: [string, object][] = []
  transport!: PeerTransport

  static async start(number: number, options: Partial<PeerTransportOptions> = {}): Promise<TestNode> {
    const node = new TestNode(number)
    node.transport = await PeerTransport.open({
      clusterId,
      id: node.id,
      run: number,
      secret: 'secret',
      listen: { host: '127.0.0.1', port: 0 },
      addressOf: (id) => addresses.get(id),
      peerBytesMax: 1 << 20,
      sink: {
        received: (from, frame) => node.received.push(`${Number(from)}: ${Buffer.from(frame)}`),
        disconnected(from, hasLeft) {
          node.lost.push(from)
          node.left.push(hasLeft)
        },
        absent: (id) => node.absent.add(id),
        present: (id) => node.absent.delete(id),
        givenUp: () => node.events.push(['given up', {}]),
        writable: () => {},
        event: (name, details) => node.events.push([name, details]),
      },
      ...options,
    })
    open.push(node)
    addresses.set(node.id, node.address)
    return node
  }

  private constructor(number: number) {
    this.id = `${number}`.padStart(16, '0')
  }

  get address(): Address {
    return { host: '127.0.0.1', port: this.transport.port }
  }

  say(to: TestNode, text: string): void {
    this.transport.send(to.id, Buffer.from(text))
  }

  async stop(): Promise<void> {
    open.splice(open.indexOf(this), 1)
    await this.transport.close()
  }
}

afterEach(async () => {
  for (const node of [...open]) await node.stop()
})

test('frames arrive whole and in order, in both directions of one connection', async () => {
  const [a, b] = [await TestNode.start(1), await TestNode.start(2)]
  const long = 'x'.repeat(3 << 20)
  a.say(b, 'first')
  a.say(b, long)
  a.say(b, 'third')
  await vi.waitFor(() => expect(b.received).toEqual(['1: first', `1: ${long}`, '1: third']))
  b.say(a, 'answer')
  await vi.waitFor(() => expect(a.received).toEqual(['2: answer']))
  expect(a.events).toEqual([])
  expect(b.events).toEqual([])
})

test('two nodes that call each other at the same moment lose nothing, and keep one connection', async () => {
  const [a, b] = [await TestNode.start(1), await TestNode.start(2)]
  a.say(b, 'to b')
  b.say(a, 'to a')
  await vi.waitFor(() => expect([...a.received, ...b.received].sort()).toEqual(['1: to b', '2: to a']))
  a.say(b, 'again')
  b.say(a, 'again')
  await vi.waitFor(() => expect([a.received.length, b.received.length]).toEqual([2, 2]))
  expect([a.lost, b.lost]).toEqual([[], []])
})

test('a node hears when another one has ended, and reaches it again after its start', async () => {
  const [a, b] = [await TestNode.start(1), await TestNode.start(2)]
  a.say(b, 'hello')
  await vi.waitFor(() => expect(b.received).toHaveLength(1))
  await b.stop()
  await vi.waitFor(() => expect(a.lost).toEqual([b.id]))
  await vi.waitFor(() => expect(a.absent).toContain(b.id))
  a.say(b, 'lost')
  await vi.waitFor(() => expect(a.lost).toEqual([b.id, b.id]))
  expect(a.left).toEqual([true, false])
  const again = await TestNode.start(2)
  a.say(again, 'hello again')
  await vi.waitFor(() => expect(again.received).toEqual(['1: hello again']))
  expect(a.absent).not.toContain(b.id)
})

test.each([
  ['another secret', { secret: 'other' }, 'the nodes do not have the same secret'],
  ['another cluster', { clusterId: '00000000000000c2' }, 'the nodes belong to different clusters'],
])('a node with %s is refused, and both sides say why', async (_, options, reason) => {
  const [a, b] = [await TestNode.start(1), await TestNode.start(2, options)]
  b.say(a, 'let me in')
  await vi.waitFor(() => expect(b.lost).toEqual([a.id]))
  expect(b.events).toEqual([['peer-not-reached', { peer: a.id, reason }]])
  expect(a.events).toEqual([['peer-refused', { address: '127.0.0.1', reason }]])
  expect(a.received).toEqual([])
})

/**
 * Starts a man-in-the-middle proxy that has no secret, and forwards connections to `node`. `change` can alter the
 * node's handshake answer (its accept-or-reject byte and HMAC). After that answer, the proxy sends the node a forged
 * frame.
 */
async function relayTo(node: TestNode, change: (end: Buffer) => void = () => {}) {
  const closed: Socket[] = []
  const relay = createServer((caller) => {
    const called = connect(node.address)
    for (const socket of [caller, called]) socket.on('error', () => {})
    caller.on('data', (bytes) => called.write(bytes)).on('close', () => called.end())
    called.on('close', () => closed.push(called))
    called.on('data', (bytes: Buffer) => {
      if (bytes.length === 1 + proofBytes) {
        change(bytes)
        called.write(Buffer.from('\x06\0\0\0forged'))
      }
      caller.write(bytes)
    })
  })
  await new Promise<void>((resolve) => relay.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void relay.close())
  return { address: { host: '127.0.0.1', port: (relay.address() as AddressInfo).port }, closed }
}

test.each(['call', 'question'])('a relayed %s does not let the relay send frames', async (what) => {
  const [a, b, stopped] = [await TestNode.start(1), await TestNode.start(2), await TestNode.start(3)]
  const { address, closed } = await relayTo(b)
  addresses.set(stopped.id, address)
  if (what === 'call') a.say(stopped, 'hello')
  else await a.transport.identify(address)
  await vi.waitFor(() => expect(closed).not.toEqual([]))
  expect(b.received).toEqual([])
})

test('a verdict that was changed on its way does not count', async () => {
  const a = await TestNode.start(1)
  const { address } = await relayTo(a, (end) => end.writeUInt8(verdicts.indexOf('given up')))
  await expect(a.transport.identify(address)).rejects.toThrow('the nodes do not have the same secret')
  expect(a.events).toEqual([])
})

/**
 * Connects as a node that supports this range of protocol versions. Returns the other node's handshake answer
 * (`verdict`) and the socket.
 */
async function callWithVersions(to: TestNode, lowest: number, highest: number) {
  const socket = connect(to.address).on('error', () => {})
  const read = async (count: number) => {
    for (;;) {
      const bytes: Buffer | null = socket.read(count)
      if (bytes !== null) return bytes
      await new Promise((resolve) => socket.once('readable', resolve))
    }
  }
  const sent = encodeHello({ clusterId, id: '0000000000000009', run: 9 }, Buffer.alloc(16, 1))
  sent.set([lowest, highest], 4)
  socket.write(sent)
  socket.write(proofOf('secret', 'caller', sent, await read(helloBytes)))
  return { verdict: verdicts[(await read(1 + proofBytes))[0]!], socket }
}

test('a node of the next release is let in if it still speaks this version', async () => {
  const a = await TestNode.start(1)
  const [next, later] = [
    await callWithVersions(a, highestProtocol, highestProtocol + 1),
    await callWithVersions(a, highestProtocol + 1, highestProtocol + 2),
  ]
  expect([next.verdict, later.verdict]).toEqual(['welcome', 'no common version'])
  next.socket.write(Buffer.from('\x02\0\0\0hi'))
  await vi.waitFor(() => expect(a.received).toEqual(['9: hi']))
  for (const { socket } of [next, later]) socket.destroy()
})

test('a node that speaks only protocol 11 is let in until the cluster has protocol 12', async () => {
  const [a, b] = [await TestNode.start(1), await TestNode.start(2)]
  b.say(a, 'before')
  const before = await callWithVersions(a, 11, 11)
  expect(before.verdict).toBe('welcome')
  await vi.waitFor(() => expect(a.received).toEqual(['2: before']))
  const ended = new Promise((resolve) => before.socket.on('close', resolve).resume())
  a.transport.protocol = 12
  await ended
  expect((await callWithVersions(a, 11, 11)).verdict).toBe('no common version')
  const reason = 'the cluster has protocol 12, and the other node speaks at most 11: run a newer release there'
  await vi.waitFor(() => expect(a.events).toContainEqual(['peer-refused', { address: '127.0.0.1', reason }]))
  expect(b.lost).toEqual([])
  const restarted = await TestNode.start(3, { protocol: 12 })
  expect((await callWithVersions(restarted, 11, 11)).verdict).toBe('no common version')
  // Node `b` has not learned of the new protocol yet.
  b.say(restarted, 'after')
  await vi.waitFor(() => expect(restarted.received).toEqual(['2: after']))
})

test('a node whose cluster uses an earlier protocol is refused as a caller and as a callee, with the remedy', async () => {
  const a = await TestNode.start(1)
  expect((await callWithVersions(a, 10, 11)).verdict).toBe('no common version')
  const reason = expect.stringMatching(/older release, with protocol 10: start that node with this release/)
  await vi.waitFor(() => expect(a.events).toContainEqual(['peer-refused', { address: '127.0.0.1', reason }]))
  const old = await TestNode.start(2, { protocol: 10 })
  await expect(a.transport.identify(old.address)).rejects.toMatchObject({ message: reason, hello: { lowest: 10 } })
})

test('a frame that is announced too long ends the connection before it takes memory', async () => {
  const a = await TestNode.start(1)
  const { socket } = await callWithVersions(a, highestProtocol, highestProtocol)
  const ended = new Promise((resolve) => socket.on('close', resolve).resume())
  socket.write(Buffer.from([1, 0, 0, 32]))
  await ended
  const reason = expect.stringContaining('a frame must have 1 to 536870912 bytes, got 536870913')
  expect(a.events).toEqual([['peer-refused', { address: '0000000000000009', reason }]])
})

test('a node that will join asks a member for its cluster', async () => {
  const a = await TestNode.start(1)
  const joining = await TestNode.start(2, { clusterId: undefined })
  expect(await joining.transport.identify(a.address)).toMatchObject({ clusterId, id: a.id })
  await expect(a.transport.identify(joining.address)).rejects.toThrow('the other node is not in a cluster yet')
})

test('whoever sends garbage, or nothing, gets no connection', async () => {
  const a = await TestNode.start(1)
  const closed = (socket: Socket) => new Promise((resolve) => socket.on('error', () => {}).on('close', resolve))
  const garbage = connect(a.address)
  garbage.write('GET / HTTP/1.1\r\nHost: localhost\r\nConnection: keep-alive\r\n\r\n')
  await closed(garbage)
  expect(a.events).toEqual([
    ['peer-refused', { address: '127.0.0.1', reason: 'the other side is not a Caskade node: is this its peer port?' }],
  ])
  connect(a.address).end()
  const closedAtOnce = { address: '127.0.0.1', reason: 'the other side has closed the connection' }
  await vi.waitFor(() => expect(a.events[1]).toEqual(['peer-refused', closedAtOnce]))
  const silent = Array.from({ length: 70 }, () => connect(a.address))
  await Promise.race(silent.map(closed))
  for (const socket of silent) socket.destroy()
  const b = await TestNode.start(2)
  await vi.waitFor(() => {
    b.say(a, 'hello')
    expect(a.received).toContain('2: hello')
  })
})

test('a node that does not read makes its sender wait, not grow', async () => {
  const a = await TestNode.start(1)
  const b = await TestNode.start(2, {
    sink: { received() {}, disconnected() {}, absent() {}, present() {}, writable() {}, event() {} },
  })
  const frame = Buffer.alloc(1 << 20)
  expect(a.transport.isFull(b.id)).toBe(false)
  a.transport.send(b.id, frame)
  expect(a.transport.isFull(b.id)).toBe(true)
  await vi.waitFor(() => expect(a.transport.isFull(b.id)).toBe(false))
})

/**
 * Simulates a suspended process: the kernel accepts a few connections into the listen backlog, and ignores all others.
 */
async function stoppedServer() {
  const isStopped = new Int32Array(new SharedArrayBuffer(4))
  const code = `
    const { parentPort, workerData } = require('node:worker_threads')
    const server = require('node:net').createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
      parentPort.postMessage(server.address().port)
      Atomics.wait(workerData, 0, 0)
      process.exit()
    })`
  const worker = new Worker(code, { eval: true, workerData: isStopped })
  const port = await new Promise<number>((resolve) => worker.once('message', resolve))
  const address = { host: '127.0.0.1', port }
  const others = [1, 2, 3].map(() => connect(address).on('error', () => {}))
  await vi.waitFor(() => expect(others.filter(({ connecting }) => connecting)).toHaveLength(1))
  const end = async () => {
    for (const socket of others) socket.destroy()
    Atomics.store(isStopped, 0, 1)
    Atomics.notify(isStopped, 0)
    await new Promise((resolve) => worker.once('exit', resolve))
  }
  return { address, end }
}

test('a node whose machine does not answer is called again, and reached when it is back', async () => {
  const a = await TestNode.start(1)
  const b = await TestNode.start(2)
  const stopped = await stoppedServer()
  addresses.set(b.id, stopped.address)
  a.say(b, 'lost')
  await vi.waitFor(() => expect(a.lost).toEqual([b.id]), 10_000)
  expect(a.events).toEqual([['peer-not-reached', { peer: b.id, reason: 'it does not answer' }]])
  addresses.set(b.id, b.address)
  a.say(b, 'hello')
  await vi.waitFor(() => expect(b.received).toEqual(['1: hello']))
  await stopped.end()
})

test('connections from strangers keep no node away', async () => {
  const a = await TestNode.start(1)
  const b = await TestNode.start(2)
  const strangers = Array.from({ length: 200 }, () => connect(a.address).on('error', () => {}))
  await Promise.all(strangers.map((socket) => new Promise((resolve) => socket.once('connect', resolve))))
  b.say(a, 'hello')
  await vi.waitFor(() => expect([a.received, b.lost]).toEqual([['2: hello'], []]))
  for (const socket of strangers) socket.destroy()
})

/** Makes other nodes reach `b` through a proxy. `ends` has two sockets per connection. */
async function proxyFor(b: TestNode) {
  const ends: Socket[] = []
  const network = createServer((socket) => {
    const other = connect(b.address)
    ends.push(socket, other)
    socket.on('error', () => {}).pipe(other.on('error', () => {}))
    other.pipe(socket)
  })
  await new Promise<void>((resolve) => network.listen({ host: '127.0.0.1', port: 0 }, resolve))
  addresses.set(b.id, { host: '127.0.0.1', port: (network.address() as AddressInfo).port })
  return { network, ends }
}

test('bulk has its own connection, which may stall or end without an effect on other frames', async () => {
  const [a, b] = [await TestNode.start(1), await TestNode.start(2)]
  const { network, ends } = await proxyFor(b)
  a.transport.sendBulk(b.id, Buffer.from('piece'))
  await vi.waitFor(() => expect(b.received).toEqual(['1: piece']))
  const bulk = ends.splice(0)
  for (const socket of bulk) socket.unpipe().pause()
  a.transport.sendBulk(b.id, Buffer.alloc(30 << 20))
  expect(a.transport.isFull(b.id)).toBe(false)
  a.say(b, 'command')
  await vi.waitFor(() => expect(b.received).toEqual(['1: piece', '1: command']))
  for (const socket of bulk) socket.destroy()
  await vi.waitFor(() => {
    a.transport.sendBulk(b.id, Buffer.from('again'))
    expect(b.received).toContain('1: again')
  }, 10_000)
  expect([a.lost, b.lost]).toEqual([[], []])
  network.close()
})

test('bulk is dropped while much of it waits', async () => {
  const [a, b] = [await TestNode.start(1), await TestNode.start(2)]
  for (let i = 0; i < 10; i++) a.transport.sendBulk(b.id, Buffer.alloc(1 << 19))
  await vi.waitFor(() => {
    a.transport.sendBulk(b.id, Buffer.from('last'))
    expect(b.received.indexOf('1: last')).toBe(2)
  }, 10_000)
})

test('a connection on which nothing comes back is replaced by a new one', async () => {
  const [a, b] = [await TestNode.start(1), await TestNode.start(2)]
  const { network, ends } = await proxyFor(b)
  a.say(b, 'first')
  await vi.waitFor(() => expect(b.received).toEqual(['1: first']))
  for (const socket of ends.splice(0)) socket.unpipe().pause()
  let nowMs = performance.now()
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  try {
    for (let i = 0; i < 20; i++) {
      a.say(b, 'lost')
      nowMs += 500
    }
    await vi.waitFor(() => expect(a.lost).toEqual([b.id]))
    a.say(b, 'second')
    await vi.waitFor(() => expect(b.received).toEqual(['1: first', '1: second']))
  } finally {
    clock.mockRestore()
    network.close()
    for (const socket of ends) socket.destroy()
  }
})
