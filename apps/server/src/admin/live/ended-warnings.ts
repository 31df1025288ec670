import type { Condition } from '../../log/event-row.js'
import type { ClusterReport } from '../cluster-schema.js'
import type { LiveNode, Warning } from './update.js'

type Report = Pick<ClusterReport, 'pausedCopies' | 'withoutLeader'> & { nodes: readonly LiveNode[] }

const isDown = (node: LiveNode | undefined): boolean => node?.state === 'dead' || node?.isSilent === true

/** `node` has logged the warning. `member` is the one that it names, unless that has left the cluster. */
const holds: Record<Condition, (report: Report, node: LiveNode, member: LiveNode | undefined) => boolean> = {
  'member-down': (_report, _node, member) => isDown(member),
  'any-down': ({ nodes, withoutLeader }) => withoutLeader > 0 || nodes.some(isDown),
  'recopy-held': (_report, _node, member) => member?.recopy?.phase === 'held',
  'link-broken': (_report, { brokenLinks = [] }, member) => brokenLinks.some(({ node }) => node === member?.node),
  unfit: (_report, { unfitReasons }) => unfitReasons !== undefined,
  'disk-full': (_report, { refusesWrites, storage }) => refusesWrites === true || storage?.writesRefused !== undefined,
  'copies-paused': ({ pausedCopies = [] }, { node }) => pausedCopies.some((each) => each.node === node),
}

/** Whether the state that a warning of node `from` has reported is known to have ended. */
export function isOver(
  { lastsWhile, member }: Pick<Warning, 'lastsWhile' | 'member'>,
  from: number,
  report: Report,
): boolean {
  const [node, named] = [from, member].map((number) => report.nodes.find((each) => each.node === number))
  if (lastsWhile === undefined || node === undefined) return false
  // A node that has no number yet is in no report.
  if (lastsWhile === 'member-down' && member === undefined) return false
  return !holds[lastsWhile](report, node, named)
}
