import { randomBytes } from 'node:crypto'
import {
  Collection,
  type CollectionPlace,
  type CollectionType,
  Fields,
  noPage,
  openStore,
  SortedMembers,
} from '@caskade/engine'
import { option, rounded, startBench, temporaryDirectory, timed } from '../runner/index.js'

const { options, report, save } = startBench('collections', {
  members: option.counts([10_000, 1_000_000], 'of a collection'),
  pageBytes: option.counts([1024], 'a node has the default'),
  operations: option.count(30_000, 'of each measurement'),
})
const { operations } = options

type Work = (collection: Collection, member: number) => unknown

const value = Buffer.alloc(30, 'v')
const nameOf = (member: number) => Buffer.from(`member:${member}`)
const setField: Work = (hash, member) => new Fields(hash).put(nameOf(member), value)
const push: Work = ({ trees: [tree] }) => tree!.insertAt(tree!.count, noPage, value)
const setScore: Work = (set, member) => {
  const members = new SortedMembers(set)
  members.put(nameOf(member), Math.random(), members.score(nameOf(member)))
}
/** Pushes and pops in turn. */
let pushes = false
const queue: Work = (list) => {
  pushes = !pushes
  return pushes ? push(list, 0) : list.trees[0]!.deleteAt(0)
}

/** For each type: what adds a member, and the operations. */
const workloads: [CollectionType, Work, Record<string, Work>][] = [
  ['hash', setField, { hset: setField, hget: (hash, member) => new Fields(hash).get(nameOf(member)) }],
  ['list', push, { queue, 'aged queue': queue }],
  [
    'zset',
    setScore,
    {
      zadd: setScore,
      'zrange of 10': (set, member) => [
        ...new SortedMembers(set).range(Math.max(0, member - 10), Math.min(10, set.size)),
      ],
    },
  ],
]
const reads = new Set(['hget', 'zrange of 10'])

for (const pageBytes of options.pageBytes)
  for (const members of options.members) {
    using directory = temporaryDirectory()
    await using store = await openStore(directory.path)
    let bytes = 0
    const records: CollectionPlace['heads'] = {
      borrow: (key, start, end) => store.borrow(key, start, end),
      deleteFrom: (key, start, end) => store.deleteFrom(key, start, end),
      putFrom(...put) {
        bytes += put[2] - put[1] + put[5] - put[4]
        return store.putFrom(...put)
      },
    }
    const place = {
      heads: records,
      hidden: records,
      storedKey: (key: Uint8Array) => key,
      newId: () => randomBytes(8),
      pageBytes,
    }
    for (const [type, add, measured] of workloads) {
      const key = Buffer.from(type)
      const run = (work: (collection: Collection) => unknown, writes: boolean) => {
        const collection = new Collection(place, key, type, store.borrow(key, 0, key.length))
        work(collection)
        if (writes) store.atomic(() => collection.save())
      }
      const repeat = async (work: Work, writes: boolean, times: number) => {
        for (let i = 0; i < times; i++) {
          run((collection) => work(collection, Math.floor(Math.random() * members)), writes)
          if (i % 1000 === 0) await store.backpressure()
        }
      }
      for (let first = 0; first < members; first += 100_000)
        run((collection) => {
          for (let member = first; member < Math.min(members, first + 100_000); member++) add(collection, member)
        }, true)
      await store.compactRange()
      for (const [bench, work] of Object.entries(measured)) {
        await repeat(work, !reads.has(bench), bench === 'aged queue' ? members : operations / 3)
        bytes = 0
        const cpuUs = rounded((await timed(() => repeat(work, !reads.has(bench), operations))).cpuUs / operations, 1)
        report({ bench, pageBytes, members, cpuUs, bytes: Math.round(bytes / operations) })
      }
    }
  }
save({ operations })
