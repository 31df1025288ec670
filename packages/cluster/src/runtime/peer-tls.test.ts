import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { Address } from './address.js'
import { hasPeerTls, type PeerSecret } from './peer-tls.js'
import { noopSink, PeerTransport } from './peer-transport.js'

const tls = (secret: string) => ({ secret, isTls: true })
const plain = (secret: string) => ({ secret, isTls: false })

async function start(number: number, secret: PeerSecret, other?: Address) {
  const received: string[] = []
  const events: string[] = []
  const id = `${number}`.padStart(16, '0')
  const transport = await PeerTransport.open({
    clusterId: '00000000000000c1',
    id,
    run: number,
    secret,
    listen: { host: '127.0.0.1', port: 0 },
    addressOf: () => other,
    peerBytesMax: 1 << 30,
    sink: {
      ...noopSink,
      received: (_, frame) => received.push(Buffer.from(frame).toString()),
      event: (name, { reason }) => events.push(`${name}: ${reason}`),
    },
  })
  onTestFinished(() => transport.close())
  return { id, transport, received, events, address: { host: '127.0.0.1', port: transport.port } }
}

/** Starts a TCP proxy that records all bytes it forwards. */
async function relayTo(target: Address) {
  const chunks: Buffer[] = []
  const server = createServer((caller) => {
    const called = connect(target)
    for (const [from, to] of [
      [caller, called],
      [called, caller],
    ] as const) {
      from.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', () => to.destroy())
      from.pipe(to)
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return {
    address: { host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    hasSeen: (text: string) => Buffer.concat(chunks).includes(text),
  }
}

test.each<[string, PeerSecret, PeerSecret, boolean]>([
  ['the same secret', [tls('a')], [tls('a')], true],
  ['a caller that has a new secret too', [tls('b'), tls('a')], [tls('a')], true],
  ['a called node that has a new secret too', [tls('a')], [tls('b'), tls('a')], true],
  ['both changing over', [tls('a'), plain('password')], [tls('a'), plain('password')], true],
  ['a caller that changes over', [tls('a'), plain('password')], 'password', false],
  ['a called node that changes over', 'password', [tls('a'), plain('password')], false],
  ['two secrets without TLS', [plain('b'), plain('a')], [plain('c'), plain('a')], false],
])('frames arrive in both directions with %s', async (_, callerOptions, calleeOptions, isHidden) => {
  const called = await start(2, calleeOptions)
  const relay = await relayTo(called.address)
  const caller = await start(1, callerOptions, relay.address)
  const frames = [
    'short marker',
    'long marker '.repeat(100_000),
    ...Array.from({ length: 500 }, (_, i) => `marker ${i}`),
  ]
  for (const frame of frames) caller.transport.send(called.id, Buffer.from(frame))
  await expect.poll(() => called.received.length).toBe(frames.length)
  for (const frame of frames) called.transport.send(caller.id, Buffer.from(frame))
  await expect.poll(() => caller.received.length).toBe(frames.length)
  expect([called.received.join(), caller.received.join()].map((text) => text === frames.join())).toEqual([true, true])
  expect((await caller.transport.exchangeNodeInfo(relay.address)).id).toBe(called.id)
  expect([relay.hasSeen('marker'), relay.hasSeen('CPH1')]).toEqual([!isHidden, !isHidden])
})

test.each<[PeerSecret, PeerSecret, string, string]>([
  [
    [tls('a')],
    [tls('b')],
    'no TLS connection',
    'the connecting node uses TLS, but not with the cluster secret of this node',
  ],
  [[tls('a')], 'a', 'no TLS connection', 'the connecting node uses TLS, but this node does not'],
  ['a', [tls('a')], 'do not have the same secret', 'the connecting node does not use TLS, but this node requires it'],
])('a caller with %j is refused by a node with %j', async (callerOptions, calleeOptions, rejection, logged) => {
  const [caller, called] = [await start(1, callerOptions), await start(2, calleeOptions)]
  await expect(caller.transport.exchangeNodeInfo(called.address)).rejects.toThrow(rejection)
  await expect.poll(() => called.events).toEqual([`peer-tls-refused: ${logged}`])
})

test('the trial of pre-shared keys succeeds where they work', async () => {
  expect(await hasPeerTls()).toBe(true)
})
