import { describe, expect, test } from 'vitest'
import type { Entry } from '../../interface/store.js'
import { bytes, numbered, type SuiteStore, texts } from './suite-store.js'

export function closingSuite(fixture: SuiteStore): void {
  const { get, put, reopen } = fixture
  describe('closing', () => {
    test('keeps all records with their properties', async () => {
      if (!fixture.location.persistent) return
      for (let round = 0; round < 4; round++) {
        for (let i = 0; i < 700; i++) fixture.store.putSync(numbered(i * (round + 1)), bytes(`round ${round}, ${i}`))
        fixture.store.putSync(bytes('tagged'), bytes('t'), {
          tag: 5,
          expiresAt: fixture.now + 1000,
          writtenAt: fixture.now + round,
        })
        const before = [...fixture.store.scan()]
        await reopen()
        expect([...fixture.store.scan()]).toEqual(before)
        await reopen()
        expect([...fixture.store.scan()]).toEqual(before)
      }
      fixture.now += 1000
      expect(get('tagged')).toBeUndefined()
    })

    test('can be called again, also at the same time', async () => {
      put('a', '1')
      await Promise.all([fixture.store.close(), fixture.store.close()])
      await fixture.store.close()
      await fixture.store[Symbol.asyncDispose]()
      await fixture.open()
      if (fixture.location.persistent) expect(get('a')).toBe('1')
    })

    test('makes all later calls throw', async () => {
      put('a', '1')
      await fixture.store.close()
      const key = bytes('a')
      const closed = expect.objectContaining({ code: 'CASKADE_CLOSED' })
      const atOnce: (() => unknown)[] = [
        () => fixture.store.getSync(key),
        () => fixture.store.getEntry(key),
        () => fixture.store.borrow(key, 0, 1),
        () => fixture.store.putSync(key, key),
        () => fixture.store.putFrom(key, 0, 1, key, 0, 1, 0, 0, 0),
        () => fixture.store.deleteSync(key),
        () => fixture.store.deleteFrom(key, 0, 1),
        () => fixture.store.writeSync([{ type: 'delete', key }]),
        () => fixture.store.writeSync([]),
        () => fixture.store.atomic(() => {}),
        () => fixture.store.scan(),
        () => fixture.store.borrowRange(),
      ]
      for (const call of atOnce) expect(call, String(call)).toThrow(closed)
      const later: (() => Promise<unknown>)[] = [
        () => fixture.store.get(key),
        () => fixture.store.getMany([key]),
        () => fixture.store.put(key, key),
        () => fixture.store.delete(key),
        () => fixture.store.write([]),
        () => fixture.store.clear(),
        () => fixture.store.sync(),
        () => fixture.store.flush(),
        () => fixture.store.compactRange(),
        () => fixture.store.verify(),
      ]
      for (const call of later) await expect(call(), String(call)).rejects.toEqual(closed)
    })

    test('a running scan continues correctly or throws', async () => {
      for (let i = 0; i < 1000; i++) fixture.store.putSync(numbered(i), bytes(`value ${i}`))
      await fixture.store.flush()
      const before = texts(fixture.store.scan())
      const iterator = fixture.store.scan()[Symbol.iterator]()
      const found = [iterator.next().value as Entry]
      await fixture.store.close()
      try {
        for (let step = iterator.next(); !step.done; step = iterator.next()) found.push(step.value)
      } catch (error) {
        expect(error).toMatchObject({ code: 'CASKADE_CLOSED' })
      }
      expect(texts(found)).toEqual(before.slice(0, found.length))
    })

    test('waits for running syncs', async () => {
      const order: string[] = []
      put('a', '1')
      const synced = fixture.store.sync().then(() => order.push('synced'))
      put('b', '2')
      const syncedAgain = fixture.store.sync().then(() => order.push('synced again'))
      await fixture.store.close().then(() => order.push('closed'))
      await Promise.all([synced, syncedAgain])
      expect(order).toEqual(['synced', 'synced again', 'closed'])
    })

    test('keeps writes whose promises are pending', async () => {
      if (!fixture.location.persistent) return
      const writes = Array.from({ length: 200 }, (_, i) => fixture.store.put(numbered(i), bytes(String(i))))
      await fixture.store.close()
      await Promise.all(writes)
      await fixture.open()
      expect([...fixture.store.scan()]).toHaveLength(200)
    })
  })
}
