import { expect, test } from 'vitest'
import { firstPlacement } from './copyset-policy.js'
import { preferenceList } from './preference-list.js'
import { buildRing, membersFrom, type PlacementMember } from './ring.js'

const member = (number: number, host = `h${number}`): PlacementMember => ({
  number,
  id: `${number}`.repeat(16),
  host,
  zone: 'z',
})

test('from any point of the ring, every member is found once', () => {
  const ring = buildRing([3, 1, 2].map((number) => member(number)))
  const last = ring.tokens.at(-1)!
  for (const point of [0, 12_345, last, last + 1, 2 ** 32 - 1])
    expect(
      membersFrom(ring, point)
        .map(({ number }) => number)
        .sort(),
    ).toEqual([1, 2, 3])
  expect(membersFrom(ring, last)[0]!.number).toBe(ring.members[ring.holders.at(-1)!]!.number)
  expect(membersFrom(ring, last + 1)).toEqual(membersFrom(ring, 0))
  expect(membersFrom(buildRing([]), 0)).toEqual([])
})

test('when a member leaves, the order of the others does not change', () => {
  const all = [1, 2, 3, 4, 5, 6].map((number) => member(number))
  const without = all.filter(({ number }) => number !== 4)
  for (let point = 0; point < 2 ** 32; point += 2 ** 26)
    expect(membersFrom(buildRing(without), point)).toEqual(
      membersFrom(buildRing(all), point).filter(({ number }) => number !== 4),
    )
})

test('owners come first, then the others, with those on the host of an owner last', () => {
  const all = [1, 2, 3, 4, 5, 6].map((number) => member(number, `h${number % 4}`))
  const claim = firstPlacement(all, 64, 3).target
  const ring = buildRing(all)
  for (let partition = 0; partition < 64; partition++) {
    const list = preferenceList(claim, ring, partition)
    expect(list.slice(0, 3)).toEqual(claim[partition])
    expect(list.toSorted()).toEqual([1, 2, 3, 4, 5, 6])
    const onReplicaHost = list.slice(3).map((number) => claim[partition]!.some((replica) => replica % 4 === number % 4))
    expect(onReplicaHost).toEqual(onReplicaHost.toSorted())
  }
})
