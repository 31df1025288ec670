import { describe, expect, test } from 'vitest'
import type { KeyResult } from '../../port/result.js'
import type { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { defaultBucket, SmallCluster, siblingsBucket, succeeded, text, valuesOf } from '../../testing/small-cluster.js'

const config = { repairIntervalMs: 200, tombstoneGraceMs: 100 }

function fill(
  of: SmallCluster,
  shortage: ModelReplicaStore['shortage'],
  members = [...of.stores.keys()].slice(1),
): void {
  for (const member of members) of.stores[member]!.shortage = shortage
}

/** Deletes the key like a Redis `DEL`: reads it first, and passes the context of that read. */
function remove(of: SmallCluster, through: number, bucket: string): KeyResult {
  const { context } = succeeded(of.get(through, 'key', { bucket }))
  return of.resultOf(of.request(through, { type: 'delete', bucket, key: text('key'), context })) as KeyResult
}

describe.each([defaultBucket, siblingsBucket])('with $resolution.rule', (bucket) => {
  const { name, number } = bucket

  test.each([1, 3, 5])('%i full owners refuse values, and delete and collect also after a crash', (n) => {
    const replicas = [1, 2, 3, 4, 5].slice(0, n)
    const quorum = (n + 1) / 2
    const of = new SmallCluster({ nodes: n, replicas, config, buckets: [{ ...bucket, n, r: quorum, w: quorum }] })
    succeeded(of.put(1, 'key', 'value', { bucket: name, level: 'all' }))
    fill(of, 'reserve')
    // Crash all replicas. A crashed node must persist a new actor id (`MintingEpoch`) before its next write, and this
    // has to work on the full disk.
    for (const member of replicas) of.crash(member)
    expect(of.put(n, 'other', 'value', { bucket: name })).toMatchObject({ code: 'CASKADE_DISK_FULL' })
    expect(remove(of, n, name).status).not.toBe('error')
    expect(of.get(1, 'key', { bucket: name }).status).toBe('notFound')
    of.run(2000)
    for (const member of replicas) expect(of.stored(member, 'key', number)).toBeUndefined()
  })

  test.each(['a hint', 'read repair', 'anti-entropy'])('%s brings a deletion to a full owner', (variant) => {
    const hints = variant === 'a hint' ? {} : { hintBytesMax: 0 }
    const of = new SmallCluster({ config: { ...hints, ...(variant === 'anti-entropy' && { repairIntervalMs: 200 }) } })
    of.put(1, 'key', 'value', { bucket: name, level: 'all' })
    fill(of, 'reserve')
    of.isolate(3)
    expect(remove(of, 1, name).status).not.toBe('error')
    of.isolate()
    if (variant === 'read repair') of.get(3, 'key', { bucket: name })
    of.run(1000)
    expect(of.stored(3, 'key', number)).toEqual(of.stored(1, 'key', number))
  })

  test('a key that only one owner could overwrite can be read and deleted', () => {
    const of = new SmallCluster()
    const { context } = succeeded(of.put(1, 'key', 'old', { bucket: name, level: 'all' }))
    fill(of, 'reserve', [2, 3])
    expect(of.put(1, 'key', 'new', { bucket: name, context })).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
    for (const through of [1, 2, 3]) expect(valuesOf(of.get(through, 'key', { bucket: name }))).toEqual(['old'])
    fill(of, 'reserve', [1])
    expect(remove(of, 1, name).status).not.toBe('error')
    // In a bucket that keeps siblings, the value `new` from the UNCERTAIN write survives the first deletion, which had
    // not seen it. Delete again to remove it.
    if (bucket === siblingsBucket) expect(remove(of, 1, name).status).not.toBe('error')
    expect(of.get(2, 'key', { bucket: name }).status).toBe('notFound')
  })
})

test('a deletion may keep a sibling that the full owners already have', () => {
  const of = new SmallCluster()
  const { context } = succeeded(of.put(1, 'key', 'first', { bucket: 's', level: 'all' }))
  of.put(1, 'key', 'second', { bucket: 's', level: 'all' })
  fill(of, 'reserve')
  of.resultOf(of.request(1, { type: 'delete', bucket: 's', key: text('key'), context, level: 'all' }))
  expect(valuesOf(of.get(3, 'key', { bucket: 's', level: 'one' }))).toEqual(['second'])
})

test('in the margin, owners mint no value but converge, so that expired values are collected', () => {
  const of = new SmallCluster({ config })
  of.isolate(3)
  succeeded(of.put(1, 'key', 'value', { expiresAt: of.wallMs + 500 }))
  fill(of, 'margin')
  of.isolate()
  expect(of.put(1, 'other', 'value')).toMatchObject({ code: 'CASKADE_DISK_FULL' })
  of.run(3000)
  for (const member of [1, 2, 3]) expect(of.stored(member, 'key')).toBeUndefined()
})

test('a nearly full fallback keeps no value as a hint', () => {
  const of = new SmallCluster({ nodes: 4 })
  fill(of, 'margin', [4])
  of.isolate(3)
  succeeded(of.put(1, 'key', 'value', { level: 'eventual' }))
  of.run(10)
  expect([of.nodes[1]!.hints.targets.size, of.nodes[4]!.hints.targets.size]).toEqual([1, 0])
})
