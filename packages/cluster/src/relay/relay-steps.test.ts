// The exact effects of each input of one `Relay`. relay.test.ts runs several of them together.
import { describe, expect, test } from 'vitest'
import { hexId, type Sketch, sketch } from '../testing/topology-sketch.js'
import { Relay } from './relay.js'
import { decodeEnvelope, type EnvelopeKind, encodeEnvelope, relayType } from './relay-format.js'

const dataType = 2
const data = (byte: number) => Uint8Array.of(dataType, byte)
/** The first route number of the second start of the process. */
const firstRoute = 2 * 2 ** 30

/** Member 1. Each call returns its effects. An envelope is `KIND MEMBER ROUTE/SEQUENCE`, and `>N` names the first hop. */
function member(topology: Sketch = { nodes: 4 }, hasOptionalCalls = true) {
  const effects: string[] = []
  const [full, dead, receiving, refused] = [1, 2, 3, 4].map(() => new Set<number>()) as [
    Set<number>,
    Set<number>,
    Set<number>,
    Set<number>,
  ]
  const textOf = (to: string, frame: Uint8Array) => {
    if (frame[0] === dataType) return `data ${frame[1]} >${Number(to)}`
    const { kind, member, route, sequence, frame: inner } = decodeEnvelope(frame.subarray(1))
    const hop = frame[0] === relayType.forward ? 'for' : 'from'
    return `${kind} ${hop} ${member} ${route % firstRoute}/${sequence}${inner.length > 0 ? ` [${inner[1]}]` : ''} >${Number(to)}`
  }
  const optional = {
    sendBulk: (to: string, frame: Uint8Array) => effects.push(`in bulk: ${textOf(to, frame)}`),
    isFull: (to: string) => full.has(Number(to)),
    isReceiving: (from: string) => receiving.has(Number(from)),
    disconnect: (id: string) => effects.push(`disconnect ${Number(id)}`),
  }
  const relay = new Relay({
    self: 1,
    boot: () => 2,
    sink: {
      send: (to, frame) => effects.push(textOf(to, frame)),
      event: (name, details) => effects.push(`${name} ${Object.values(details).join(' ')}`),
      ...(hasOptionalCalls && optional),
    },
    frameOf: (type, body) => Buffer.concat([Uint8Array.of(type), body]),
    isDead: (id) => dead.has(Number(id)),
    isRefused: (id) => refused.has(Number(id)),
    interrupted: (id) => effects.push(`interrupted ${Number(id)}`),
    reached: (id) => effects.push(`reached ${Number(id)}`),
  })
  relay.adopt(sketch(topology))
  let nowMs = 0
  const now = () => ({ monotonicMs: nowMs, wallMs: 0 })
  const taken = () => {
    for (let each = relay.takeArrived(); each; each = relay.takeArrived())
      effects.push(`arrived ${each[1][1]} from ${Number(each[0])}`)
    return effects.splice(0)
  }
  return {
    ...{ relay, full, dead, receiving, refused },
    /** Runs rounds in which all members but the `silent` ones send a frame. */
    rounds(count: number, ...silent: number[]) {
      for (let i = 0; i < count; i++, nowMs += 500) {
        for (let peer = 2; peer <= 9; peer++) if (!silent.includes(peer)) relay.onDirectFrame(hexId(peer))
        relay.onTimer(now())
        relay.onTimer({ monotonicMs: nowMs + 499, wallMs: 0 })
      }
      return taken()
    },
    /** Receives an envelope about member 2 from member `hop`. */
    receive(
      kind: EnvelopeKind,
      route = 0,
      sequence = 0,
      { hop = 3, type = relayType.deliver as number, about = 2, sender = -1 } = {},
    ) {
      const frame = kind === 'frame' || kind === 'bulk' ? data(sequence) : new Uint8Array()
      relay.receive(
        hexId(hop),
        type,
        encodeEnvelope({ kind, member: about, route, sequence, frame }),
        now(),
        sender < 0 ? hop : sender,
      )
      return taken()
    },
    send(method: 'send' | 'sendBulk', frame: Uint8Array) {
      relay[method](hexId(2), frame)
      return taken()
    },
  }
}

describe('a node that hears nothing from a peer', () => {
  /** Member 2 is silent, and replies through member 3. The route has the number 5. */
  function relayed() {
    const node = member()
    node.rounds(4, 2)
    expect(node.receive('reply')).toEqual(['reached 2'])
    expect(node.rounds(1, 2)).toEqual(['link-broken 2 3', 'interrupted 2', 'request for 2 5/0 >3'])
    return node
  }
  const route = firstRoute + 5

  test('asks three responsive members in each round, beginning in the fourth', () => {
    const node = member({ nodes: 8 })
    const hops = (effects: string[]) => effects.map((each) => each.replace('query for 2 0/0 >', '')).join('')
    node.dead.add(3)
    // Member 4 is reached only through a relay.
    node.receive('request', 1, 0, { about: 4, hop: 5 })
    expect([3, 1].map((count) => hops(node.rounds(count, 2, 3)))).toEqual(['', '678'])
    node.receive('request', 1, 0, { about: 4, hop: 5 })
    expect([1, 1].map((count) => hops(node.rounds(count, 2, 3)))).toEqual(['567', '856'])
  })

  test('asks nobody while a long frame of the peer is arriving', () => {
    const node = member()
    node.receiving.add(2)
    expect(node.rounds(9, 2)).toEqual([])
  })

  test('renews its request in each round, and reports the link once until it works again', () => {
    const node = relayed()
    expect([node.relay.brokenLinks, node.relay.isRelayed(hexId(2)), node.relay.isRelayed(hexId(9))]).toEqual([
      [{ node: 2, relay: 3 }],
      true,
      false,
    ])
    expect(node.rounds(1, 2)).toEqual(['request for 2 5/0 >3'])
    expect([node.rounds(1), node.rounds(1), node.relay.brokenLinks]).toEqual([['link-restored 2'], [], []])
  })

  test('changes to another relay when the first stops replying', () => {
    const node = relayed()
    node.rounds(2, 2)
    node.receive('reply', 0, 0, { hop: 4 })
    expect(node.rounds(1, 2)).toEqual(['link-broken 2 4', 'interrupted 2', 'request for 2 8/0 >4'])
    expect(node.receive('frame', route)).toEqual([])
    node.rounds(6, 2)
    expect(node.relay.brokenLinks).toEqual([])
  })

  test('closes the direct connection at the first relayed frame, and takes frames in order', () => {
    const node = relayed()
    expect([0, 1].map((sequence) => node.receive('frame', route, sequence))).toEqual([
      ['disconnect 2', 'arrived 0 from 2'],
      ['arrived 1 from 2'],
    ])
    // Relayed frames keep the relay in use without replies.
    expect(node.rounds(2, 2)).toEqual(['request for 2 5/2 >3', 'request for 2 5/2 >3'])
    expect([1, 2].map((sequence) => node.receive('drain', route, sequence))).toEqual([[], ['drained for 2 5/2 >3']])
    expect(node.receive('drain', route + 1, 2)).toEqual([])
  })

  test.each<[EnvelopeKind, number]>([
    ['frame', 1],
    ['refused', 0],
    ['resume', 0],
  ])('begins a new route after a %s with sequence %i', (kind, sequence) => {
    const node = relayed()
    expect(node.receive(kind, route - 1, sequence)).toEqual([])
    expect(node.receive('drain', route)).toEqual(['drained for 2 5/0 >3'])
    expect([node.receive(kind, route, sequence), node.receive('frame', route)]).toEqual([[], []])
    expect(node.rounds(1, 2)).toEqual(['interrupted 2', 'request for 2 6/0 >3'])
  })

  test('keeps its links in a new topology, unless the peer has become another member', () => {
    const node = relayed()
    node.relay.adopt(sketch())
    expect(node.relay.isRelayed(hexId(2))).toBe(true)
    node.relay.adopt(sketch({ members: { 5: { id: hexId(2) } } }))
    expect(node.relay.isRelayed(hexId(2))).toBe(false)
  })
})

describe('a node that is asked to send through a relay', () => {
  const probe = 'probe from 1 0/0 >2'
  function asked() {
    const node = member()
    expect(node.receive('request', 7)).toEqual([probe, 'disconnect 2', 'interrupted 2', 'reply for 2 7/0 >3'])
    return node
  }

  test('sends directly after a mere query', () => {
    const node = member()
    expect(node.receive('query')).toEqual([probe, 'reply for 2 0/0 >3'])
    expect([node.send('send', data(1)), node.send('sendBulk', data(2))]).toEqual([
      ['data 1 >2'],
      ['in bulk: data 2 >2'],
    ])
  })

  test('numbers its frames, but not bulk frames', () => {
    const node = asked()
    expect([node.send('send', data(1)), node.send('sendBulk', data(2)), node.send('send', data(3))].flat()).toEqual([
      'frame for 2 7/0 [1] >3',
      'in bulk: bulk for 2 7/1 [2] >3',
      'frame for 2 7/1 [3] >3',
    ])
  })

  test('renews the route, refuses an older one, and changes to a newer one', () => {
    const node = asked()
    node.send('send', data(1))
    expect([7, 6].map((route) => node.receive('request', route))).toEqual([
      [probe, 'reply for 2 7/0 >3'],
      [probe, 'refused for 2 6/0 >3'],
    ])
    expect(node.send('send', data(2))).toEqual(['frame for 2 7/1 [2] >3'])
    node.receive('request', 8, 0, { hop: 4 })
    expect(node.send('send', data(3))).toEqual(['frame for 2 8/0 [3] >4'])
  })

  test('is full if the connection to its relay is', () => {
    const node = asked()
    const isFull = () => [2, 4, 9].map((to) => node.relay.isFull(hexId(to)))
    for (const each of [2, 4]) node.full.add(each)
    expect(isFull()).toEqual([false, true, false])
    for (const each of [3, 9]) node.full.add(each)
    expect(isFull()).toEqual([true, true, true])
  })

  test('drains the route when the requests end, and resumes once all its frames have arrived', () => {
    const node = asked()
    node.send('send', data(1))
    expect([node.rounds(4), node.receive('drained', 7, 1)]).toEqual([[], []])
    expect([node.rounds(1), node.relay.isFull(hexId(2))]).toEqual([['drain for 2 7/1 >3'], true])
    expect([node.receive('drained', 7, 0), node.receive('drained', 6, 1)]).toEqual([[], []])
    expect(node.relay.disconnected(hexId(2), false)).toBeUndefined()
    expect([node.receive('drained', 7, 1), node.send('send', data(2))]).toEqual([
      ['resume from 1 7/0 >2'],
      ['data 2 >2'],
    ])
    // The first disconnect must report that the relayed frame may have arrived.
    const disconnected = (to: number, wasSent: boolean) => node.relay.disconnected(hexId(to), wasSent)
    expect([disconnected(2, false), disconnected(2, false), disconnected(2, true)]).toEqual([true, false, true])
    expect([disconnected(9, false), disconnected(9, true), disconnected(3, false)]).toEqual([false, true, false])
    expect(node.receive('request', 7)).toEqual([probe, 'refused for 2 7/0 >3'])
  })

  test('resumes with an interruption if the drain is not confirmed', () => {
    const node = asked()
    node.rounds(3)
    node.receive('request', 7)
    expect([node.rounds(6).length, node.rounds(2)]).toEqual([2, ['resume from 1 7/0 >2', 'interrupted 2']])
  })

  test('needs none of the optional calls of the transport', () => {
    const node = member({ nodes: 4 }, false)
    node.rounds(4, 2)
    node.receive('reply')
    node.rounds(1, 2)
    expect(node.receive('frame', firstRoute + 5)).toEqual(['arrived 0 from 2'])
    node.receive('request', 7)
    expect([node.send('sendBulk', data(1)), node.relay.isFull(hexId(2))]).toEqual([['bulk for 2 7/0 [1] >3'], false])
    expect(node.receive('frame', 1, 4, { type: relayType.forward })).toEqual(['frame from 3 1/4 [4] >2'])
  })
})

describe('a relay', () => {
  const forward = { type: relayType.forward }

  test('forwards an envelope in the name of its sender, and drops only ordinary frames if it is full', () => {
    const node = member()
    expect(node.receive('frame', 7, 1, forward)).toEqual(['frame from 3 7/1 [1] >2'])
    node.full.add(2)
    expect((['frame', 'bulk', 'request'] as const).map((kind) => node.receive(kind, 7, 2, forward))).toEqual([
      [],
      ['in bulk: bulk from 3 7/2 [2] >2'],
      ['request from 3 7/2 >2'],
    ])
  })

  test('ignores strangers, unknown and refused members, and itself', () => {
    const node = member()
    node.refused.add(4)
    for (const fields of [{ sender: 0 }, { hop: 9 }, { about: 9 }, { about: 4 }, { about: 1 }])
      expect(node.receive('bulk', 0, 1, fields)).toEqual([])
    expect([node.receive('bulk', 0, 1), node.receive('probe')]).toEqual([['arrived 1 from 2'], []])
  })
})
