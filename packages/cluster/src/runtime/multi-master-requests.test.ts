import { expect, test } from 'vitest'
import type { ClientRequest } from '../port/client-request.js'
import { BlockRig } from '../testing/block-rig.js'
import { text } from '../testing/small-cluster.js'
import { MultiMasterRequests } from './multi-master-requests.js'

/** Runs the requests, such as `put a`, in one turn. Returns the store's prefetches and the started keys, in order. */
function callsOf(requests: string[], replicas = [1, 2, 3]): string[] {
  const rig = new BlockRig({ replicas })
  const calls: string[] = []
  let announced = 0
  Object.assign(rig.store, {
    announce: (_: number, key: Uint8Array, start: number, end: number) => {
      calls.push(`announce ${Buffer.from(key.subarray(start + 4, end))}`)
      return ++announced % 2 !== 0
    },
    prefetch: () => calls.push('prefetch'),
  })
  const queue = new MultiMasterRequests(() => {})
  for (const each of requests) {
    const [type, key, bucket = 's'] = each.split(' ')
    queue.submit(
      { type, id: queue.nextId(), bucket, key: text(key!), value: text('v'), deadlineMs: 2000 } as ClientRequest,
      () => {},
    )
  }
  const request = (each: ClientRequest) => void calls.push('key' in each ? String(Buffer.from(each.key))[0]! : '')
  queue.run({ request, node: rig.node }, rig.cluster.now())
  return calls
}

test('the records that queued writes will overwrite are prefetched in batches, before those writes start', () => {
  expect(callsOf(['put a', 'get b', 'delete c', 'put d', 'get e']).join()).toBe(
    'announce a,announce c,prefetch,a,b,c,announce d,prefetch,d,e',
  )
})

test('nothing is prefetched for a single write, a long key, an unknown bucket, or another minter', () => {
  expect(callsOf(['put a'])).toEqual(['a'])
  expect(callsOf([`put ${'a'.repeat(509)}`, 'put b unknown'])).toEqual(['a', 'b'])
  expect(callsOf(['put a', 'put b'], [2, 1, 3])).toEqual(['a', 'b'])
})
