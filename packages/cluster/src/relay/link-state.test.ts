import { expect, test } from 'vitest'
import { LinkState } from './link-state.js'

const [relay, other] = [new LinkState(3, '3'), new LinkState(4, '4')]

/** The rounds from 0 to 9 in which the condition holds. */
function roundsWith(link: LinkState, holds: (link: LinkState) => unknown): string {
  let rounds = ''
  for (let round = 0; round < 10; round++, link.nextRound()) if (holds(link)) rounds += round
  return rounds
}

function silentLink(): LinkState {
  const link = new LinkState(2, '2')
  for (let i = 0; i < 4; i++) link.nextRound()
  return link
}

const after = (event: (link: LinkState) => unknown): LinkState => {
  const link = silentLink()
  event(link)
  return link
}
const replied = (link: LinkState) => link.onRelayedFrame(relay)
const direct = (link: LinkState) => [replied(link), link.onDirectFrame()]
const leased = (link: LinkState) => Object.assign(link, { outbound: { number: 1, relay, sequence: 0 } }).renewLease()

test.each<[string, (link: LinkState) => unknown, keyof LinkState, string]>([
  ['a direct frame', direct, 'isSilent', '456789'],
  ['a direct frame', direct, 'workingRelay', ''],
  ['a direct frame', direct, 'isRelayed', '456'],
  ['no reply', () => {}, 'isRelayed', ''],
  ['a relayed reply', replied, 'workingRelay', '012'],
  ['a relayed reply', replied, 'isRelayed', '0123456'],
  ['a relayed reply while the link works', (link) => [link.onDirectFrame(), replied(link)], 'workingRelay', ''],
  ['a request to send through a relay', leased, 'isDraining', '56789'],
  ['a request to send through a relay', leased, 'hasDrainFailed', '789'],
  ['no such request', () => {}, 'isDraining', ''],
  ['no such request', () => {}, 'hasDrainFailed', ''],
])('after %s (%#), the rounds in which a property holds', (_, event, property, rounds) => {
  expect(roundsWith(after(event), (link) => link[property])).toBe(rounds)
})

test('the first relay that replies is kept, and another one does not prolong it', () => {
  const link = after(replied)
  const isFirst = (each: LinkState) => {
    each.onRelayedFrame(other)
    return each.workingRelay === relay
  }
  expect([roundsWith(link, isFirst), link.workingRelay?.member ?? 4]).toEqual(['012', 4])
})
