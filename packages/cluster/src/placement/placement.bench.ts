import { slotOfKey } from '@caskade/engine'
import { firstPlacement, nextPlacement } from './copyset-policy.js'
import { partitionOfSlot } from './partition.js'
import { preferenceList } from './preference-list.js'
import { buildRing, type PlacementMember } from './ring.js'

const members: PlacementMember[] = Array.from({ length: 10 }, (_, i) => ({
  number: i + 1,
  id: (Math.imul(i + 1, 0x9e3779b1) >>> 0).toString(16).padStart(16, '0'),
  host: `h${i}`,
  zone: `z${i % 3}`,
}))

export const cases = {
  'ring: key to owners': () => {
    const claim = firstPlacement(members, 1024, 3).target
    const key = Buffer.from('user:0123456789:name')
    return () => claim[partitionOfSlot(slotOfKey(key, 0, key.length), 1024)]
  },
  'ring: owners and fallbacks of a partition': () => {
    const claim = firstPlacement(members, 1024, 3).target
    const ring = buildRing(members)
    let partition = 0
    return () => {
      partition = (partition + 1) & 1023
      return preferenceList(claim, ring, partition)
    }
  },
  'claim: eleventh member joins, 1024 partitions': () => {
    const before = firstPlacement(members, 1024, 3)
    const joined = [...members, { number: 11, id: '00000000deadbeef', host: 'h11', zone: 'z1' }]
    return () => nextPlacement(joined, 3, { ...before, joining: [11] })
  },
}
