import { WatchQueue } from '@caskade/engine/internal'
import { expect, test } from 'vitest'
import type { Connection } from './connection.js'
import type { Change } from './records.js'
import { WatchConnections, type Watcher } from './watch-connections.js'

const settled = () => new Promise(setImmediate)
const deletion = (key: string, ...ids: number[][]) => ['delete', Buffer.from(key), 1, ...ids]

/** Two leaders that accept each CASKADE.WATCH at once. `log` has the commands of the first, and what readers get. */
function rig() {
  const log: string[] = []
  const polls: { resolve(items: unknown[]): void; reject(error: Error): void }[] = []
  const leaders = [0, 1].map((leader) => ({
    request(...args: unknown[]) {
      if (leader === 0) log.push(args.join(' '))
      if (args[0] === 'CASKADE.WATCH') return Promise.resolve('OK')
      return new Promise((resolve, reject) => (polls[leader] = { resolve, reject }))
    },
    close: () => leader === 0 && log.push('closed'),
  }))
  const connections = new WatchConnections(leaders as unknown as Connection[])
  async function add(name: string, isAuto: boolean) {
    const queue: WatchQueue<Change> = new WatchQueue(undefined, () => watcher.leave())
    const watcher: Watcher = { prefix: Buffer.from(name), isAuto, queue, isReady: false, leave() {} }
    await connections.add(watcher, 7)
    const read = async () => {
      for await (const change of queue.changes()) log.push(`${name} got ${'key' in change && Buffer.from(change.key)}`)
    }
    read().catch(({ message, code }) => log.push(`${name}: ${/\((.*)\)/.exec(message)?.[1] ?? code}`))
    return queue
  }
  return { connections, polls, add, logged: () => settled().then(() => log.splice(0).sort()) }
}

test('shared connections deliver by id, end watchers one by one, and close with the last', async () => {
  const { connections, polls, add, logged } = rig()
  const [, b] = [await add('a', true), await add('b', false), await add('c', false)]
  expect(await logged()).toEqual([
    'CASKADE.CHANGES',
    'CASKADE.WATCH a 7 1 AUTO',
    'CASKADE.WATCH b 7 2',
    'CASKADE.WATCH c 7 3',
  ])
  polls[1]!.resolve([deletion('x', [1, 3, 9]), ['end', 3, 'slow'], ['end', 9, 'gone']])
  expect(await logged()).toEqual(['CASKADE.WATCH c  3 OFF', 'a got x', 'c got x', 'c: slow'])
  b.cancel()
  expect([await logged(), connections.isOpen]).toEqual([['CASKADE.WATCH b  2 OFF'], true])
  polls[0]!.resolve([['end', 1, 'slow']])
  expect([await logged(), connections.isOpen]).toEqual([['CASKADE.CHANGES', 'a: slow', 'closed'], false])
})

test('a bucket that a node of release 0.6.0 omits ends the watchers that want its keys', async () => {
  const { polls, add, logged } = rig()
  for (const [prefix, isAuto] of [
    ['a', true],
    ['a:', false],
    ['b', true],
    ['a:bc', true],
  ] as const)
    await add(prefix, isAuto)
  await logged()
  polls[1]!.resolve([['omitted', Buffer.from('a:b')]])
  expect(await logged()).toEqual(['CASKADE.WATCH a  1 OFF', 'a: CASKADE_WRONG_BUCKET_KIND'])
})

test('the failure of one connection ends the watchers', async () => {
  const { polls, add, logged } = rig()
  await add('a', true)
  polls[1]!.resolve([deletion('x', [1])])
  expect(await logged()).toEqual(['CASKADE.CHANGES', 'CASKADE.WATCH a 7 1 AUTO', 'a got x'])
  polls[1]!.reject(new Error('lost'))
  expect(new Set(await logged())).toEqual(new Set(['a: lost', 'closed']))
})
