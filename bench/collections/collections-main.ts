import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import {
  Collection,
  type CollectionPlace,
  type CollectionType,
  Fields,
  noPage,
  openStore,
  SortedMembers,
} from '@caskade/engine'

const usage = `npm run -s bench:collections -- [options]

Measures operations on one collection in an LSM store, without a server: the processor time of all threads, and the bytes of the
keys and values that each writes. Members have about 12 bytes, and values 30. "aged queue" is "queue" after as many operations
again as there are members.

  --members LIST      default 10000,1000000
  --page-bytes LIST   default 1024
  --operations N      default 30,000
  --json              one JSON object per line instead of a table
`

const { values } = parseArgs({
  options: {
    members: { type: 'string', default: '10000,1000000' },
    'page-bytes': { type: 'string', default: '1024' },
    operations: { type: 'string', default: '30000' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const [sizes, pageSizes] = [values.members, values['page-bytes']].map((list) => list.split(',').map(Number)) as [
  number[],
  number[],
]
const operations = Number(values.operations)
if (values.help || ![...sizes, ...pageSizes, operations].every((number) => number >= 1)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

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

const lines: object[] = []
for (const pageBytes of pageSizes)
  for (const members of sizes) {
    const directory = mkdtempSync(join(tmpdir(), 'caskade-collections-'))
    const store = await openStore(directory)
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
        const start = process.cpuUsage()
        await repeat(work, !reads.has(bench), operations)
        const { user, system } = process.cpuUsage(start)
        const cpuUs = Number(((user + system) / operations).toFixed(1))
        lines.push({ bench, pageBytes, members, cpuUs, bytes: Math.round(bytes / operations) })
        if (values.json) console.log(JSON.stringify(lines.at(-1)))
      }
    }
    await store.close()
    rmSync(directory, { recursive: true })
  }
if (!values.json) console.table(lines)
