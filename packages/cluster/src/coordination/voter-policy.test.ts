import { expect, test } from 'vitest'
import type { Member } from '../port/topology.js'
import { chooseVoters } from './voter-policy.js'

/** Builds members from a string, with one letter per member naming its host or zone. */
const onHosts = (hosts: string) => [...hosts].map((host, i) => ({ number: i + 1, host, zone: '' }) as Member)
const inZones = (zones: string) => [...zones].map((zone, i) => ({ number: i + 1, host: `${i}`, zone }) as Member)

const cluster = (replicas = 3) => ({ settings: { replicas, movesMax: 1 } })

function afterJoins(members: Member[], replicas = 3) {
  let voters: number[] = []
  for (let count = 1; count <= members.length; count++)
    voters = chooseVoters(members.slice(0, count), voters, cluster(replicas))
  expect(chooseVoters(members, voters, cluster(replicas))).toEqual(voters)
  return voters.map((number) => members[number - 1]!.zone || members[number - 1]!.host).join('')
}

test.for([onHosts, inZones])('after joins in any order, no machine or zone has a majority of the voters', (located) => {
  expect(afterJoins(located('aaaaaabbbbbbcccccc'))).toBe('aabbc')
  expect(afterJoins(located('aabc'))).toBe('abc')
  expect(afterJoins(located('aaaaabcde'))).toBe('abcde')
})

test.for([onHosts, inZones])('there are three voters where five would have a majority in one place', (located) => {
  expect(afterJoins(located('aaaaaabc'))).toBe('abc')
  expect(afterJoins(located('aaaaaabc'), 5)).toBe('aaabc')
})

test('when one of five voters leaves, three of the four stay, in different zones', () => {
  expect(chooseVoters(inZones('aabc'), [1, 2, 3, 4], cluster())).toEqual([1, 3, 4])
})
