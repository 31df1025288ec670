import { EventEmitter } from 'node:events'
import type { Server, Socket } from 'node:net'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { expect, test, vi } from 'vitest'
import { recordedLog } from '../testing/recorded-log.js'
import { ConnectionBudget, checkOpenFilesLimit } from './connection-budget.js'

class FakeSocket extends EventEmitter {
  bytesRead = 0
  writableEnded = false
  destroyed = false

  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.emit('close')
  }
}

/** With 256 files, of which the node uses 164, clients get 20 connections and 8 excess ones. 32 more are tolerated. */
function start({ limit = 256, maxClients = 20 } = {}) {
  const runtime = new SimulatedRuntime()
  const node = { ownFiles: 164 }
  const sockets: FakeSocket[] = []
  const { events: eventLog, lines: events } = recordedLog(runtime)
  const open = () => node.ownFiles + sockets.filter(({ destroyed }) => !destroyed).length
  const budget = new ConnectionBudget(runtime, eventLog.of(), () => ({ limit, open: open() }))
  budget.start(maxClients)
  function port(connectionsMax?: number) {
    const server = new EventEmitter()
    budget.watch(server as Server, connectionsMax)
    const connect = (count: number) =>
      Array.from({ length: count }, () => {
        const socket = new FakeSocket()
        sockets.push(socket)
        server.emit('connection', socket)
        return socket
      })
    return { server, connect }
  }
  const excessOf = (socket: FakeSocket | undefined) => budget.excessOf(socket as unknown as Socket)
  return { runtime, node, budget, events, port, excessOf }
}

const closedIn = (sockets: FakeSocket[]) => sockets.flatMap(({ destroyed }, i) => (destroyed ? i : []))

test('all ports draw on one share, and a closed connection frees its place', () => {
  const { budget, port, excessOf, events } = start()
  const [a, b] = [port(), port()]
  const admitted = [...a.connect(12), ...b.connect(8)]
  const further = [...a.connect(1), ...b.connect(1)]
  expect(admitted.filter(excessOf)).toEqual([])
  expect(further.map((socket) => excessOf(socket)?.exceeds)).toEqual(['share', 'share'])
  excessOf(further[1])!.isServed = true
  for (const socket of [...further, admitted[0]!]) socket.destroy()
  expect(b.connect(2).map((socket) => excessOf(socket)?.exceeds)).toEqual([undefined, 'share'])
  expect([budget.open, budget.refused]).toEqual([20, 1])
  expect(events).toMatchObject([{ event: 'clients-refused', connections: 20, limit: 256 }])
})

test("a port's own maximum does not limit another port, and is no shortage of files", () => {
  const { budget, port, excessOf } = start()
  const limited = port(2)
  const sockets = [...limited.connect(3), ...port(2).connect(1)]
  expect(sockets.map((socket) => excessOf(socket)?.exceeds)).toEqual([undefined, undefined, 'port', undefined])
  for (const socket of sockets.slice(1)) socket.destroy()
  expect(limited.connect(2).map((socket) => excessOf(socket)?.exceeds)).toEqual([undefined, 'port'])
  expect(budget.refused).toBe(0)
})

test.each<[string, (index: number) => object, number[], number]>([
  ['the oldest silent one', (i) => ({ bytesRead: Number(i < 2) }), [], 2],
  ['one that has its refusal', (i) => ({ bytesRead: 1, writableEnded: i === 3 }), [], 3],
  ['the oldest, if only new ones are silent', (i) => ({ bytesRead: Number(i < 4) }), [], 0],
  ['the oldest that is no health check', () => ({ bytesRead: 1 }), [0, 1], 2],
  ['the oldest, if all are health checks', () => ({ bytesRead: 1 }), [0, 1, 2, 3, 4, 5, 6, 7], 0],
])('a ninth excess connection closes %s', (_name, stateOf, served, closed) => {
  const { port, excessOf } = start()
  const { connect } = port(0)
  const sockets = connect(8).map((socket, i) => Object.assign(socket, stateOf(i)))
  for (const i of served) excessOf(sockets[i])!.isServed = true
  expect(closedIn([...sockets, ...connect(1)])).toEqual([closed])
})

test('a flood on one port closes no excess connection of another', () => {
  const { port } = start()
  const others = port(0).connect(2)
  const flood = port(0).connect(9)
  expect([closedIn(others), closedIn(flood)]).toEqual([[], [0, 1, 2]])
})

test('an excess connection is closed through its TLS socket after five seconds, unless it is served', async () => {
  const { runtime, port, excessOf } = start()
  const { server, connect } = port(0)
  const [tcp, served, silent] = connect(3)
  const tls = Object.assign(new FakeSocket(), { _parent: tcp })
  server.emit('secureConnection', tls)
  const beforeClose = vi.fn(() => tls.destroyed)
  excessOf(tls)!.beforeClose = beforeClose
  excessOf(served)!.isServed = true
  await runtime.advance(4999)
  expect(closedIn([tls, served!, silent!])).toEqual([])
  await runtime.advance(1)
  expect(closedIn([tls, served!, silent!])).toEqual([0, 2])
  expect(beforeClose.mock.results).toEqual([{ type: 'return', value: false }])
})

test('a growing store first stops admissions, then closes idle connections before active and new before old', async () => {
  const { runtime, node, budget, port, excessOf, events } = start()
  node.ownFiles = 124
  await runtime.advance(1000)
  const { connect } = port()
  const sockets = connect(60)
  for (const socket of sockets) socket.bytesRead = 10
  node.ownFiles += 32
  await runtime.advance(1000)
  expect([budget.share.clients, closedIn(sockets), excessOf(connect(1)[0])?.exceeds]).toEqual([28, [], 'share'])
  for (const socket of sockets.slice(50)) socket.bytesRead++
  node.ownFiles++
  await runtime.advance(1000)
  expect(closedIn(sockets)).toEqual(Array.from({ length: 33 }, (_, i) => 17 + i))
  expect([budget.open, budget.closed]).toEqual([27, 33])
  expect(events).toMatchObject([{ event: 'clients-closed', count: 33, limit: 256 }])
  node.ownFiles = 256
  await runtime.advance(1000)
  expect(budget.open).toBe(16)
  node.ownFiles = 124
  await runtime.advance(1000)
  expect(connect(44).filter(excessOf)).toEqual([])
  budget.stop()
  node.ownFiles = 256
  await runtime.advance(2000)
  expect(budget.open).toBe(60)
})

test('a share below max-clients is logged at the start', () => {
  expect(start({ maxClients: 21 }).events).toMatchObject([
    {
      event: 'few-open-files',
      msg: expect.stringMatching(/only 20 client connections.* is 21: raise the limit to 761 /),
    },
  ])
})

test('without a known limit, every connection is admitted', async () => {
  const { runtime, budget, port, events } = start({ limit: Infinity, maxClients: 10_000 })
  port().connect(2000)
  await runtime.advance(5000)
  expect([budget.open, events]).toEqual([2000, []])
})

test('a node needs a limit of 128 open files', () => {
  expect(() => checkOpenFilesLimit({ limit: 127, open: 20 })).toThrow(/must be at least 128, but is 127: raise it/)
  for (const limit of [128, Infinity]) expect(() => checkOpenFilesLimit({ limit, open: 20 })).not.toThrow()
})
