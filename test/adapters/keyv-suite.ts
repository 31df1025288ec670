import { type Database, open } from 'caskade'
import { KeyvCaskade } from 'caskade/keyv'
import type Keyv from 'keyv-5'
import { describe, expect, onTestFinished, test, vi } from 'vitest'

/** Of Keyv 5 or 6. */
type KeyvClass = new (options: object) => Keyv

async function listed(keyv: Keyv): Promise<unknown[]> {
  const entries: [string, unknown][] = []
  for await (const entry of keyv.iterator!(undefined)) entries.push(entry)
  return entries.sort((a, b) => (String(a) < String(b) ? -1 : 1))
}

const values = ['text', '', 0, null, false, { a: [1] }, Buffer.from('bytes'), new Date(0), new Map([[1, 2]]), undefined]
const ttls = [0, 60_000, 60_000.5, -1000, Number.POSITIVE_INFINITY, Number.MAX_SAFE_INTEGER]

/** What the calls of a Keyv answer, one after the other. */
async function answers(keyv: Keyv): Promise<unknown[]> {
  const given: unknown[] = []
  keyv.on('error', (error) => given.push(error))
  const steps = [
    ...[() => keyv.get('none'), () => keyv.has('none'), () => keyv.delete('none')],
    ...values.flatMap((value) => [() => keyv.set('value', value), () => keyv.get('value')]),
    ...ttls.flatMap((ttl) => [() => keyv.set('ttl', 1, ttl), () => keyv.has('ttl'), () => keyv.get('ttl')]),
    ...[() => keyv.set('ttl', 1, Number.NaN), () => keyv.get('ttl')],
    () => keyv.setMany(['a', 'b', 'c:d', 'e::f', ':g', 'é😀'].map((key) => ({ key, value: key }))),
    ...[() => keyv.getMany(['a', 'none', 'c:d']), () => keyv.hasMany(['a', 'none']), () => listed(keyv)],
    ...[() => keyv.deleteMany(['a', 'none']), () => keyv.deleteMany(['b']), () => keyv.deleteMany([])],
    ...[() => keyv.delete('value'), () => listed(keyv), () => keyv.clear()],
    ...[() => keyv.getMany(['c:d', 'e::f', ':g', 'ttl']), () => listed(keyv)],
  ]
  for (const step of steps) given.push(await step())
  return given
}

/** `variants`: the options that only this version of Keyv has. */
export function keyvSuite(
  version: 5 | 6,
  Keyv: KeyvClass,
  variants: Record<string, object>,
  openEmpty = (): Promise<Database> => open(':memory:'),
): void {
  const all = {
    'no options': {},
    namespace: { namespace: 'a:b' },
    ttl: { ttl: 60_000 },
    stats: { stats: true },
    ...variants,
  }

  describe(`Keyv ${version}`, () => {
    test.each(Object.entries(all))('answers as with its default store: %s', async (_name, options) => {
      await using db = await openEmpty()
      const ours = new Keyv({ ...options, store: new KeyvCaskade(db) })
      expect(await answers(ours)).toEqual(await answers(new Keyv(options)))
      expect(await db.keys().toArray()).toEqual([])
    })

    test('namespaces with a store each list and clear only their own keys, and the last one closes', async () => {
      const db = await openEmpty()
      const namespaces = [undefined, 'app', 'app:pages', 'app:pages:old', 'apple']
      const keyvs = namespaces.map((namespace) => new Keyv({ store: new KeyvCaskade(db), namespace }))
      for (const cleared of keyvs) {
        for (const [i, keyv] of keyvs.entries()) await keyv.set('key', i)
        expect(await listed(cleared)).toHaveLength(1)
        await cleared.clear()
        const left = await Promise.all(keyvs.map((keyv) => keyv.get('key')))
        expect(left).toEqual(keyvs.map((keyv, i) => (keyv === cleared ? undefined : i)))
      }
      for (const keyv of keyvs) {
        expect(await db.has('none')).toBe(false)
        await keyv.disconnect()
      }
      await expect(db.has('none')).rejects.toMatchObject({ code: 'CASKADE_CLOSED' })
    })

    test('namespaces on one store never clear each other', async () => {
      await using db = await openEmpty()
      const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
      onTestFinished(() => warn.mockRestore())
      const store = new KeyvCaskade(db)
      const [pages, sessions] = ['pages', 'sessions'].map((namespace) => new Keyv({ store, namespace })) as [Keyv, Keyv]
      const errors: string[] = []
      pages.on('error', ({ message }) => errors.push(message))
      await Promise.all([pages.set('key', 'html'), sessions.set('key', 'ada')])
      await pages.clear()
      expect(await sessions.get('key')).toBe('ada')
      if (version === 6) expect([await pages.get('key'), errors]).toEqual([undefined, []])
      else {
        expect(errors).toEqual([expect.stringContaining('which of the namespaces pages, sessions')])
        expect(warn).toHaveBeenCalledOnce()
      }
    })

    test('namespaces on one store never list each other', async () => {
      await using db = await openEmpty()
      const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
      onTestFinished(() => warn.mockRestore())
      const store = new KeyvCaskade(db)
      const [pages, sessions] = ['pages', 'sessions'].map((namespace) => new Keyv({ store, namespace })) as [Keyv, Keyv]
      await Promise.all([pages.set('key', 'html'), sessions.set('key', 'ada')])
      const listed = async (keyv: Keyv) => {
        const entries: unknown[] = []
        for await (const entry of keyv.iterator!(undefined)) entries.push(entry)
        return entries
      }
      expect(await listed(sessions)).toEqual([['key', 'ada']])
      if (version === 6) expect(await listed(pages)).toEqual([['key', 'html']])
      else await expect(listed(pages)).rejects.toThrow('which of the namespaces pages, sessions')
    })

    test('a Keyv that changes its namespace clears the new one', async () => {
      await using db = await openEmpty()
      const keyv = new Keyv({ store: new KeyvCaskade(db), namespace: 'old' })
      await keyv.set('key', 1)
      keyv.namespace = 'new'
      await keyv.set('key', 2)
      await keyv.clear()
      expect(await db.keys().toArray()).toEqual([version === 5 ? 'old:key' : 'old::key'])
    })
  })
}
