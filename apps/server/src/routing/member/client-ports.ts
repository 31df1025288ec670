import type { ClientPorts } from '@caskade/cluster/internal'

/**
 * Selects a node's TLS or plaintext addresses. Returns `undefined` if the node has no such ports, or has not announced
 * them.
 */
export function portsFor<Plain extends Partial<ClientPorts>>(
  node: Plain & { readonly tls?: ClientPorts | undefined },
  isTls: boolean,
): Plain | ClientPorts | undefined {
  if (isTls) return node.tls
  return node.tls !== undefined && node.tls.http === node.http ? undefined : node
}
