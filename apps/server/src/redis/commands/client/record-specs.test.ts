import { expect, test } from 'vitest'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { argumentsOf } from '../../../keyspace/command-arguments.js'
import { readSpec, writeSpec } from './record-specs.js'

const bucketWith = (settings: object = {}) =>
  ({ prefix: 'a', replication: { n: 5, r: 3, w: 3, resolution: { rule: 'lww' }, ...settings } }) as MultiMasterBucket
const siblings = { resolution: { rule: 'siblings' } }

/** Returns how a bucket runs a put: its access if it is plain, and otherwise the version and the quorum of its condition. */
function planOf(level: string, { condition = '@', ttl = '0', settings = {}, hasOneOrder = true } = {}): string {
  const args = argumentsOf(['CASKADE.WRITE', 'a', '1', 'value', ttl, condition, level, '', '', '', '0'])
  const plan = writeSpec.inBucket(args, bucketWith(settings), hasOneOrder)
  return 'modifies' in plan ? `if ${/7\d/.exec(Buffer.from(plan.command).toString())}, w ${plan.w}` : plan.access
}

test.each<[string, Parameters<typeof planOf>[1], string]>([
  [' IFVERSION 71', {}, 'if 71, w 0'],
  ['session IFVERSION 71', {}, 'if 71, w 0'],
  ['quorum IFVERSION 71 MERGES', {}, 'if 71, w 0'],
  [' IFVERSION 71', { settings: siblings }, 'if 71, w 0'],
  [' IFVERSION 71 MERGES', { settings: siblings }, 'overwrite'],
  ['one IFVERSION 71', {}, 'overwrite'],
  ['eventual IFVERSION 71', { ttl: 'keep' }, 'check'],
  ['', { ttl: 'keep' }, 'check'],
  ['', { ttl: 'keep', condition: '' }, 'if null, w 0'],
  ['4', { ttl: 'keep', condition: '' }, 'if null, w 4'],
  ['2', { ttl: 'keep', condition: '' }, 'check'],
  ['', { ttl: 'keep', condition: '', hasOneOrder: false }, 'check'],
  ['', { condition: '' }, 'overwrite'],
  ['2 IFVERSION 71', {}, 'overwrite'],
  ['3 IFVERSION 71', {}, 'if 71, w 3'],
  [' IFVERSION 71', { settings: { r: 2, w: 2 } }, 'overwrite'],
  [' IFVERSION 71', { settings: { r: 1, w: 3 } }, 'if 71, w 0'],
  [' IFVERSION 71', { settings: { r: 3, w: 1 } }, 'if 71, w 0'],
  ['all IFVERSION 71', { settings: { r: 1, w: 1 } }, 'if 71, w 5'],
  ['one', { condition: '72' }, 'if 72, w 0'],
  ['5', { condition: '72' }, 'if 72, w 5'],
  ['', {}, 'overwrite'],
])('a put with the level %j and %j', (level, options, expected) => {
  expect(planOf(level, options)).toBe(expected)
})

test.each(['6', '02', '2x', 'x2', '- IFVERSION 71', ' IFVERSION 71 x'])('the level %j is refused', (level) => {
  expect(() => planOf(level)).toThrow('a number of replicas must be an integer from 0 to 5')
})

test.each([
  ['', {}],
  ['SESSION', {}],
  ['All', { level: 'all' }],
  ['4', { r: 4 }],
])('a read with the level %j', (level, quorum) => {
  const plan = readSpec.inBucket(argumentsOf(['CASKADE.READ', 'a', level, '']), bucketWith(), true)
  expect(plan).toEqual({ access: 'read', read: { ...quorum, isPlain: true }, returnsContext: true })
})
