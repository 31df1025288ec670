import { ModelDisk } from '../world/disk.js'
import { randomStream } from '../world/random-stream.js'
import { defineFault } from './fault.js'

const spaces = ['none', 'margin', 'reserve'] as const

/** The disk is full, and reads still work. `left`: which space the store of the buckets still has (see `ReplicaStore`). */
export const diskFull = defineFault<{ node: number; left?: (typeof spaces)[number] }>({
  name: 'disk-full',
  durationMaxMs: 6000,
  draw(random, { nodes }) {
    const drawn = random.between(0, nodes * spaces.length)
    return { node: Math.floor(drawn / spaces.length), left: spaces[drawn % spaces.length]! }
  },
  begin(world, { node, left = 'none' }) {
    const { disk, strongDisk } = world.nodes[node]!
    if (left === 'none') disk.full = true
    else disk.shortage = left
    strongDisk.storage.isFull = true
    return () => {
      disk.full = false
      disk.shortage = undefined
      strongDisk.storage.isFull = false
    }
  },
})

/** Syncs take longer. */
export const slowDisk = defineFault<{ node: number; slownessMs: number }>({
  name: 'disk-slow',
  durationMaxMs: 10_000,
  draw: (random, { nodes, intensity }) => ({
    node: random.between(0, nodes),
    slownessMs: Math.floor(5 + random.next() * random.next() * 3000 * intensity),
  }),
  begin(world, { node, slownessMs }) {
    const { disk } = world.nodes[node]!
    disk.slownessMs += slownessMs
    return () => {
      disk.slownessMs -= slownessMs
    }
  },
})

/**
 * A node starts again with an empty disk, and joins as a new member, because it has forgotten its votes. The fault is
 * skipped if the remaining voters would not be a majority: the register would be lost for ever.
 */
export const diskLost = defineFault<{ node: number }>({
  name: 'disk-lost',
  durationMaxMs: 6000,
  copiesMin: 3,
  draw: (_, { victim }) => ({ node: victim }),
  begin(world, { node: index }) {
    const node = world.nodes[index]!
    const { topology } = world
    const { voters = [], members = [] } = topology ?? {}
    const own = members.filter(({ id }) => id === node.identity.id).map(({ number }) => number)
    const others = voters.filter((number) => !own.includes(number))
    const decides = voters.length > 0 && 2 * others.length <= voters.length
    // A configuration that still has the node's earlier member would lose two replicas, and need `give-up`.
    const losesTwo = topology?.rows.flat().some(({ owners }) => owners.filter((each) => own.includes(each)).length > 1)
    if (node.isRetired || decides || losesTwo) return () => {}
    node.loseDisk()
    return () => node.start()
  },
})

/** A part of the journals of a node's strong partitions cannot be read when it starts again. */
export const journalDamaged = defineFault<{ node: number; from: number; count: number }>({
  name: 'journal-damaged',
  durationMaxMs: 3000,
  strong: true,
  draw: (random, { victim, intensity }) => ({
    node: victim,
    from: random.next(),
    count: 1 + random.between(0, 1 + 100 * intensity),
  }),
  begin(world, { node: index, from, count }) {
    const node = world.nodes[index]!
    node.crash()
    node.strongDisk.storage.damage(from, count)
    node.strongDisk.wasHarmed = true
    return () => node.start()
  },
})

/**
 * Records of a node's strong partitions become unreadable while it runs. Reads and copies may meet them. In the end the scrub
 * does, or an operator repairs the store.
 */
export const storeDamaged = defineFault<{ node: number; places: number[]; isRepaired: boolean }>({
  name: 'store-damaged',
  durationMaxMs: 6000,
  damages: true,
  strong: true,
  draw: (random, { victim, intensity }) => ({
    node: victim,
    places: Array.from({ length: 1 + random.between(0, 1 + 5 * intensity) }, () => random.next()),
    isRepaired: random.chance(0.3),
  }),
  begin(world, { node: index, places, isRepaired }) {
    const node = world.nodes[index]!
    for (const place of places) node.strongDisk.store.corrupt(place)
    node.strongDisk.wasHarmed = true
    const repair = () => {
      const { isUp } = node
      if (!node.strongDisk.store.isCorrupt) return
      if (isUp) node.stop()
      node.strongDisk.store.repair()
      if (isUp) node.start()
    }
    // A restart makes the node forget what the scrub has found, and the only owner of a partition does not heal.
    const scrub = (left: number) => {
      node.scrub()
      world.after(500, () => (left > 0 ? scrub(left - 1) : repair()))
    }
    return () => (isRepaired ? repair() : scrub(3))
  },
})

/**
 * A process is killed, and the machine goes on. Then the log of the store loses its end, for example through a flipped bit,
 * or the file system fails and drops what was not synced.
 */
export const tailLost = defineFault<{ node: number; kept: number; ofAllFiles: boolean }>({
  name: 'tail-lost',
  durationMaxMs: 3000,
  strong: true,
  draw: (random, { victim }) => ({ node: victim, kept: random.next(), ofAllFiles: random.chance(0.5) }),
  begin(world, { node: index, kept, ofAllFiles }) {
    const node = world.nodes[index]!
    node.crash()
    if (ofAllFiles) node.strongDisk.loseUnsynced()
    else node.strongDisk.store.loseTail(kept)
    return () => node.start()
  },
})

/**
 * At the beginning the multi-master records of a node are flushed to tables. At the end its log loses a share of the writes
 * since then, which uncovers the older records. It is never drawn: the plans of damage-plans.ts have it.
 */
export const logDamaged = defineFault<{ node: number; share: number; seed: number }>({
  name: 'log-damaged',
  durationMaxMs: 1,
  damages: true,
  draw: (random, { victim }) => ({ node: victim, share: random.pick([0.1, 0.5, 1]), seed: random.below(1 << 30) }),
  begin(world, { node: index, share, seed }) {
    const node = world.nodes[index]!
    const { disk, hasLostDisk } = node
    if (!(disk instanceof ModelDisk)) return () => {}
    const loseLog = disk.store.flush()
    const random = randomStream(seed, 'lost writes')
    return () => {
      if (node.hasLostDisk === hasLostDisk) node.healLog(() => loseLog(() => random.chance(share)))
    }
  },
})

/** Which of two damaged disks may have damage in this key: 0 or 1. */
const sideOf = (key: Uint8Array) => key.reduce((sum, byte) => sum + byte, 0) % 2

/**
 * Damages records of one node, or of two nodes in different keys. Over the engine it damages blocks of tables of one
 * node, which is down meanwhile.
 */
export const bitRot = defineFault<{ node: number; second: number | undefined; records: number }>({
  name: 'bit-rot',
  durationMaxMs: 1,
  damages: true,
  draw: (random, { victim, second, intensity }) => ({
    node: victim,
    second,
    records: 1 + random.between(0, 1 + 20 * intensity),
  }),
  begin(world, { node, second, records }) {
    if (world.topology?.buckets.length === 0) return () => {}
    const damaged = world.nodes[node]!
    const { disk } = damaged
    if (disk.rotsWhenOff) {
      damaged.crash()
      disk.corrupt(records)
      return () => damaged.start()
    }
    if (second === undefined) disk.corrupt(records)
    else
      for (const [side, of] of [node, second].entries())
        world.nodes[of]!.disk.corrupt(records, (key) => sideOf(key) === side)
    return () => {}
  },
})
