import { partitionOfSlot } from '@caskade/cluster'
import { slotOfKey } from '@caskade/engine'
import { expect, test } from 'vitest'
import { keyOf } from './cluster-load.js'
import { keysMax, ownedRecords, slotOfNumber } from './scale-records.js'

const slotOf = (key: string) => slotOfKey(Buffer.from(key), 0, key.length)

test('a node is filled with exactly the keys of its partitions', () => {
  const isOwned = [false, true, false, true]
  const all = Array.from({ length: 25_000 }, (_, number) => keyOf(number))
  const filled = Array.from(ownedRecords(all.length, isOwned, 2 ** 50), ({ key }) => Buffer.from(key).toString())
  expect(filled).toEqual(all.filter((key) => isOwned[partitionOfSlot(slotOf(key), isOwned.length)]))
  expect(slotOfNumber(keysMax - 1)).toBe(slotOf(keyOf(keysMax - 1)))
})
