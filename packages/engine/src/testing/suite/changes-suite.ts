import { describe, expect, test, vi } from 'vitest'
import { versionMin, wallMsOf } from '../../bytes/hybrid-time.js'
import type { Change, KeyRange } from '../../interface/store.js'
import { bytes, collect, numbered, type SuiteStore, text } from './suite-store.js'

const rangeText = ({ gte, lt }: KeyRange) => `[${text(gte)}, ${text(lt) ?? ''})`

/** Formats a change as its sequence number, the write, and a dot if it ends a batch. */
const describeChange = (change: Change) => {
  const what =
    change.type === 'put'
      ? `${text(change.key)}=${text(change.value)}`
      : change.type === 'delete'
        ? `-${text(change.key)}`
        : `-${rangeText(change.range)}`
  return `${change.sequence} ${what}${change.batchEnd ? '.' : ''}`
}

/** Defines the tests of `changes`. The store must be opened with a `changesBytes` of a few MiB. */
export function changesSuite(fixture: SuiteStore): void {
  const { put, remove, reopen } = fixture
  const changes = (since: number, limit?: number) =>
    [...fixture.store.changes(since, limit === undefined ? {} : { limit })].map(describeChange)

  describe('changes', () => {
    test('have no gap where a write was larger than the segment', async () => {
      put('a', '1')
      await fixture.store.flush()
      put('b', 'large '.repeat(50_000))
      await fixture.store.flush()
      expect([...fixture.store.changes(0)].map(({ sequence }) => sequence)).toEqual([1, 2])
    })

    test('are all writes in order with their properties, also after flushes and a reopen', async () => {
      fixture.store.putSync(bytes('a'), bytes('1'), { version: versionMin + 5 })
      remove('a')
      fixture.store.putSync(bytes('b'), bytes('2'), { tag: 3, expiresAt: fixture.now + 5, writtenAt: 77 })
      await fixture.store.write([
        { type: 'put', key: bytes('c'), value: bytes('3') },
        { type: 'delete', key: bytes('b') },
      ])
      fixture.store.deleteRangeSync({ gte: bytes('b'), lt: bytes('d') })
      // An unordered store deletes the keys of a range one by one.
      const { ordered } = fixture.store.capabilities
      const all = ['1 a=1.', '2 -a.', '3 b=2.', '4 c=3', '5 -b.', ordered ? '6 -[b, d).' : '6 -c.']
      const check = async () => {
        for (let since = 0; since <= 6; since++) expect(changes(since)).toEqual(all.slice(since))
        expect(changes(1, 2)).toEqual(all.slice(1, 3))
        expect(changes(1, 0)).toEqual([])
        expect((await collect(fixture.store.changes(2))).map(describeChange)).toEqual(all.slice(2))
        const third = [...fixture.store.changes(2, { limit: 1 })][0]
        expect(third).toMatchObject({ tag: 3, expiresAt: fixture.now + 5, writtenAt: 77, version: 3 })
        const first = [...fixture.store.changes(0, { limit: 1 })][0]
        expect(first).toMatchObject({ version: versionMin + 5, writtenAt: wallMsOf(versionMin) })
      }
      await check()
      await fixture.store.flush()
      await check()
      await fixture.store.compactRange()
      await check()
      if (fixture.location.persistent) await reopen()
      await check()
      await fixture.store.clear()
      if (ordered) expect(changes(5)).toEqual(['6 -[b, d).', '7 -[\0, ).'])
      else {
        // After `clear`, even a caught-up reader must get an error instead of an empty result, because it has to rescan
        // the store.
        const { sequence } = fixture.store.stats()
        for (const since of [5, sequence - 1])
          expect(() => changes(since)).toThrow(expect.objectContaining({ code: 'CASKADE_TOO_OLD' }))
        expect(changes(sequence)).toEqual([])
      }
    })

    test('have no gap over many segments, and applied to an empty map they give the same content', async () => {
      for (let i = 0; i < 4000; i++) {
        if (i % 50 === 49) fixture.store.deleteRangeSync({ gte: numbered(i - 30), lt: numbered(i - 10) })
        else if (i % 7 === 3) fixture.store.deleteSync(numbered(i - 2))
        else fixture.store.putSync(numbered(i), bytes(`${i} `.repeat(10)))
        if (i % 1500 === 1499) await fixture.store.flush()
      }
      const model = new Map<string, string>()
      let sequence = 0
      for await (const change of fixture.store.changes(0)) {
        expect(change.sequence).toBe(++sequence)
        if (change.type === 'put') model.set(text(change.key)!, text(change.value)!)
        else if (change.type === 'delete') model.delete(text(change.key)!)
        else
          for (const key of [...model.keys()])
            if (key >= text(change.range.gte)! && key < text(change.range.lt)!) model.delete(key)
      }
      expect(sequence).toBe(fixture.store.stats().sequence)
      expect([...model].sort(([a], [b]) => (a < b ? -1 : 1))).toEqual(
        [...fixture.store.scan()].map(({ key, value }) => [text(key), text(value)]),
      )
    })

    test('do not contain writes that were rolled back', () => {
      put('a', '1')
      expect(() =>
        fixture.store.atomic(() => {
          put('b', '2')
          throw new Error('stop')
        }),
      ).toThrow('stop')
      fixture.store.atomic(() => {
        put('c', '3')
        put('d', '4')
      })
      expect(changes(0)).toEqual(['1 a=1.', '2 c=3', '3 d=4.'])
      fixture.store.atomic(() => expect(() => fixture.store.changes(0)).toThrow(TypeError))
    })

    test('with `live` continue with later writes until the signal aborts', async () => {
      put('a', '1')
      const controller = new AbortController()
      const found: string[] = []
      const follow = async () => {
        for await (const change of fixture.store.changes(0, { live: true, signal: controller.signal })) {
          found.push(describeChange(change))
          if (change.sequence === 3) controller.abort(new Error('enough'))
        }
      }
      const following = follow()
      await new Promise((resolve) => setImmediate(resolve))
      expect(found).toEqual(['1 a=1.'])
      fixture.store.writeSync([
        { type: 'put', key: bytes('b'), value: bytes('2') },
        { type: 'delete', key: bytes('a') },
      ])
      await expect(following).rejects.toThrow('enough')
      expect(found).toEqual(['1 a=1.', '2 b=2', '3 -a.'])
    })

    test('with `live` leave no waiter behind when the signal aborts', async () => {
      const controller = new AbortController()
      const following = collect(fixture.store.changes(0, { live: true, signal: controller.signal }))
      await new Promise((resolve) => setImmediate(resolve))
      controller.abort(new Error('enough'))
      await expect(following).rejects.toThrow('enough')
      // Closing the store wakes every waiting reader of changes, which then removes its abort listener. So if `close`
      // causes a call of `removeEventListener`, the aborted reader was still waiting.
      const removeListener = vi.spyOn(controller.signal, 'removeEventListener')
      await fixture.store.close()
      expect(removeListener).not.toHaveBeenCalled()
    })

    test('with `live` end when the store closes', async () => {
      const following = collect(fixture.store.changes(0, { live: true }))
      following.catch(() => {})
      await new Promise((resolve) => setImmediate(resolve))
      await fixture.store.close()
      await expect(following).rejects.toMatchObject({ code: 'CASKADE_CLOSED' })
    })

    test('that are no longer kept are refused with an error that has the oldest sequence kept', async () => {
      for (let i = 0; i < 200; i++) {
        fixture.store.putSync(numbered(i), new Uint8Array(60_000).fill(i))
        if (i % 10 === 9) await fixture.store.flush()
      }
      await fixture.store.flush()
      // An unordered store (Bitcask) keeps the changes in all its unmerged files, even beyond the `changesBytes` limit.
      // Merge the files, so that the oldest changes are dropped.
      if (!fixture.store.capabilities.ordered) await fixture.store.compactRange()
      const error = (() => {
        try {
          fixture.store.changes(0)
        } catch (thrown) {
          return thrown as { code: string; oldest: number }
        }
        return undefined
      })()
      expect(error).toMatchObject({ code: 'CASKADE_TOO_OLD' })
      const { oldest } = error!
      expect(oldest).toBeGreaterThan(0)
      expect([...fixture.store.changes(oldest)].map(({ sequence }) => sequence)).toEqual(
        Array.from({ length: 200 - oldest }, (_, i) => oldest + i + 1),
      )
      expect(() => fixture.store.changes(oldest - 1)).toThrow(expect.objectContaining({ oldest }))
    })

    test('refuse wrong arguments', () => {
      expect(() => fixture.store.changes(-1)).toThrow(RangeError)
      expect(() => fixture.store.changes(1.5)).toThrow(RangeError)
      expect(() => fixture.store.changes(0, { limit: -1 })).toThrow(RangeError)
      expect(changes(99)).toEqual([])
    })
  })
}
