import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Change } from '../interface/store.js'
import { isChangeUnder } from '../keys/scan-range.js'
import { WatcherTable } from './watcher-table.js'

const bytes = fc.array(fc.constantFrom(0x61, 0xfe, 0xff), { maxLength: 3 }).map((list) => Uint8Array.from(list))
const change = fc.oneof(
  fc.record({ type: fc.constant('put'), key: bytes }),
  fc.record({ type: fc.constant('deleteRange'), range: fc.record({ gte: bytes, lt: bytes }) }),
) as fc.Arbitrary<Change>

test('the table finds the same watchers as a test of each prefix', async () => {
  const steps = fc.array(fc.tuple(fc.oneof(bytes, fc.nat()), change), { maxLength: 60, size: 'max' })
  await fc.assert(
    fc.property(steps, (steps) => {
      const table = new WatcherTable<{ prefix: Uint8Array; id: number }>()
      const created: { prefix: Uint8Array; id: number; isLive: boolean }[] = []
      for (const [step, change] of steps) {
        if (typeof step !== 'number') {
          created.push({ prefix: step, id: created.length, isLive: true })
          table.add(created.at(-1)!)
        } else if (created.length > 0) table.delete(Object.assign(created[step % created.length]!, { isLive: false }))
        const live = created.filter(({ isLive }) => isLive)
        expect([...table.all]).toEqual(live)
        expect([...table.of(change)].sort((a, b) => a.id - b.id)).toEqual(
          live.filter(({ prefix }) => isChangeUnder(change, prefix)),
        )
      }
    }),
    { numRuns: 60, seed: 1 },
  )
})
