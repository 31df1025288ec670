import type { HoldReason } from '@caskade/cluster/internal'

/** Why re-replication is on hold, for the log and `caskade status`. `node` is the one that holds it up. */
export const holdReasons: Record<HoldReason, (node: number | undefined) => string> = {
  off: () => '--recopy-after-seconds is 0',
  'only-copy': () => 'no other node has them. If their disk is lost, see "caskade node give-up"',
  majority: () => 'no majority of the voters agrees',
  'many-away': () => 'more than a third of the machines are down, or two fifths with five replicas',
  machines: () => 'every live machine already has a copy',
  zones: () => 'too many copies would be in one zone',
  disk: (node) => `the disk of node ${node} would be fuller than --recopy-disk-percent`,
  'no-report': (node) => `node ${node} has not reported its disk usage`,
  'lost-majority': () => 'most of their replicas are dead. Start them, or see "caskade node give-up"',
  'new-owner-dead': (node) => `node ${node}, which would receive them, is dead`,
  damage: (node) => `node ${node} must first repair its damaged multi-master records`,
  bucket: () =>
    'a multi-master bucket needs the dead replicas for its quorum. If they are lost, see "caskade node remove"',
}
