import { markedHash } from '@caskade/engine'
import { expect, test } from 'vitest'
import { type IndexedWrite, WriteIndex } from './write-index.js'

interface Write extends IndexedWrite<Write> {
  readonly value: number
}

function collidingKeys(): [string, string] {
  const seen = new Map<number, string>()
  for (let i = 0; ; i++) {
    const key = `key:${i}`
    const other = seen.getOrInsert(markedHash(Buffer.from(key), 0, key.length), key)
    if (other !== key) return [other, key]
  }
}

test('keys with the same hash are set, replaced and deleted one by one', () => {
  const keys = [...collidingKeys(), 'other']
  const index = new WriteIndex<Write>()
  const model = new Map<string, number>()
  const find = (key: string): Write | undefined => index.find(Buffer.from(key), 0, key.length)
  for (const [value, step] of [...'012001a1b0b1a012c1abc'].entries()) {
    const key = keys['012abc'.indexOf(step) % 3]!
    const write = { writes: Buffer.from(`<${key}>`), keyStart: 1, keyEnd: key.length + 1, next: undefined, value }
    if (step < 'a') index.set(write)
    else index.delete(write)
    if (step < 'a') model.set(key, value)
    else model.delete(key)
    expect([index.size, keys.map((each) => find(each)?.value)]).toEqual([
      model.size,
      keys.map((each) => model.get(each)),
    ])
    if (value !== 15) continue
    index.clear()
    model.clear()
  }
})
