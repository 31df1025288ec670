import { expect, test } from 'vitest'
import { decodeOrder, encodeOrder, type ListOrder, strongPlace } from './list-order-format.js'

test.each<[ListOrder, string]>([
  ['key', 'k.'],
  ['store', ''],
  [strongPlace, 's.'],
  [0, '0.'],
  [256, '256.'],
])('the order %s has the head %j', (order, head) => {
  expect([encodeOrder(order), decodeOrder(`${head}as.7.`)]).toEqual([head, [order, 'as.7.']])
})
