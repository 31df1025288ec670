// Estimates backup, restore and replacement times for `caskade size`. See
// docs/internals/sizing-model.md#backups-and-replacements.
import { defaultNodeConfig } from '@caskade/cluster/internal'
import { measured } from './size-figures.js'
import { causalityBytes, measuredReplicas, simulatedRecordBytes, type Workload } from './size-policy.js'

/** 10 Gbit/s, minus protocol overhead. */
const networkBytesPerSecond = 1e9
/** The defaults of `--jobs` and `--bytes-per-second`. */
const jobsMax = 8
const backupBytesPerLeader = 32 << 20
/** Fraction of each core available to a backup or replacement. The rest serves clients. */
const backgroundShare = 0.5
/**
 * Rate at which a new node copies multi-master records from the other replicas, unless `--move-bytes-per-second` is
 * set.
 */
const { repairBytesPerSecond } = defaultNodeConfig

const bucketCosts = {
  backupNodesUs: measured.bucketBackupNodesUs,
  backupCommandUs: measured.bucketBackupCommandUs,
  restoreNodesUs: measured.bucketRestoreNodesUs,
  restoreCommandUs: measured.bucketRestoreCommandUs,
  copyUs: measured.bucketCopyUs,
}

export interface Durations {
  readonly backupSeconds: number
  readonly restoreSeconds: number
  readonly replaceSeconds: number
}

/**
 * Estimates each duration from its slowest resource. Assumes that the backup or restore command runs on an additional
 * machine of the same kind.
 */
export function durationsOf(
  { keys, recordBytes, replicas, kind }: Workload,
  machines: number,
  cores: number,
): Durations {
  const [nodes, jobs, bytes] = [machines * cores, Math.min(cores, jobsMax), keys * recordBytes]
  const costs = kind === 'multi-master' ? bucketCosts : measured
  const cpuSeconds = (us: number): number => (keys * us * Math.max(1, recordBytes / simulatedRecordBytes)) / 1e6
  const slowest = (...seconds: number[]): number => Math.max(bytes / networkBytesPerSecond, ...seconds)
  const backup = slowest(
    cpuSeconds(costs.backupNodesUs) / (backgroundShare * nodes),
    cpuSeconds(costs.backupCommandUs) / jobs,
    bytes / (backupBytesPerLeader * nodes),
  )
  const restoreNodesUs = (costs.restoreNodesUs * replicas) / measuredReplicas
  const restore = slowest(cpuSeconds(restoreNodesUs) / nodes, cpuSeconds(costs.restoreCommandUs) / jobs)
  // During a machine replacement, the new nodes use their entire cores, and each machine that sends them data uses
  // `backgroundShare` of its cores. With one replica, the machine being replaced is the only sender.
  const senders = Math.max(1, replicas - 1)
  const pulls = kind === 'multi-master' ? (keys * (recordBytes + causalityBytes)) / (cores * repairBytesPerSecond) : 0
  const replace =
    (replicas / machines) * slowest(cpuSeconds(costs.copyUs) / (cores * (1 + senders * backgroundShare)), pulls)
  return { backupSeconds: Math.ceil(backup), restoreSeconds: Math.ceil(restore), replaceSeconds: Math.ceil(replace) }
}
