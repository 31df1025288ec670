import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { option, startBench } from '../runner/index.js'
import { compareCollections } from './collection-loads.js'
import { clients, valueBytes } from './redis-benchmark.js'
import { compareStrings, randomKeys } from './string-loads.js'

// Collections have many more loads, and so smaller defaults.
const collections = process.argv.includes('--collections')
const { options, report, progress, save } = startBench('redis', {
  repetitions: option.count(collections ? 3 : 5, 'of all tests'),
  pipelines: option.counts(collections ? [1, 16] : [1, 16, 64], 'commands that a client sends at once'),
  seconds: option.amount(3, 'about how long each measurement takes'),
  collections: option.flag('commands over lists, sets, hashes, sorted sets and streams, in place of the others'),
  nodes: option.counts([1, 3], 'with --collections: servers of each kind'),
  members: option.count(100_000, 'with --collections: of each large one'),
})
const { repetitions, nodes, members } = options

if (collections) for (const count of nodes) report(...(await compareCollections(count, options, progress)))
else report(...(await compareStrings(options, progress)))

const size = collections ? `${members} members` : `${randomKeys} random keys`
const { stdout: redisVersion } = await promisify(execFile)('redis-server', ['--version'])
const settings = {
  redis: `${redisVersion.trim()}; appendonly yes, appendfsync everysec, no RDB snapshots`,
  caskade: 'defaults (durability interval)',
  load: `${clients} clients, ${valueBytes}-byte values, ${size}, median of at least ${repetitions} runs`,
}
save(settings, collections && 'collections')
