import { bitRot, diskFull, diskLost, journalDamaged, slowDisk, storeDamaged, tailLost } from './disk.js'
import type { FaultKind } from './fault.js'
import { delay, loss, reordering } from './noise.js'
import { bridge, flapping, fullPartition, oneWayPartition } from './partition.js'
import { clockJump, crash, massCrash, newAddresses, pause, powerCut, restart, suspend } from './process.js'
import { crashOnAcknowledgement, crashOnAdoption } from './targeted.js'
import { abortedMove, drain, join, leave, replicas, voters } from './topology.js'

const faults: readonly FaultKind[] = [
  loss,
  reordering,
  delay,
  fullPartition,
  oneWayPartition,
  bridge,
  flapping,
  crash,
  massCrash,
  powerCut,
  restart,
  pause,
  clockJump,
  diskFull,
  slowDisk,
  bitRot,
  join,
  leave,
  voters,
  abortedMove,
  crashOnAcknowledgement,
  crashOnAdoption,
  diskLost,
  replicas,
  suspend,
  journalDamaged,
  drain,
  storeDamaged,
  tailLost,
  newAddresses,
]

/** All kinds of faults, by name. A new one must be added to this list. */
export const faultKinds: ReadonlyMap<string, FaultKind> = new Map(faults.map((fault) => [fault.name, fault]))
