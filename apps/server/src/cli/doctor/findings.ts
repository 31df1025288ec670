import { clockOffsetMaxMs } from '@caskade/cluster/internal'
import type { Checkup } from '../../admin/checkup.js'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import { stallMessages } from '../../admin/cluster-summary.js'
import { stuckTimeMessages, unfitMessages } from '../../admin/health-summary.js'
import { nodeNames } from '../../admin/node-names.js'
import { linkMessages } from '../../admin/redundancy-summary.js'
import { damageMessages, lossMessages } from '../../admin/scrub/damage-summary.js'
import { pauseAdvice, pauseMessages } from '../../admin/space-summary.js'
import { limitFor } from '../../connections/share-policy.js'
import { manualPage } from '../../manual-page.js'
import { bytesText, countOf, countText, durationText } from '../../number-text.js'
import { partitionWarnings } from '../../redis/partition-notes/partition-advice.js'
import { bucketFindings, evictionFindings, limitFindings } from './bucket-findings.js'
import { encryptionFindings } from './encryption-findings.js'
import { type Finding, problem, warning } from './finding.js'
import { layoutFindings } from './layout-findings.js'
import type { Listener, NodeInspection } from './node-inspection.js'
import { tlsFindings } from './tls-findings.js'
import { userFindings } from './user-findings.js'

export const topics = ['cluster', 'addresses', 'tls', 'users', 'clocks', 'disks', 'limits', 'programs'] as const

/** Returns the free space that a node needs for the garbage and the logs of a peak, and for compactions and copies. */
const freeBytesFor = (dataBytes: number): number =>
  Math.max(Math.min((128 << 20) + 2 * dataBytes, 2 ** 30), dataBytes / 4)
const syncMsMax = 100
/** File descriptors that a node needs besides client connections: for SSTables, log segments and peer connections. */
const filesBesidesClients = 1000
const memoryShareMax = 0.8

/**
 * Returns the problems and warnings of `caskade doctor` by topic, each with advice. `inspections` holds the probe
 * results of the live nodes.
 */
export function findingsOf(
  report: ClusterReport,
  inspections: readonly NodeInspection[],
): Record<(typeof topics)[number], Finding[]> {
  const checkups = inspections.flatMap(({ checkup }) => checkup ?? [])
  const machines = [...new Set(inspections.map(({ member }) => member.machine))]
  return {
    cluster: [
      ...checkups.flatMap(({ refusal }) =>
        refusal
          ? [
              problem(
                'The node serves no clients, because its address belongs to a member of another cluster.',
                `In full: ${refusal}.`,
              ),
            ]
          : [],
      ),
      ...[...new Set(checkups.flatMap(({ closure }) => closure ?? []))].map((closure) =>
        problem('The database is closed to clients.', `In full: ${closure}.`),
      ),
      ...clusterFindings(report),
      ...bucketFindings(report),
      ...layoutFindings(report),
    ],
    addresses: inspections.flatMap((inspection) => [...addressFindings(inspection, checkups)]),
    tls: tlsFindings(checkups),
    users: userFindings(checkups),
    clocks: [...inspections.flatMap((inspection) => [...clockFindings(inspection)]), ...stuckTimeFindings(report)],
    disks: [
      ...pauseMessages(report.pausedCopies).map((text) => problem(text, pauseAdvice)),
      ...checkups.flatMap((checkup) => [...diskFindings(checkup)]),
      ...encryptionFindings(checkups),
    ],
    limits: [
      ...checkups.flatMap((checkup) => [...openFileFindings(checkup)]),
      ...machines.flatMap((machine) => [...machineFindings(machine, inspections)]),
      ...evictionFindings(inspections.find(({ eviction }) => eviction !== undefined)?.eviction),
      ...inspections
        .filter(({ bucketLimits }) => bucketLimits !== undefined)
        .slice(0, 1)
        .flatMap(({ bucketLimits, eviction }) => [...limitFindings(bucketLimits!, eviction)]),
    ],
    programs: partitionWarnings({
      isFixed: checkups.some(({ partitionNotes }) => partitionNotes?.isFixed),
      notes: checkups.flatMap(({ partitionNotes }) => partitionNotes?.notes ?? []),
    }).map(({ text, advice }) => warning(text, advice)),
  }
}

function* clusterFindings({
  nodes,
  withoutLeader,
  withFewerCopies,
  summary,
  etcdProblem,
  replicas,
  buckets = [],
}: ClusterReport): Generator<Finding> {
  if (nodes.length === 0) yield problem(summary.join(' '), "Check the node's --join and password, and read its log.")
  if (etcdProblem !== undefined)
    yield problem(
      `New leaders cannot be elected: ${etcdProblem}.`,
      'Check etcd, and the settings that begin with --etcd.',
    )
  const dead = nodes.filter(({ state }) => state === 'dead')
  const giveUp = `caskade node give-up ${dead.map(({ node }) => node).join(' ')}`
  for (const { node, machine, peers } of dead)
    yield problem(
      `Node ${node} on ${machine} is dead, or cannot be reached at ${peers}.`,
      // `node remove` would never finish while partitions lack a majority, so advise `node give-up`, which forces a
      // reconfiguration to the surviving nodes.
      withoutLeader > 0
        ? 'Start the node with its data directory. If the dead nodes are permanently lost and partitions stay ' +
            `without a leader, run: ${giveUp}`
        : buckets.some(({ needsGiveUp }) => needsGiveUp)
          ? 'Start the node with its data directory. If the dead nodes are permanently lost, and you accept ' +
            `that a bucket may lose writes, run: ${giveUp}`
          : 'Start the node with its data directory. If the directory is lost, start an empty node and run ' +
            `"caskade node replace ${node} ADDRESS". To go on with fewer nodes, run: caskade node remove ${node}`,
    )
  if (withoutLeader > 0)
    yield problem(
      `There is no leader for ${countOf(withoutLeader, 'partition')}.`,
      `If this lasts for more than a few seconds, ${replicas === 1 ? 'the' : 'most of the'} replicas are ` +
        'dead or cut off: bring those nodes back.',
    )
  for (const text of stallMessages(nodes)) yield problem(text, `See ${manualPage('runbooks/stalled-partition.md')}.`)
  for (const text of nodes.filter(({ unfitReasons }) => unfitReasons).flatMap(unfitMessages))
    yield problem(text, `See ${manualPage('runbooks/unfit-node.md')}.`)
  if (withFewerCopies > 0 && dead.length === 0)
    yield warning(
      `Copies of ${countOf(withFewerCopies, 'partition')} are missing.`,
      'Do not stop any node until "caskade status" reports no missing copies.',
    )
  for (const node of nodes) {
    const advice = `Check its disk, and see ${manualPage('runbooks/damaged-member.md')}.`
    for (const text of damageMessages(node)) yield (node.lastingDamage ? problem : warning)(text, advice)
    for (const text of lossMessages(node))
      yield warning(
        text,
        `Its log names the cause. See ${manualPage('runbooks/damaged-member.md#if-writes-may-be-lost')}.`,
      )
  }
  for (const text of linkMessages(nodes)) yield problem(text, 'Check the firewall and the route between the two nodes.')
  const versions = new Set(nodes.flatMap(({ version }) => version ?? []))
  if (versions.size > 1)
    yield warning(`The nodes have different versions: ${[...versions].join(', ')}.`, 'Upgrade the remaining nodes.')
}

const listeners: [listener: Listener, name: string, flag: string][] = [
  ['resp', 'Redis', '--advertise-resp'],
  ['clusterClient', 'cluster client', '--advertise-cluster-client'],
  ['http', 'HTTP', '--advertise-http'],
]
const addressAdvice = (flag: string) =>
  `Open the port in the firewall, or give the node the right address with ${flag}.`

function* addressFindings(
  { member, failures, isTls }: NodeInspection,
  checkups: readonly Checkup[],
): Generator<Finding> {
  const { node } = member
  const ports = (isTls && member.tls) || member
  const suffix = isTls ? '-tls' : ''
  for (const [listener, name, flag] of listeners)
    if (failures[listener] !== undefined)
      yield problem(
        `The ${name} address of node ${node}, ${ports[listener] ?? 'unknown'}, does not work from here: ${failures[listener]}.`,
        failures[listener].includes('max number of clients')
          ? 'Close idle connections, or raise --max-clients and the limit of open files.'
          : addressAdvice(flag + suffix),
      )
  const failed = checkups.flatMap(({ node: from, unreached }) =>
    unreached.filter((each) => each.node === node).map(({ reason }) => ({ from, reason })),
  )
  if (failed.length > 0) {
    const from = nodeNames(failed.map((each) => each.from))
    yield problem(
      `Node ${node} cannot be reached at ${member.peers} from ${from}: ${failed[0]!.reason}.`,
      addressAdvice('--advertise'),
    )
  }
  if (ports.resp !== undefined && ports.clusterClient === ports.resp)
    yield warning(
      `Node ${node} advertises its ordinary Redis port to Redis Cluster clients, so they are not redirected ` +
        'when leaders change.',
      `If you use such clients, set --advertise-cluster-client${suffix}.`,
    )
}

function* clockFindings({ member, clockOffsetMs = 0 }: NodeInspection): Generator<Finding> {
  if (Math.abs(clockOffsetMs) <= clockOffsetMaxMs) return
  const how = `${durationText(Math.abs(clockOffsetMs))} ${clockOffsetMs > 0 ? 'ahead of' : 'behind'}`
  yield problem(
    `The clock of node ${member.node} is ${how} that of this machine.`,
    'Run chrony or another NTP service on both. With a wrong clock, records expire at wrong times.',
  )
}

function* stuckTimeFindings({ nodes }: ClusterReport): Generator<Finding> {
  for (const text of stuckTimeMessages(nodes))
    yield warning(
      text,
      `Finish the upgrade when writes may pause, or else restart a node. See ${manualPage('runbooks/wrong-clock.md#after-a-clock-was-ahead')}.`,
    )
}

function* diskFindings({
  node,
  directory,
  writeFailure,
  freeBytes,
  dataBytes,
  fileSystem,
  syncMs = 0,
}: Checkup): Generator<Finding> {
  if (writeFailure !== undefined)
    yield problem(
      `Node ${node} cannot write to ${directory}: ${writeFailure}.`,
      'Free some space. If there is enough, check the disk and the permissions, and restart the node.',
    )
  if (freeBytes < freeBytesFor(dataBytes))
    yield warning(
      `Node ${node} has ${bytesText(freeBytes)} free for its ${bytesText(dataBytes)} in ${directory}.`,
      `Keep ${bytesText(freeBytesFor(dataBytes))} free: compactions and copies from other nodes need room.`,
    )
  if (fileSystem !== 'other') {
    const where = fileSystem === 'memory' ? 'in memory, and is lost when the machine stops' : 'on a network file system'
    yield warning(`The data of node ${node} is ${where}.`, `Move ${directory} to a local disk.`)
  }
  if (syncMs > syncMsMax)
    yield warning(
      `An fsync takes ${countText(syncMs)} ms on node ${node}, which slows down failovers, and writes with ` +
        '--durability sync.',
      'Look for other programs that use the disk, or use a faster one.',
    )
}

function* openFileFindings({ node, openFilesMax, maxClients, connections }: Checkup): Generator<Finding> {
  if (openFilesMax === undefined) return
  const needed = Math.max(maxClients + filesBesidesClients, limitFor(maxClients, connections?.ownFiles ?? 0))
  if (connections !== undefined && connections.open >= connections.max)
    yield problem(
      `Node ${node} refuses new clients: with ${countText(connections.open)} connections, it is too close to ` +
        `its limit of ${countText(openFilesMax)} open files.`,
      'Look for a program that leaks connections, or raise the limit (ulimit -n, or LimitNOFILE with systemd).',
    )
  else if (openFilesMax < needed)
    yield warning(
      `Node ${node} has a limit of ${countText(openFilesMax)} open files, which may be too low for its store ` +
        `and ${countText(maxClients)} clients.`,
      `Raise the limit to ${needed} or more (ulimit -n, or LimitNOFILE with systemd), or lower --max-clients.`,
    )
}

function* machineFindings(machine: string, inspections: readonly NodeInspection[]): Generator<Finding> {
  const onMachine = inspections.filter(({ member }) => member.machine === machine)
  const checkup = onMachine.find((inspection) => inspection.checkup !== undefined)?.checkup
  if (checkup === undefined) return
  if (onMachine.length > checkup.cores)
    yield warning(
      `${onMachine.length} nodes share ${countOf(checkup.cores, 'core')} on ${machine}.`,
      'Run at most one node for each core.',
    )
  const used = onMachine.reduce((bytes, inspection) => bytes + (inspection.checkup?.usedMemoryBytes ?? 0), 0)
  if (used > memoryShareMax * checkup.memoryBytes)
    yield warning(
      `The nodes on ${machine} use ${bytesText(used)} of ${bytesText(checkup.memoryBytes)} of memory.`,
      'Add memory, or lower --cache-bytes, --collection-cache-bytes and --memtable-bytes.',
    )
}
