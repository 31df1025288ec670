import { beforeAll, describe, expect, test } from 'vitest'
import type { StoreEvent } from '../interface/store.js'
import { bitcask } from './backends.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { bytes, copyOf, type IntactStore, makeIntact, usedBytes } from './intact-store.js'
import type { PowerCutStorage } from './power-cut-storage.js'

let intact: IntactStore
const named = (pattern: RegExp) => [...intact.files.keys()].filter((name) => pattern.test(name))
const events: StoreEvent[] = []
const open = (disk: PowerCutStorage) => {
  events.length = 0
  return openInlineBitcask(disk, { onEvent: (event) => events.push(event) })
}

async function expectIntact(disk: PowerCutStorage): Promise<void> {
  const store = await open(disk)
  for (const [key, value] of intact.model) expect(store.getSync(bytes(key)), key).toEqual(Buffer.from(value))
  expect([...store.scan()]).toHaveLength(intact.model.size)
  await store.close()
}

beforeAll(async () => {
  intact = await makeIntact(bitcask, true)
})

describe('without a hint', () => {
  test('the keydir is filled from the data file', async () => {
    for (const hint of named(/\.hint$/)) {
      const disk = copyOf(intact)
      disk.remove(`/store/${hint}`)
      await expectIntact(disk)
      expect(events).toContainEqual(expect.objectContaining({ name: 'hint-unusable' }))
    }
  })

  test('a damaged data file is refused with an error that names file and offset', async () => {
    const hint = named(/\.hint$/).find((name) => intact.files.has(name.replace('.hint', '.data')))!
    const data = hint.replace('.hint', '.data')
    const used = usedBytes(intact.files.get(data)!)
    for (let at = 4096; at < used - 16; at += 101) {
      const disk = copyOf(intact)
      disk.remove(`/store/${hint}`)
      disk.contentOf(`/store/${data}`)[at]! ^= 0x20
      await expect(open(disk), `byte ${at}`).rejects.toMatchObject({
        code: 'CASKADE_CORRUPTION',
        file: `/store/${data}`,
        offset: expect.any(Number),
      })
      expect(disk.openFiles).toBe(0)
    }
  })
})

describe('cut off at any length', () => {
  test('a hint is ignored, and nothing is lost', async () => {
    const name = named(/\.hint$/)[0]!
    const content = intact.files.get(name)!
    for (let length = 0; length < content.length; length += 29) {
      const disk = copyOf(intact)
      disk.putFile(`/store/${name}`, content.subarray(0, length))
      await expectIntact(disk)
      expect(events).toContainEqual(expect.objectContaining({ name: 'hint-unusable' }))
    }
  })

  test('a finalized data file is refused', async () => {
    for (const name of named(/\.data$/)) {
      const content = intact.files.get(name)!
      for (let length = 0; length < content.length; length += 457) {
        const disk = copyOf(intact)
        disk.putFile(`/store/${name}`, content.subarray(0, length))
        await expect(open(disk), `${name} cut to ${length}`).rejects.toMatchObject({
          code: 'CASKADE_CORRUPTION',
          file: `/store/${name}`,
        })
      }
    }
  })

  test('the output of an unfinished merge is removed', async () => {
    const [data, hint] = [named(/\.data$/)[0]!, named(/\.hint$/)[0]!]
    for (const length of [0, 1, 32, 4096, 5000, intact.files.get(data)!.length]) {
      const disk = copyOf(intact)
      disk.putFile('/store/000900.data', intact.files.get(data)!.subarray(0, length))
      disk.putFile('/store/000900.hint', intact.files.get(hint)!.subarray(0, length))
      await expectIntact(disk)
      expect(disk.list('/store').filter((name) => name.startsWith('000900'))).toEqual([])
    }
  })
})

describe('junk at the end', () => {
  const junk = Buffer.alloc(3000, 'junk')
  const withJunk = (name: string) => {
    const disk = copyOf(intact)
    disk.putFile(`/store/${name}`, Buffer.concat([intact.files.get(name)!, junk]))
    return disk
  }

  test('of a data file is never read', async () => {
    for (const name of named(/\.data$/)) await expectIntact(withJunk(name))
  })

  test('of a hint makes it unusable', async () => {
    for (const name of named(/\.hint$/)) {
      await expectIntact(withJunk(name))
      expect(events).toContainEqual(
        expect.objectContaining({
          name: 'hint-unusable',
          details: expect.objectContaining({ file: `/store/${name}` }),
        }),
      )
    }
  })

  test('of the log is cut off, and an event reports it', async () => {
    const name = named(/\.log$/).at(-1)!
    const disk = copyOf(intact)
    const content = disk.contentOf(`/store/${name}`)
    const end = (usedBytes(content) + 7) & ~7
    content.set(junk, end)
    await expectIntact(disk)
    expect(events).toContainEqual(
      expect.objectContaining({ name: 'tail-cut', details: expect.objectContaining({ file: `/store/${name}` }) }),
    )
  })
})
