import { expect, test } from 'vitest'
import { findAnomaly, type ListTransaction } from './serializability.js'

/** Builds a transaction from a description of its reads and appends, such as `a=1,2 b+3`. */
function transaction(invokedAt: number, answeredAt: number | undefined, text: string): ListTransaction {
  const parts = text.split(' ')
  return {
    client: 1,
    invokedAt,
    answeredAt,
    reads: parts
      .filter((part) => part.includes('='))
      .map((part) => ({ key: part[0]!, values: part.slice(2).split(',').filter(Boolean) })),
    appends: parts.filter((part) => part.includes('+')).map((part) => ({ key: part[0]!, value: part.slice(2) })),
  }
}

const lists = new Map([
  ['a', ['1', '2']],
  ['b', ['1', '2']],
])
const first = transaction(0, 10, 'a= a+1 b= b+1')

test.each<[string, ListTransaction[]]>([
  ['one after another', [first, transaction(11, 20, 'a=1 a+2 b=1 b+2'), transaction(21, 30, 'a=1,2 b=1,2')]],
  ['at the same time, in any order', [transaction(5, 20, 'a=1 a+2 b=1 b+2'), first, transaction(5, 30, 'a= b=')]],
  ['without an answer', [first, transaction(5, undefined, 'a+2 b+2'), transaction(5, undefined, 'a+3 b+3')]],
])('transactions %s are in order', (_, transactions) => {
  expect(findAnomaly(transactions, lists)).toBeUndefined()
})

test.each<[string, ListTransaction[], RegExp]>([
  [
    'two that each miss what the other wrote',
    [first, transaction(11, 20, 'a=1 b=1 b+2'), transaction(11, 20, 'b=1 a=1 a+2')],
    /before the first/,
  ],
  [
    'one that sees a half',
    [first, transaction(11, 20, 'a=1 a+2 b=1 b+2'), transaction(11, 20, 'a=1,2 b=1')],
    /before the first/,
  ],
  [
    'an old read after an answer',
    [first, transaction(11, 20, 'a=1 a+2 b=1 b+2'), transaction(21, 30, 'a=1')],
    /before the first/,
  ],
  ['a value of nobody', [first, transaction(11, 20, 'a=1 a+2')], /refused/],
  ['a lost value', [first, transaction(11, 20, 'a=1 a+2 b=1 b+2'), transaction(11, 20, 'a+3')], /only 0 of 1/],
  ['a half without an answer', [first, transaction(11, undefined, 'a+2 b+2 c+2')], /only 2 of 3/],
  [
    'a read of what never was',
    [first, transaction(11, 20, 'a=1 a+2 b=1 b+2'), transaction(11, 20, 'a=2')],
    /not a prefix/,
  ],
])('%s is an anomaly', (_, transactions, message) => {
  expect(findAnomaly(transactions, lists)).toMatch(message)
})

test('a value that was appended twice is an anomaly', () => {
  expect(findAnomaly([first], new Map([['a', ['1', '1']]]))).toMatch(/twice/)
})
