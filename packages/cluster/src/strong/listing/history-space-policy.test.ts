import { expect, test } from 'vitest'
import { blocksWrites, type ReplicaDiskState } from './history-space-policy.js'

const full = (number: number): ReplicaDiskState => ({ number, isDiskFull: true, deadForMs: undefined })
const dead = (number: number, deadForMs: number): ReplicaDiskState => ({ number, isDiskFull: false, deadForMs })

test.each<[string, string, ReplicaDiskState[], boolean]>([
  ['it is the only one', '123', [], false],
  ['a second owner is full', '123 145', [full(5)], true],
  ['the other full nodes share no partition with it', '123 245', [full(4), full(5)], false],
  ['two of five owners are full', '12345', [full(2)], false],
  ['another owner restarts', '123', [dead(2, 20_000)], false],
  ['another owner stays dead', '123', [dead(2, 60_000)], true],
  ['it is the owner of a pair', '1', [], true],
  ['it is the copy of a pair', '2', [], false],
])('the full disk of node 1, if %s', (_, owners, others, blocks) => {
  const rows = owners
    .split(' ')
    .map((each) => [{ term: 1, leader: Number(each[0]), owners: Array.from(each, Number), settled: true }])
  expect(blocksWrites(1, rows, others)).toBe(blocks)
})
