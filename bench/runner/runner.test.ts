import { expect, test } from 'vitest'
import { option, parseOptions } from './options.js'
import { cpuInTurns, inTurns, spreadPercent, spreadsToFirst } from './turns.js'

const options = { warmUp: option.amount(2, ''), keys: option.counts([5], '', 5), rows: option.someOf(['a', 'b'], '') }

test('options have defaults, and a refusal says what is expected', () => {
  const parse = (line: string) => parseOptions(options, line.split(' '))
  expect(parse('--warm-up 0.5 --keys=1e3,7')).toEqual({ warmUp: 0.5, keys: [1000, 7], rows: ['a', 'b'] })
  expect(() => parse('--keys 6,4')).toThrow('--keys takes a whole number from 5, not "6,4"')
  expect(() => parse('--warm-up x')).toThrow('a number above 0')
  expect(() => parse('--rows a,c')).toThrow('a or b')
  expect(() => parse('--row a')).toThrow('Unknown option')
})

test('subjects take turns, and warming up does not count', async () => {
  let calls = 0
  const found = await inTurns(['a', 'b'], { rounds: 2, warmUps: 1, alternates: true }, (name) => name + ++calls)
  expect(found.map(String)).toEqual(['a4,a5', 'b3,b6'])
})

test('a subject is compared with its peer, if that is there', async () => {
  const taking = (cpuUs: number) => async () => ({ cpuUs, n: 10 })
  expect(await cpuInTurns('put', 2, { off: [taking(10), 'absent'], on: [taking(40), 'off'] })).toEqual([
    { bench: 'put', subject: 'off', cpuUs: 1 },
    { bench: 'put', subject: 'on', cpuUs: 4, bestPeer: 'off', cpuTimes: 4, ratio: 0.25 },
  ])
})

test('a spread is the range of the middle half, in percent of the median', () => {
  expect([[2], [4, 3, 5], [100, 9, 10, 11, 1]].map(spreadPercent)).toEqual([0, 50, 20])
})

test.each([
  [[10, 11, 9], 3],
  [[10, 12, 9], 6],
])('ratios of %j to the first subject take %i rounds', async (figures, rounds) => {
  let turn = 0
  const turns = { rounds: 3, spreadsOf: spreadsToFirst(Number) }
  const found = await inTurns(['first', 'other'], turns, (name) => (name === 'first' ? 1 : figures[turn++ % 3]!))
  expect(found.map(({ length }) => length)).toEqual([rounds, rounds])
})
