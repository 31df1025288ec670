import type { Checker, Violation } from './history.js'

/**
 * Checks the responses to topology changes: a created bucket exists, a rejected one does not, and epochs never
 * decrease. At the end, all nodes must have the same topology epoch.
 */
export const agreement: Checker = ({ changes, finalTopologies }) => {
  const violations: Violation[] = []
  const report = (message: string) => violations.push({ checker: 'agreement', message, operations: [] })
  const newest = finalTopologies.reduce((epoch, each) => Math.max(epoch, each.epoch), 0)
  for (const { node, epoch } of finalTopologies)
    if (epoch !== newest) report(`node ${node} is at epoch ${epoch}, others at ${newest}`)
  const buckets = new Set(finalTopologies.find(({ epoch }) => epoch === newest)?.buckets)
  for (const { outcome, bucket } of changes) {
    if (outcome === 'ok' && bucket !== '' && !buckets.has(bucket))
      report(`bucket ${bucket} was created, but is missing`)
    if (outcome === 'failed' && buckets.has(bucket)) report(`bucket ${bucket} was refused, but exists`)
  }
  const done = changes.filter(({ outcome }) => outcome === 'ok').sort((a, b) => a.endedAtMs - b.endedAtMs)
  for (const change of done) {
    const before = done.filter(({ endedAtMs }) => endedAtMs < change.beganAtMs).at(-1)
    // Epochs may be equal, because a change without effect returns the current epoch.
    if (before !== undefined && change.epoch < before.epoch)
      report(`a change was answered with epoch ${change.epoch} after another with epoch ${before.epoch}`)
  }
  return { violations, counts: { topologyChanges: done.length } }
}
