import { describe, expect, test } from 'vitest'
import type { Store } from '../interface/store.js'
import { backends } from './backends.js'
import { PowerCutStorage } from './power-cut-storage.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const texts = (store: Store) => [...store.scan()].map(({ key, value }) => `${Buffer.from(key)}=${Buffer.from(value)}`)

const firstWrites: [string, (store: Store) => void][] = [
  ['a put', (store) => store.putSync(bytes('b'), bytes('2'))],
  ['a batch', (store) => store.writeSync([{ type: 'put', key: bytes('b'), value: bytes('2') }])],
  ['a put larger than a segment', (store) => store.putSync(bytes('b'), new Uint8Array(5 << 20))],
  ['a deletion', (store) => store.deleteSync(bytes('a'))],
  ['a deletion of a range', (store) => store.deleteRangeSync({})],
]

describe.each(backends)('$name', ({ open }) => {
  async function closed(): Promise<PowerCutStorage> {
    const disk = new PowerCutStorage({ mapped: true })
    const store = await open(disk)
    store.putSync(bytes('a'), bytes('1'))
    await store.close()
    return disk
  }

  test('a store that was closed is opened, read and closed without a change of a file', async () => {
    const disk = await closed()
    const changes: string[] = []
    disk.onChange = (operation, path) => changes.push(`${operation} ${path}`)
    for (let i = 0; i < 3; i++) {
      const store = await open(disk)
      expect(texts(store)).toEqual(['a=1'])
      expect((await store.verify()).errors).toEqual([])
      await store.flush()
      await store.sync()
      await store.close()
    }
    expect(changes).toEqual([])
    expect(disk.openFiles).toBe(0)
  })

  test.each(firstWrites)('%s can be the first write, and survives a crash', async (_, write) => {
    const disk = await closed()
    const store = await open(disk)
    const before = store.scan()
    write(store)
    expect([...before].length).toBe(1)
    const content = texts(store)
    const next = await open(disk.processCrashClone())
    expect(texts(next)).toEqual(content)
    await next.close()
    await store.close()
    const last = await open(disk)
    expect(texts(last)).toEqual(content)
    await last.close()
    expect(disk.openFiles).toBe(0)
  })
})
