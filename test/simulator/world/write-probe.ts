import { partitionOfSlot } from '@caskade/cluster'
import { slotOfKey } from '@caskade/engine'
import type { SimulatedNode } from './simulated-node.js'
import type { World } from './world.js'

const attemptMs = 2000
const retryMs = 500

/** Starts a write through a node, and calls `ok` if it is acknowledged. */
type Write = (node: SimulatedNode, ok: () => void) => void

/** These keys are the same in all buckets. */
export const probeKeyPrefix = 'write-probe'

/** For each partition a key that no client uses. */
function keysOf(partitions: number): Buffer[] {
  const keys = new Map<number, Buffer>()
  for (let i = 0; keys.size < partitions; i++) {
    const key = Buffer.from(`${probeKeyPrefix}${i}`)
    keys.set(partitionOfSlot(slotOfKey(key, 0, key.length), partitions), key)
  }
  return Array.from({ length: partitions }, (_, partition) => keys.get(partition)!)
}

/** One write to each strong partition, and one to each partition of each multi-master bucket with the rule `lww`. */
function writesOf(world: World): Map<string, Write> {
  const { rows, buckets, partitions } = world.topology!
  const writes = new Map<string, Write>()
  for (const partition of rows.keys())
    writes.set(`strong partition ${partition}`, (node, ok) => {
      const sent = {
        key: `${String.fromCharCode(partition)}operator`,
        command: { kind: 'set', value: `${world.nowMs}` },
      }
      const bytes = Buffer.from(JSON.stringify(sent), 'latin1')
      node.command(partition, bytes, true, attemptMs, (outcome) => outcome === 'ok' && ok())
    })
  for (const { name: bucket } of buckets.filter(({ resolution }) => resolution.rule === 'lww'))
    for (const [partition, key] of keysOf(partitions).entries())
      writes.set(`partition ${partition} of ${bucket}`, (node, ok) => {
        const deadlineMs = node.monotonicMs(attemptMs)
        node.request(
          (id) => ({ type: 'put', id, bucket, key, value: key, deadlineMs }),
          (result) => result?.status === 'ok' && ok(),
        )
      })
  return writes
}

/** One read and one write for each partition of each multi-master bucket. A deletion is a write under every rule. */
function bucketRequestsOf(world: World): [string, Write][] {
  const { buckets, partitions } = world.topology!
  return buckets.flatMap(({ name: bucket }) =>
    keysOf(partitions).flatMap((key, partition) =>
      (['get', 'delete'] as const).map((type): [string, Write] => [
        `${type} in partition ${partition} of ${bucket}`,
        (node, ok) => {
          const deadlineMs = node.monotonicMs(attemptMs)
          node.request(
            (id) => ({ type, id, bucket, key, deadlineMs }),
            (result) => result !== undefined && result.status !== 'error' && ok(),
          )
        },
      ]),
    ),
  )
}

/**
 * Writes to every partition through these nodes in turn until it answers. `ended` gets those that have not in time. With
 * `probesAll`, all multi-master buckets are written, and read too.
 */
export function probeWrites(
  world: World,
  nodes: readonly SimulatedNode[],
  withinMs: number,
  ended: (down: string[]) => void,
  probesAll = false,
): void {
  const down = new Map([...writesOf(world), ...(probesAll ? bucketRequestsOf(world) : [])])
  const untilMs = world.nowMs + withinMs
  const attempt = (turn: number): void => {
    if (down.size === 0 || world.nowMs >= untilMs) {
      ended([...down.keys()])
      return
    }
    for (const [name, write] of down) write(nodes[turn % nodes.length]!, () => down.delete(name))
    world.after(retryMs, () => attempt(turn + 1))
  }
  attempt(0)
}
