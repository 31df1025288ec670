import { expect, test } from 'vitest'
import { blockAck } from '../../testing/scripted-messages.js'
import { type ScriptedNode, scriptedLeader } from '../../testing/scripted-node.js'

const isPacked = ({ node }: ScriptedNode): boolean => node.held.commitWaiters === undefined
/** Keys that differ by 30 in their last byte share a bit of the key filter. */
const sameBit = (key: string): string => String.fromCharCode(key.charCodeAt(0) + 30)

test.each(['A', 'B', 'C'])('a read of the uncommitted key %s finds it among the packed entries', (key) => {
  const script = scriptedLeader({ hasBlocks: true })
  script.write('A', 'B', 'C')
  expect([script.readsNow('D'), script.readsNow(sameBit(key)), isPacked(script)]).toEqual([true, true, true])
  expect([script.readsNow(key), isPacked(script)]).toEqual([false, false])
})

test.each([
  [32, true],
  [33, false],
])('a read that passes the filter compares its key with %i packed writes: %s', (count, staysPacked) => {
  const script = scriptedLeader({ hasBlocks: true })
  script.write(...Array(count).fill('A'))
  expect([script.readsNow('B'), isPacked(script)]).toEqual([true, true])
  expect([script.readsNow(sameBit('A')), isPacked(script)]).toEqual([true, staysPacked])
})

test('the filter forgets committed keys, and a read compares only with uncommitted entries', () => {
  const script = scriptedLeader({ hasBlocks: true })
  script.write('A')
  script.receive(2, blockAck(1))
  expect(script.readsNow('A')).toBe(true)
  script.write('C')
  script.write(...Array(32).fill('B'))
  expect([script.readsNow('A'), isPacked(script)]).toEqual([true, true])
  script.receive(2, blockAck(2, { applied: 1 }))
  expect([script.readsNow('C'), isPacked(script)]).toEqual([true, true])
})
