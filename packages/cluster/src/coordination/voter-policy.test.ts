import { expect, test } from 'vitest'
import type { Member } from '../port/topology.js'
import { chooseVoters } from './voter-policy.js'

test('when machines with several nodes join one after the other, none keeps a majority of the voters', () => {
  const members = [...'aaaaaabbbbbbcccccc'].map((host, i) => ({ number: i + 1, host, zone: '' }) as Member)
  let voters: number[] = []
  for (let count = 1; count <= members.length; count++) voters = chooseVoters(members.slice(0, count), voters)
  expect(voters.map((number) => members[number - 1]!.host).join('')).toBe('aabbc')
  expect(chooseVoters(members, voters)).toEqual(voters)
})
