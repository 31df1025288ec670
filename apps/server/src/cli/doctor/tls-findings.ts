import type { Checkup } from '../../admin/checkup.js'
import { nodeNames } from '../../admin/node-names.js'
import type { TransitWarning } from '../../tls/transit-warnings.js'

/** Collects the nodes' TLS warnings. Identical warnings from several nodes are merged into one finding. */
export function tlsFindings(checkups: readonly Checkup[]): TransitWarning[] {
  const byText = new Map<string, { warning: TransitWarning; nodes: number[] }>()
  for (const { node, transit = [] } of checkups)
    for (const warning of transit) {
      const key = warning.text + warning.advice
      byText.set(key, { warning, nodes: [...(byText.get(key)?.nodes ?? []), node] })
    }
  return [...byText.values()].map(({ warning, nodes }) => ({
    ...warning,
    text: `At ${nodeNames(nodes)}: ${warning.text}`,
  }))
}
