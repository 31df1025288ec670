import { expect, test } from 'vitest'
import { lww } from '../../port/resolution.js'
import { StoreError } from '../../store/store-error.js'
import { encodeRecord } from '../record/record-format.js'
import type { HintStore } from '../replication/hint-store.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { replyStatus } from '../replication/reply-status.js'
import { keyPrefix, leafOfKey } from '../replication/stored-key.js'
import { PartitionHandoff } from './partition-handoff.js'

const leaves = [0, 7, 8, 900, 4095]
const write = { actor: 2 ** 32, counter: 1, stampMs: 1, stampLogical: 0, expiresAt: 0, requestHigh: 0, requestLow: 0 }
const record = encodeRecord({
  history: [write.actor, 1],
  siblings: [{ ...write, tombstone: false, value: Uint8Array.of(1) }],
})

test.each(leaves)('a handoff keeps the readable records around a corrupt one in leaf %i', (corrupt) => {
  const keys = leaves.map((leaf) => Uint8Array.of(...keyPrefix(1, leaf), 97))
  const scan = (_: number, after: Uint8Array = new Uint8Array(), limit = 0) => {
    const page = keys.filter((key) => Buffer.compare(key, after) > 0).slice(0, limit)
    if (page.some((key) => leafOfKey(key) === corrupt)) throw new StoreError('CASKADE_CORRUPTION', 'a bad block')
    return page.map((key) => ({ key, record }))
  }
  const [events, handedOver]: [string[], number[]] = [[], []]
  const deps = {
    store: { scan },
    routes: { member: () => ({ outages: { times: 1 } }), route: () => ({ replicaEpoch: 1, members: [2] }) },
    self: 2,
    local: { isRepaired: () => false },
    config: { pageRecordsMax: 64, hintBytesMax: 1000 },
    sink: { event: (name: string) => events.push(name) },
  }
  const add = (_target: number, _partition: number, key: Uint8Array) => {
    handedOver.push(leafOfKey(key))
    return replyStatus.ok
  }
  const handoff = new PartitionHandoff(deps as unknown as MultiMasterDeps, { bytes: 0, add } as unknown as HintStore)
  let outcome = 'more'
  while (outcome === 'more') outcome = handoff.step(0, { name: 'b', number: 1, n: 1, r: 1, w: 1, resolution: lww })
  expect([outcome, events]).toEqual(['done', ['records-discarded']])
  expect(handedOver).toEqual(leaves.filter((leaf) => leaf !== corrupt))
})
