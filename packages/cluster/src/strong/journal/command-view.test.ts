import { MemoryStore, versionMin, versionOf } from '@caskade/engine'
import { expect, test } from 'vitest'
import { CommandView } from './command-view.js'
import { PartitionJournal } from './partition-journal.js'
import { PendingWrites } from './pending-writes.js'
import { Replica } from './replica.js'

const key = (text: string) => Buffer.from(text)
const read = (view: CommandView, text: string) => {
  const entry = view.getEntry(key(text))
  return entry && Buffer.from(entry.value).toString()
}
const newReplica = () =>
  new Replica(
    0,
    new PartitionJournal({
      read: () => {
        throw new Error('the entry should be in memory')
      },
    }),
  )

test('a command reads what it has written, but not what has failed', () => {
  const view = new CommandView(new MemoryStore())
  view.begin(newReplica(), undefined, 0)
  view.putSync(key('a'), key('1'))
  expect(read(view, 'a')).toBe('1')
  const failing = () =>
    view.atomic(() => {
      view.putSync(key('a'), key('2'))
      view.putSync(key('b'), key('2'))
      expect(read(view, 'b')).toBe('2')
      throw new Error('on purpose')
    })
  expect(failing).toThrow('on purpose')
  expect([read(view, 'a'), read(view, 'b')]).toEqual(['1', undefined])
  view.deleteSync(key('a'))
  expect(read(view, 'a')).toBeUndefined()
})

test('a command reads what entries have written that are not committed, and depends on them', () => {
  const view = new CommandView(new MemoryStore())
  const replica = newReplica()
  const pending = new PendingWrites()
  const write = (text: string, value: string) => {
    view.begin(replica, pending, 0)
    view.putSync(key(text), key(value))
    const entry = view.seal(replica.journal.last + 1, 1, replica.commit).toEntry()
    replica.journal.append(entry, replica.journal.last)
  }
  const inspect = (text: string) => {
    view.begin(replica, pending, 0)
    return [read(view, text), view.lastReadIndex]
  }
  write('a', '1')
  write('b', '2')
  expect([inspect('a'), inspect('b'), inspect('c')]).toEqual([
    ['1', 1],
    ['2', 2],
    [undefined, 0],
  ])
  write('a', '3')
  expect(inspect('a')).toEqual(['3', 3])
  for (const number of [1, 2]) {
    pending.remove(number, replica.journal.entry(number)!)
    replica.commit = number
  }
  // Key `b` is not found, because this test never applies entries to the store.
  expect([inspect('a'), inspect('b')]).toEqual([
    ['3', 3],
    [undefined, 0],
  ])
})

test('a record from before the cluster has the same version at every owner', () => {
  const versions = [0, 3].map((others) => {
    const store = new MemoryStore()
    for (let i = 0; i < others; i++) store.putSync(key('other'), key(`${i}`))
    store.putSync(key('a'), key('1'), { writtenAt: Date.UTC(2026, 0) })
    store.putSync(key('b'), key('1'))
    const view = new CommandView(store)
    view.begin(newReplica(), undefined, 0)
    return [versionOf(view.borrow(key('a'), 0, 1)), view.getEntry(key('b'))!.version]
  })
  expect(versions[0]).toEqual(versions[1])
  expect(Math.min(...versions[0]!)).toBeGreaterThanOrEqual(versionMin)
})
