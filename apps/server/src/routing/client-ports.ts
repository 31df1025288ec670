import type { ClientPorts } from '@caskade/cluster'

/** The addresses of a node for a client with or without TLS. `undefined`: it has no such ports, or has not told them. */
export function portsFor<Plain extends Partial<ClientPorts>>(
  node: Plain & { readonly tls?: ClientPorts | undefined },
  isTls: boolean,
): Plain | ClientPorts | undefined {
  if (isTls) return node.tls
  return node.tls !== undefined && node.tls.http === node.http ? undefined : node
}
