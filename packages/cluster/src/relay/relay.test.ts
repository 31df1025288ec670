import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { Relay } from './relay.js'
import { decodeEnvelope, encodeEnvelope } from './relay-format.js'

const pingType = 1
const dataType = 2

/**
 * Creates nodes 1 to `count`, which ping each other once a second. A frame consists of a type and a body, and takes 10
 * ms to arrive.
 */
function cluster(count: number) {
  const numbers = Array.from({ length: count }, (_, i) => i + 1)
  const topology = createTopology({
    nodes: numbers.map((n) => ({ id: `${n}`, host: `${n}`, zone: '', address: '' })),
    partitions: 4,
  })
  const [cut, slow, paused, refused] = [
    new Set<string>(),
    new Map<string, number>(),
    new Set<number>(),
    new Set<string>(),
  ]
  const full = new Set<string>()
  const log: string[] = []
  const received: number[] = []
  let flying: { atMs: number; from: number; to: number; frame: Uint8Array }[] = []
  let nowMs = 0
  const now = () => ({ monotonicMs: nowMs, wallMs: nowMs })
  const relays = numbers.map((self) => {
    const send = (to: string, frame: Uint8Array) => {
      const atMs = nowMs + (slow.get(`${self}${to}`) ?? 10)
      if (!cut.has(`${self}${to}`)) flying.push({ atMs, from: self, to: Number(to), frame })
    }
    const disconnect = (id: string) => {
      flying = flying.filter(({ from, to }) => `${from}${to}` !== `${id}${self}`)
    }
    const relay = new Relay({
      self,
      boot: () => 1,
      sink: {
        send,
        disconnect,
        isFull: (to) => full.has(`${self}${to}`),
        event: (name, details) => log.push(`${self} ${name} ${Object.values(details).join(' ')}`),
      },
      frameOf: (type, body) => Uint8Array.of(type, ...body),
      isDead: () => false,
      isRefused: (id) => refused.has(`${self}${id}`),
      interrupted: (id) => log.push(`${self} interrupted ${id}`),
      reached: () => {},
    })
    relay.adopt(topology)
    return relay
  })
  const node = (number: number) => relays[number - 1]!
  const handle = (to: number, from: string, frame: Uint8Array) => {
    if (frame[0] === dataType) received.push(256 * frame[1]! + frame[2]!)
    else if (frame[0] !== pingType) node(to).receive(from, frame[0]!, frame.subarray(1), now(), Number(from))
  }
  let sent = 0
  /** Runs the cluster for `ms`, while node 1 sends a numbered frame to node 2 every 10 ms. */
  function run(ms: number): void {
    for (const untilMs = nowMs + ms; nowMs < untilMs; nowMs += 10) {
      const due = flying.filter(({ atMs, to }) => atMs <= nowMs && !paused.has(to))
      flying = flying.filter((each) => !due.includes(each))
      for (const { from, to, frame } of due) {
        node(to).onDirectFrame(`${from}`)
        handle(to, `${from}`, frame)
        for (let inner = node(to).takeArrived(); inner; inner = node(to).takeArrived()) handle(to, ...inner)
      }
      for (const self of numbers.filter((each) => !paused.has(each))) {
        node(self).onTimer(now())
        for (const to of numbers)
          if (to !== self && nowMs % 1000 === 0 && !node(self).isFull(`${to}`))
            node(self).send(`${to}`, Uint8Array.of(pingType))
      }
      if (!paused.has(1) && !node(1).isFull('2')) node(1).send('2', Uint8Array.of(dataType, ++sent >> 8, sent))
    }
  }
  const sever = (...links: string[]) => {
    for (const link of links) cut.add(link).add(link[1]! + link[0]!)
  }
  const isDelivering = () => {
    const before = received.length
    run(500)
    return received.length > before
  }
  run(1000)
  return { node, run, sever, cut, slow, full, paused, refused, log, received, isDelivering }
}

test('frames go through a third node within 3 s, and keep their order when the link is back', () => {
  const { node, run, sever, cut, slow, log, received, isDelivering } = cluster(3)
  sever('12')
  slow.set('13', 200)
  run(3000)
  received.length = 0
  expect(isDelivering()).toBe(true)
  expect([1, 2, 3].map((number) => node(number).brokenLinks)).toEqual([
    [{ node: 2, relay: 3 }],
    [{ node: 1, relay: 3 }],
    [],
  ])
  log.length = 0
  cut.clear()
  run(5000)
  sever('13')
  run(300)
  expect(isDelivering()).toBe(true)
  expect(received).toEqual(received.map((_, i) => received[0]! + i))
  expect(log.sort()).toEqual(['1 link-restored 2', '2 link-restored 1'])
})

test('only the direction that is broken is relayed', () => {
  const { node, run, cut, isDelivering } = cluster(3)
  cut.add('12')
  run(3000)
  expect(isDelivering()).toBe(true)
  expect([node(1).brokenLinks, node(2).brokenLinks]).toEqual([[], [{ node: 1, relay: 3 }]])
})

test('the one node that reaches both is found, and another one when it fails', () => {
  const { node, run, sever, cut, isDelivering } = cluster(9)
  sever('12', '13', '14', '15', '26', '27', '28')
  run(4000)
  expect(node(2).brokenLinks).toContainEqual({ node: 1, relay: 9 })
  cut.delete('13')
  cut.delete('31')
  sever('19')
  run(7000)
  expect(node(2).brokenLinks).toContainEqual({ node: 1, relay: 3 })
  expect(isDelivering()).toBe(true)
})

test('a frame takes at most one more hop', () => {
  const { run, sever, isDelivering } = cluster(4)
  sever('12', '14', '23')
  run(10_000)
  expect(isDelivering()).toBe(false)
})

test('a pause of a node is no broken link', () => {
  const { run, paused, log } = cluster(3)
  paused.add(1)
  run(6000)
  paused.clear()
  run(3000)
  expect(log).toEqual([])
})

const isAscending = (numbers: number[]) => numbers.every((each, i) => i === 0 || each > numbers[i - 1]!)

test('frames that were stuck in a relay or on the direct link never follow later ones', () => {
  const { node, run, sever, slow, paused, received, isDelivering } = cluster(4)
  slow.set('12', 5000)
  run(1000)
  sever('12')
  run(6000)
  const { relay } = node(2).brokenLinks[0]!
  paused.add(relay)
  run(5000)
  expect(node(2).brokenLinks).toEqual([{ node: 1, relay: 7 - relay }])
  paused.clear()
  run(3000)
  expect([isDelivering(), isAscending(received)]).toEqual([true, true])
})

test('after a relay has dropped a frame, nothing is delivered until the sender knows it', () => {
  const { run, sever, full, log, received, isDelivering } = cluster(3)
  sever('12')
  run(3000)
  log.length = 0
  full.add('32')
  run(20)
  full.clear()
  const before = received.length
  while (!log.includes('1 interrupted 2')) {
    expect(received).toHaveLength(before)
    run(10)
  }
  expect([isDelivering(), log]).toEqual([true, ['2 interrupted 1', '1 interrupted 2']])
})

test('a short pause of the relay loses nothing, and interrupts nothing', () => {
  const { run, sever, paused, log, received } = cluster(3)
  sever('12')
  run(3000)
  log.length = received.length = 0
  paused.add(3)
  run(1500)
  paused.clear()
  run(3000)
  expect([log, received.length > 400]).toEqual([[], true])
  expect(received).toEqual(received.map((_, i) => received[0]! + i))
})

test('a route is begun again after the sender has given it up', () => {
  const { run, sever, paused, isDelivering } = cluster(3)
  sever('12')
  run(3000)
  paused.add(3)
  run(6000)
  paused.clear()
  run(3000)
  expect(isDelivering()).toBe(true)
})

test('a failed direct connection does not make relayed commands run twice', () => {
  const { node, run, sever, cut } = cluster(3)
  expect(node(1).disconnected('2', false)).toBe(false)
  sever('12')
  run(3000)
  expect([node(1).disconnected('2', false), node(1).isRelayed('2')]).toEqual([undefined, true])
  cut.clear()
  run(5000)
  expect([0, 1].map(() => node(1).disconnected('2', false))).toEqual([true, false])
})

test('nothing is relayed from a node that was given up', () => {
  const of = cluster(3)
  of.sever('12')
  of.run(3000)
  of.refused.add('21')
  expect(of.isDelivering()).toBe(false)
})

test('the bytes of an envelope', () => {
  const envelope = { kind: 'bulk', member: 258, route: 3, sequence: 4, frame: Uint8Array.of(7, 8) } as const
  expect(Buffer.from(encodeEnvelope(envelope)).toString('hex')).toBe('0102010000030000000000000004000000000000000708')
  expect(decodeEnvelope(encodeEnvelope(envelope))).toEqual(envelope)
  for (const hex of ['0a0201000003000000000000000400000000000000', '010201'])
    expect(() => decodeEnvelope(Buffer.from(hex, 'hex'))).toThrow(MalformedFrameError)
})
